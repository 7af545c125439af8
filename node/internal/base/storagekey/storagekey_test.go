package storagekey

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/card"
	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/internal/base/layout"
)

var (
	byPassphrase = Holder{Passphrase: []byte("first passphrase"), Duress: []byte("under duress")}
	nodeFiles    = map[string]string{"state": "planted state", "db/a/b": "planted row", "future": "planted feature", "outrider.toml": "settings"}
)

const holeSize = 1 << 30 // more than the card has

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func usedCard(t *testing.T) *card.Card {
	c := card.New(t, "16M")
	must(t, os.MkdirAll(filepath.Join(c.Dir, "db/a"), 0o700))
	for name, text := range nodeFiles {
		must(t, os.WriteFile(filepath.Join(c.Dir, name), []byte(text), 0o600))
	}
	f, err := os.Create(filepath.Join(c.Dir, "db/sparse"))
	must(t, err)
	_, err = f.WriteAt([]byte("planted"), holeSize)
	must(t, errors.Join(err, f.Close(), syncFileSystem(c.Dir)))
	return c
}

func checkFiles(t *testing.T, dir string) {
	t.Helper()
	for name, want := range nodeFiles {
		if got, err := os.ReadFile(layout.Path(dir, name)); string(got) != want {
			t.Errorf("%s = %q (%v), want %q", name, got, err, want)
		}
	}
	f, err := os.Open(layout.Path(dir, "db/sparse"))
	must(t, err)
	defer f.Close()
	got := make([]byte, 8)
	if _, err := f.ReadAt(got, holeSize-1); string(got) != "\x00planted" {
		t.Errorf("end of the sparse file = %q (%v), want a zero and the planted word", got, err)
	}
}

func set(t *testing.T, dir string, h Holder) (phrase string) {
	t.Helper()
	phrase, err := Set(t.Context(), dir, h)
	must(t, err)
	return phrase
}

func TestPowerCutAtEveryStep(t *testing.T) {
	c, drive := usedCard(t), t.TempDir()
	seen := map[string]int{}
	cut := func() {
		hook := afterStep
		afterStep = func() {}
		defer func() { afterStep = hook }()
		t.Run("cut", func(t *testing.T) {
			pulled := c.Pull(t)
			must(t, Finish(pulled.Dir))
			method := Method(pulled.Dir)
			seen[method]++
			if got, want := Locked(pulled.Dir), method != None; got != want {
				t.Errorf("with the method %s, Locked = %v, want %v", method, got, want)
			}
			switch method {
			case None:
				checkFiles(t, pulled.Dir)
				set(t, pulled.Dir, byPassphrase)
			case USB:
				must(t, UnlockDevice(pulled.Dir))
			default:
				must(t, UnlockPassphrase(t.Context(), pulled.Dir, byPassphrase.Passphrase))
			}
			checkFiles(t, pulled.Dir)
			if got := pulled.Find("planted"); got != nil {
				t.Errorf("the card shows %q, want nothing", got)
			}
		})
	}
	afterStep = cut
	defer func() { afterStep = func() {} }()
	for _, h := range []Holder{byPassphrase, {Drive: drive}, {Drive: drive}, byPassphrase} {
		set(t, c.Dir, h)
	}
	cut()
	if seen[None] == 0 || seen[Passphrase] == 0 || seen[USB] == 0 {
		t.Errorf("cuts by method = %v, want some of each", seen)
	}
	if left, _ := filepath.Glob(drive + "/*/*"); left != nil {
		t.Errorf("the drive holds %q, want no former key", left)
	}
}

func TestOnlyCurrentSecretsUnlock(t *testing.T) {
	dir := usedCard(t).Dir
	formerPhrase := set(t, dir, Holder{Passphrase: []byte("former passphrase")})
	phrase := set(t, dir, byPassphrase)
	must(t, Close(dir))
	must(t, os.WriteFile(slotsPath(dir), []byte("damage"), 0o600))
	_, change := Set(t.Context(), dir, byPassphrase)
	for name, c := range map[string]struct{ got, want error }{
		"former passphrase": {UnlockPassphrase(t.Context(), dir, []byte("former passphrase")), ErrWrong},
		"former phrase":     {UnlockWords(dir, formerPhrase), ErrWrong},
		"duress":            {UnlockPassphrase(t.Context(), dir, byPassphrase.Duress), ErrDuress},
		"change":            {change, ErrLocked},
	} {
		if c.got != c.want || !Locked(dir) {
			t.Errorf("%s: got %#v and locked %v, want %#v and locked", name, c.got, Locked(dir), c.want)
		}
	}
	must(t, UnlockWords(dir, phrase))
	checkFiles(t, dir)
}

func TestFailedLockChangesNothing(t *testing.T) {
	for want, spoil := range map[string]func(dir string) (Holder, error){
		"no space": func(dir string) (Holder, error) {
			return byPassphrase, os.WriteFile(dir+"/large", make([]byte, 7<<20), 0o600)
		},
		"is a link":     func(dir string) (Holder, error) { return byPassphrase, os.Symlink("db", dir+"/maps") },
		"same disk":     func(dir string) (Holder, error) { return Holder{Drive: dir}, nil },
		"neither a TPM": func(dir string) (Holder, error) { return Holder{TPM: dir + "/state"}, nil },
	} {
		t.Run(want, func(t *testing.T) {
			dir := usedCard(t).Dir
			h, err := spoil(dir)
			must(t, err)
			before, _ := filepath.Glob(dir + "/*")
			if _, err := Set(t.Context(), dir, h); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("Set = %v, want an error with %q", err, want)
			}
			if after, _ := filepath.Glob(dir + "/*"); len(after) != len(before) {
				t.Errorf("entries = %q, want %q", after, before)
			}
			checkFiles(t, dir)
		})
	}
}

// startTPM runs a software TPM, and returns the function that cuts its power.
func startTPM(t *testing.T, state, socket string) (stop func()) {
	cmd := exec.Command("swtpm", "socket", "--tpm2", "--tpmstate", "dir="+state, "--server", "type=unixio,path="+socket, "--flags", "not-need-init,startup-clear")
	must(t, cmd.Start())
	stop = func() { _, _, _ = cmd.Process.Kill(), cmd.Wait(), os.Remove(socket) }
	t.Cleanup(stop)
	wait.NoError(t, "the TPM", func() error {
		conn, err := net.Dial("unix", socket)
		if err != nil {
			return err
		}
		return conn.Close()
	})
	return stop
}

func TestTPMHoldsTheKey(t *testing.T) {
	tier.Needs(t, "swtpm")
	c, state := usedCard(t), t.TempDir()
	socket := filepath.Join(state, "s")
	stop := startTPM(t, state, socket)
	set(t, c.Dir, Holder{TPM: socket})
	copied := c.Pull(t).Dir
	stop()

	stop = startTPM(t, t.TempDir(), socket)
	if err := UnlockDevice(copied); err == nil {
		t.Error("with another TPM, UnlockDevice = nil, want an error")
	}
	for range 5 { // more power cuts than this TPM allows wrong passwords
		stop()
		stop = startTPM(t, state, socket)
		must(t, Close(c.Dir))
		must(t, UnlockDevice(c.Dir))
	}
	checkFiles(t, c.Dir)

	must(t, DeviceEraser(c.Dir)())
	if err := UnlockDevice(copied); err == nil {
		t.Error("after erasing, UnlockDevice of an earlier copy = nil, want an error")
	}
}

func TestRemovedAdminCannotRecover(t *testing.T) {
	dir := usedCard(t).Dir
	set(t, dir, byPassphrase)
	kept, removed := identity.PrivateKeyFromSeed(newSecret()), identity.PrivateKeyFromSeed(newSecret())
	must(t, Escrow(dir, identity.NodeID{1}, []identity.PublicKey{kept.Public(), removed.Public()}))
	_, early, err := Answer(Request(dir), removed)
	must(t, err)
	must(t, Escrow(dir, identity.NodeID{1}, []identity.PublicKey{kept.Public()}))
	must(t, Close(dir))
	if _, _, err := Answer(Request(dir), removed); err == nil {
		t.Error("Answer of the removed admin = nil, want an error")
	}
	if err := UnlockWords(dir, early); !errors.Is(err, ErrWrong) {
		t.Errorf("UnlockWords with their earlier answer = %v, want %v", err, ErrWrong)
	}
	_, words, err := Answer(Request(dir), kept)
	must(t, errors.Join(err, UnlockWords(dir, words)))
}

func FuzzSlots(f *testing.F) {
	blob, err := kdf.Lock(f.Context(), []byte("x"), make([]byte, keySize), slotAAD, kdf.Floor())
	must(f, err)
	seed, err := identity.Marshal(slots{Passphrase: blob, Duress: blob, Recovery: blob, Device: device{Drive: "drive"}})
	must(f, err)
	f.Add(seed)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if s, err := parseSlots(raw); err == nil && s.Device.index()-firstOwnerIndex >= ownerIndices {
			t.Errorf("NV index = %#x, want one of the owner's", s.Device.index())
		}
	})
}

func FuzzAnswer(f *testing.F) {
	f.Add(strings.Repeat("Q", 598))
	admin := identity.PrivateKeyFromSeed(newSecret())
	f.Fuzz(func(t *testing.T, request string) {
		if _, words, err := Answer(request, admin); err == nil {
			t.Errorf("Answer = %q, want an error", words)
		}
	})
}
