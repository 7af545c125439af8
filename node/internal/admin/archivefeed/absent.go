package archivefeed

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
)

// While an archive user is absent, the streams of its last devices go on. If this node knows none,
// it has a stream to the user's key. The stream of each new device inherits the unconfirmed messages.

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

// sendsInAbsence reports whether a stream sends while its user is absent. A revoked device has held
// the user's key too, so the stream to that key then waits for a new device.
func (l *ledger) sendsInAbsence(s *stream) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if s.record.toUserKey() {
		for _, other := range l.streams {
			if other.user == s.user && l.d.People.KeyRevoked(other.record.Key) {
				return false
			}
		}
	}
	return l.trusted(s.record)
}

// addHeir makes the user's other streams hand their messages to a stream that begins. The lock is held.
func (l *ledger) addHeir(ctx context.Context, heir *stream) error {
	for _, s := range l.streams {
		if s == heir || s.user != heir.user || slices.Contains(s.record.Heirs, heir.device) {
			continue
		}
		r := s.record
		r.Heirs = append(slices.Clip(r.Heirs), heir.device)
		if err := l.write(ctx, s, r); err != nil {
			return err
		}
	}
	return nil
}

func (l *ledger) removeHeir(ctx context.Context, s, heir *stream) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := s.record
	r.Heirs = slices.DeleteFunc(slices.Clone(r.Heirs), func(id identity.DeviceID) bool { return id == heir.device })
	return l.write(ctx, s, r)
}

// servesDevice reports whether a stream takes messages for a device under the pinned key. The lock is held.
func (l *ledger) servesDevice(s *stream) bool {
	return l.running(s) && !s.record.toUserKey() && l.trusted(s.record)
}

// successors returns the streams of the other devices under the same user key.
func (l *ledger) successors(old *stream) (streams []*stream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.streams {
		if s != old && s.record.UserKey == old.record.UserKey && l.servesDevice(s) {
			streams = append(streams, s)
		}
	}
	return streams
}

// handOver gives a stream's messages to its heirs. It keeps them too until it stops, since only a
// revocation or the end of a certificate tells that a device is lost.
func (sn *sender) handOver(ctx context.Context, now time.Duration, old *stream) error {
	successors := sn.ledger.successors(old)
	record := sn.ledger.recordOf(old)
	replaced := record.Stopped && len(successors) > 0
	heirs := successors
	if toAll := replaced && record.toUserKey(); !toAll {
		heirs = slices.DeleteFunc(heirs, func(s *stream) bool { return !slices.Contains(record.Heirs, s.device) })
	}
	if len(heirs) == 0 && !replaced {
		return nil
	}
	for sn.ledger.backlog(old).count > 0 {
		if err := sn.closePage(ctx, now, old, onLinks); err != nil {
			return err
		}
	}
	for _, heir := range heirs {
		if err := sn.ledger.copyStream(ctx, old, heir); err != nil {
			return err
		}
	}
	for replaced && len(old.pages) > 0 {
		if err := sn.deletePage(ctx, old, old.pages[0]); err != nil {
			return err
		}
	}
	return nil
}

// copyStream adds a stream's listed messages to its heir, which also reports those that are lost.
func (l *ledger) copyStream(ctx context.Context, old, heir *stream) error {
	lost := slices.Clone(l.recordOf(old).Expired)
	for _, pg := range old.pages {
		copied, err := l.copyPage(ctx, old, pg, heir)
		if err != nil {
			return err
		}
		if li := old.listOf(pg); li != nil && copied < pg.Count {
			lost = append(lost, li.run(int64(li.Until)))
		}
	}
	if err := l.addExpired(ctx, heir, lost...); err != nil {
		return err
	}
	return l.removeHeir(ctx, old, heir)
}

// copyPage adds those messages of a page that the heir's device can open, and returns their number.
func (l *ledger) copyPage(ctx context.Context, old *stream, pg *page, heir *stream) (copied int, err error) {
	for i := range pg.Count {
		r, b, stored, err := l.entry(old, pg.First+uint32(i))
		if err != nil {
			return 0, err
		}
		r, opens := r.forAnotherDevice()
		if !stored || !opens {
			continue
		}
		l.mu.Lock()
		err = l.add(ctx, heir, b.ID(), r)
		l.mu.Unlock()
		if err != nil {
			return 0, err
		}
		copied++
	}
	return copied, nil
}
