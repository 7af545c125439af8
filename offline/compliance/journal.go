package compliance

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// Genesis is the start of the hash chain: the "previous hash" of an archive's first record.
var Genesis = identity.Hash(identity.LabelArchiveJournal)

// Options describe an archive's location and format.
type Options struct {
	Dir         string // holds the journal; must exist
	Attachments string // empty: the folder "attachments" in Dir, made if missing
	Prefix      string // default DefaultPrefix
	MaxBytes    int64  // of a journal file; default DefaultMaxBytes
	LegacyID    bool   // write id beside message_id
	LegacyQUID  bool   // write quid in place of guid in saved items
	Now         func() time.Time
	Trust       func(Signer) bool // selects the signers that Verify accepts; nil accepts all
	OnDamage    func(Finding)     // if set, Scan and Each report each changed or malformed line that they meet, at least once

	book Book // the part of the audit log that these options address; empty for the journal of messages
}

func (o *Options) defaults() {
	if o.Prefix == "" {
		o.Prefix = DefaultPrefix
	}
	if o.MaxBytes == 0 {
		o.MaxBytes = DefaultMaxBytes
	}
	if o.Now == nil {
		o.Now = time.Now
	}
}

// A Head identifies the last record of an archive.
type Head struct {
	N    uint64   // number of its last record
	Hash [32]byte // of that record's line; Genesis of an empty archive
}

// A Journal appends records to an archive. It is not safe for concurrent use.
type Journal struct {
	o         Options // the archive's location and format
	file      *os.File
	size      int64       // bytes in file
	head      Head        // the last record
	recentIDs recentIDSet // message ids of the newest records
	tornBytes int64       // length of the incomplete last line that Open removed
	fatalErr  error       // set once further writing is unsafe

	marks      []Mark    // digests of the newest unsigned records
	lastMarked uint64    // number of the last record that was added to marks
	lastSigned uint64    // number of the last record that was signed
	signedAt   time.Time // time of that signature
}

// A recentIDSet remembers the newest message ids: at least the last recentIDs of them, and at
// most twice as many. It is bounded because an archiver runs for years.
type recentIDSet struct{ current, previous map[string]bool }

const recentIDs = 1 << 16

func (s *recentIDSet) add(id string) {
	if s.current == nil || len(s.current) == recentIDs {
		s.previous, s.current = s.current, map[string]bool{}
	}
	s.current[id] = true
}

func (s *recentIDSet) has(id string) bool { return s.current[id] || s.previous[id] }

// Open opens and locks an archive for writing. It removes an incomplete last line and temporary
// files left by a power cut.
func Open(o Options) (*Journal, error) {
	j, err := open(o)
	if err != nil {
		return nil, fmt.Errorf("compliance: open archive: %w", err)
	}
	return j, nil
}

func open(o Options) (*Journal, error) {
	o.defaults()
	if o.MaxBytes < MinMaxBytes || !validPrefix(strings.TrimSuffix(o.Prefix, "."+string(o.book))) {
		return nil, fmt.Errorf("a journal file has at least %d bytes, and its prefix is a plain name", MinMaxBytes)
	}
	if err := o.prepareDirs(); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(o.current(), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	j := &Journal{o: o, file: f, head: Head{Hash: Genesis}}
	if err := j.lockAndRecover(); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return j, nil
}

func validPrefix(p string) bool {
	return p != "" && len(p) <= 64 && !strings.HasPrefix(p, ".") && !strings.ContainsAny(p, "/\\\x00")
}

// current returns the path of the journal file that is being written.
func (o *Options) current() string { return filepath.Join(o.Dir, o.Prefix+".log") }

// prepareDirs makes the archive and attachments paths absolute and checks that they are
// writable. It creates only the default attachments directory. A configured directory that is
// missing may be on an unmounted disk, and creating it would put records on the wrong disk.
func (o *Options) prepareDirs() error {
	dir, err := filepath.Abs(o.Dir)
	if err != nil {
		return err
	}
	o.Dir = dir
	if err := writable(dir); err != nil {
		return err
	}
	if o.Attachments != "" {
		if o.Attachments, err = filepath.Abs(o.Attachments); err != nil {
			return err
		}
		return writable(o.Attachments)
	}
	o.Attachments = filepath.Join(dir, attachmentsDir)
	if err := os.Mkdir(o.Attachments, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := writable(o.Attachments); err != nil {
		return err
	}
	same, err := sameDevice(dir, o.Attachments)
	if err == nil && !same {
		err = fmt.Errorf("%w than the journal: name the directory with --attachments if that is meant", ErrOtherMount)
	}
	return err
}

func writable(dir string) error {
	st, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && !st.IsDir() {
		return fmt.Errorf("%s: %w; mount its disk, or make it with mkdir", dir, ErrNoFolder)
	}
	if err != nil {
		return err
	}
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("%s cannot be written: %w", dir, err)
	}
	return nil
}

func sameDevice(a, b string) (bool, error) {
	var x, y unix.Stat_t
	if err := errors.Join(unix.Stat(a, &x), unix.Stat(b, &y)); err != nil {
		return false, err
	}
	return x.Dev == y.Dev, nil
}

// lockJournal locks a journal file for its one writer. The error is ErrBusy only if another
// writer holds the lock, since waiting does not help against any other failure.
func lockJournal(f *os.File) error {
	switch err := keep.Lock(f, keep.Try); {
	case errors.Is(err, keep.ErrLocked):
		return ErrBusy
	case err != nil:
		return fmt.Errorf("lock %s: %w; an archive needs a file system with working file locks", f.Name(), err)
	}
	return nil
}

// lockAndRecover locks the journal, cleans up after a crash, and finds the last record and signature.
func (j *Journal) lockAndRecover() error {
	if err := lockJournal(j.file); err != nil {
		return err
	}
	if err := j.truncateTornLine(); err != nil {
		return err
	}
	if err := j.o.removeTempFiles(); err != nil {
		return err
	}
	last, err := j.o.lastSeal()
	if err != nil {
		return err
	}
	if last != nil {
		j.lastSigned, j.signedAt = last.N, last.At
	}
	if err := j.loadRecent(); err != nil {
		return err
	}
	return errors.Join(j.file.Sync(), keep.SyncDir(j.o.Dir))
}

// removeTempFiles removes half-written files left by a power cut. Their content would otherwise
// outlive the retention period.
func (o *Options) removeTempFiles() error {
	var all []error
	pruned := pruneTemp
	if o.book != "" { // the audit log's journals (books) share a directory, and a prune of another one may be running
		pruned += o.Prefix
	}
	for _, dirAndPrefix := range [][2]string{{o.Dir, pruned}, {o.Attachments, attachTemp}} {
		list, err := os.ReadDir(dirAndPrefix[0]) // not Glob: the directory's name may contain metacharacters
		all = append(all, err)
		for _, d := range list {
			if strings.HasPrefix(d.Name(), dirAndPrefix[1]) {
				all = append(all, os.Remove(filepath.Join(dirAndPrefix[0], d.Name())))
			}
		}
	}
	return errors.Join(all...)
}

// truncateTornLine removes the last line if its line feed is missing, as after a power cut.
// That record was never acknowledged.
func (j *Journal) truncateTornLine() error {
	size, err := j.file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	end, err := lastLineFeed(j.file, size)
	if err != nil {
		return err
	}
	j.size = size
	if end == size {
		return nil
	}
	j.tornBytes = size - end
	j.size = end
	return j.file.Truncate(end)
}

// lastLineFeed returns the offset just after the last line feed before end, or 0 if there is
// none. It fails with ErrDamaged if the last 2 MiB have no line feed.
func lastLineFeed(f io.ReaderAt, end int64) (int64, error) {
	const step = 64 << 10
	buf := make([]byte, step)
	for at := end; at > 0; {
		from := max(0, at-step)
		n, err := f.ReadAt(buf[:at-from], from)
		if err != nil && !(errors.Is(err, io.EOF) && int64(n) == at-from) {
			return 0, err
		}
		if i := bytes.LastIndexByte(buf[:n], '\n'); i >= 0 {
			return from + int64(i) + 1, nil
		}
		at = from
		if end-at > 2*MaxRecord {
			return 0, fmt.Errorf("%w: its end has no line", ErrDamaged)
		}
	}
	return 0, nil
}

// loadRecent reads the newest records. It restores the head of the chain, the digests of
// unsigned records, and the ids of records that may be appended again after a crash.
func (j *Journal) loadRecent() error {
	rotated, err := rotatedFiles(j.o.Dir, j.o.Prefix)
	if err != nil {
		return err
	}
	left := int64(recentBytes)
	if j.o.book == Acts { // every command opens the log of actions on the archive, whose records are never appended twice
		left = 16 * MaxAct
	}
	if j.size < left && len(rotated) > 0 {
		f, err := os.Open(rotated[len(rotated)-1])
		if err != nil {
			return err
		}
		st, err := f.Stat()
		if err == nil {
			err = j.loadRecentFrom(f, st.Size(), left-j.size)
		}
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
	}
	return j.loadRecentFrom(j.file, j.size, left)
}

// loadRecentFrom does the work of loadRecent for the whole lines in the last n bytes of f.
func (j *Journal) loadRecentFrom(f io.ReaderAt, size, n int64) error {
	from := max(0, size-n)
	s := bufio.NewScanner(io.NewSectionReader(f, from, size-from))
	s.Buffer(make([]byte, 64<<10), MaxRecord+1)
	for first := from > 0; s.Scan(); first = false {
		if first {
			continue // begins in the middle of a line
		}
		r, err := Parse(s.Bytes())
		if err != nil || r.Outrider == nil || r.Outrider.N == 0 {
			return fmt.Errorf("%w: one of its newest lines is not a record of this archive; `outrider archive verify` says which", ErrDamaged)
		}
		j.recentIDs.add(r.MessageID)
		j.head = Head{N: r.Outrider.N, Hash: sha256.Sum256(s.Bytes())}
		if j.head.N > j.lastSigned {
			j.addMark(j.head.N, markOf(s.Bytes(), r))
		}
	}
	return s.Err()
}

// Head returns the number and hash of the last record.
func (j *Journal) Head() Head { return j.head }

// Healed returns how many bytes of an incomplete last line Open removed.
func (j *Journal) Healed() int64 { return j.tornBytes }

// Has tells whether one of the newest records has that message id.
func (j *Journal) Has(messageID string) bool { return j.recentIDs.has(messageID) }

// Append writes records and returns when they are on disk. It skips a record if a recent one
// has the same message id. After an error, the caller must append all of the records again.
func (j *Journal) Append(records ...*Record) error {
	if j.fatalErr != nil {
		return fmt.Errorf("compliance: append: %w", j.fatalErr)
	}
	for _, r := range records {
		if r.MessageID != "" && j.recentIDs.has(r.MessageID) {
			continue
		}
		if err := j.appendOne(r); err != nil {
			return fmt.Errorf("compliance: append: %w", wrapDiskFull(err))
		}
	}
	if err := j.file.Sync(); err != nil {
		j.fatalErr = err // the state on disk is unknown until the archive is reopened
		return fmt.Errorf("compliance: append: %w", wrapDiskFull(err))
	}
	return nil
}

func (j *Journal) appendOne(r *Record) error {
	out := *r
	x := Extensions{}
	if r.Outrider != nil {
		x = *r.Outrider
	}
	x.N, x.Prev = j.head.N+1, hex.EncodeToString(j.head.Hash[:])
	out.Outrider = &x
	if j.o.LegacyID {
		out.ID = out.MessageID
	}
	if j.o.LegacyQUID && out.Control != nil && out.Control.FileVaultInfo != nil {
		c, s := *out.Control, *out.Control.FileVaultInfo
		s.QUID, s.GUID = s.GUID, ""
		c.FileVaultInfo, out.Control = &s, &c
	}
	line, err := out.Encode()
	if err != nil {
		return err
	}
	if err := j.rotate(int64(len(line)) + 1); err != nil {
		return err
	}
	if _, err := j.file.Write(append(line, '\n')); err != nil {
		// Remove any partial line, which would corrupt the next record.
		if truncErr := j.file.Truncate(j.size); truncErr != nil {
			j.fatalErr = errors.Join(err, truncErr)
		}
		return err
	}
	j.size += int64(len(line)) + 1
	j.head = Head{N: x.N, Hash: sha256.Sum256(line)}
	j.addMark(x.N, markOf(line, &out))
	if r.MessageID != "" {
		j.recentIDs.add(r.MessageID)
	}
	return nil
}

// rotate starts a new journal file if n more bytes would exceed MaxBytes.
func (j *Journal) rotate(n int64) error {
	if j.size == 0 || j.size+n <= j.o.MaxBytes {
		return nil
	}
	name, err := j.rotatedName()
	if err != nil {
		return err
	}
	if err := j.file.Sync(); err != nil {
		return err
	}
	next, err := j.renameAndReopen(name)
	if err != nil {
		j.fatalErr = err
		return err
	}
	old := j.file
	j.file, j.size = next, 0
	return old.Close()
}

// renameAndReopen renames the current journal file to name, then creates and locks a new one.
func (j *Journal) renameAndReopen(name string) (*os.File, error) {
	if err := os.Rename(j.o.current(), name); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(j.o.current(), os.O_RDWR|os.O_CREATE|os.O_APPEND|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := lockJournal(f); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if err := keep.SyncDir(j.o.Dir); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

const layoutRotated = "20060102T150405"

// rotatedName returns the path for the file that is being rotated. Its timestamp is the current
// second, but always later than that of the newest rotated file, so that names sort in record
// order even if the clock goes back.
func (j *Journal) rotatedName() (string, error) {
	t := j.o.Now().UTC().Truncate(time.Second)
	files, err := rotatedFiles(j.o.Dir, j.o.Prefix)
	if err != nil {
		return "", err
	}
	if n := len(files); n > 0 {
		if last := rotatedAt(files[n-1], j.o.Prefix); !last.Before(t) {
			t = last.Add(time.Second)
		}
	}
	return filepath.Join(j.o.Dir, j.o.Prefix+"_"+t.Format(layoutRotated)+".log"), nil
}

// rotatedFiles lists the rotated files of a journal, oldest first.
func rotatedFiles(dir, prefix string) (out []string, err error) {
	list, err := os.ReadDir(dir) // sorted by name, and so by time
	if err != nil {
		return nil, err
	}
	for _, d := range list {
		if p := filepath.Join(dir, d.Name()); d.Type().IsRegular() && !rotatedAt(p, prefix).IsZero() {
			out = append(out, p)
		}
	}
	return out, nil
}

// rotatedAt returns the time in a rotated file's name, or the zero time for other files.
func rotatedAt(path, prefix string) time.Time {
	stamp, ok := strings.CutPrefix(filepath.Base(path), prefix+"_")
	if !ok {
		return time.Time{}
	}
	if stamp, ok = strings.CutSuffix(stamp, ".log"); !ok {
		return time.Time{}
	}
	t, err := time.Parse(layoutRotated, stamp)
	if err != nil {
		return time.Time{}
	}
	return t
}

// Close closes the journal and releases its lock.
func (j *Journal) Close() error { return j.file.Close() }

// wrapDiskFull adds ErrFull to an error that means no space or no quota is left.
func wrapDiskFull(err error) error {
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return err
}
