package carry

import (
	"os"
	"sync"

	"outrider/mesh/blob"
)

// openParts caches the part files (which hold a blob's chunks) that were last written and last
// read, because chunks are accessed in runs. Medium.mu guards the fields write and read.
type openParts struct {
	write, read openPart
	syncing     sync.Mutex // held by Sync, and taken before Medium.mu
}

// An openPart caches one open part file. Its file is nil if the cache is empty.
type openPart struct {
	root blob.Root
	part int
	file *os.File
}

// openPart returns the open file of a blob's part, using p as the cache. The file is valid
// until the next call with p.
func (m *Medium) openPart(p *openPart, root blob.Root, part, flags int) (*os.File, error) {
	if p.file != nil && p.root == root && p.part == part {
		return p.file, nil
	}
	if err := p.close(); err != nil {
		m.broken = ErrBroken // some file systems report a failed write only on close
		return nil, err
	}
	f, err := os.OpenFile(m.partName(root, part), flags, 0o644)
	if err == nil {
		*p = openPart{root, part, f}
	}
	return f, err
}

func (p *openPart) close() error {
	f := p.file
	p.file = nil
	if f == nil {
		return nil
	}
	return f.Close()
}

func (p *openParts) close() error {
	_ = p.read.close() // nothing can be lost
	return p.write.close()
}
