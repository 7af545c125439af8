package vault

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"sync"

	"outrider/store/internal/fault"
	"outrider/store/internal/vfs"
)

// The pages of a vault lie in two files. A page of the second stands in for one
// that the disk has damaged. It says nothing that the first does not: both hold
// the same sealed bytes, which are noise once the anchor has moved on.
//
// A commit does not wait for the second file, so a power cut can leave old
// pages in it. These open with no key of the tree, and the next Open writes them
// anew.

// A mirror is the second file. Without one (nil), or after it failed, there
// simply is no second copy.
type mirror struct {
	mu   sync.Mutex
	file vfs.File
}

func (v *Vault) openMirror() *mirror {
	f, err := v.fs.Open(v.path(mirrorName))
	if fault.Gone(err) {
		f, err = v.fs.Create(v.path(mirrorName))
	}
	if err != nil {
		v.log.Warn("store: vault: no second copy of the pages is kept", "err", err)
		return nil
	}
	return &mirror{file: f}
}

func (m *mirror) with(do func(vfs.File) error) bool {
	if m == nil {
		return false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.file != nil && do(m.file) == nil
}

func (m *mirror) read(page []byte, at int64) bool {
	return m.with(func(f vfs.File) error { _, err := f.ReadAt(page, at); return err })
}

// write is best effort: a page that is not there is written by the next Open.
func (m *mirror) write(page []byte, at int64) bool {
	return m.with(func(f vfs.File) error { _, err := f.WriteAt(page, at); return err })
}

func (m *mirror) close() {
	m.with(func(f vfs.File) error { m.file = nil; return f.Close() })
}

// openPages opens the file of pages, or makes it of its copy.
func (v *Vault) openPages() (vfs.File, error) {
	f, err := v.fs.Open(v.path(pagesName))
	if err == nil {
		return f, nil
	}
	v.shelf.Keep(v.path(pagesName), "was gone or could not be opened: written anew from its copy")
	if err := v.fs.Remove(v.path(pagesName)); err != nil && !fault.Gone(err) {
		return nil, err
	}
	return v.fs.Create(v.path(pagesName))
}

// absent says what a folder without an anchor is: no vault, or one that has
// lost it.
func (v *Vault) absent() error {
	f, err := v.fs.Open(v.path(pagesName))
	if fault.Gone(err) {
		return ErrNotFound
	}
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if size <= pageSize { // an unfinished Create has written the root; a vault with secrets has more
		return ErrNotFound
	}
	return fmt.Errorf("the file %s is gone, which opens all others: %w: %w", anchorName, ErrLost, ErrCorrupt)
}

// mendPage writes a page again that was damaged.
func (v *Vault) mendPage(sealed []byte, at int64) {
	v.mended.Do(func() {
		v.shelf.KeepOpen(v.path(pagesName), "had damaged pages, which were put right from their copy")
		v.log.Warn("store: vault: a page was damaged and was repaired from its copy")
	})
	if _, err := v.pages.WriteAt(sealed, at); err == nil {
		err = v.pages.Sync()
		if err != nil {
			v.log.Warn("store: vault: cannot sync a page that was repaired", "err", err)
		}
	}
}

// evenPages makes the second file equal the first where pages are in use.
func (v *Vault) evenPages() {
	page, copied := make([]byte, pageSize), make([]byte, pageSize)
	wrote := false
	for c := range v.tree.used() {
		at := int64(c.page-1) * pageSize
		if _, err := v.pages.ReadAt(page, at); err != nil && !errors.Is(err, io.EOF) {
			continue
		}
		if !v.mirror.read(copied, at) || !bytes.Equal(page, copied) {
			wrote = v.mirror.write(page, at) || wrote
		}
	}
	if wrote && !v.mirror.with(vfs.File.Sync) {
		v.log.Warn("store: vault: cannot sync the second copy of the pages")
	}
}

// used visits all pages of the tree.
func (t *tree) used() func(yield func(child) bool) {
	return func(yield func(child) bool) {
		if !yield(t.root) {
			return
		}
		for _, c := range t.index {
			if c.page != 0 && !yield(c) {
				return
			}
		}
		for _, l := range t.leaves {
			if l.page != 0 && !yield(l.child) {
				return
			}
		}
	}
}
