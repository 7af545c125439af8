package replace

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	virtual "outrider/field-tests/week/story"
	"outrider/mesh/identity/kdf"
	"outrider/node/api/wire"
	"outrider/node/board"
	"outrider/offline/backup"
)

const (
	backupPassword = "backup password"
	sector         = 4096
	stripe         = 128 * sector
	keptText       = "the bridge is open"
	recalledText   = "this one is recalled"
)

// A backedUp is a node with a history and attachments, and a backup of it. Its peer bob is stopped.
type backedUp struct {
	*story
	bob    *scenario.Box
	backup []byte
	files  map[int][]byte // attachments by size
	boxes  int
}

func newBackedUp(t *testing.T, r *scenario.Rig) *backedUp {
	b := &backedUp{story: &story{t, r}, files: map[int][]byte{}}
	alice, _ := r.Node("alice", "127.0.0.1")
	b.bob, _ = r.Node("bob", "127.0.0.2")
	r.Found(alice, "eagle", "alice")
	r.Join(alice, b.bob, "bob")
	r.Start(alice, "alice")
	r.Start(b.bob, "bob")
	b.send(b.bob, "alice", keptText)
	recalled, err := b.bob.API.Send(r.Step(), "alice", recalledText)
	r.Must(err)
	b.has(alice, b.bob, keptText, recalledText)
	r.Must(alice.Stop()) // the text is in a table of the index now, and its deletion will be in the log
	r.Start(alice, "alice")
	r.Must(b.bob.API.Do(r.Step(), "POST", "/v1/messages/"+recalled.ID+"/recall", nil, nil))
	for _, size := range []int{900_000, 60_000} {
		content := make([]byte, size)
		rand.NewChaCha8([32]byte{byte(size)}).Read(content)
		_, err := b.bob.API.SendFile(r.Step(), "alice", "photo.bin", bytes.NewReader(content))
		r.Must(err)
		b.files[size] = content
	}
	r.Await("the files and the recall", func() (bool, error) {
		texts, complete := b.shown(alice)
		return !slices.Contains(texts, recalledText) && complete == len(b.files), nil
	})
	file := filepath.Join(r.Dir, "alice.backup")
	_, err = alice.CLI(r.Step(), backupPassword+"\n", "backup", file, "--password-file", "-", "--check")
	r.Must(err)
	b.backup, err = os.ReadFile(file)
	r.Must(err)
	b.send(alice, "bob", "after the backup") // uses keys that the backup takes for unused
	b.has(b.bob, alice, "after the backup")
	r.Must(alice.Stop())
	r.Must(b.bob.Stop())
	return b
}

// shown returns a node's texts and how many attachments it shows as complete. Those must be readable.
func (b *backedUp) shown(node *scenario.Box) (texts []string, complete int) {
	b.t.Helper()
	messages, err := node.API.Inbox(b.Step())
	b.Must(err)
	for _, m := range messages {
		texts = append(texts, m.Words())
		var full wire.Message
		b.Must(node.API.Do(b.Step(), "GET", "/v1/messages/"+m.ID, nil, &full))
		if full.File == nil || !full.File.Complete {
			continue
		}
		complete++
		var got bytes.Buffer
		if err := node.API.File(b.Step(), m.ID, &got); err != nil || !bytes.Equal(got.Bytes(), b.files[int(full.File.Size)]) {
			b.t.Errorf("an attachment is shown as complete, but reading it gives %d bytes and %v", got.Len(), err)
		}
	}
	return texts, complete
}

func (b *backedUp) blank() *scenario.Box {
	b.boxes++
	return b.Blank(fmt.Sprint("spare", b.boxes), "", "127.0.0.3")
}

// format1 is the same node as releases 2 and 3 back it up.
func (b *backedUp) format1() []byte {
	node := b.blank()
	_, err := board.Restore(b.Step(), board.Restoring{Dir: node.Dir, File: bytes.NewReader(b.backup), Password: []byte(backupPassword)})
	b.Must(err)
	var entries []backup.Entry
	b.Must(fs.WalkDir(os.DirFS(node.Dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || slices.Contains([]string{".", "lock", "restored"}, name) {
			return err
		}
		info, err := d.Info()
		if err == nil {
			entries = append(entries, backup.Entry{Name: name, Dir: d.IsDir(), Mode: info.Mode(), Size: info.Size()})
		}
		return err
	}))
	var out bytes.Buffer
	w, err := backup.Create(b.Step(), &out, []byte(backupPassword), kdf.Floor(), backup.Info{Files: len(entries)})
	b.Must(err)
	for _, e := range entries {
		f, err := os.Open(filepath.Join(node.Dir, e.Name))
		b.Must(err)
		b.Must(w.Add(e, f))
		b.Must(f.Close())
	}
	b.Must(w.Close())
	return out.Bytes()
}

// run returns the damage that a command reports as JSON, and its exit code.
func (b *backedUp) run(node *scenario.Box, args ...string) (*board.Damage, int) {
	out, code := b.text(node, append(args, "--json")...)
	var result struct{ Damage *board.Damage }
	if out != "" {
		b.Must(json.Unmarshal([]byte(out), &result))
	}
	return result.Damage, code
}

func (b *backedUp) text(node *scenario.Box, args ...string) (out string, code int) {
	out, err := node.CLI(b.Step(), backupPassword+"\n", args...)
	if err != nil {
		_, status, _ := strings.Cut(err.Error(), "exit status ")
		status, _, _ = strings.Cut(status, ":")
		code, err = strconv.Atoi(status)
		b.Must(err)
	}
	return out, code
}

// restore takes each route to a restore, and requires that they agree. It returns a nil
// node if they refuse the backup.
func (b *backedUp) restore(raw []byte) (*scenario.Box, *board.Damage) {
	b.t.Helper()
	drive := b.t.TempDir()
	folder := filepath.Join(drive, "outrider-setup")
	file := filepath.Join(folder, "a.backup")
	b.Must(os.Mkdir(folder, 0o700))
	b.Must(os.WriteFile(file, raw, 0o600))
	b.Must(os.WriteFile(filepath.Join(folder, "a.toml"), fmt.Appendf(nil, "action = 'restore'\nbackup = 'a.backup'\nbackup_password = %q\n", backupPassword), 0o600))
	node, restore := b.blank(), []string{"restore", file, "--password-file", "-"}

	checked, checkCode := b.run(node, append(restore, "--check")...)
	checkText, _ := b.text(node, append(restore, "--check")...)
	restoreText, textCode := b.text(b.blank(), restore...)
	unattended, driveCode := b.run(b.blank(), "setup", "drive", drive)
	driveText, err := os.ReadFile(filepath.Join(folder, "a.txt"))
	b.Must(err)
	damage, code := b.run(node, restore...)

	if !reflect.DeepEqual(checked, damage) || !reflect.DeepEqual(unattended, damage) {
		b.t.Errorf("--check reports %+v and setup drive %+v, want that of restore: %+v", checked, unattended, damage)
	}
	if damage == nil && code != 0 {
		if _, err := os.Stat(filepath.Join(node.Dir, "state")); err == nil || checkCode == 0 || driveCode == 0 {
			b.t.Errorf("restore exits with %d, but another route succeeds or a node is left", code)
		}
		return nil, nil
	}
	incomplete, want := damage != nil && damage.Incomplete, [4]int{}
	if incomplete {
		want = [4]int{9, 10, 10, 10}
	} else if damage != nil {
		want[0] = 9
	}
	if got := [4]int{checkCode, code, textCode, driveCode}; got != want {
		b.t.Errorf("exit codes of --check, --json, restore and setup drive: %v, want %v", got, want)
	}
	for _, text := range []string{checkText, restoreText, strings.ReplaceAll(string(driveText), "\r", "")} {
		if strings.Contains(text, "INCOMPLETE") != incomplete || incomplete && !strings.Contains(text, strings.Join(damage.Lines(), "\n")) {
			b.t.Errorf("the text is\n%s\nwant it to report %+v", text, damage)
		}
	}
	b.Must(node.Configure("lan", "\n[store]\nfree_floor_mb = 16\n"))
	return node, damage
}

func lacks(d *board.Damage, kinds ...string) bool {
	return d != nil && slices.ContainsFunc(d.Lost, func(l board.Loss) bool { return slices.Contains(kinds, l.Kind) })
}

// use starts a restored node without peers. It must lack nothing but what was listed.
func (b *backedUp) use(node *scenario.Box, d *board.Damage) {
	b.t.Helper()
	b.Must(node.Up(b.Step()))
	defer func() { b.Must(node.Stop()) }()
	if lacks(d, "user_keys") || d != nil && d.Unnamed > 0 {
		return
	}
	b.Login(node, "alice")
	texts, complete := b.shown(node)
	if slices.Contains(texts, recalledText) {
		b.t.Error("the recalled text is back")
	}
	if lacks(d, "history", "message_keys") {
		return
	}
	if !slices.Contains(texts, keptText) {
		b.t.Errorf("the node shows %q, want %q", texts, keptText)
	}
	damaged := map[string]bool{}
	for _, l := range d.Lost {
		if l.Kind == "attachment" {
			damaged[strings.TrimSuffix(l.File, filepath.Ext(l.File))] = true
		}
	}
	if want := len(b.files) - len(damaged); complete != want {
		b.t.Errorf("%d attachments are shown as complete, want %d", complete, want)
	}
	var files struct{ Messages []wire.Message }
	b.Must(node.API.Do(b.Step(), "GET", "/v1/files", nil, &files))
	sound := slices.DeleteFunc(files.Messages, func(m wire.Message) bool { return m.ReasonCode == "file_damaged" })
	if len(sound) != complete {
		b.t.Errorf("%d attachments are not shown as damaged, want only the %d complete ones", len(sound), complete)
	}
}

// withoutSector destroys one sector of the first stripe with its parity, and cuts off the
// stripe that holds the second copy.
func withoutSector(raw []byte, n int) []byte {
	raw = bytes.Clone(raw[:len(raw)-stripe])
	clear(raw[(1+n)*sector:][:sector])
	clear(raw[(1+120)*sector:][:8*sector])
	return raw
}

// ruin draws one kind of damage.
func ruin(rng *rand.Rand, intact []byte, format int) (raw []byte, how string) {
	raw = bytes.Clone(intact)
	at := rng.IntN(len(raw))
	if rng.IntN(3) == 0 {
		at = rng.IntN(100_000)
	}
	switch kind := rng.IntN(2 + format); kind {
	case 0:
		raw[at] ^= 1 << rng.IntN(8)
		return raw, fmt.Sprint("a bit flipped at ", at)
	case 1:
		at, size := at/sector*sector, sector*(1+(format-1)*rng.IntN(60))
		clear(raw[at:min(len(raw), at+size)])
		return raw, fmt.Sprint(size, " zeros at ", at)
	case 2:
		at = max(at, len(raw)-rng.IntN(format*format*stripe/2))
		return raw[:at], fmt.Sprint("cut off at ", at)
	}
	n := rng.IntN(30)
	return withoutSector(raw, n), fmt.Sprint("no second copy, and no sector ", n)
}

func TestDamagedBackups(t *testing.T) {
	virtual.Run(t, func(t *testing.T, r *scenario.Rig) {
		b := newBackedUp(t, r)
		seeds, err := strconv.Atoi(os.Getenv("BACKUP_SEEDS"))
		if err != nil {
			seeds = 8
		}
		intact := map[int][]byte{1: b.format1(), 2: b.backup}
		for seed := range seeds {
			format := min(2, 1+seed%3)
			raw, how := ruin(rand.New(rand.NewPCG(uint64(seed), 0)), intact[format], format)
			node, damage := b.restore(raw)
			t.Logf("seed %d, format %d, %s: restored %v, %+v", seed, format, how, node != nil, damage)
			switch {
			case node != nil && damage == nil:
				t.Fatal("the damage was not noticed")
			case node != nil:
				b.use(node, damage)
			case format == 2 && !strings.HasPrefix(how, "no second copy"):
				t.Error("one fault has cost the node's key")
			}
			if t.Failed() {
				return
			}
		}
	})
}

// A node that lacks its history or its message keys writes to a peer that has seen later
// messages of the original. The peer would refuse a message under a key that was used before.
func TestIncompleteRestoreUsesNoKeyTwice(t *testing.T) {
	for _, kind := range []string{"attachment", "history", "message_keys"} {
		t.Run(kind, func(t *testing.T) {
			virtual.Run(t, func(t *testing.T, r *scenario.Rig) {
				b := newBackedUp(t, r)
				node, damage := b.restore(b.lacking(kind))
				b.use(node, damage)
				r.Start(b.bob, "bob")
				r.Start(node, "alice")
				b.send(node, "bob", "I am back")
				b.has(b.bob, node, "after the backup", "I am back")
			})
		})
	}
}

// lacking finds damage that costs one kind of file, and neither names nor the user's keys.
func (b *backedUp) lacking(kind string) []byte {
	for n := range 120 {
		raw := withoutSector(b.backup, n)
		res, err := board.Verify(b.Step(), board.Restoring{File: bytes.NewReader(raw), Password: []byte(backupPassword)})
		if err == nil && lacks(res.Damage, kind) && !lacks(res.Damage, "user_keys") && res.Damage.Unnamed == 0 {
			return raw
		}
	}
	b.t.Fatalf("no sector holds files of the kind %s", kind)
	return nil
}
