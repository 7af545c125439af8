package archivefeed

import (
	"context"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/nodekey"
	"outrider/node/mail"
)

// A ledger stores and numbers this node's messages until they are listed. Chat adds to it
// while it sends, so its lock is held for one commit at most.
type ledger struct {
	d *Deps

	mu      sync.Mutex
	streams map[identity.DeviceID]*stream // nil until they are loaded

	described map[string]bool // the descriptions that were written since swept
	swept     time.Duration
}

// A stream is what this node owes one device of an archive user.
type stream struct {
	device identity.DeviceID
	user   identity.UserID
	keys   pair

	// The ledger's lock guards these.
	record   streamRecord
	unlisted []entry // ascending; a number is absent if its record was lost

	outstanding // only the sender uses it
}

// An entry is a message that is on no list yet.
type entry struct {
	number uint32
	id     bundle.ID
	size   int
	at     time.Duration
}

// history changes when the store may have lost or repeated numbers: after damage, and after a restore.
func (l *ledger) history() (h uint64) {
	if numbered, ok := l.d.Store.(chat.Numbered); ok {
		epoch := numbered.Epoch()
		h = binary.BigEndian.Uint64(epoch[:])
	}
	if !l.d.Restored.IsZero() {
		h ^= uint64(l.d.Restored.UnixNano())
	}
	return h
}

func (l *ledger) newStream(r streamRecord) (*stream, error) {
	shared, err := nodekey.Shared(l.d.Key, r.Key)
	if err != nil {
		return nil, err
	}
	return &stream{device: r.Key.DeviceID(), user: r.User, keys: newPair(shared, l.d.Key.Public().NodeID(), r.Key), record: r}, nil
}

// load reads the streams, once. The lock is held.
func (l *ledger) load() error {
	if l.streams != nil {
		return nil
	}
	streams := map[identity.DeviceID]*stream{}
	err := each(l.d.Store, prefixStream, func(_ []byte, r streamRecord) {
		if s, err := l.newStream(r); err == nil {
			streams[s.device] = s
		}
	})
	if err != nil {
		return err
	}
	for _, s := range streams {
		for number := s.record.Listed; number < s.record.Next; number++ {
			r, b, ok, err := l.entry(s, number)
			if err != nil {
				return err
			}
			if ok {
				s.unlisted = append(s.unlisted, entry{number, b.ID(), r.size(), r.At})
			}
		}
	}
	l.streams = streams
	return nil
}

// entry reads a message. It returns false if the store has lost it.
func (l *ledger) entry(s *stream, number uint32) (r entryRecord, b bundle.Bundle, ok bool, err error) {
	value, err := l.d.Store.Get(bucket, entryKey(s.device, number))
	if err != nil && !errors.Is(err, chat.ErrNotFound) {
		return r, b, false, err
	}
	if identity.UnmarshalOpen(value, &r) != nil {
		return r, b, false, nil
	}
	b, err = bundle.Parse(r.Bundle)
	return r, b, err == nil, nil
}

// archiving lists the devices that the policies name and that take lists.
func (l *ledger) archiving() map[identity.DeviceID]chat.Device {
	devices := map[identity.DeviceID]chat.Device{}
	for _, r := range l.d.Named.Readers() {
		if l.d.People.Understands(r.User, uint64(content.KindArchiveFeed)) {
			for _, d := range l.d.People.Devices(r.User) {
				devices[d.ID] = d
			}
		}
	}
	return devices
}

// running reports whether a stream numbers every message, in a series that has lost none. The lock is held.
func (l *ledger) running(s *stream) bool {
	return s != nil && !s.record.Stopped && s.record.History == l.history()
}

// start begins a new series, which says nothing about the time before. The lock is held.
func (l *ledger) start(ctx context.Context, d chat.Device) error {
	s := l.streams[d.ID]
	if s == nil {
		fresh, err := l.newStream(streamRecord{User: d.User, Key: d.Key})
		if err != nil {
			return nil // a key of low order must not stop the node's mail
		}
		s = fresh
	}
	r := s.record
	r.Series = rand.Uint32()
	r.History = l.history()
	r.From = l.d.Agent.Elapsed()
	r.Stopped = false
	r.UserKey, _ = l.d.People.ArchiveKey(d.User)
	if missedMessages := l.streams[d.ID] == nil || s.record.Stopped; missedMessages && !r.toUserKey() {
		if err := l.addHeir(ctx, s); err != nil {
			return err
		}
	}
	if err := l.write(ctx, s, r); err != nil {
		return err
	}
	l.streams[d.ID] = s
	return nil
}

// write replaces a stream's record, in one commit with more ops. The lock is held.
func (l *ledger) write(ctx context.Context, s *stream, r streamRecord, with ...chat.Op) error {
	if err := l.d.Store.Commit(ctx, append(with, put(streamKey(s.device), r))...); err != nil {
		return err
	}
	s.record = r
	return nil
}

// stage is write for the entry of a message that is about to be submitted. The entry becomes
// durable with that bundle, so it needs no sync of its own.
func (l *ledger) stage(ctx context.Context, s *stream, r streamRecord, with ...chat.Op) error {
	store, ok := l.d.Store.(interface {
		Stage(context.Context, ...chat.Op) error
	})
	if !ok {
		return l.write(ctx, s, r, with...)
	}
	if err := store.Stage(ctx, append(with, put(streamKey(s.device), r))...); err != nil {
		return err
	}
	s.record = r
	return nil
}

func (l *ledger) add(ctx context.Context, s *stream, id bundle.ID, r entryRecord) error {
	if slices.ContainsFunc(s.unlisted, func(e entry) bool { return e.id == id }) {
		return nil // chat offers a message when it stores it, and at each attempt to submit it
	}
	next := s.record
	number := next.Next
	next.Next++
	ops := []chat.Op{put(entryKey(s.device, number), r)}
	if key := r.pinKey(s.device, number); key != "" {
		ops = append(ops, chat.PutKV{Bucket: mail.BucketArchivePin, Key: key, Value: r.FileBundle[:]})
	}
	if err := l.stage(ctx, s, next, ops...); err != nil {
		return err
	}
	s.unlisted = append(s.unlisted, entry{number, id, r.size(), r.At})
	return nil
}

// drops returns the ops that delete a message.
func (l *ledger) drops(s *stream, number uint32) (ops []chat.Op) {
	r, _, _, _ := l.entry(s, number) // a pin that stays has no effect once its bundle has expired
	if key := r.pinKey(s.device, number); key != "" {
		ops = append(ops, chat.DeleteKV{Bucket: mail.BucketArchivePin, Key: key})
	}
	return append(ops, del(entryKey(s.device, number)))
}

// follow starts the streams of the devices that archive, and stops the others. A device that is
// merely absent keeps its stream, which goes on numbering the messages.
func (l *ledger) follow(ctx context.Context) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.load(); err != nil {
		return err
	}
	archiving := l.archiving()
	for id, d := range archiving {
		var err error
		if s := l.streams[id]; !l.running(s) {
			err = l.start(ctx, d)
		} else if key, ok := l.d.People.ArchiveKey(d.User); ok && key != s.record.UserKey { // an earlier release began it
			r := s.record
			r.UserKey = key
			err = l.write(ctx, s, r)
		}
		if err != nil {
			return err
		}
	}
	for id, s := range l.streams {
		_, archives := archiving[id]
		named := slices.ContainsFunc(l.d.Named.Readers(), func(r chat.ArchiveReader) bool { return r.User == s.user })
		absent := named && !hasPrekeys(l.d.People.Devices(s.user))
		if archives || s.record.Stopped || absent {
			continue
		}
		r := s.record
		r.Stopped = true
		if err := l.write(ctx, s, r); err != nil {
			return err
		}
	}
	return nil
}

// all lists first the streams that may have messages to hand over. They must do so before a
// successor makes a list of the same period.
func (l *ledger) all() []*stream {
	l.mu.Lock()
	defer l.mu.Unlock()
	var first, others []*stream
	for _, s := range l.streams {
		if s.record.Stopped || len(s.record.Heirs) > 0 {
			first = append(first, s)
		} else {
			others = append(others, s)
		}
	}
	return append(first, others...)
}

// A backlog describes the messages of a stream that are on no list.
type backlog struct {
	count   int
	oldest  time.Duration // when the first was sent
	from    time.Duration // when the last list was made
	running bool
}

func (l *ledger) backlog(s *stream) backlog {
	l.mu.Lock()
	defer l.mu.Unlock()
	b := backlog{count: len(s.unlisted), from: s.record.From, running: l.running(s)}
	if b.count > 0 {
		b.oldest = s.unlisted[0].at
	}
	return b
}

// closePage makes and stores the list of at most limit messages. Without any, the list says that
// the node has sent nothing since the last.
func (l *ledger) closePage(ctx context.Context, s *stream, limit int, life time.Duration) (*page, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, next := l.d.Agent.Elapsed(), s.record
	li := list{Series: next.Series, First: next.Next, Expired: next.Expired}
	if len(s.unlisted) > 0 {
		li.First = s.unlisted[0].number
	}
	p := &page{pageRecord: pageRecord{At: now, First: li.First}}
	for _, e := range s.unlisted {
		if p.Count == limit || e.number != li.First+uint32(p.Count) {
			break
		}
		li.IDs = append(li.IDs, e.id[:idSize]...)
		p.Count, p.Bytes = p.Count+1, p.Bytes+e.size
	}
	end := now
	if p.Count > 0 && (p.Count < len(s.unlisted) || !l.running(s)) { // later messages are not on this list
		end = s.unlisted[p.Count-1].at
	}
	li.Until = uint32(l.d.Now().Add(end - now).Unix())
	li.Span = uint32(max(0, now-next.From) / time.Second)
	b, err := s.keys.toArchive.seal(note{List: &li}, life)
	if err != nil {
		return nil, err
	}
	p.id, p.List = b.ID(), b.Append(nil)
	next.From, next.Listed = max(next.From, end), li.First+uint32(p.Count)
	if err := l.write(ctx, s, next, put(pageKey(s.device, p.id), p.pageRecord)); err != nil {
		return nil, err
	}
	s.unlisted = slices.Delete(s.unlisted, 0, p.Count)
	return p, nil
}

// remove deletes a stopped stream that has nothing left to send, and reports whether it did.
func (l *ledger) remove(ctx context.Context, s *stream) (bool, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !s.record.Stopped || len(s.unlisted) > 0 {
		return false, nil
	}
	if err := l.d.Store.Commit(ctx, del(streamKey(s.device))); err != nil {
		return false, err
	}
	delete(l.streams, s.device)
	return true, nil
}
