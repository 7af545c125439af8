package carry

import (
	"os"
	"sync"

	"outrider/mesh/blob"
)

// openParts are the files of leaves that were written and read last: leaves come and go
// in runs. Medium.mu guards them.
type openParts struct {
	write, read openPart
	syncing     sync.Mutex // held by Sync, and taken before Medium.mu
}

type openPart struct {
	root blob.Root
	part int
	file *os.File
}

// openPart returns the file of a part, which is good until the next call with p.
func (m *Medium) openPart(p *openPart, root blob.Root, part, flags int) (*os.File, error) {
	if p.file != nil && p.root == root && p.part == part {
		return p.file, nil
	}
	if err := p.close(); err != nil {
		m.broken = ErrBroken // some file systems tell only now that a write failed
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
	if p.file = nil; f == nil {
		return nil
	}
	return f.Close()
}

func (p *openParts) close() error {
	_ = p.read.close() // nothing can be lost
	return p.write.close()
}
