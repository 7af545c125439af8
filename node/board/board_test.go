package board

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"outrider/mesh/identity/kdf"
	"outrider/offline/backup"
)

var password = []byte("a good password")

// folder makes a folder that has what matters here of a node's.
func folder(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "node")
	for name, content := range map[string]string{
		"state": "the state", "lock": "", "outrider.toml": "# settings", "users/u/keystore": "keys", "users/u/vault/pages": "pages",
		"db/index/00001.mem": "log\x00\x00\x00", "db/payload/00000001.seg": "payload", "db/blobs/aa/x.leaves": "leaves",
	} {
		put(t, filepath.Join(dir, name), content)
	}
	return dir
}

func put(t *testing.T, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func saved(t *testing.T, dir string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "b")
	if _, err := Save(t.Context(), Saving{Dir: dir, File: file, Password: password, Cost: kdf.Floor()}); err != nil {
		t.Fatal(err)
	}
	return file
}

func restored(t *testing.T, file, dir string, replace bool) (Result, error) {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	return Restore(t.Context(), Restoring{Dir: dir, File: f, Password: password, Replace: replace, Now: time.Now()})
}

func wantFile(t *testing.T, path, want string) {
	t.Helper()
	if b, err := os.ReadFile(path); err != nil || string(b) != want {
		t.Errorf("%s: %q %v, want %q", path, b, err, want)
	}
}

func TestSaveAndRestore(t *testing.T) {
	dir, to := folder(t), filepath.Join(t.TempDir(), "new")
	if _, err := Restored(dir, time.Now()); err != nil {
		t.Fatal(err)
	}
	res, err := restored(t, saved(t, dir), to, false)
	if err != nil || res.Aside != "" {
		t.Fatal(res, err)
	}
	for name, want := range map[string]string{"state": "the state", "users/u/keystore": "keys", "db/index/00001.mem": "log\x00\x00\x00", "db/blobs/aa/x.leaves": "leaves", "outrider.toml": "# settings"} {
		wantFile(t, filepath.Join(to, name), want)
	}
	if at, err := Restored(to, time.Now()); err != nil || at.IsZero() {
		t.Errorf("the folder does not know that it is a copy: %v %v", at, err)
	}
}

func TestRestoreLeavesWhatItMust(t *testing.T) {
	file, to := saved(t, folder(t)), folder(t)
	put(t, filepath.Join(to, "state"), "another node")
	put(t, filepath.Join(to, "outrider.toml"), "# this board's")
	if _, err := restored(t, file, to, false); !errors.Is(err, ErrNotEmpty) {
		t.Fatalf("a folder with a node: %v", err)
	}
	held, err := lock(to)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := restored(t, file, to, true); !errors.Is(err, ErrInUse) {
		t.Fatalf("a folder in use: %v", err)
	}
	held.Close()
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	cut := filepath.Join(t.TempDir(), "cut")
	put(t, cut, string(raw[:len(raw)-1]))
	if _, err := restored(t, cut, to, true); !errors.Is(err, backup.ErrCut) {
		t.Fatalf("a backup without its end: %v", err)
	}
	wantFile(t, filepath.Join(to, "state"), "another node")
	left, err := filepath.Glob(filepath.Join(to, "*part-*"))
	if err != nil || len(left) > 0 {
		t.Errorf("left over: %v %v", left, err)
	}
	res, err := restored(t, file, to, true)
	if err != nil || !res.Settings {
		t.Fatal(res, err)
	}
	wantFile(t, filepath.Join(to, "state"), "the state")
	wantFile(t, filepath.Join(to, "outrider.toml"), "# this board's")
	wantFile(t, filepath.Join(res.Aside, "state"), "another node")
}

func TestSaveLeavesWhatItMust(t *testing.T) {
	dir := folder(t)
	save := func(file string) error {
		_, err := Save(t.Context(), Saving{Dir: dir, File: file, Password: password, Cost: kdf.Floor()})
		return err
	}
	if err := save(filepath.Join(dir, "users", "b")); !errors.Is(err, ErrInside) {
		t.Errorf("a backup in the folder itself: %v", err)
	}
	mine := filepath.Join(t.TempDir(), "letter.txt")
	put(t, mine, "dear")
	if err := save(mine); !errors.Is(err, ErrOccupied) {
		t.Errorf("over a file that is no backup: %v", err)
	}
	wantFile(t, mine, "dear")
	file := saved(t, dir)
	if err := save(file); err != nil {
		t.Errorf("over an earlier backup: %v", err)
	}
	if _, err := os.Stat(file + ".part"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("a part is left: %v", err)
	}
}

// A node writes one number into all its files, one after the other, without a
// pause that it would not have. Every copy must be of one moment: no file is
// ahead of one that is written before it, and none is more than one number
// behind, as after a power cut.
func TestSnapshotIsOfOneMoment(t *testing.T) {
	dir := folder(t)
	names := []string{"state", "users/u/vault/pages", "db/index/00001.mem"}
	var files []*os.File
	for _, name := range names {
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		files = append(files, f)
	}
	for _, f := range files {
		if _, err := f.WriteAt(make([]byte, 8), 0); err != nil {
			t.Fatal(err)
		}
	}
	var stop atomic.Bool
	done := make(chan error, 1)
	go func() {
		for n := uint64(1); !stop.Load(); n++ {
			for _, f := range files {
				if _, err := f.WriteAt(binary.BigEndian.AppendUint64(nil, n), 0); err != nil {
					done <- err
					return
				}
			}
			if n%20 == 0 { // a moment in which nothing is written, as every node has them
				time.Sleep(20 * time.Millisecond)
			}
		}
		done <- nil
	}()
	for range 20 {
		l, err := snapshot(t.Context(), dir)
		if err != nil {
			t.Fatal(err)
		}
		seen := make([]uint64, len(names))
		for _, p := range l.parts {
			if i := slices.Index(names, p.Name); i >= 0 {
				b := make([]byte, 8)
				if _, err := l.spool.ReadAt(b, p.at); err != nil {
					t.Fatal(err)
				}
				seen[i] = binary.BigEndian.Uint64(b)
			}
		}
		l.close()
		if first, last := seen[0], seen[len(seen)-1]; !slices.IsSortedFunc(seen, func(a, b uint64) int { return cmp.Compare(b, a) }) || first > last+1 {
			t.Fatalf("files of different moments: %v", seen)
		}
	}
	stop.Store(true)
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

// What grows or goes while the backup is written is saved as it was.
func TestSnapshotKeepsWhatChangesLater(t *testing.T) {
	dir := folder(t)
	l, err := snapshot(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer l.close()
	put(t, filepath.Join(dir, "state"), "later")
	seg := filepath.Join(dir, "db/payload/00000001.seg")
	f, err := os.OpenFile(seg, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteString(" and more"); err != nil {
		t.Fatal(err)
	}
	f.Close()
	if err := errors.Join(os.Remove(seg), os.RemoveAll(filepath.Join(dir, "db/blobs/aa"))); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := (Saving{Password: password, Cost: kdf.Floor()}).write(t.Context(), &out, l); err != nil {
		t.Fatal(err)
	}
	file, to := filepath.Join(t.TempDir(), "b"), filepath.Join(t.TempDir(), "new")
	put(t, file, out.String())
	if _, err := restored(t, file, to, false); err != nil {
		t.Fatal(err)
	}
	wantFile(t, filepath.Join(to, "state"), "the state")
	wantFile(t, filepath.Join(to, "db/payload/00000001.seg"), "payload")
}

// A folder notices that it was copied by hand, and one that stayed does not.
func TestFolderKnowsItsPlace(t *testing.T) {
	dir := folder(t)
	now := time.Now().Truncate(time.Second)
	for range 2 {
		if at, err := Restored(dir, now); err != nil || !at.IsZero() {
			t.Fatalf("a folder that stayed: %v %v", at, err)
		}
	}
	moved := dir + "2" // on the same disk nothing is copied
	if err := os.Rename(dir, moved); err != nil {
		t.Fatal(err)
	}
	if at, err := Restored(moved, now); err != nil || !at.IsZero() {
		t.Fatalf("a folder with a new name: %v %v", at, err)
	}
	if err := os.CopyFS(dir, os.DirFS(moved)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if at, err := Restored(dir, now); err != nil || !at.Equal(now) {
			t.Fatalf("a copy: %v %v", at, err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, markName), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if at, err := Restored(dir, now); err != nil || at.IsZero() {
		t.Fatalf("a damaged mark: %v %v", at, err)
	}
}

func TestSaveWhileTheIndexMergesTables(t *testing.T) {
	dir, file, to := folder(t), filepath.Join(t.TempDir(), "b"), filepath.Join(t.TempDir(), "new")
	old, merged := filepath.Join(dir, "db/index/000001.sst"), "db/index/000002.sst"
	put(t, old, "table")
	merge := func(int64, int64) {
		if os.Truncate(old, 0) == nil && os.Remove(old) == nil {
			put(t, filepath.Join(dir, merged), "merged")
		}
	}
	if _, err := Save(t.Context(), Saving{Dir: dir, File: file, Password: password, Cost: kdf.Floor(), Progress: merge}); err != nil {
		t.Fatal(err)
	}
	if _, err := restored(t, file, to, false); err != nil {
		t.Fatal(err)
	}
	wantFile(t, filepath.Join(to, merged), "merged")
}
