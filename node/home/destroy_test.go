package home

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity/kdf"
	"outrider/node/board"
	"outrider/node/fleet/boot"
	"outrider/offline/backup"
)

func destroy(t *testing.T, o Order) Destruction {
	t.Helper()
	told := false
	o.Told = func(Destruction) { told = true }
	d, err := Destroy(t.Context(), o)
	must(t, err)
	if !told {
		t.Error("nobody was told when the keys were gone")
	}
	return d
}

func put(t *testing.T, path, content string) {
	t.Helper()
	must(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)))
}

const keyText = "a key that opens something"

// nodeFolder has what a node's folder can have, copies of all kinds among it.
func nodeFolder(t *testing.T) (dir string, keys []string) {
	dir = filepath.Join(t.TempDir(), "node")
	for _, name := range []string{
		"state", "state.copy", "page-ca", "admin/keys", "admin/keys.copy", "admin/ahead", "known", "policy", "policy-groups", "users/u/keystore", "users/u/keystore.copy", "users/u/keystore.last",
		"users/u/recovery", "users/u/former", "users/u/vault/anchor", "users/u/aside-1/keystore", "users/u/aside-1/vault/anchor", "atak/ca.key", "atak/clients/c",
		"core/reached", "damaged/20260101T000000Z+users+u+keystore", "replaced-20260101-000000/users/u/keystore", "backup.part-1", "restore.part-1/state", "unit.seed",
	} {
		put(t, filepath.Join(dir, name), keyText)
		keys = append(keys, filepath.Join(dir, name))
	}
	for _, name := range []string{"lock", "outrider.toml", "place", "restored", "crash", "crash.last", "db/index/1.mem", "users/u/vault/pages", "atak/spool/u/x.data", "damaged/20260101T000000Z+db+index+1.mem"} {
		put(t, filepath.Join(dir, name), "sealed")
	}
	put(t, filepath.Join(dir, "letter.txt"), "somebody's own")
	return dir, keys
}

// Every key is overwritten, not only removed, in the folder and where the settings
// and earlier backups say.
func TestDestroyLeavesNoKey(t *testing.T) {
	dir, keys := nodeFolder(t)
	outside := filepath.Join(t.TempDir(), "unit.key")
	put(t, outside, keyText)
	stick, file := t.TempDir(), filepath.Join(t.TempDir(), "node.backup")
	for _, to := range []string{file, filepath.Join(stick, "b")} {
		_, err := board.Save(t.Context(), board.Saving{Dir: dir, File: to, Password: []byte("a good password"), Cost: kdf.Floor()})
		must(t, err)
	}
	must(t, os.RemoveAll(stick)) // pulled out
	var open []*os.File
	for _, name := range append(slices.Clone(keys), outside) {
		f, err := os.Open(name)
		must(t, err)
		defer f.Close()
		open = append(open, f)
	}
	saved, err := os.Open(file)
	must(t, err)
	defer saved.Close()
	d := destroy(t, Order{Dir: dir, Files: []string{filepath.Join(dir, "unit.seed"), outside, "/gone"}})
	for _, f := range open {
		b := make([]byte, len(keyText))
		if n, err := f.ReadAt(b, 0); n != len(b) || strings.Trim(string(b), "\x00") != "" {
			t.Errorf("%s still holds %q (%v)", f.Name(), b[:n], err)
		}
	}
	if backup.Is(saved) {
		t.Error("the backup can still be opened")
	}
	if len(d.Left) > 0 || d.Remained != "" || !slices.Equal(d.Backups, []string{file}) || !slices.Equal(d.Away, []string{filepath.Join(stick, "b")}) || !slices.Equal(d.Others, []string{"letter.txt"}) {
		t.Errorf("%+v", d)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("left over: %v %v", left, err)
	}
}

// The guard of a trial is ended before its node, which it would start again.
func TestDestroyEndsTheGuardFirst(t *testing.T) {
	dir, _ := nodeFolder(t)
	must(t, boot.MakeFolder(dir))
	var pids []int
	for _, name := range []string{boot.Folder, "lock"} {
		holder := exec.CommandContext(t.Context(), "flock", "--no-fork", filepath.Join(dir, name), "sh", "-c", "kill -STOP $$")
		must(t, holder.Start())
		t.Cleanup(func() { _ = holder.Wait() }) // it is killed
		lock, err := os.Open(filepath.Join(dir, name))
		must(t, err)
		defer lock.Close()
		for len(holders(lock)) == 0 {
			if t.Context().Err() != nil {
				t.Fatal("the process never took the lock")
			}
		}
		pids = append(pids, holder.Process.Pid)
	}
	if d := destroy(t, Order{Dir: dir}); !slices.Equal(d.Killed, pids) || len(d.Left) > 0 {
		t.Errorf("%+v, guard and node are %v", d, pids)
	}
}

// A process that has stopped answering is ended too.
func TestDestroyEndsWhoHangs(t *testing.T) {
	dir, _ := nodeFolder(t)
	hung := exec.Command("flock", "--no-fork", filepath.Join(dir, "lock"), "sh", "-c", "kill -STOP $$")
	hung.SysProcAttr = &unix.SysProcAttr{Setpgid: true}
	must(t, hung.Start())
	defer func() { _ = unix.Kill(-hung.Process.Pid, unix.SIGKILL) }() // what is left of it
	lock, err := os.Open(filepath.Join(dir, "lock"))
	must(t, err)
	defer lock.Close()
	for len(holders(lock)) == 0 {
		if t.Context().Err() != nil {
			t.Fatal("the process never took the lock")
		}
	}
	d := destroy(t, Order{Dir: dir})
	if !slices.Contains(d.Killed, hung.Process.Pid) {
		t.Errorf("%+v, the process is %d", d, hung.Process.Pid)
	}
	if err := hung.Wait(); err == nil {
		t.Error("it ended by itself")
	}
}

// What is damaged or in the way costs the rest nothing.
func TestDestroyDamagedFolder(t *testing.T) {
	dir, keys := nodeFolder(t)
	elsewhere := filepath.Join(t.TempDir(), "others")
	put(t, filepath.Join(elsewhere, "letter"), "dear")
	must(t, errors.Join(os.Remove(filepath.Join(dir, "state")), os.Symlink(filepath.Join(elsewhere, "letter"), filepath.Join(dir, "state")),
		os.Symlink(elsewhere, filepath.Join(dir, "users/v")), unix.Mkfifo(filepath.Join(dir, "users/u/pipe"), 0o600), os.Chmod(keys[3], 0)))
	if d := destroy(t, Order{Dir: dir, Files: []string{elsewhere, filepath.Join(dir, "unit.seed")}}); d.Remained != "" {
		t.Errorf("%+v", d)
	}
	if raw, err := os.ReadFile(filepath.Join(elsewhere, "letter")); err != nil || string(raw) != "dear" {
		t.Errorf("a file outside the folder: %q %v", raw, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("left over: %v %v", left, err)
	}
	if _, err := Destroy(context.Background(), Order{Dir: filepath.Join(dir, "none")}); err == nil {
		t.Error("a folder that is not there")
	}
}

// Keys of other accounts are not root's to destroy for the node.
func TestDestroyAsksWhoseKeysTheyAre(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to another account; CI runs it")
	}
	dir, _ := nodeFolder(t)
	other := filepath.Join(t.TempDir(), "shadow")
	put(t, other, "dear")
	must(t, os.Chown(dir, 4711, 4711))
	d := destroy(t, Order{Dir: dir, Files: []string{other}})
	if raw, err := os.ReadFile(other); err != nil || string(raw) != "dear" || !strings.Contains(fmt.Sprint(d.Left), "another account") {
		t.Errorf("%q %v, %v", raw, err, d.Left)
	}
}
