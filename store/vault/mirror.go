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

// A vault stores its encrypted pages in two files, so that a page of the second can replace a
// damaged page of the first. The second file reveals nothing more than the first, because both
// hold the same ciphertext. That ciphertext becomes undecryptable once the anchor, the file
// with the key of the page tree's root, has been overwritten.
//
// A commit does not sync the second file, so a power cut can leave old pages in it. No key of
// the current tree decrypts them, and the next Open rewrites them.

// A mirror is the second file of pages. It is optional: on a nil or closed mirror every
// operation reports false.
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

// with calls the function with the file, under the lock, and reports whether it succeeded.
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

// write is best effort: the next Open writes any page that is missing.
func (m *mirror) write(page []byte, at int64) bool {
	return m.with(func(f vfs.File) error { _, err := f.WriteAt(page, at); return err })
}

func (m *mirror) close() {
	m.with(func(f vfs.File) error { m.file = nil; return f.Close() })
}

// openPages opens the first file of pages. If it cannot, it creates an empty one, whose pages
// are then restored from the mirror as they are read.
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

// absent returns the error for a directory without an anchor: ErrNotFound if it
// never held a vault, and ErrLost if a vault has lost its anchor.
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

// mendPage rewrites a damaged page of the first file with its copy from the mirror.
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

// evenPages copies every page in use to the mirror, if it differs there.
func (v *Vault) evenPages() {
	page, copied := make([]byte, pageSize), make([]byte, pageSize)
	wrote := false
	for c := range v.tree.usedPages() {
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

// usedPages iterates over all pages of the tree.
func (t *tree) usedPages() func(yield func(child) bool) {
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
