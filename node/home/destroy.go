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
	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
	"outrider/store/keep"
)

// A Destruction reports what Destroy erased, and what it could not.
type Destruction struct {
	Keys     time.Duration // time taken until all keys were erased
	Killed   []int         // processes that had the data directory open
	Backups  []string      // backups that were found and made undecryptable
	Away     []string      // known backups that were not found, such as those on an unplugged drive
	Left     []string      // errors for files that may still hold keys
	Remained string        // why encrypted files could not be removed, or ""
	Others   []string      // entries in the directory that are not the node's, and were left alone

	Encrypted bool // the data directory was encrypted with a key that is now destroyed
	Discarded bool // the disk has discarded its free space, which holds earlier versions of files
}

// An Order holds the arguments of Destroy.
type Order struct {
	Dir   string            // the data directory
	Files []string          // further key files, which may be outside Dir
	Node  int               // PID of the process that answers on the node's socket, or 0
	Told  func(Destruction) // called when the keys are erased, before the encrypted data is removed

	// Disguise leaves what looks like a locked node that no passphrase opens, also after a restart.
	// The settings file stays for that. It has no effect on a node without a storage lock.
	Disguise bool
}

// Destroy erases a node permanently. It kills the processes that have the data directory open,
// overwrites every file that may hold a key, and then removes the node's other files. It needs
// no password and no free disk space, and works on corrupt files.
func Destroy(ctx context.Context, o Order) (d Destruction, err error) {
	begin, dir := time.Now(), layout.Root(o.Dir)
	root, err := os.OpenRoot(dir) // symbolic links cannot lead out of the root
	if err != nil {
		return d, fmt.Errorf("home: destroy: %w", err)
	}
	defer root.Close()
	// Kill the update supervisor before the node. While an update is on trial, the supervisor
	// would restart the node.
	for _, held := range []struct {
		name string
		mode int
		pid  int
	}{{guardLock, os.O_RDONLY, 0}, {"lock", os.O_RDWR, o.Node}} {
		lock, killed, err := killLockHolders(ctx, layout.Path(dir, held.name), held.mode, held.pid)
		if err != nil {
			d.Left = append(d.Left, err.Error())
		}
		defer lock.Close()
		if held.name == guardLock && layout.HasLock(dir) {
			lock.Close() // an open directory would keep the storage key in the kernel
		}
		d.Killed = append(d.Killed, killed...)
	}
	var left []string
	backups := board.Backups(layout.Data(dir))
	d.Encrypted = storagekey.Encrypted(dir)
	disguise := o.Disguise && storagekey.Method(dir) != storagekey.None
	d.Left = append(d.Left, destroyStorageKey(root, dir, disguise)...)
	own, others := classifyEntries(root, dir, o.Files)
	if disguise {
		own = slices.DeleteFunc(own, func(name string) bool { return layout.Outside(name) || strings.TrimSuffix(name, keep.Ext) == "state" })
	}
	readable := own
	if storagekey.Locked(dir) { // its files can be removed, but not opened
		readable = slices.DeleteFunc(slices.Clone(own), func(name string) bool { return name == layout.Encrypted })
	}
	files, unread := keyFiles(root, readable)
	d.Others = others
	d.Left = append(d.Left, unread...)
	d.Left = append(d.Left, wipeAll(root, files)...)
	d.Left = append(d.Left, wipeOutside(dir, o.Files)...)
	d.Backups, d.Away, left = board.SpoilBackups(backups)
	d.Left = append(d.Left, left...)
	if err := closeStorage(dir); err != nil {
		d.Left = append(d.Left, err.Error())
	}
	d.Keys = time.Since(begin)
	o.Told(d)
	err = nil
	for _, name := range own {
		if disguise && name == layout.Encrypted {
			err = errors.Join(err, removeContents(root, name))
		} else {
			err = errors.Join(err, root.RemoveAll(name))
		}
	}
	if err != nil {
		d.Remained = err.Error()
	}
	d.Discarded = discardFreeSpace(dir)
	return d, nil
}

func removeContents(root *os.Root, dir string) error {
	entries, err := fs.ReadDir(root.FS(), dir)
	for _, e := range entries {
		err = errors.Join(err, root.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

// destroyStorageKey wipes the storage key's slots, and the secret in its TPM or on its USB key.
// From then on a power cut leaves nothing readable. It returns the errors.
func destroyStorageKey(root *os.Root, dir string, disguise bool) (failures []string) {
	eraseDevice := storagekey.DeviceEraser(dir)
	if disguise {
		defer storagekey.Decoy(dir)() // if it cannot be written, the keys are gone all the same
	}
	files, failures := keyFiles(root, []string{layout.Unlock})
	failures = append(failures, wipeAll(root, files)...)
	if err := eraseDevice(); err != nil {
		failures = append(failures, err.Error())
	}
	return failures
}

// closeStorage takes the storage key from the kernel. A killed process may still be closing its files.
func closeStorage(dir string) error {
	for deadline := time.Now().Add(killTimeout); ; time.Sleep(10 * time.Millisecond) {
		if err := storagekey.Close(dir); err == nil || time.Now().After(deadline) {
			return err
		}
	}
}

// ownNames lists the entries that a node creates in its data directory, without the suffixes of
// redundant copies and temporary files. ownPrefixes lists the name prefixes of the entries that
// interrupted commands leave behind. The operator may keep other files there, which are spared.
// TestDestroyKnowsEveryEntry finds names that are missing.
var (
	ownNames = []string{
		"state", "lock", "page-ca", "setup", "wifi", "users", "admin", "atak", "tokens", "core", "db", "known", "cameras", "policy", "policy-groups", "damaged", "place", "restored", "backups", "crash", "log", "log.old", "maps", "uploads", "signouts", "lockouts", guardLock, "outrider.toml", "outrider.sock",
		"activity", "archivers", "drive-keys", "radios", "silence", "policy-history", operatorFile, layout.Encrypted, layout.Encrypting, layout.Unlock,
	}
	ownPrefixes = []string{"replaced-", "restore.part-", "backup.part-", ".upload-", "doctor-"}
)

// Others lists the entries of a data directory that Destroy would spare.
func (o Order) Others() ([]string, error) {
	dir := layout.Root(o.Dir)
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	_, others := classifyEntries(root, dir, o.Files)
	return others, nil
}

// classifyEntries splits the entries of a data directory into the node's own and all others.
// files are the node's key files whose names the operator chose.
func classifyEntries(root *os.Root, dir string, files []string) (own, others []string) {
	list, _ := fs.ReadDir(root.FS(), ".") // entries that cannot be listed cannot be found by others either
	for _, e := range list {
		name := e.Name()
		for _, ext := range []string{".new", lastExt, keep.Ext} {
			name = strings.TrimSuffix(name, ext)
		}
		begins := func(p string) bool { return strings.HasPrefix(name, p) }
		if slices.Contains(ownNames, name) || slices.ContainsFunc(ownPrefixes, begins) || slices.Contains(files, filepath.Join(dir, e.Name())) {
			own = append(own, e.Name())
		} else {
			others = append(others, e.Name())
		}
	}
	for _, file := range files { // key files in subdirectories
		if in, err := filepath.Rel(dir, file); err == nil && filepath.IsLocal(in) && strings.Contains(in, "/") && !strings.HasPrefix(in, layout.Encrypted+"/") {
			own = append(own, in)
		}
	}
	return own, others
}

const lastExt = ".last" // suffix of a file that is about to be overwritten (keep.Supersede)

// isBulkData reports whether the named entry holds only ciphertext whose keys are stored
// elsewhere: the store, the pages of a vault (a user's message secrets), files in transit, and
// quarantined copies of these. Such data is removed without being overwritten.
func isBulkData(name string) bool {
	base := filepath.Base(name)
	return base == layout.Encrypting || base == "db" || base == "spool" || base == "uploads" || base == "pages" || base == "pages.copy" || strings.Contains(base, "+db+") || strings.Contains(base, "+vault+pages")
}

// wipeOrder lists the file names to overwrite first, in case power fails meanwhile: the vaults'
// anchor files, which hold the keys to the vaults' pages, then the users' keystores, then the
// other keys.
var wipeOrder = []string{"anchor", Keystore, "state", "keys", Recovery}

type keyFile struct {
	name string
	rank int // index in wipeOrder; lower is wiped earlier
	size int64
}

// keyFiles lists the files in and below ownEntries that may hold keys, in the order in which to
// wipe them. That includes users' replaced keys, and files left by repair, restore and backup.
// readErrors has the errors of entries that could not be read.
func keyFiles(root *os.Root, ownEntries []string) (out []keyFile, readErrors []string) {
	visit := func(name string, e fs.DirEntry, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return nil
		case err != nil:
			readErrors = append(readErrors, err.Error())
			if e != nil && e.IsDir() {
				return fs.SkipDir
			}
			return nil
		case isBulkData(name) && e.IsDir():
			return fs.SkipDir
		case isBulkData(name) || name == "lock" || !e.Type().IsRegular():
			return nil
		}
		f := keyFile{name: name, rank: len(wipeOrder)}
		if i := slices.IndexFunc(wipeOrder, func(s string) bool { return strings.Contains(filepath.Base(name), s) }); i >= 0 {
			f.rank = i
		}
		if info, err := e.Info(); err == nil {
			f.size = info.Size()
		}
		out = append(out, f)
		return nil
	}
	for _, name := range ownEntries {
		_ = fs.WalkDir(root.FS(), name, visit) // look never stops the walk
	}
	slices.SortStableFunc(out, func(a, b keyFile) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.size, b.size)) })
	return out, readErrors
}

// concurrentWipes is how many files are overwritten and synced at once. A flash card syncs them
// all in about the time that it takes for one.
const concurrentWipes = 16

// wipeAll overwrites and removes files, and returns the errors of those that failed.
func wipeAll(root *os.Root, files []keyFile) (failures []string) {
	var mu sync.Mutex
	var work sync.WaitGroup
	slots := make(chan struct{}, concurrentWipes)
	for _, f := range files {
		slots <- struct{}{}
		work.Go(func() {
			defer func() { <-slots }()
			if err := wipeIn(root, f.name); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failures = append(failures, err.Error())
			}
		})
	}
	work.Wait()
	return failures
}

// wipeIn overwrites a file and removes it. It attempts the removal even if overwriting fails.
func wipeIn(root *os.Root, name string) error {
	f, err := root.OpenFile(name, os.O_WRONLY|unix.O_NONBLOCK, 0)
	if errors.Is(err, fs.ErrPermission) && root.Chmod(name, 0o600) == nil {
		f, err = root.OpenFile(name, os.O_WRONLY|unix.O_NONBLOCK, 0)
	}
	if err == nil {
		err = errors.Join(zeroFile(f), f.Close())
	}
	if rerr := root.Remove(name); !errors.Is(rerr, fs.ErrNotExist) {
		err = errors.Join(err, rerr)
	}
	return err
}

// zeroFile overwrites a file with zeros and syncs it.
func zeroFile(f *os.File) error {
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

// wipeOutside overwrites and removes the key files that are outside the data directory, but
// only those with the same owner as the directory. Otherwise, anyone who can edit the settings
// could make root destroy other accounts' files. It returns the errors of the files that it
// could not wipe.
func wipeOutside(dir string, files []string) (failures []string) {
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
				ferr = errors.Join(zeroFile(f), os.Remove(name))
			}
			ferr = errors.Join(ferr, f.Close())
		}
		if ferr != nil {
			failures = append(failures, ferr.Error())
		}
	}
	return failures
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

// killTimeout is how long to wait for a killed process to exit. One that is blocked on a
// failing disk takes longer, but writes nothing more.
const killTimeout = 300 * time.Millisecond

// guardLock names a subdirectory of the data directory. The process that supervises an update
// or a remote settings change (package boot) holds a lock on it.
const guardLock = "fleet"

// killLockHolders kills the processes that hold a lock on the named file, and the process
// nodePID unless that is 0. It then takes the lock itself. It uses SIGKILL because the node may
// hang, and because an orderly shutdown would write the node's files again. No node can start
// while the returned file is open. The returned file is nil if the lock file does not exist.
func killLockHolders(ctx context.Context, name string, mode, nodePID int) (lock *os.File, killed []int, err error) {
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
	if nodePID > 1 && nodePID != os.Getpid() && !slices.Contains(pids, nodePID) {
		pids = append(pids, nodePID)
	}
	for _, pid := range pids {
		if kerr := unix.Kill(pid, unix.SIGKILL); kerr != nil && !errors.Is(kerr, unix.ESRCH) {
			err = errors.Join(err, fmt.Errorf("process %d has the node's keys in its memory and could not be ended (%v): switch the machine off", pid, kerr))
			continue
		}
		killed = append(killed, pid)
	}
	for deadline := time.Now().Add(killTimeout); !free(); time.Sleep(time.Millisecond) {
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

// holdersIn returns the other processes that lock a file, given the text of /proc/locks and the
// file's "major:minor:inode". The lines of that text look like "1: FLOCK  ADVISORY  WRITE 4711
// 08:01:1234 0 EOF".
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
