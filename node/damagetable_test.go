package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/web"
)

// damages are what a disk does to a file. Its time stays as it was.
var damages = []string{"a flipped bit", "cut short", "gone", "zeros", "unreadable"}

// ruin damages a file. What is cut short keeps half of what was written, and of
// the index's log no more than it had before the last messages: how much comes
// after them depends on how busy the machine is.
func ruin(path, how string) error {
	raw, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	end := len(bytes.TrimRight(raw, "\x00")) // the rest of a log is not written yet
	switch how {
	case "gone":
		return os.Remove(path)
	case "unreadable":
		return errors.Join(os.Remove(path), os.Mkdir(path, 0o700)) // read(2) is then an error
	case "a flipped bit":
		if end > 0 {
			raw[end*2/3] ^= 0x10
		}
	case "cut short":
		if end /= 2; filepath.Ext(path) == ".mem" {
			end = min(end, used.log)
		} else if strings.HasSuffix(path, journalPath) {
			end = 4096 // its first record
		}
		raw = raw[:end]
	case "zeros":
		clear(raw)
	}
	return errors.Join(os.WriteFile(path, raw, 0o600), os.Chtimes(path, info.ModTime(), info.ModTime()))
}

// What a user can be left without. Nothing in the table stands for whoever
// cannot log in, or for a node that does not start: that must not be.
const (
	nothing = "nothing"
	letters = "earlier messages" // some or all
	file    = "earlier files"
	both    = letters + ", " + file
	ports   = "custom settings" // the defaults hold
)

// damageTable says, for each kind of file in a node's folder and each damage,
// what its users are left without. DAMAGE.md has it for people.
var damageTable = []struct {
	name string // pattern below the folder
	what string // for people
	lost [5]string
}{
	{"state", "the node's keys and network", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"outrider.toml", "settings", [5]string{nothing, nothing, ports, nothing, nothing}},
	{"admin/keys", "an administrator's keys", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"known", "cached control objects (the roster)", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"admin/ahead", "pre-signed certificates", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"page-ca", "the web app's CA key", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"users/*/keystore", "a user's keys", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"users/*/recovery", "recovery copy, decrypted by the recovery phrase", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"users/*/vault/pages", "the keys of a user's messages", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"users/*/vault/anchor", "the key that decrypts them", [5]string{nothing, nothing, both, both, both}},
	{"db/index/*.sst", "index, older part", [5]string{nothing, letters, letters, letters, letters}},
	{"db/index/*.mem", "index, newest part", [5]string{nothing, both, both, both, both}},
	{"db/index/MANIFEST", "index, list of its files", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"db/index/KEYREGISTRY", "index, other files", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"db/payload/*.seg", "stored bundles", [5]string{nothing, nothing, nothing, nothing, nothing}},
	{"db/blobs/*/*.leaves", "content of files", [5]string{file, file, file, file, file}},
	{"db/blobs/*/*.proofs", "Merkle proofs of that content", [5]string{file, file, file, file, file}},
	{journalPath, "the latest changes; exists only after a crash", [5]string{nothing, both, both, both, both}},
}

// used is a node's folder after some use, as a power cut leaves it.
var used struct {
	once       sync.Once
	dir        string // holds one copy with the last messages in the journal, and one with them in the index
	alice, ann identity.UserID
	log        int // bytes of the index's log before the last messages
}

const journalPath = "db/journal"

const usedText = "the third text of this folder"

func makeUsed(t *testing.T) {
	h, alice, _ := founded(t)
	ann, err := admin.Of(h).HostUser(t.Context(), admin.UserRequest{Name: "Ann", AdminPassword: []byte(adminPassword)}, []byte(bobPassword))
	if err != nil {
		t.Fatal(err)
	}
	r := up(t, h, onLoopback(t))
	r.login(ann, bobPassword)
	r.login(alice, alicePassword)
	r.awaitState(r.send(ann, "the first text of this folder").ID, "delivered") // a later receipt would write its row into the log
	r.must(r.ask("POST", "/v1/recovery", map[string]string{"password": alicePassword}, nil))
	if err := r.down(); err != nil { // the index has a table now, and then a log
		t.Fatal(err)
	}
	r = up(t, h, onLoopback(t))
	r.login(ann, bobPassword)
	r.login(alice, alicePassword)
	logs, err := filepath.Glob(filepath.Join(h.Dir(), "db/index/*.mem"))
	if err != nil || len(logs) != 1 {
		t.Fatalf("logs of the index: %v %v", logs, err)
	}
	raw, err := os.ReadFile(logs[0])
	if err != nil {
		t.Fatal(err)
	}
	used.log = len(bytes.TrimRight(raw, "\x00"))
	r.awaitState(r.send(ann, usedText).ID, "delivered")
	status, _, err := r.postOnce("/v1/files?name=map&to="+ann.String(), "text/plain", "once", bytes.Repeat([]byte("a page of a map "), 5000), false)
	if err != nil || status != http.StatusCreated {
		t.Fatalf("file: %d %v", status, err)
	}
	dir, err := os.MkdirTemp("", "outrider-used-")
	if err != nil {
		t.Fatal(err)
	}
	if err := copyFolder(filepath.Join(dir, "journal"), h.Dir()); err != nil {
		t.Fatal(err)
	}
	for range 17 { // more than the journal holds
		payload := make([]byte, 64<<10)
		rand.Read(payload)
		status, _, err := r.postOnce("/v1/bundles?tag="+identity.Tag{1}.String(), "application/octet-stream", "", payload, false)
		if err != nil || status != http.StatusCreated {
			t.Fatalf("raw bundle: got status %d and error %v, want 201", status, err)
		}
	}
	if err := copyFolder(filepath.Join(dir, "index"), h.Dir()); err != nil {
		t.Fatal(err)
	}
	if err := r.down(); err != nil {
		t.Fatal(err)
	}
	used.dir, used.alice, used.ann = dir, alice, ann
}

// copyFolder copies files with their times.
func copyFolder(to, from string) error {
	return filepath.WalkDir(from, func(path string, d os.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(from, path)
		info, err := d.Info()
		if err != nil || info.Mode()&os.ModeSocket != 0 {
			return err
		}
		if d.IsDir() {
			return os.MkdirAll(filepath.Join(to, rel), 0o700)
		}
		raw, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		return errors.Join(os.WriteFile(filepath.Join(to, rel), raw, 0o600), os.Chtimes(filepath.Join(to, rel), info.ModTime(), info.ModTime()))
	})
}

// A usedNode is a copy of the used folder with ports of its own.
func usedNode(t *testing.T, inJournal bool) (dir string, page string) {
	t.Helper()
	used.once.Do(func() { makeUsed(t) })
	dir = t.TempDir()
	from := "index"
	if inJournal {
		from = "journal"
	}
	if err := copyFolder(dir, filepath.Join(used.dir, from)); err != nil {
		t.Fatal(err)
	}
	page = freeAddr(t)
	text := fmt.Sprintf("[gossip]\nlisten = %q\n[mesh]\nlisten = [%q]\n[page]\nlisten = [%q]\n[store]\nfree_floor_mb = 16\n", freeAddr(t), freeAddr(t), page)
	path := filepath.Join(dir, config.FileName)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	h := reopen(t, dir)
	keepSettings(h) // as a node that ran has
	h.Close()
	return dir, page
}

// without starts the node as the program does, and uses it as its people do: it
// returns what they are left without.
func without(t *testing.T, dir, page string) (lost string, err error) {
	t.Helper()
	h, err := OpenHome(dir)
	if err != nil {
		return "", err
	}
	defer h.Close()
	c, err := config.Load(h.Path(config.FileName))
	if errors.Is(err, os.ErrNotExist) {
		c, err = config.Default(), nil
	}
	if err != nil {
		return "", err
	}
	var gone []string
	if c.Page.Listen[0] != page {
		gone = append(gone, ports)
		c = onLoopback(t) // the defaults may be another test's
	}
	if _, err := admin.Of(h).Open(t.Context(), []byte(adminPassword)); err != nil {
		return "", fmt.Errorf("the admin: %w", err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ready, done := make(chan Ready, 1), make(chan error, 1)
	n := New(Options{Home: h, Config: c, Version: "test", Web: web.Handler()})
	go func() { done <- n.Run(ctx, func(r Ready) { ready <- r }) }()
	select {
	case <-ready:
	case err := <-done:
		return "", fmt.Errorf("start: %w", err)
	}
	r := &running{t: t, home: h, stop: cancel, done: done, cfg: c, http: &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", h.Path(home.Socket))
	}}}}
	more, err := r.use()
	gone = append(gone, more...)
	if len(gone) == 0 {
		gone = []string{nothing}
	}
	return strings.Join(gone, ", "), errors.Join(err, r.down())
}

// use logs in by name, reads, and sends.
func (r *running) use() (gone []string, err error) {
	for _, who := range [][2]string{{"Ann", bobPassword}, {aliceName, alicePassword}} {
		name, password := who[0], who[1]
		var s struct{ Token string }
		deadline := time.Now().Add(patience)
		for {
			if err = r.do("POST", "/v1/session", map[string]string{"user": name, "password": password}, &s); err == nil || time.Now().After(deadline) || strings.Contains(err.Error(), "bad_password") {
				break
			}
			time.Sleep(50 * time.Millisecond)
		}
		if err != nil {
			return nil, fmt.Errorf("login of %s: %w", name, err)
		}
		r.token = s.Token
	}
	texts := r.texts()
	if !strings.Contains(strings.Join(texts, "\n"), usedText) || len(texts) != 3 {
		gone = append(gone, letters)
	}
	if !r.readsFile() {
		gone = append(gone, file)
	}
	var m sentMessage
	if err := r.do("POST", "/v1/messages", map[string]string{"to": used.ann.String(), "text": "and on it goes"}, &m); err != nil {
		return gone, err
	}
	r.awaitState(m.ID, "delivered")
	return gone, nil
}

func (r *running) readsFile() bool {
	var list struct{ Messages []sentMessage }
	if err := r.do("GET", "/v1/files", nil, &list); err != nil || len(list.Messages) != 1 {
		return false
	}
	req, err := http.NewRequest("GET", "http://node/v1/files/"+list.Messages[0].ID, nil)
	if err != nil {
		return false
	}
	req.Header.Set("Authorization", "Bearer "+r.token)
	resp, err := r.http.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	raw, err := io.ReadAll(resp.Body)
	return err == nil && resp.StatusCode == http.StatusOK && len(raw) == 80_000
}

// TestDamageTable damages each kind of file in each way and uses the node. CI
// tries one way for each kind; OUTRIDER_DAMAGE=all (make field) tries all.
func TestDamageTable(t *testing.T) {
	tier.Sweep(t)
	t.Parallel()
	type damaged struct{ row, how int }
	var cases []damaged
	for i := range damageTable {
		for j := range damages {
			if os.Getenv("OUTRIDER_DAMAGE") == "all" || j == (i+2)%len(damages) {
				cases = append(cases, damaged{i, j})
			}
		}
	}
	for _, c := range cases {
		row, how := damageTable[c.row], damages[c.how]
		t.Run(row.name+"/"+how, func(t *testing.T) {
			dir, page := usedNode(t, row.name == journalPath)
			files, err := filepath.Glob(filepath.Join(dir, row.name))
			if err != nil || len(files) == 0 {
				t.Fatalf("no such file (%v)", err)
			}
			if strings.HasPrefix(row.name, "users/") { // the other one's are whole
				files = []string{filepath.Join(dir, "users", used.alice.String(), strings.TrimPrefix(row.name, "users/*/"))}
			}
			for _, path := range files {
				if err := ruin(path, how); err != nil {
					t.Fatal(err)
				}
			}
			lost, err := without(t, dir, page)
			if err != nil {
				t.Fatalf("somebody is locked out: %v", err)
			}
			if lost != row.lost[c.how] {
				t.Errorf("left without %s; the table says %s", lost, row.lost[c.how])
			}
		})
	}
	if used.dir != "" {
		t.Cleanup(func() {
			os.RemoveAll(used.dir)
			used.once, used.dir = sync.Once{}, "" // for the next round of -count
		})
	}
}

// DAMAGE.md has the table.
func TestDamageDocument(t *testing.T) {
	var want strings.Builder
	fmt.Fprintf(&want, "| file | what it is | %s |\n|---|---|%s\n", strings.Join(damages, " | "), strings.Repeat("---|", len(damages)))
	for _, row := range damageTable {
		fmt.Fprintf(&want, "| `%s` | %s | %s |\n", row.name, row.what, strings.Join(row.lost[:], " | "))
	}
	raw, err := os.ReadFile("DAMAGE.md")
	if err != nil || !strings.Contains(string(raw), want.String()) {
		t.Errorf("DAMAGE.md does not have the table (%v):\n%s", err, want.String())
	}
}
