package vfs

import "golang.org/x/sys/unix"

// Hurry starts asynchronous writeback of n bytes at offset, so that a later Sync has little
// left to do. It guarantees nothing, and leaves errors for Sync to report.
func Hurry(f File, offset, n int64) {
	if f, ok := f.(osFile); ok {
		_ = unix.SyncFileRange(int(f.Fd()), offset, n, unix.SYNC_FILE_RANGE_WRITE)
	}
}
