package bulk

import (
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// block is how many bytes are written at once.
const block = 4 << 20

// Save copies r into a new file, which the caller syncs. A whole block goes to the disk
// while the next is read, and past the system's cache: a large file would push all else
// out of it, and leave the whole wait to the sync.
func Save(f *os.File, r io.Reader) (n int64, err error) {
	memory, err := unix.Mmap(-1, 0, 2*block, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANON) // aligned
	if err != nil {
		return io.Copy(f, r)
	}
	defer unix.Munmap(memory)
	_ = unix.Madvise(memory, unix.MADV_HUGEPAGE)
	written := make(chan error, 1)
	written <- nil
	for b, next := memory[:block], memory[block:]; ; b, next = next, b {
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
		n += block
	}
}

// fill reads until b is full, and only then returns nil. Unlike io.ReadFull it keeps
// the end of a file apart from one that was cut.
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
	if errors.Is(err, unix.EINVAL) { // this file system takes the flag, and no such write
		setDirect(f, false)
		_, err = f.WriteAt(b, at)
	}
	return err
}

// setDirect does nothing where the file system knows no direct writes.
func setDirect(f *os.File, on bool) {
	fd := f.Fd()
	flags, err := unix.FcntlInt(fd, unix.F_GETFL, 0)
	if err != nil {
		return
	}
	if flags &^= unix.O_DIRECT; on {
		flags |= unix.O_DIRECT
	}
	_, _ = unix.FcntlInt(fd, unix.F_SETFL, flags)
}
