package archivefeed

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/nodekey"
)

const day = 24 * time.Hour

// keep numbers and stores a message for each of its archive devices that takes lists, and for
// each absent archive user.
func (l *ledger) keep(ctx context.Context, c chat.ArchiveCopy) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}
	served := map[identity.UserID]bool{}
	for _, id := range c.Devices {
		if !l.running(l.streams[id]) {
			if d, ok := l.archiving()[id]; ok {
				if err := l.start(ctx, d); err != nil {
					return err
				}
			}
		}
		if s := l.streams[id]; l.running(s) {
			served[s.user] = true
			if err := l.keepIn(ctx, s, s.record.Key, c); err != nil {
				return err
			}
		}
	}
	for id, s := range l.streams {
		leftOut := served[s.user] && !slices.Contains(c.Devices, id) // as a device that is newer than the epoch
		if leftOut && c.Key != nil && l.servesDevice(s) {
			if err := l.keepIn(ctx, s, s.record.UserKey, c); err != nil {
				return err
			}
		}
	}
	for _, user := range c.Absent {
		if served[user] {
			continue
		}
		streams, err := l.streamsOfAbsent(ctx, user)
		if err != nil {
			return err
		}
		for _, s := range streams {
			if err := l.keepIn(ctx, s, s.record.UserKey, c); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepIn adds a message to a stream, with its spare key encrypted to a key of the archive. The lock is held.
func (l *ledger) keepIn(ctx context.Context, s *stream, to identity.PublicKey, c chat.ArchiveCopy) (err error) {
	r := entryRecord{Bundle: c.Message.Append(nil), At: l.d.Agent.Elapsed(), Absent: slices.Contains(c.Absent, s.user), AnyDevice: to == s.record.UserKey}
	if c.File != nil {
		r.FileBundle = c.File.Bundle
		r.File, err = c.File.Blob.MarshalBinary()
		if err != nil {
			return err
		}
	}
	r.Key, r.Description, err = l.encryptSpare(ctx, s, to, c)
	if err == nil && !r.AnyDevice && s.record.UserKey != (identity.PublicKey{}) {
		r.UserSpare, r.UserDescription, err = l.encryptSpare(ctx, s, s.record.UserKey, c)
	}
	if err != nil {
		return err
	}
	return l.add(ctx, s, c.Message.ID(), r)
}

// encryptSpare returns a copy's spare key for a key of the archive, and the name under which it
// has stored the description. Each is nil if the copy has none. The lock is held.
func (l *ledger) encryptSpare(ctx context.Context, s *stream, to identity.PublicKey, c chat.ArchiveCopy) (spare, description []byte, err error) {
	if c.Key == nil {
		return nil, nil, nil
	}
	spare, err = encryptTo(to, c.Key[:])
	if err != nil || c.Describe == nil {
		return spare, nil, err
	}
	keyID, epoch := to.ID(), c.Key.Epoch()
	description = slices.Concat(keyID[:], epoch[:])
	return spare, description, l.keepDescription(ctx, s, to, prefixDescription+string(description), c.Describe)
}

func encryptTo(key identity.PublicKey, plain []byte) ([]byte, error) {
	return nodekey.Encrypt(key.NodeID(), identity.LabelSpareKey.Prefix(), plain)
}

// keepDescription stores an epoch's description, once a day. The lock is held.
func (l *ledger) keepDescription(ctx context.Context, s *stream, to identity.PublicKey, name string, describe func() ([]byte, error)) error {
	if l.described[name] {
		return nil
	}
	plain, err := describe()
	if err != nil {
		return err
	}
	sealed, err := encryptTo(to, plain)
	if err != nil {
		return err
	}
	if err := l.stage(ctx, s, s.record, put(name, descriptionRecord{sealed, l.d.Agent.Elapsed()})); err != nil {
		return err
	}
	if l.described == nil {
		l.described = map[string]bool{}
	}
	l.described[name] = true
	return nil
}

// description returns the encrypted description of an entry's epoch, nil if it cannot be read.
func (l *ledger) description(r entryRecord) []byte {
	var d descriptionRecord
	value, err := l.d.Store.Get(bucket, prefixDescription+string(r.Description))
	if err != nil || identity.UnmarshalOpen(value, &d) != nil {
		return nil
	}
	return d.Sealed
}

// sweepDescriptions deletes, once a day, the descriptions whose messages are gone. A message can
// wait one maximum lifetime for an archive device to be known, and another for its confirmation.
func (l *ledger) sweepDescriptions(ctx context.Context, now time.Duration) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now-l.swept < day {
		return nil
	}
	l.swept, l.described = now, nil
	var ops []chat.Op
	err := each(l.d.Store, prefixDescription, func(name []byte, d descriptionRecord) {
		if now-d.At > 2*(l.d.MaxLife+day) {
			ops = append(ops, del(prefixDescription+string(name)))
		}
	})
	if err != nil {
		return err
	}
	return commitAll(ctx, l.d.Store, ops)
}
