package storetest

import "outrider/store/internal/vfs"

// Moody is the real file system with hooks for fault injection. Tests use it to simulate a full
// disk, or to stop a node in the middle of a write.
type Moody struct {
	vfs.OS
	// OnOp is called before each write, truncation, creation, rename and allocation. If it
	// returns an error, the operation fails with that error.
	OnOp func() error
	// Room reports the simulated free space. If its second result is false, the real free space
	// is used.
	Room func() (bytes uint64, known bool)
}

var _ vfs.FS = Moody{}

type moodyFile struct {
	vfs.File
	onOp func() error
}

// WriteAt implements io.WriterAt.
func (f moodyFile) WriteAt(b []byte, off int64) (int, error) {
	if err := f.onOp(); err != nil {
		return 0, err
	}
	return f.File.WriteAt(b, off)
}

// Truncate implements vfs.File.
func (f moodyFile) Truncate(size int64) error {
	if err := f.onOp(); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

// Open implements vfs.FS.
func (m Moody) Open(name string) (vfs.File, error) { return m.wrap(m.OS.Open(name)) }

// Create implements vfs.FS.
func (m Moody) Create(name string) (vfs.File, error) {
	if err := m.OnOp(); err != nil {
		return nil, err
	}
	return m.wrap(m.OS.Create(name))
}

func (m Moody) wrap(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return moodyFile{f, m.OnOp}, nil
}

// Rename implements vfs.FS.
func (m Moody) Rename(from, to string) error {
	if err := m.OnOp(); err != nil {
		return err
	}
	return m.OS.Rename(from, to)
}

// Allocate implements vfs.Allocator. It allocates only one byte, and leaves the accounting of
// space to Room.
func (m Moody) Allocate(name string, _ int64) error {
	if err := m.OnOp(); err != nil {
		return err
	}
	return m.OS.Allocate(name, 1)
}

// Free implements vfs.FS.
func (m Moody) Free(dir string) (uint64, error) {
	if n, known := m.Room(); known {
		return n, nil
	}
	return m.OS.Free(dir)
}
