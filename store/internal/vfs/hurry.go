package vfs

import "golang.org/x/sys/unix"

// Hurry lets the disk begin on bytes that were written, so that a later Sync finds
// little left. It promises nothing: what fails here, Sync reports.
func Hurry(f File, offset, n int64) {
	if f, ok := f.(osFile); ok {
		_ = unix.SyncFileRange(int(f.Fd()), offset, n, unix.SYNC_FILE_RANGE_WRITE)
	}
}
