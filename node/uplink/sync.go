package uplink

import (
	"context"
	"time"
)

// Timing of Sync, which implements `outrider core sync`.
const (
	syncPoll  = 100 * time.Millisecond  // between two checks of the status
	syncQuiet = 1500 * time.Millisecond // Sync ends after this long in sync and without progress; the agents have reconciled by then
	// Sync ends after syncStalled without progress, even if not in sync. That outlasts the timeout of
	// a lost query (20 s) or small upload, and the pause before its repetition.
	syncStalled = 30 * time.Second
	// syncProgressBytes on the link count as progress, since no counter moves during a chunk of a file.
	// Keepalives take less in syncStalled.
	syncProgressBytes = 4 << 10
)

// Sync contacts the core now and verifies the items that the core has acknowledged. It returns
// the status when both sides are in sync, when progress has stopped, or when ctx ends.
func (u *Uplink) Sync(ctx context.Context) (CoreStatus, error) {
	if u == nil || u.broken != nil {
		return u.Core(), nil
	}
	u.mu.Lock()
	c := u.session
	u.mu.Unlock()
	if c != nil {
		c.verifier.sweepNow()
		c.cursor.Relist() // a feed needs no lists, and its cursor is empty
		c.wakeCatchUp()
	}
	u.edge.Poke()
	if _, _, err := u.edge.Up(ctx); err != nil {
		return u.Core(), nil // the status carries the reason
	}
	tick := time.NewTicker(syncPoll)
	defer tick.Stop()
	progress := syncProgress{itemsAt: time.Now()}
	for {
		select {
		case <-ctx.Done():
			return u.Core(), nil
		case <-tick.C:
		}
		now, st := time.Now(), u.Core()
		progress.note(now, st, u.edge.Status().Bytes)
		if st.Up && progress.quiet(now) {
			u.edge.Poke() // send receipts now; they would otherwise wait to be batched
		}
		if st.InSync && progress.quiet(now) || progress.stalled(now) {
			return st, nil
		}
	}
}

// A syncProgress records when a sync last moved items, and when it last moved bytes.
type syncProgress struct {
	items   uint64
	waiting int
	itemsAt time.Time

	bytes   int64
	bytesAt time.Time
}

// note takes the status, and the bytes that the link has carried in all.
func (p *syncProgress) note(now time.Time, st CoreStatus, bytes int64) {
	items := st.Stored + st.Present + st.Pulled + st.Resent + st.Checked
	if items != p.items || st.Waiting != p.waiting {
		p.items = items
		p.waiting = st.Waiting
		p.itemsAt = now
	}
	if bytes-p.bytes >= syncProgressBytes {
		p.bytes = bytes
		p.bytesAt = now
	}
}

func (p *syncProgress) quiet(now time.Time) bool { return now.Sub(p.itemsAt) >= syncQuiet }

func (p *syncProgress) stalled(now time.Time) bool {
	return now.Sub(p.itemsAt) >= syncStalled && now.Sub(p.bytesAt) >= syncStalled
}
