package bulk

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// blockSize is how many bytes are written at once.
const blockSize = 4 << 20

// Save copies r into the new file f, which the caller then syncs. It writes one block while
// reading the next, and bypasses the page cache with O_DIRECT. Otherwise a large file would
// evict everything else from the cache, and the final sync would have to wait for the whole
// file to be written.
func Save(f *os.File, r io.Reader) (n int64, err error) {
	memory, err := unix.Mmap(-1, 0, 2*blockSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON) // O_DIRECT needs aligned memory
	if err != nil {
		return io.Copy(f, r)
	}
	defer unix.Munmap(memory)
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE)
	written := make(chan error, 1)
	written <- nil
	for b, next := memory[:blockSize], memory[blockSize:]; ; b, next = next, b {
		m, err := fill(r, b)
		if werr := <-written; werr != nil {
			return n, werr
		}
		if err == io.EOF {
			setDirect(f, false)
			m, err = f.WriteAt(b[:m], n)
			return n + int64(m), err
		}
		if err != nil {
			return n, err
		}
		if n == 0 {
			setDirect(f, true)
		}
		go func(b []byte, at int64) { written <- writeBlock(f, b, at) }(b, n)
		n += blockSize
	}
}

// fill reads until b is full or an error occurs. Unlike io.ReadFull, it passes io.EOF through,
// so that a normal end can be told from io.ErrUnexpectedEOF.
func fill(r io.Reader, b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var m int
		m, err = r.Read(b[n:])
		n += m
	}
	return n, err
}

func writeBlock(f *os.File, b []byte, at int64) error {
	_, err := f.WriteAt(b, at)
	if errors.Is(err, unix.EINVAL) { // this file system accepts O_DIRECT but not such a write
		setDirect(f, false)
		_, err = f.WriteAt(b, at)
	}
	return err
}

// setDirect sets or clears O_DIRECT on f. It does nothing if the file system lacks support.
func setDirect(f *os.File, on bool) {
	fd := f.Fd()
	flags, err := unix.FcntlInt(fd, unix.F_GETFL, 0)
	if err != nil {
		return
	}
	flags &^= unix.O_DIRECT
	if on {
		flags |= unix.O_DIRECT
	}
	_, _ = unix.FcntlInt(fd, unix.F_SETFL, flags)
}
