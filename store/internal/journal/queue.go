package journal

import (
	"errors"
	"slices"

	"outrider/store/internal/fault"
	"outrider/store/internal/kv"
)

// A step is a record or a call that waits for its turn at the disk.
type step struct {
	record
	call  func() error
	count uint64 // DB.count when it was queued
}

// queueStaged ends the growing record, unless it is empty. The caller holds mu.
func (d *DB) queueStaged() {
	if d.queued < d.count {
		d.enqueue(&step{record: d.staged})
		d.staged = record{}
	}
}

func (d *DB) enqueue(s *step) {
	s.count, d.queued = d.count, d.count
	d.queue = append(d.queue, s)
}

// StageCall makes a later sync run call, when all earlier changes are durable and no later one is.
// A failure of call is a failure of that sync. call must not wait for the DB's syncs.
func (d *DB) StageCall(call func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.broken != nil {
		return d.broken
	}
	d.queueStaged()
	d.count++
	d.enqueue(&step{call: call})
	d.armTimer()
	return nil
}

// AfterCheckpoint makes a later sync move the changes so far to the index and the segments, and
// then run call. On a full disk it skips both.
func (d *DB) AfterCheckpoint(call func()) error {
	return d.StageCall(func() (err error) {
		if d.exists {
			err = fault.Full(d.checkpoint())
		}
		if err == nil {
			call()
		}
		if errors.Is(err, fault.ErrFull) {
			return nil
		}
		return err
	})
}

// AwaitRoom syncs the records that Stage has filled.
func (d *DB) AwaitRoom() {
	d.mu.RLock()
	target, durable := d.overflow, d.durable
	d.mu.RUnlock()
	if durable < target {
		d.mu.Lock()
		defer d.mu.Unlock()
		_ = d.syncTo(target) // Stage or the next barrier reports it
	}
}

// syncTo returns when the first target changes are durable. The caller holds mu.
func (d *DB) syncTo(target uint64) error {
	for d.durable < target {
		switch {
		case d.broken != nil:
			return d.broken
		case d.writing:
			d.idle.Wait()
			continue
		case len(d.queue) == 0:
			d.queueStaged()
			d.stopTimer()
		}
		next := d.queue[0]
		err := d.write(func() error { return d.run(next) })
		d.diskFull = err // any other error has set broken
		if err != nil {
			d.armTimer()
			return err
		}
		d.queue = slices.Delete(d.queue, 0, 1)
		d.durable = next.count
	}
	return nil
}

func (d *DB) run(s *step) error {
	switch {
	case s.call != nil:
		return s.call()
	case d.exists:
		return d.appendRecord(&s.record)
	}
	return d.storeLayer(&s.layer, &kv.Batch{})
}
