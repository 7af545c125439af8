package home

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat"
	"outrider/store/keep"
	"outrider/store/vault"
)

// childEnv names the folder in which this program changes a password, to be
// killed meanwhile.
const childEnv = "OUTRIDER_HOME_CHANGE"

func TestMain(m *testing.M) {
	if dir := os.Getenv(blockEnv); dir != "" {
		if err := blockForEver(dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	if dir := os.Getenv(childEnv); dir != "" {
		runtime.LockOSThread() // strace counts the calls of each thread by itself
		if err := change(newFolders(nil), dir); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	SealAtFloor()
	os.Exit(m.Run())
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var (
	alice    = identity.UserID{1}
	userSeed = [32]byte{2}
	secretID = [16]byte{3}
)

func keysWith(kek byte) chat.Keys {
	user, device := identity.PrivateKeyFromSeed(userSeed), identity.PrivateKeyFromSeed([32]byte{4})
	cert, err := identity.IssueDevice(identity.NetworkID{1}, user, device, identity.Certificate{Subject: alice[:], Generation: 1, NotBefore: time.Unix(1e9, 0), NotAfter: time.Unix(2e9, 0)})
	if err != nil {
		panic(err)
	}
	return chat.Keys{User: user, Device: device, Chain: identity.Chain{cert}, KEK: [32]byte{kek}}
}

// Keystores stand for sealed ones: deriving a key from a password is not what is
// tested here.
var (
	before = []byte("keystore under the earlier password")
	after  = []byte("keystore under the new password")
)

// change is what a new password does, with a vault that is open.
func change(u *folders, dir string) error {
	v, err := u.Open(dir, [32]byte{1})
	if err != nil {
		return err
	}
	return errors.Join(u.replace(dir, alice, [32]byte{1}, keysWith(2), after), v.Close())
}

// folder makes a user with a vault, a keystore and a recovery copy.
func folder(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "user")
	must(t, os.MkdirAll(dir, 0o700))
	sealed, err := chat.SealRecovery(alice, keysWith(1))
	must(t, err)
	must(t, errors.Join(keep.Write(filepath.Join(dir, Keystore), before), keep.Write(filepath.Join(dir, Recovery), sealed)))
	v, err := newFolders(nil).Open(dir, [32]byte{1})
	must(t, err)
	must(t, errors.Join(v.Put(secretID, []byte("a secret")), v.Commit(), v.Close()))
	return dir
}

func copyOf(t *testing.T, dir string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), "copy")
	must(t, os.CopyFS(to, os.DirFS(dir)))
	return to
}

// wantOpen opens the vault with a key and reads the secret.
func wantOpen(dir string, kek [32]byte) error {
	v, err := newFolders(nil).Open(dir, kek)
	if err != nil {
		return err
	}
	got, err := v.Get(secretID)
	if err == nil && string(got) != "a secret" {
		err = fmt.Errorf("the secret is %q", got)
	}
	return errors.Join(err, v.Close())
}

// check looks whether a folder is whole: whichever keystore is there opens the
// vault, and so does the recovery copy. It returns whether the password is new.
func check(t *testing.T, dir string) (isNew bool, err error) {
	t.Helper()
	u := newFolders(nil)
	must(t, u.Finish(dir))
	got, _, err := keep.Read(filepath.Join(dir, Keystore), nil, nil)
	if err != nil {
		return false, fmt.Errorf("keystore: %w", err)
	}
	kek := [32]byte{1}
	switch {
	case bytes.Equal(got, after):
		isNew, kek = true, [32]byte{2}
	case !bytes.Equal(got, before):
		return false, fmt.Errorf("keystore: %q", got)
	}
	sheet := copyOf(t, dir)
	if err := wantOpen(dir, kek); err != nil {
		return isNew, fmt.Errorf("by the password: %w", err)
	}
	sealed, _, err := keep.Read(filepath.Join(sheet, Recovery), nil, nil)
	if err != nil {
		return isNew, fmt.Errorf("recovery: %w", err)
	}
	keys, err := chat.OpenRecovery(alice, userSeed, sealed)
	if err == nil {
		err = wantOpen(sheet, keys.KEK)
	}
	if err != nil {
		return isNew, fmt.Errorf("by the recovery sheet: %w", err)
	}
	return isNew, nil
}

// TestKilledWhileThePasswordChanges kills the program at every call that changes
// the disk. Then the earlier password opens everything or the new one does, the
// sheet does, and the change can be made again.
func TestKilledWhileThePasswordChanges(t *testing.T) {
	tier.Needs(t, "strace")
	strace, err := exec.LookPath("strace")
	if err != nil {
		t.Fatal("strace is not installed; run as root: apt-get install strace")
	}
	program, err := os.Executable()
	must(t, err)
	start := folder(t)
	kills, news := 0, 0
	for _, call := range []string{"linkat", "renameat", "unlinkat", "pwrite64"} {
		for n := 1; ; n++ {
			dir := copyOf(t, start)
			cmd := exec.Command(strace, "-f", "-o", "/dev/null", "-e", "trace="+call, "-e", fmt.Sprintf("inject=%s:signal=KILL:when=%d", call, n), program)
			cmd.Env = append(os.Environ(), childEnv+"="+dir)
			out, err := cmd.CombinedOutput()
			isNew, cerr := check(t, dir)
			if cerr != nil {
				t.Errorf("killed at %s %d: %v", call, n, cerr)
			}
			if err == nil {
				if !isNew {
					t.Errorf("nothing was killed, and the password is the earlier one: %s", out)
				}
				break
			}
			kills++
			if isNew {
				news++
			} else if err := change(newFolders(nil), dir); err != nil {
				t.Errorf("killed at %s %d, once more: %v", call, n, err)
			} else if isNew, err := check(t, dir); !isNew || err != nil {
				t.Errorf("killed at %s %d, once more: new %v, %v", call, n, isNew, err)
			}
		}
	}
	if kills < 30 || news == 0 || news == kills {
		t.Errorf("%d kills, %d after the new password counted: the test proves nothing", kills, news)
	}
}

// Who has everything from before, keystore and password included, opens nothing
// that is here after the change.
func TestEarlierKeysOpenNothing(t *testing.T) {
	dir := folder(t)
	must(t, change(newFolders(nil), dir))
	v, err := vault.Options{}.Open(filepath.Join(dir, Vault), [32]byte{1})
	if !errors.Is(err, vault.ErrWrongKey) {
		t.Fatalf("the earlier key: %v %v", v, err)
	}
	if err := wantOpen(dir, [32]byte{1}); !errors.Is(err, vault.ErrWrongKey) {
		t.Errorf("the earlier key, with all that lies beside: %v", err)
	}
	err = filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Name() != Vault && e.Name() != Keystore && e.Name() != Recovery && path != dir && filepath.Dir(path) == dir && filepath.Ext(path) != keep.Ext {
			t.Errorf("left over: %s", path)
		}
		return err
	})
	must(t, err)
}

// A whole change, with real passwords, and keys that were set aside.
func TestLock(t *testing.T) {
	dir, aside := folder(t), folder(t)
	old, password := []byte("the earlier one of two"), []byte("the later one of them")
	for _, d := range []string{dir, aside} {
		sealed, err := chat.SealKeys(t.Context(), alice, old, keysWith(1), kdf.Floor())
		must(t, err)
		must(t, keep.Write(filepath.Join(d, Keystore), sealed))
	}
	u := newFolders(nil)
	must(t, u.Lock(t.Context(), dir, alice, keysWith(1), password, kdf.Floor()))
	must(t, u.LockAside(t.Context(), aside, alice, old, password, kdf.Floor()))
	for _, d := range []string{dir, aside} {
		sealed, err := os.ReadFile(filepath.Join(d, Keystore))
		must(t, err)
		keys, err := chat.OpenKeys(t.Context(), alice, password, sealed)
		must(t, err)
		if keys.KEK == ([32]byte{1}) {
			t.Error("the vault's key is the same")
		}
		must(t, wantOpen(d, keys.KEK))
	}
	must(t, os.Remove(filepath.Join(aside, Vault, "anchor")))
	must(t, u.LockAside(t.Context(), aside, alice, nil, password, kdf.Floor()))
	if keep.Exists(filepath.Join(aside, Keystore)) || keep.Exists(filepath.Join(aside, Recovery)) {
		t.Error("keys of a vault that nothing opens are still there")
	}
}

// Somebody logs in at the very moment in which the password changes: the keys of
// before stay replaced.
func TestLoginsLeaveTheNewKeysAlone(t *testing.T) {
	dir, u := folder(t), newFolders(nil)
	done := make(chan struct{})
	var logins sync.WaitGroup
	for range 3 {
		logins.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
					if err := u.Finish(dir); err != nil {
						t.Error(err)
					}
					if _, err := u.Read(dir, Keystore, nil); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
	for n := range byte(40) {
		want := []byte{'k', n}
		must(t, u.Save(dir, Keystore, want))
		if got, err := u.Read(dir, Keystore, nil); err != nil || !bytes.Equal(got, want) {
			t.Errorf("after change %d: %q %v", n, got, err)
			break
		}
	}
	close(done)
	logins.Wait()
}

// An heir gets the newest key, whoever changed the password meanwhile.
func TestHeirs(t *testing.T) {
	path, secret := filepath.Join(t.TempDir(), "client"), [32]byte{9}
	if err := Tell(path, [32]byte{1}); !errors.Is(err, ErrStranger) {
		t.Errorf("a stranger: %v", err)
	}
	must(t, errors.Join(Introduce(path, secret), Introduce(path, [32]byte{8})))
	for n := range byte(maxLater + 2) {
		must(t, errors.Join(Tell(path, [32]byte{n}), Tell(path, [32]byte{n}))) // twice is once
	}
	keys, err := Inherit(path, secret)
	if err != nil || len(keys) != maxLater || keys[maxLater-1] != ([32]byte{maxLater + 1}) || keys[0] != ([32]byte{2}) {
		t.Errorf("%d keys, %v", len(keys), err)
	}
	if keys, err := Inherit(path, [32]byte{8}); err != nil || len(keys) != 0 {
		t.Errorf("another secret: %d keys, %v", len(keys), err)
	}
	must(t, Disinherit(path))
	if left, err := filepath.Glob(path + "*"); err != nil || len(left) > 0 {
		t.Errorf("left over: %v %v", left, err)
	}
}

func FuzzFormer(f *testing.F) {
	f.Add(identity.Seal(formerKey([32]byte{2}), make([]byte, 32), formerAAD))
	f.Fuzz(func(t *testing.T, raw []byte) {
		if n := len(decryptFormerKeys(raw, [32]byte{2})); n > len(raw)/entrySize {
			t.Errorf("%d keys of %d bytes", n, len(raw))
		}
		for _, e := range splitLater(raw) {
			if len(e) != laterSize {
				t.Errorf("an entry of %d bytes", len(e))
			}
		}
		for _, b := range holdersIn(string(raw), "08:01:12") {
			if b <= 1 {
				t.Errorf("process %d", b)
			}
		}
	})
}
