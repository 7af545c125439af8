package archivefeed

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
)

// While an archive user is absent, the streams of its last devices go on. If it returns with
// other devices, or if this node never knew any, the messages move to the new streams.

func hasPrekeys(devices []chat.Device) bool {
	return slices.ContainsFunc(devices, func(d chat.Device) bool { return len(d.Prekeys) > 0 })
}

// trusted reports whether nothing but a date can speak against a stream's device.
func (l *ledger) trusted(r streamRecord) bool {
	key, ok := l.d.People.ArchiveKey(r.User)
	return ok && key == r.UserKey && !r.Stopped && !l.d.People.KeyRevoked(r.Key)
}

func (l *ledger) recordOf(s *stream) streamRecord {
	l.mu.Lock()
	defer l.mu.Unlock()
	return s.record
}

// streamsOfAbsent returns the streams that take an absent archive user's messages. The lock is held.
func (l *ledger) streamsOfAbsent(ctx context.Context, user identity.UserID) (streams []*stream, err error) {
	var keys []identity.PublicKey
	for _, s := range l.streams {
		if s.user == user && l.trusted(s.record) {
			keys = append(keys, s.record.Key)
		}
	}
	if key, ok := l.d.People.ArchiveKey(user); ok && len(keys) == 0 {
		keys = append(keys, key)
	}
	for _, key := range keys {
		id := key.DeviceID()
		if !l.running(l.streams[id]) {
			if err := l.start(ctx, chat.Device{ID: id, User: user, Key: key}); err != nil {
				return nil, err
			}
		}
		if s := l.streams[id]; s != nil {
			streams = append(streams, s)
		}
	}
	return streams, nil
}

// successors returns the streams that continue a stopped one, under the same user key.
func (l *ledger) successors(old *stream) (streams []*stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.streams {
		if old.record.Stopped && s.record.UserKey == old.record.UserKey && l.running(s) && l.trusted(s.record) {
			streams = append(streams, s)
		}
	}
	return streams
}

// handOver moves what any device of the archive user can open from a stopped stream to its successors.
func (sn *sender) handOver(ctx context.Context, now time.Duration, old *stream) error {
	to := sn.ledger.successors(old)
	if len(to) == 0 {
		return nil
	}
	for sn.ledger.backlog(old).count > 0 {
		if err := sn.closePage(ctx, now, old, onLinks); err != nil {
			return err
		}
	}
	for _, pg := range slices.Clone(old.pages) {
		copied, err := sn.ledger.copyPage(ctx, old, pg, to)
		if err == nil && copied > 0 && copied < pg.Count {
			err = sn.noteOutcome(ctx, old, pg) // only the old device could open the others
		}
		if err == nil && copied > 0 {
			err = sn.deletePage(ctx, old, pg)
		}
		if err != nil {
			return err
		}
	}
	expired := sn.ledger.recordOf(old).Expired
	for _, s := range to {
		if err := sn.ledger.addExpired(ctx, s, expired...); err != nil {
			return err
		}
	}
	old.expiredUnlisted = false
	return sn.ledger.forgetExpired(ctx, old, expired)
}

// copyPage adds a page's messages for any device to other streams, and returns their number.
func (l *ledger) copyPage(ctx context.Context, old *stream, pg *page, to []*stream) (copied int, err error) {
	for i := range pg.Count {
		r, b, ok, err := l.entry(old, pg.First+uint32(i))
		if err != nil {
			return 0, err
		}
		if !ok || !r.AnyDevice {
			continue
		}
		copied++
		for _, s := range to {
			l.mu.Lock()
			err := l.add(ctx, s, b.ID(), r)
			l.mu.Unlock()
			if err != nil {
				return 0, err
			}
		}
	}
	return copied, nil
}
