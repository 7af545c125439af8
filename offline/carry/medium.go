package carry

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/store/keep"
)

// Folder is the name of Outrider's directory at the root of a drive.
const Folder = "outrider-carry"

const (
	labelName  = "label"
	rootName   = "root"
	lockName   = "lock"
	labelMagic = "ORCARRY1"
	labelSize  = len(labelMagic) + 32 + 32 + 8 + 4
)

// A label is the content of the label file, which identifies the drive and its network.
type label struct {
	id      identity.NodeID
	network identity.NetworkID
	epoch   [8]byte // random; chosen when the store was created
}

func (l label) encode() []byte {
	b := append([]byte(labelMagic), l.id[:]...)
	b = append(b, l.network[:]...)
	b = append(b, l.epoch[:]...)
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

func parseLabel(b []byte) (l label, err error) {
	if len(b) != labelSize || !bytes.HasPrefix(b, []byte(labelMagic)) ||
		crc32.Checksum(b[:labelSize-4], castagnoli) != binary.BigEndian.Uint32(b[labelSize-4:]) {
		return l, ErrNotMedium
	}
	b = b[len(labelMagic):]
	copy(l.id[:], b)
	copy(l.network[:], b[32:])
	copy(l.epoch[:], b[64:])
	return l, nil
}

// A Medium is one network's open store on a USB drive: append-only transaction logs, and part
// files for large blobs. It is safe for concurrent use.
type Medium struct {
	dir   string
	label label
	lock  *os.File

	mu       sync.Mutex
	state    *state
	logs     map[uint32]*os.File // by log number
	sizes    map[uint32]int64    // bytes in each log
	newest   uint32              // number of the log that is appended to
	broken   error               // once set, all writes fail with it
	full     bool                // a write was refused for lack of space since Open
	lost     Damage              // corrupt data found by Open
	proof    *blob.GroupProof    // cached proof of the group written or read last
	proofKey proofKey
	parts    openParts
}

type proofKey struct {
	root  blob.Root
	group int
}

func folderOf(dir string, network identity.NetworkID) string {
	return filepath.Join(dir, Folder, network.String()[:16])
}

// Made reports whether dir, which must exist, already has a store for the network.
func Made(dir string, network identity.NetworkID) (bool, error) {
	if _, err := os.Stat(dir); err != nil {
		return false, fmt.Errorf("carry: open: %w", err)
	}
	_, err := os.Stat(folderOf(dir, network))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("carry: open: %w", err)
	}
	return true, nil
}

// Open opens the network's store below dir, and creates it if there is none. dir is the root of
// a USB drive or any other directory. Corrupt transactions are skipped and counted in Damage.
func Open(dir string, network identity.NetworkID) (_ *Medium, err error) {
	m := &Medium{dir: folderOf(dir, network), state: newState(), logs: map[uint32]*os.File{}, sizes: map[uint32]int64{}}
	if _, err := os.Stat(dir); err != nil {
		return nil, fmt.Errorf("carry: open: %w", err) // never create the mount point of an absent drive
	}
	if err := rejectSpecialFiles(m.dir); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(m.dir, 0o755); errors.Is(err, unix.ENOSPC) {
		return nil, ErrFull
	} else if err != nil {
		return nil, fmt.Errorf("carry: open: %w", err)
	}
	defer func() {
		if err != nil {
			m.closeFiles()
		}
	}()
	if err := m.acquireLock(); err != nil {
		return nil, err
	}
	if err := m.readLabel(network); err != nil {
		return nil, err
	}
	if err := m.readLogs(); err != nil {
		return nil, err
	}
	if err := m.compact(); err != nil {
		return nil, err
	}
	return m, nil
}

// rejectSpecialFiles fails if dir or its parent is a symbolic link, or if dir contains a link,
// pipe or device. On ext4 and NTFS, a link could redirect writes to a file on this machine.
func rejectSpecialFiles(dir string) error {
	for _, d := range []string{filepath.Dir(dir), dir} {
		if st, err := os.Lstat(d); err == nil && st.Mode()&fs.ModeSymlink != 0 {
			return ErrNotMedium
		}
	}
	entries, _ := os.ReadDir(dir) // an unreadable directory makes Open fail later
	if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !e.Type().IsRegular() && !e.IsDir() }) {
		return ErrNotMedium
	}
	return nil
}

func (m *Medium) acquireLock() (err error) {
	if m.lock, err = os.OpenFile(filepath.Join(m.dir, lockName), os.O_CREATE|os.O_RDWR, 0o644); err != nil {
		return fmt.Errorf("carry: open: %w", err)
	}
	switch err := keep.Lock(m.lock, keep.Try); {
	case errors.Is(err, keep.ErrLocked):
		return ErrBusy
	case errors.Is(err, errors.ErrUnsupported):
		return nil // some file systems have no locks
	case err != nil:
		return fmt.Errorf("carry: lock: %w", err)
	}
	return nil
}

// readLabel reads the label or, in a folder with no logs, writes one.
func (m *Medium) readLabel(network identity.NetworkID) error {
	name := filepath.Join(m.dir, labelName)
	raw, err := os.ReadFile(name)
	if err == nil && len(raw) > 0 {
		if m.label, err = parseLabel(raw); err == nil && m.label.network != network {
			err = ErrForeign
		}
		return err
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("carry: open: %w", err)
	}
	if logs, err := m.logNumbers(); err != nil || len(logs) > 0 {
		return errors.Join(ErrNotMedium, err)
	}
	m.label.network = network
	rand.Read(m.label.id[:])
	rand.Read(m.label.epoch[:])
	if err := writeSynced(name, m.label.encode()); err != nil {
		return m.writeError(err)
	}
	return m.syncDir()
}

func writeSynced(name string, data []byte) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	return errors.Join(err, f.Sync(), f.Close())
}

func (m *Medium) syncDir() error {
	if err := keep.SyncDir(m.dir); err != nil {
		return fmt.Errorf("carry: sync folder: %w", err)
	}
	return nil
}

func logName(n uint32) string { return fmt.Sprintf("log-%08d", n) }

func (m *Medium) logNumbers() (out []uint32, err error) {
	entries, err := os.ReadDir(m.dir)
	if err != nil {
		return nil, fmt.Errorf("carry: open: %w", err)
	}
	for _, e := range entries {
		var n uint32
		if _, err := fmt.Sscanf(e.Name(), "log-%08d", &n); err == nil && e.Name() == logName(n) && n > 0 {
			out = append(out, n)
		}
	}
	slices.Sort(out)
	return out, nil
}

// readLogs rebuilds the state from the logs. A complete snapshot log replaces all earlier logs,
// which are deleted. An incomplete snapshot is itself deleted.
func (m *Medium) readLogs() error {
	numbers, err := m.logNumbers()
	if err != nil {
		return err
	}
	for _, n := range numbers {
		next, err := m.readLog(n)
		if err != nil {
			return err
		}
		if !next.fromSnapshot {
			continue
		}
		if !next.snapshotComplete {
			err = m.removeLog(n)
		} else {
			m.state = next
			for old := range m.logs {
				if old < n {
					err = errors.Join(err, m.removeLog(old))
				}
			}
		}
		if err != nil {
			return err
		}
	}
	if m.newest == 0 {
		return m.newLog()
	}
	return nil
}

// readLog applies log n to m.state, or to a new state if the log is a snapshot. It returns the
// state that it changed.
func (m *Medium) readLog(n uint32) (*state, error) {
	f, err := os.OpenFile(filepath.Join(m.dir, logName(n)), os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("carry: open: %w", err)
	}
	m.logs[n], m.newest = f, n
	into := m.state
	end, lost, err := scan(f, n, func(at opLocation, ops []Op) {
		if at.offset == 0 && len(ops) > 0 && ops[0].Kind == kindSnapshot {
			into = newState()
		}
		for i, op := range ops {
			at.op = i
			into.apply(at, op)
		}
	})
	if err != nil {
		return nil, err
	}
	// Remove the remains of an interrupted write before anything is appended.
	if err := truncateIfNeeded(f, end); err != nil {
		return nil, fmt.Errorf("carry: open: %w", err)
	}
	m.lost.Frames += lost.Frames
	m.lost.Bytes += lost.Bytes
	m.sizes[n] = end
	return into, nil
}

// truncateIfNeeded truncates f to end unless it has that size, because some FAT drivers cannot
// truncate.
func truncateIfNeeded(f *os.File, end int64) error {
	if st, err := f.Stat(); err == nil && st.Size() == end {
		return nil
	}
	return f.Truncate(end)
}

func (m *Medium) removeLog(n uint32) error {
	m.logs[n].Close()
	delete(m.logs, n)
	delete(m.sizes, n)
	if n == m.newest {
		m.newest = 0
		for n := range m.logs {
			m.newest = max(m.newest, n)
		}
	}
	if err := os.Remove(filepath.Join(m.dir, logName(n))); err != nil {
		return fmt.Errorf("carry: tidy: %w", err)
	}
	return nil
}

func (m *Medium) newLog() error {
	f, err := os.OpenFile(filepath.Join(m.dir, logName(m.newest+1)), os.O_CREATE|os.O_EXCL|os.O_RDWR, 0o644)
	if err != nil {
		return m.writeError(err)
	}
	m.newest++
	m.logs[m.newest] = f
	return m.syncDir()
}

// writeError wraps a file system error. Lack of space becomes ErrFull and sets m.full.
func (m *Medium) writeError(err error) error {
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		m.full = true
		return ErrFull
	}
	return fmt.Errorf("carry: write: %w", err)
}

// Full reports whether anything was refused for lack of space since the drive was opened.
func (m *Medium) Full() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.full
}

// ID returns the drive's node ID in the mesh, chosen at random when the store was created.
func (m *Medium) ID() identity.NodeID { return m.label.id }

// MaxRoot is the maximum size in bytes of a root record, the signed record of a network's root key.
const MaxRoot = 8 << 10

// Root returns the network's root record, or nil if the drive has none. A node that has joined
// but not yet met a peer can learn the record here. The caller must verify it.
func (m *Medium) Root() []byte {
	raw, err := os.ReadFile(filepath.Join(m.dir, rootName))
	if err != nil || len(raw) == 0 || len(raw) > MaxRoot {
		return nil
	}
	return raw
}

// SetRoot stores the network's root record.
func (m *Medium) SetRoot(raw []byte) error {
	if len(raw) == 0 || len(raw) > MaxRoot {
		return fmt.Errorf("carry: root record of %d bytes", len(raw))
	}
	if bytes.Equal(m.Root(), raw) {
		return nil
	}
	if err := writeSynced(filepath.Join(m.dir, rootName), raw); err != nil {
		return m.writeError(err)
	}
	return m.syncDir()
}

// Dir returns the store's directory, for example to query its free space.
func (m *Medium) Dir() string { return m.dir }

// Epoch returns a random value that was chosen, with the ID, when the store was created.
func (m *Medium) Epoch() [8]byte { return m.label.epoch }

// Damage tells what could not be read when the medium was opened.
func (m *Medium) Damage() Damage { return m.lost }

// Commit applies transactions, each atomically. If it returns nil, all of them are on the
// drive. After an error, none is.
func (m *Medium) Commit(_ context.Context, txns [][]Op) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.commitUsingSpare(txns)
}

func (m *Medium) commit(txns [][]Op) error {
	if m.broken != nil {
		return m.broken
	}
	if err := m.checkTxns(txns); err != nil {
		return err
	}
	if m.sizes[m.newest] > maxLogBytes {
		if err := m.newLog(); err != nil {
			return err
		}
	}
	var buf []byte
	var ends []int
	for _, ops := range txns {
		var err error
		if buf, err = appendFrame(buf, m.newest, ops); err != nil {
			return err
		}
		ends = append(ends, len(buf))
	}
	base := m.sizes[m.newest]
	if err := m.write(buf, base); err != nil {
		return err
	}
	m.sizes[m.newest] += int64(len(buf))
	start := 0
	for i, ops := range txns {
		at := opLocation{log: m.newest, offset: base + int64(start), length: ends[i] - start}
		for at.op = range ops {
			m.state.apply(at, ops[at.op])
		}
		start = ends[i]
	}
	return nil
}

// checkTxns rejects transactions that replaying the log would skip: invalid operations, and
// entries beyond MaxEntries.
func (m *Medium) checkTxns(txns [][]Op) error {
	more := 0
	for _, ops := range txns {
		for _, op := range ops {
			if !op.check() {
				return fmt.Errorf("carry: operation of kind %d does not check", op.Kind)
			}
			if op.Kind == KindBundle || op.Kind == KindPurge {
				more++
			}
		}
	}
	if len(m.state.bundles)+len(m.state.purges)+more > MaxEntries {
		m.full = true
		return ErrFull
	}
	return nil
}

// write writes buf at the given offset of the newest log, and syncs the log.
func (m *Medium) write(buf []byte, at int64) error {
	f := m.logs[m.newest]
	if _, err := f.WriteAt(buf, at); err != nil {
		if terr := f.Truncate(at); terr != nil {
			m.broken = ErrBroken
		}
		return m.writeError(err)
	}
	if err := f.Sync(); err != nil {
		m.broken = ErrBroken // after a failed sync, the kernel forgets which pages were not written
		return m.writeError(err)
	}
	return nil
}

// Bundles yields the stored bundles (the mesh's encrypted messages), without payloads, in no
// particular order.
func (m *Medium) Bundles() iter.Seq[Record] {
	m.mu.Lock()
	list := make([]Record, 0, len(m.state.bundles))
	for _, r := range m.state.bundles {
		list = append(list, *r)
	}
	m.mu.Unlock()
	return slices.Values(list)
}

// Purges yields all purge records, the proofs that a bundle may be deleted.
func (m *Medium) Purges() iter.Seq[Purge] {
	m.mu.Lock()
	list := make([]Purge, 0, len(m.state.purges))
	for _, p := range m.state.purges {
		list = append(list, *p)
	}
	m.mu.Unlock()
	return slices.Values(list)
}

// Load reads a bundle with its payload. It returns ErrNotFound for a corrupt bundle too.
func (m *Medium) Load(id bundle.ID) (Record, []byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := m.state.bundles[id]
	if r == nil {
		return Record{}, nil, ErrNotFound
	}
	op, err := readOp(m.logs[r.at.log], r.at)
	if err != nil {
		return Record{}, nil, errors.Join(ErrNotFound, err)
	}
	b, err := bundle.Parse(op.Data)
	if err != nil || b.ID() != id {
		return Record{}, nil, ErrNotFound
	}
	return *r, b.Payload, nil
}

// Purge returns the purge record of a bundle.
func (m *Medium) Purge(id bundle.ID) (Purge, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if p := m.state.purges[id]; p != nil {
		return *p, nil
	}
	return Purge{}, ErrNotFound
}

// Value returns the data that a KindValue operation stored under key, or nil.
func (m *Medium) Value(key string) []byte {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.state.values[key])
}

// Close syncs the file system and unlocks the store. The drive may be unplugged once Close has
// returned nil.
func (m *Medium) Close() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	err := m.broken
	if d, derr := os.Open(m.dir); derr == nil {
		err = errors.Join(err, unix.Syncfs(int(d.Fd())), d.Close())
	}
	m.broken = ErrBroken
	return errors.Join(err, m.closeFiles())
}

func (m *Medium) closeFiles() error {
	errs := []error{m.parts.close()}
	for _, f := range m.logs {
		errs = append(errs, f.Close())
	}
	if m.lock != nil {
		errs = append(errs, m.lock.Close())
	}
	return errors.Join(errs...)
}

// isPart reports whether name is that of a part file, which holds a blob's leaves.
func isPart(name string) bool { return strings.HasPrefix(name, "blob-") }
