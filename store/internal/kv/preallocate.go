package kv

import (
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

const (
	logSize   = 2 * memTable // as badger creates it
	txnBytes  = 128          // more than a log's header and the entry that ends a transaction
	logMargin = 1 << 20      // allocated beyond the last entry
)

// logSpace keeps disk blocks allocated for the next batch. Badger's log is a sparse, mapped
// file, so a disk that filled up after the store's check of free space would kill the process.
type logSpace struct {
	number    int   // of the log
	used      int64 // an upper bound
	allocated int64
}

// extend notes that a batch of some size went into a log. It is best effort: some file systems
// cannot allocate, and on a full disk the store refuses the next batch.
func (s *logSpace) extend(dir string, number, size int) {
	if number != s.number {
		*s = logSpace{number: number}
	}
	s.used += int64(size) + txnBytes
	if s.allocated >= min(s.used+MaxBatch+txnBytes, logSize) {
		return
	}
	f, err := os.OpenFile(filepath.Join(dir, fmt.Sprintf(logName, number)), os.O_WRONLY, 0)
	if err != nil {
		return
	}
	defer f.Close()
	end := min(s.used+logMargin, logSize)
	err = unix.EINTR
	for err == unix.EINTR {
		err = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_KEEP_SIZE, s.allocated, end-s.allocated)
	}
	if err == nil || err == unix.EOPNOTSUPP {
		s.allocated = end
	}
}
