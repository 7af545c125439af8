package coresync

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
)

// Put implements Core.
func (e *Edge) Put(ctx context.Context, it Item) (Fate, error) {
	switch {
	case it.Chunk != nil:
		return e.putChunk(ctx, *it.Chunk)
	case it.Purge == nil && it.Bundle == nil:
		return 0, errors.New("coresync: put: nothing")
	case !it.class().passes(e.meter.minimum()):
		return 0, ErrMetered
	}
	if fate, err := e.putBatched(ctx, it); !errors.Is(err, errUnbatched) {
		return fate, err
	}
	h, _ := it.head()
	m := message{
		stream: streamBox, subject: it.subject(), item: it, urgent: it.Precedence(), waits: h.Precedence < bundle.Flash, size: it.payloadSize(), data: it.content,
	}
	if it.Bundle != nil {
		return e.putBundle(ctx, *it.Bundle, m)
	}
	return e.stored(e.putCopy(func(spare int) (Fate, error) {
		m.subject = sparePurgeSubject(*it.Purge, spare)
		m.there = boxed(ctx, m.subject)
		return e.putSure(ctx, m)
	}))
}

// putCopy puts a chunk or purge record on the first of its subjects that holds no damaged message.
func (e *Edge) putCopy(put func(spare int) (Fate, error)) (fate Fate, err error) {
	for spare := range maxCopies {
		fate, err = put(spare)
		if !errors.Is(err, errForged) {
			break
		}
		e.log.Warn("the core cannot read its copy of a chunk or purge record; using another name")
	}
	return fate, err
}

// unlessForged turns the verdict "forged" into errForged.
func unlessForged(a answer, err error) (answer, error) {
	if err == nil && a.Verdict == verdictForged {
		err = errForged
	}
	return a, err
}

func aged(h bundle.Hop, age func() uint32) bundle.Hop {
	if age != nil {
		h.Age = max(h.Age, age())
	}
	return h
}

// errForged: an item's subject holds other data, or a damaged message.
var errForged = errors.New("coresync: something else lies there")

// putBundle puts a bundle under its own subject, and under another when
// somebody has filed something else there.
func (e *Edge) putBundle(ctx context.Context, b bundle.Bundle, m message) (Fate, error) {
	id := b.ID()
	m.there = func(s *session) (bool, error) {
		a, err := unlessForged(s.ask(ctx, question{Ask: askCheck, Tag: b.Header.Tag[:], ID: id[:]}))
		return a.Verdict == verdictOK, err
	}
	fate, err := e.putSure(ctx, m)
	if !errors.Is(err, errForged) {
		return e.stored(fate, err)
	}
	e.count(func(st *Status) { st.Squatted++ })
	e.log.Warn("the core holds other data under a bundle's name; using another name", "bundle", id)
	m.subject = retrySubject(b.Header.Tag, id, rand.Uint64())
	m.there = boxed(ctx, m.subject)
	return e.stored(e.putSure(ctx, m))
}

// boxed asks whether anything lies on a subject that nobody else can occupy.
func boxed(ctx context.Context, subject string) func(*session) (bool, error) {
	return func(s *session) (bool, error) {
		n, err := parseBox(subject)
		if err != nil {
			return false, err
		}
		a, err := unlessForged(s.ask(ctx, question{Ask: askBox, Name: n.pack(), Again: true}))
		return a.Verdict == verdictOK, err
	}
}

// putChunk puts a chunk whole where it takes a moment, otherwise in pieces, one
// chunk after the other.
func (e *Edge) putChunk(ctx context.Context, c Chunk) (Fate, error) {
	data := c.append(nil)
	return e.stored(e.putCopy(func(spare int) (Fate, error) {
		return e.putStoredChunk(ctx, storedChunk{e.seed.Node, c.Blob.Root, chunkNumber(c.Index, spare)}, data)
	}))
}

func (e *Edge) putStoredChunk(ctx context.Context, c storedChunk, data []byte) (Fate, error) {
	whole := func() (Fate, error) { return e.putSure(ctx, chunkMessage(ctx, c, data)) }
	if e.up.room() >= len(data) {
		return whole()
	}
	if err := take(ctx, e.inPieces); err != nil {
		return 0, err
	}
	if e.up.room() >= len(data) {
		release(e.inPieces)
		return whole()
	}
	defer release(e.inPieces)
	fate, err := e.putPieces(ctx, c, data)
	if errors.Is(err, errOldService) {
		return whole()
	}
	return fate, err
}

// chunkMessage puts data under a chunk's own name: the chunk, or how long it is.
func chunkMessage(ctx context.Context, c storedChunk, data []byte) message {
	return message{
		stream: streamFiles, subject: c.subject(), bulk: true, size: len(data), data: func() []byte { return data },
		there: func(s *session) (bool, error) {
			a, err := unlessForged(s.ask(ctx, question{Ask: askHave, Root: c.root[:], Node: c.node, Index: uint32(c.number)}))
			return slices.ContainsFunc(a.Holders, func(h holder) bool { return h.Node == c.node && hasChunk(h.Chunks, c.index()) }), err
		},
	}
}

// A message is what is put on a subject of a stream.
type message struct {
	stream, subject string
	item            Item // of a message for BOX
	urgent          bundle.Precedence
	bulk            bool                         // a part of a file
	waits           bool                         // is no FLASH itself, though as urgent if it starts an epoch
	size            int                          // about
	data            func() []byte                // its bytes now
	there           func(*session) (bool, error) // asks the mailbox service whether it is stored
	only            *session                     // if set, another connection makes putSure return errReconnected
}

var errReconnected = errors.New("coresync: the connection is a new one")

// putSure puts a message until it is stored. The servers refuse as present what
// is only proposed, too, and a proposal can die with their leader: so what they
// call present has to be there, by the mailbox service's word. And when they are full they
// say so of what they have already.
func (e *Edge) putSure(ctx context.Context, m message) (fate Fate, err error) {
	sent, refused := false, false // refused as present: a question costs less than the message
	err = e.again(ctx, func(s *session) error {
		if m.only != nil && m.only != s {
			return errReconnected
		}
		if !refused {
			if sent && m.size >= askBefore { // the answer may have been lost, not the message
				if ok, err := m.there(s); ok || err != nil {
					return err
				}
			}
			present, err := e.push(ctx, s, m)
			if !errors.Is(err, errUnsent) {
				if sent {
					e.count(func(st *Status) { st.Resent++ })
				}
				sent = true
			}
			fate = fateOf(present)
			if errors.Is(err, ErrFull) {
				if ok, _ := m.there(s); ok {
					fate = Present
					return nil
				}
			}
			if err != nil || !present {
				return err
			}
			refused = true
		}
		for wait := surePause; wait <= sureLast; wait *= 2 {
			ok, err := m.there(s)
			if ok || err != nil {
				return err
			}
			if !pause(ctx, s.ctx, wait) {
				return ctx.Err()
			}
		}
		refused = false
		return errLost
	})
	return fate, err
}

// push sends a message when its stream has room, as far as is known, and the
// line too.
func (e *Edge) push(ctx context.Context, s *session, m message) (present bool, err error) {
	q := e.queues[m.stream]
	h, _ := m.item.head()
	flash := h.Precedence == bundle.Flash || h.Kind == bundle.KindEpoch || s.feeds.Load() && (m.item.Purge != nil || m.item.urgentControl())
	if flash && q.isFull() {
		if stored, err := e.pushUrgent(ctx, s, m); stored || err != nil {
			return false, err
		}
	}
	if err := q.turn(ctx, &waiting{urgent: m.urgent, size: m.size}); err != nil {
		return false, err
	}
	p := &passage{urgent: m.urgent, bulk: m.bulk, waits: m.waits, size: m.size}
	if err := e.enterUp(ctx, m, p); err != nil {
		q.done(err)
		return false, err
	}
	if s.ctx.Err() != nil {
		e.up.leave(p, false)
		q.done(errUnsent)
		return false, errUnsent
	}
	if m.stream == streamBox {
		present, err = s.publishWith(ctx, boxHeader(e.origin[:], m.item.urgentControl()), m.subject, m.data())
	} else {
		present, err = s.publish(ctx, m.stream, m.subject, m.data())
	}
	full := errors.Is(err, ErrFull)
	e.up.leave(p, err == nil || full)
	q.done(err)
	if flash && full {
		if stored, uerr := e.pushUrgent(ctx, s, m); stored || uerr != nil {
			return false, uerr
		}
	}
	return present, err
}

// enterUp waits for the link. The budget may run out meanwhile.
func (e *Edge) enterUp(ctx context.Context, m message, p *passage) error {
	if m.bulk {
		return e.enterBulk(ctx, e.up, p)
	}
	err := e.up.enter(ctx, p)
	if err == nil && m.stream == streamBox && !m.item.class().passes(e.meter.minimum()) {
		e.up.leave(p, false)
		return ErrMetered
	}
	return err
}

// pushUrgent has the mailbox service store a FLASH message in a full core, in the room that
// is kept for that. It may have none left, or be of an earlier version.
func (e *Edge) pushUrgent(ctx context.Context, s *session, m message) (stored bool, err error) {
	n, err := parseBox(m.subject)
	if err != nil {
		return false, err
	}
	p := &passage{urgent: m.urgent, waits: m.waits, size: m.size}
	if err := e.up.enter(ctx, p); err != nil {
		return false, err
	}
	q := question{Ask: askUrgent, Name: n.pack(), Data: m.data()}
	if s.feeds.Load() {
		q.Origin = e.origin[:]
	}
	a, err := s.ask(ctx, q)
	e.up.leave(p, false) // how long the mailbox service takes says nothing of the line
	switch {
	case errors.Is(err, ErrNoFeed):
		return false, errLost
	case errors.Is(err, errOldService):
		return false, nil
	case err == nil && a.Verdict == verdictForged:
		return false, errForged
	}
	return a.Verdict == verdictOK, err
}

// PutManifest says what a file is whose chunks are all there: its size and
// its root. It is for operators; no node decides by it.
func (e *Edge) PutManifest(ctx context.Context, d blob.Descriptor) error {
	raw, err := d.MarshalBinary()
	if err != nil {
		return err
	}
	return e.again(ctx, func(s *session) error {
		_, err := e.push(ctx, s, message{stream: streamFiles, subject: manifestSubject(e.seed.Node, d.Root), data: func() []byte { return raw }})
		return err
	})
}

func fateOf(present bool) Fate {
	if present {
		return Present
	}
	return Stored
}

func (e *Edge) stored(f Fate, err error) (Fate, error) {
	if err != nil {
		return 0, err
	}
	e.count(func(st *Status) {
		if f == Stored {
			st.Stored++
		} else {
			st.Present++
		}
	})
	return f, nil
}

func take(ctx context.Context, window chan struct{}) error {
	select {
	case window <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func release(window chan struct{}) { <-window }

// Have implements Core.
func (e *Edge) Have(ctx context.Context, d blob.Descriptor) (list []Holding, err error) {
	return e.have(ctx, d, false)
}

// Verify is Have without the chunks that the core cannot read back. It costs the core more, and
// of a large file it checks only a sample and the chunks whose download has failed. A core of an
// earlier release checks none.
func (e *Edge) Verify(ctx context.Context, d blob.Descriptor) ([]Holding, error) {
	return e.have(ctx, d, true)
}

func (e *Edge) have(ctx context.Context, d blob.Descriptor, verify bool) (list []Holding, err error) {
	err = e.again(ctx, func(s *session) error {
		a, err := s.ask(ctx, question{Ask: askHave, Root: d.Root[:], Again: verify})
		if err != nil {
			return err
		}
		list = nil
		for _, h := range a.Holders {
			list = append(list, Holding{Node: h.Node, Own: h.Node == e.seed.Node, Chunks: chunksOf(h.Chunks, d.Geometry().Groups())})
		}
		return nil
	})
	return list, err
}

// Get implements Core. What one holder has put wrongly another may have
// right.
func (e *Edge) Get(ctx context.Context, d blob.Descriptor, group int, from []Holding) (c Chunk, err error) {
	for _, h := range from {
		if !has(h.Chunks, group) {
			continue
		}
		data, err := e.getPieces(ctx, d, h.Node, group)
		if errors.Is(err, errOldService) {
			err = e.again(ctx, func(s *session) error {
				a, err := s.ask(ctx, question{Ask: askChunk, Root: d.Root[:], Node: h.Node, Index: uint32(group)})
				data = a.Data
				return err
			})
		}
		if err != nil {
			return c, err
		}
		if c, err = openChunk(d, group, data); err == nil {
			return c, nil
		}
		e.count(func(st *Status) { st.Malformed++ })
	}
	return c, ErrAbsent
}
