package home

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"outrider/node/board"
	"outrider/store/keep"
)

// A Destruction is what ended a node, and what it did not reach.
type Destruction struct {
	Keys     time.Duration // until no key was left
	Killed   []int         // processes that had the folder open
	Backups  []string      // that were found and made worthless
	Away     []string      // backups that lie where nothing reaches them now
	Left     []string      // files that may still hold keys, with the reason
	Remained string        // why sealed files of the node are still there
	Others   []string      // what lies in the folder and is not the node's: it was not touched
}

// An Order is what Destroy is to end.
type Order struct {
	Dir   string            // the node's folder
	Files []string          // keys of the node that lie elsewhere
	Node  int               // the process that answers on the folder's socket; 0: none
	Told  func(Destruction) // is called when the keys are gone, before the sealed mail is removed
}

// Destroy ends a node for good: it ends the process that has the folder open,
// overwrites every file that may hold a key, and then removes all there is. It
// needs no password, no room on the disk and no whole file.
func Destroy(ctx context.Context, o Order) (d Destruction, err error) {
	begin, dir := time.Now(), o.Dir
	root, err := os.OpenRoot(dir) // nothing in the folder can lead out of it
	if err != nil {
		return d, fmt.Errorf("home: destroy: %w", err)
	}
	defer root.Close()
	// The guard goes first: it would answer the end of a node on trial with a new start.
	for _, held := range []struct {
		name string
		mode int
		pid  int
	}{{guardLock, os.O_RDONLY, 0}, {"lock", os.O_RDWR, o.Node}} {
		lock, killed, err := end(ctx, filepath.Join(dir, held.name), held.mode, held.pid)
		if err != nil {
			d.Left = append(d.Left, err.Error())
		}
		defer lock.Close()
		d.Killed = append(d.Killed, killed...)
	}
	var left []string
	backups := board.Backups(dir)
	own, others := contents(root, dir, o.Files)
	files, unread := keyFiles(root, own)
	d.Others, d.Left = others, append(d.Left, unread...)
	d.Left = append(d.Left, wipeAll(root, files)...)
	d.Left = append(d.Left, wipeOutside(dir, o.Files)...)
	d.Backups, d.Away, left = board.SpoilBackups(backups)
	d.Left = append(d.Left, left...)
	d.Keys = time.Since(begin)
	o.Told(d)
	err = nil
	for _, name := range own {
		err = errors.Join(err, root.RemoveAll(name))
	}
	if err != nil {
		d.Remained = err.Error()
	}
	return d, nil
}

// names are what a node makes in its folder, beside copies (keep.Ext) and what is
// half written; prefixes are those of what restore and backup leave.
var (
	names = []string{
		"state", "lock", "page-ca", "setup", "wifi", "users", "admin", "atak", "tokens", "core", "db", "known", "cameras", "policy", "policy-groups", "damaged", "place", "restored", "backups", "crash", "log", "log.old", "maps", "uploads", "signouts", "lockouts", guardLock, "outrider.toml", "outrider.sock",
		"activity", "archivers", "radios", "silence",
	}
	prefixes = []string{"replaced-", "restore.part-", "backup.part-"}
)

// contents parts what lies in a folder into the node's own and what somebody else
// put there. files are keys of the node under names of their owner's choice.
func contents(root *os.Root, dir string, files []string) (own, others []string) {
	list, _ := fs.ReadDir(root.FS(), ".") // what cannot be listed is not found by anybody
	for _, e := range list {
		name := e.Name()
		for _, ext := range []string{".new", lastExt, keep.Ext} {
			name = strings.TrimSuffix(name, ext)
		}
		begins := func(p string) bool { return strings.HasPrefix(name, p) }
		if slices.Contains(names, name) || slices.ContainsFunc(prefixes, begins) || slices.Contains(files, filepath.Join(dir, e.Name())) {
			own = append(own, e.Name())
		} else {
			others = append(others, e.Name())
		}
	}
	for _, file := range files { // deeper ones
		if in, err := filepath.Rel(dir, file); err == nil && filepath.IsLocal(in) && strings.Contains(in, "/") {
			own = append(own, in)
		}
	}
	return own, others
}

const lastExt = ".last" // of a file that is about to be overwritten (keep.Supersede)

// bulk names what holds nothing but sealed bytes, under keys that lie elsewhere:
// the store, a vault's pages, files on their way to TAK clients, and damaged ones
// of these. It is removed, not overwritten.
func bulk(name string) bool {
	base := filepath.Base(name)
	return base == "db" || base == "spool" || base == "uploads" || base == "pages" || base == "pages.copy" || strings.Contains(base, "+db+") || strings.Contains(base, "+vault+pages")
}

// first are the files that are overwritten before all others, should the power
// go meanwhile: what opens the vaults, then what a password opens, then the rest.
var first = []string{"anchor", Keystore, "state", "keys", Recovery}

type keyFile struct {
	name string
	rank int
	size int64
}

// keyFiles lists all files of a folder that may hold keys, also in folders that
// were set aside, and in what repair, restore and backup have left.
func keyFiles(root *os.Root, own []string) (out []keyFile, unread []string) {
	look := func(name string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			unread = append(unread, err.Error())
			if e != nil && e.IsDir() {
				return fs.SkipDir
			}
			return nil
		case bulk(name) && e.IsDir():
			return fs.SkipDir
		case bulk(name) || name == "lock" || !e.Type().IsRegular():
			return nil
		}
		f := keyFile{name: name, rank: len(first)}
		if i := slices.IndexFunc(first, func(s string) bool { return strings.Contains(filepath.Base(name), s) }); i >= 0 {
			f.rank = i
		}
		if info, err := e.Info(); err == nil {
			f.size = info.Size()
		}
		out = append(out, f)
		return nil
	}
	for _, name := range own {
		_ = fs.WalkDir(root.FS(), name, look) // look returns no error that ends it
	}
	slices.SortStableFunc(out, func(a, b keyFile) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.size, b.size)) })
	return out, unread
}

// wipers is how many files are made durable at once: a card does that for all of
// them in the time it needs for one.
const wipers = 16

// wipeAll overwrites and removes files, and returns those that it could not
// overwrite.
func wipeAll(root *os.Root, files []keyFile) (left []string) {
	var mu sync.Mutex
	var work sync.WaitGroup
	places := make(chan struct{}, wipers)
	for _, f := range files {
		places <- struct{}{}
		work.Go(func() {
			defer func() { <-places }()
			if err := wipeIn(root, f.name); err != nil {
				mu.Lock()
				defer mu.Unlock()
				left = append(left, err.Error())
			}
		})
	}
	work.Wait()
	return left
}

// wipeIn overwrites a file and removes it, whatever of the two can be done.
func wipeIn(root *os.Root, name string) error {
	f, err := root.OpenFile(name, os.O_WRONLY|unix.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrPermission) && root.Chmod(name, 0o600) == nil {
		f, err = root.OpenFile(name, os.O_WRONLY|unix.O_NONBLOCK, 0)
	}
	if err == nil {
		err = errors.Join(blank(f), f.Close())
	}
	if rerr := root.Remove(name); !errors.Is(rerr, fs.ErrNotExist) {
		err = errors.Join(err, rerr)
	}
	return err
}

func blank(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	zeros := make([]byte, min(info.Size(), 1<<20))
	for at := int64(0); at < info.Size(); at += int64(len(zeros)) {
		if _, werr := f.WriteAt(zeros[:min(int64(len(zeros)), info.Size()-at)], at); werr != nil {
			err = errors.Join(err, werr)
			break
		}
	}
	return errors.Join(err, f.Sync())
}

// wipeOutside overwrites keys that the settings name outside the folder, if they
// belong to the account that owns the folder: who may write the settings may not
// have others' files destroyed by root.
func wipeOutside(dir string, files []string) (left []string) {
	owner, err := ownerOf(os.Stat(dir))
	for _, name := range files {
		if in, rerr := filepath.Rel(dir, name); rerr == nil && filepath.IsLocal(in) {
			continue
		}
		f, ferr := os.OpenFile(name, os.O_WRONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
		if errors.Is(ferr, fs.ErrNotExist) {
			continue
		}
		if ferr == nil {
			var has uint32
			if has, ferr = ownerOf(f.Stat()); ferr == nil && (err != nil || has != owner) {
				ferr = fmt.Errorf("%s belongs to another account than the data directory: delete it yourself", name)
			}
			if ferr == nil {
				ferr = errors.Join(blank(f), os.Remove(name))
			}
			ferr = errors.Join(ferr, f.Close())
		}
		if ferr != nil {
			left = append(left, ferr.Error())
		}
	}
	return left
}

func ownerOf(info fs.FileInfo, err error) (uint32, error) {
	if err != nil {
		return 0, err
	}
	st, ok := info.Sys().(*syscall.Stat_t)
	if !ok || !info.Mode().IsRegular() && !info.IsDir() {
		return 0, errors.New("no file")
	}
	return st.Uid, nil
}

// endTime is how long a killed process may take to be gone. One that a failing
// disk holds stays longer, and writes nothing.
const endTime = 300 * time.Millisecond

// guardLock is the folder that the guard of an update or of pushed settings locks
// (package boot).
const guardLock = "fleet"

// end kills whatever holds a lock of the folder: a node that hangs has to go too, and
// one that stopped in order would write its files once more. Nobody starts a node
// while the lock it returns is open; it is nil where there is none.
func end(ctx context.Context, name string, mode, node int) (lock *os.File, killed []int, err error) {
	lock, err = os.OpenFile(name, mode|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	free := func() bool { return keep.Lock(lock, keep.Try) == nil }
	if free() {
		return lock, nil, nil
	}
	pids := holders(lock)
	if node > 1 && node != os.Getpid() && !slices.Contains(pids, node) {
		pids = append(pids, node)
	}
	for _, pid := range pids {
		if kerr := unix.Kill(pid, unix.SIGKILL); kerr != nil && !errors.Is(kerr, unix.ESRCH) {
			err = errors.Join(err, fmt.Errorf("process %d has the node's keys in its memory and could not be ended (%v): switch the machine off", pid, kerr))
			continue
		}
		killed = append(killed, pid)
	}
	for deadline := time.Now().Add(endTime); !free(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) || ctx.Err() != nil {
			return lock, killed, errors.Join(err, errors.New("a process still has the data directory open: switch the machine off"))
		}
	}
	return lock, killed, err
}

// holders returns the processes that hold a lock on a file (proc_locks(5)).
func holders(f *os.File) (pids []int) {
	var st unix.Stat_t
	raw, err := os.ReadFile("/proc/locks")
	if err != nil || unix.Fstat(int(f.Fd()), &st) != nil {
		return nil
	}
	return holdersIn(string(raw), fmt.Sprintf("%02x:%02x:%d", unix.Major(uint64(st.Dev)), unix.Minor(uint64(st.Dev)), st.Ino))
}

// holdersIn reads lines such as "1: FLOCK  ADVISORY  WRITE 4711 08:01:1234 0 EOF".
func holdersIn(locks, file string) (pids []int) {
	for line := range strings.Lines(locks) {
		w := strings.Fields(line)
		if len(w) < 8 || w[1] != "FLOCK" || w[5] != file {
			continue
		}
		if pid, err := strconv.Atoi(w[4]); err == nil && pid > 1 && pid != os.Getpid() && !slices.Contains(pids, pid) {
			pids = append(pids, pid)
		}
	}
	return pids
}
