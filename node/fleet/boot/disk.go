package boot

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"outrider/node/internal/base/sleep"
	"outrider/store/keep"
)

// diskRetry is the pause between two tests of a failing disk.
const diskRetry = time.Second

// testDisk writes and syncs a small file in a data directory. Tests replace it.
var testDisk = func(dir string) error {
	path := filepath.Join(dir, Folder, "disk-test")
	defer os.Remove(path)
	return keep.Replace(path, []byte{0})
}

// isDiskError reports whether err is one that no program or setting can have caused. A full disk
// is not.
func isDiskError(err error) bool { return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EROFS) }

// awaitDisk waits while the disk fails the supervisor's own writes, and reports whether it did.
// A node's failure during that time says nothing about its program or settings.
func (g *Guard) awaitDisk(ctx context.Context) (failed bool) {
	err := testDisk(g.Dir)
	if !isDiskError(err) {
		return false
	}
	g.Log.Error("the disk fails: the supervisor waits until it works", "err", err)
	for isDiskError(err) && sleep.For(ctx, diskRetry) {
		err = testDisk(g.Dir)
	}
	return true
}
