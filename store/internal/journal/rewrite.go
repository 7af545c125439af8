package journal

import (
	"errors"
	"fmt"
	"syscall"
	"time"
)

// rewritePauses are the pauses before a record is written again after an I/O error. Every commit
// waits meanwhile, so a longer failure is left to a restart.
var rewritePauses = [...]time.Duration{0, 100 * time.Millisecond, 500 * time.Millisecond, 2 * time.Second}

// writeBlocks makes the blocks of the next record durable.
//
// Repeating a failed sync would prove nothing, because Linux forgets which pages have failed.
// Repeating the write too is sound for this file only: the record is all that is unsynced, and it
// overwrites whole pages that were allocated and synced before.
func (d *DB) writeBlocks(blocks []byte) error {
	err := d.writeAndSync(blocks)
	for _, pause := range rewritePauses {
		if !errors.Is(err, syscall.EIO) {
			break
		}
		d.c.Log.Warn("store: the disk has failed a write to the journal; writing it again", "err", err)
		time.Sleep(pause)
		err = d.writeAndSync(blocks)
	}
	return err
}

func (d *DB) writeAndSync(blocks []byte) error {
	if _, err := d.file.WriteAt(blocks, int64(d.nextBlock)*blockSize); err != nil {
		return err
	}
	err := d.file.Sync()
	if err == nil || errors.Is(err, syscall.EIO) {
		return err
	}
	return fmt.Errorf("sync: %v", err) // %v: a failed sync must not be retried as a full disk
}
