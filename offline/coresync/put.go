package coresync

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
)

// Put implements Core: it uploads an item, and returns nil once the core has stored it durably.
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
		stream: streamBox, subject: it.subject(), item: it, precedence: it.Precedence(), mustWait: h.Precedence < bundle.Flash, size: it.payloadSize(), data: it.content,
	}
	if it.Bundle != nil {
		return e.putBundle(ctx, *it.Bundle, m)
	}
	return e.countUpload(e.putCopy(func(spare int) (Fate, error) {
		m.subject = sparePurgeSubject(*it.Purge, spare)
		m.isStored = storedCheck(ctx, m.subject)
		return e.putConfirmed(ctx, m)
	}))
}

// putCopy uploads a file chunk or a purge record (a proof that a bundle may be deleted). Such
// an item has several alternative NATS subjects, and goes to the first that holds no damaged
// message. putCopy calls put with the number of each subject in turn.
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

// unlessForged turns verdictForged into errForged.
func unlessForged(a answer, err error) (answer, error) {
	if err == nil && a.Verdict == verdictForged {
		err = errForged
	}
	return a, err
}

// aged returns h with its age raised to age(), if age is not nil.
func aged(h bundle.Hop, age func() uint32) bundle.Hop {
	if age != nil {
		h.Age = max(h.Age, age())
	}
	return h
}

// errForged means that an item's subject holds other data, or a damaged message.
var errForged = errors.New("coresync: something else lies there")

// putBundle uploads a bundle to its own subject, or to a random one if other data occupies that.
func (e *Edge) putBundle(ctx context.Context, b bundle.Bundle, m message) (Fate, error) {
	id := b.ID()
	m.isStored = func(s *session) (bool, error) {
		a, err := unlessForged(s.ask(ctx, question{Ask: askCheck, Tag: b.Header.Tag[:], ID: id[:]}))
		return a.Verdict == verdictOK, err
	}
	fate, err := e.putConfirmed(ctx, m)
	if !errors.Is(err, errForged) {
		return e.countUpload(fate, err)
	}
	e.updateStatus(func(st *Status) { st.Squatted++ })
	e.log.Warn("the core holds other data under a bundle's name; using another name", "bundle", id)
	m.subject = retrySubject(b.Header.Tag, id, rand.Uint64())
	m.isStored = storedCheck(ctx, m.subject)
	return e.countUpload(e.putConfirmed(ctx, m))
}

// storedCheck returns a function that asks the mailbox service whether subject holds a message.
// The content is not verified, so subject must be one that no other node can guess.
func storedCheck(ctx context.Context, subject string) func(*session) (bool, error) {
	return func(s *session) (bool, error) {
		n, err := parseBox(subject)
		if err != nil {
			return false, err
		}
		a, err := unlessForged(s.ask(ctx, question{Ask: askBox, Name: n.pack(), Again: true}))
		return a.Verdict == verdictOK, err
	}
}

// putChunk uploads a chunk of a file.
func (e *Edge) putChunk(ctx context.Context, c Chunk) (Fate, error) {
	data := c.append(nil)
	return e.countUpload(e.putCopy(func(spare int) (Fate, error) {
		return e.putStoredChunk(ctx, storedChunk{e.seed.Node, c.Blob.Root, chunkNumber(c.Index, spare)}, data)
	}))
}

// putStoredChunk uploads one copy of a chunk: whole if it fits the upload window, and otherwise
// in pieces. Chunks take turns at that, so that the first is complete early. A mailbox service that is too old
// for pieces gets the chunk whole.
func (e *Edge) putStoredChunk(ctx context.Context, c storedChunk, data []byte) (Fate, error) {
	whole := func() (Fate, error) { return e.putConfirmed(ctx, chunkMessage(ctx, c, data)) }
	if e.uploads.size() >= len(data) {
		return whole()
	}
	if err := acquireToken(ctx, e.inPieces); err != nil {
		return 0, err
	}
	endTurn := sync.OnceFunc(func() { releaseToken(e.inPieces) })
	defer endTurn()
	if e.uploads.size() >= len(data) {
		endTurn()
		return whole()
	}
	fate, err := e.putPieces(ctx, c, data, endTurn)
	if errors.Is(err, errOldService) {
		return whole()
	}
	return fate, err
}

// chunkMessage returns the upload to a chunk's own subject. data is the chunk or, if the chunk
// was uploaded in pieces, a short record of its length.
func chunkMessage(ctx context.Context, c storedChunk, data []byte) message {
	return message{
		stream: streamFiles, subject: c.subject(), bulk: true, size: len(data), data: func() []byte { return data },
		isStored: func(s *session) (bool, error) {
			a, err := unlessForged(s.ask(ctx, question{Ask: askHave, Root: c.root[:], Node: c.node, Index: uint32(c.number)}))
			return slices.ContainsFunc(a.Holders, func(h holder) bool { return h.Node == c.node && hasChunk(h.Chunks, c.index()) }), err
		},
	}
}

// A message is one upload to a subject of a JetStream stream.
type message struct {
	stream, subject string
	item            Item // set for the stream BOX only
	precedence      bundle.Precedence
	bulk            bool                         // a part of a file
	mustWait        bool                         // waits for the upload window even if it ranks as FLASH, as the start of an epoch (a sender's new key) does
	size            int                          // approximate bytes
	data            func() []byte                // encodes the message, with its current age
	isStored        func(*session) (bool, error) // asks the mailbox service whether it is stored
	onlySession     *session                     // if set, putConfirmed returns errReconnected on any other session
}

var errReconnected = errors.New("coresync: the connection is a new one")

// putConfirmed uploads m until it is known to be stored. Two answers of the servers are
// unreliable, so it checks them with the core's mailbox service:
//   - "Duplicate" is also the answer for a message that is only proposed for replication, and
//     the proposal is lost if the servers' leader dies.
//   - "Full" is also the answer for a message that the servers already have.
func (e *Edge) putConfirmed(ctx context.Context, m message) (fate Fate, err error) {
	sent, duplicate := false, false // duplicate: the servers said so; looking the message up is cheaper than resending it
	err = e.retry(ctx, func(s *session) error {
		if m.onlySession != nil && m.onlySession != s {
			return errReconnected
		}
		if !duplicate {
			if sent && m.size >= checkBeforeResend { // the answer may have been lost, not the message
				if ok, err := m.isStored(s); ok || err != nil {
					return err
				}
			}
			present, err := e.push(ctx, s, m)
			if !errors.Is(err, errUnsent) {
				if sent {
					e.updateStatus(func(st *Status) { st.Resent++ })
				}
				sent = true
			}
			fate = fateOf(present)
			if errors.Is(err, ErrFull) {
				if ok, _ := m.isStored(s); ok {
					fate = Present
					return nil
				}
			}
			if err != nil || !present {
				return err
			}
			duplicate = true
		}
		for wait := confirmPauseMin; wait <= confirmPauseMax; wait *= 2 {
			ok, err := m.isStored(s)
			if ok || err != nil {
				return err
			}
			if !pause(ctx, s.ctx, wait) {
				return ctx.Err()
			}
		}
		duplicate = false
		return errLost
	})
	return fate, err
}

// push sends m once, after waiting for space in its stream and in the upload window. The first
// result reports that the servers rejected m as a duplicate. If the stream is full, FLASH
// items, epoch starts and purge records are tried through pushUrgent.
func (e *Edge) push(ctx context.Context, s *session, m message) (present bool, err error) {
	q := e.gates[m.stream]
	h, _ := m.item.head()
	flash := h.Precedence == bundle.Flash || h.Kind == bundle.KindEpoch || s.feeds.Load() && (m.item.Purge != nil || m.item.urgentControl())
	if flash && q.isFull() {
		if stored, err := e.pushUrgent(ctx, s, m); stored || err != nil {
			return false, err
		}
	}
	w := &spaceWaiter{precedence: m.precedence, size: m.size}
	if err := q.wait(ctx, w); err != nil {
		return false, err
	}
	p := &windowSlot{precedence: m.precedence, bulk: m.bulk, mustWait: m.mustWait, size: m.size}
	if err := e.acquireUpload(ctx, m, p); err != nil {
		q.done(w, err)
		return false, err
	}
	if s.ctx.Err() != nil {
		e.uploads.release(p, false)
		q.done(w, errUnsent)
		return false, errUnsent
	}
	present, err = e.send(ctx, s, m)
	full := errors.Is(err, ErrFull)
	e.uploads.release(p, err == nil || full)
	q.done(w, err)
	if flash && full {
		if stored, uerr := e.pushUrgent(ctx, s, m); stored || uerr != nil {
			return false, uerr
		}
	}
	return present, err
}

// errQuota is handled like a full core: the upload waits, and is tried again.
var errQuota = fmt.Errorf("%w for this node, whose quota is used up", ErrFull)

// send publishes m. A core that rations a stream withholds the permission for that. Mail then
// goes through the mailbox service, and files wait.
func (e *Edge) send(ctx context.Context, s *session, m message) (present bool, err error) {
	switch {
	case m.stream == streamFiles:
		present, err = s.publish(ctx, m.stream, m.subject, m.data())
	case s.rationed.Load() && s.feeds.Load():
		return e.sendRationed(ctx, s, m)
	default:
		present, err = s.publishWith(ctx, boxHeader(e.origin[:], m.item.urgentControl()), m.subject, m.data())
	}
	switch {
	case !errors.Is(err, errNotPermitted) || !s.access.Load():
		return present, err
	case m.stream == streamFiles:
		return false, errQuota
	}
	s.rationed.Store(true)
	return e.sendRationed(ctx, s, m)
}

func (e *Edge) sendRationed(ctx context.Context, s *session, m message) (present bool, err error) {
	n, err := parseBox(m.subject)
	if err != nil {
		return false, err
	}
	a, err := s.ask(ctx, question{Ask: askPut, Name: n.pack(), Data: m.data(), Origin: e.origin[:], Again: m.item.urgentControl()})
	switch {
	case errors.Is(err, ErrNoFeed), errors.Is(err, errOldService), err == nil && a.Verdict == verdictAbsent:
		return false, errQuota
	case errors.Is(err, ErrService): // the service is restarting
		return false, errLost
	case err != nil:
		return false, err
	case a.Verdict == verdictForged:
		return false, fmt.Errorf("%w: the item is malformed", ErrRefused)
	}
	return readPubAck(a.Data)
}

// acquireUpload acquires a slot of the upload window. A metered link's budget may run out
// during the wait, so it is checked afterwards.
func (e *Edge) acquireUpload(ctx context.Context, m message, p *windowSlot) error {
	if m.bulk {
		return e.acquireBulk(ctx, e.uploads, p)
	}
	err := e.uploads.acquire(ctx, p)
	if err == nil && m.stream == streamBox && !m.item.class().passes(e.meter.minimum()) {
		e.uploads.release(p, false)
		return ErrMetered
	}
	return err
}

// pushUrgent asks the mailbox service to store m in the reserve that a full core keeps for
// FLASH messages. It returns false if the reserve is used up, or the service is too old to have
// one.
func (e *Edge) pushUrgent(ctx context.Context, s *session, m message) (stored bool, err error) {
	n, err := parseBox(m.subject)
	if err != nil {
		return false, err
	}
	p := &windowSlot{precedence: m.precedence, mustWait: m.mustWait, size: m.size}
	if err := e.uploads.acquire(ctx, p); err != nil {
		return false, err
	}
	q := question{Ask: askUrgent, Name: n.pack(), Data: m.data()}
	if s.feeds.Load() {
		q.Origin = e.origin[:]
	}
	a, err := s.ask(ctx, q)
	e.uploads.release(p, false) // the service's processing time says nothing about the link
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

// PutManifest stores the size and Merkle root of a file whose chunks are all uploaded. The
// manifest is for operators; no node reads it.
func (e *Edge) PutManifest(ctx context.Context, d blob.Descriptor) error {
	raw, err := d.MarshalBinary()
	if err != nil {
		return err
	}
	return e.retry(ctx, func(s *session) error {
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

// countUpload counts a successful upload in the status, and passes its result on.
func (e *Edge) countUpload(f Fate, err error) (Fate, error) {
	if err != nil {
		return 0, err
	}
	e.updateStatus(func(st *Status) {
		if f == Stored {
			st.Stored++
		} else {
			st.Present++
		}
	})
	return f, nil
}

// acquireToken waits for a place in a channel that serves as a semaphore.
func acquireToken(ctx context.Context, semaphore chan struct{}) error {
	select {
	case semaphore <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func releaseToken(semaphore chan struct{}) { <-semaphore }

// Have implements Core: it returns the chunks of a file that the core has, grouped by uploading node.
func (e *Edge) Have(ctx context.Context, d blob.Descriptor) (list []Holding, err error) {
	return e.have(ctx, d, false)
}

// Verify is like Have but omits the chunks that the core cannot read back. That costs the core
// more, so for a large file the core checks only a sample and the chunks whose download has
// failed. A core of an earlier release checks none.
func (e *Edge) Verify(ctx context.Context, d blob.Descriptor) ([]Holding, error) {
	return e.have(ctx, d, true)
}

func (e *Edge) have(ctx context.Context, d blob.Descriptor, verify bool) (list []Holding, err error) {
	err = e.retry(ctx, func(s *session) error {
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

// Get implements Core: it downloads the chunk with index group from a node's upload. If one
// node's copy does not verify, Get tries the next node's.
func (e *Edge) Get(ctx context.Context, d blob.Descriptor, group int, from []Holding) (c Chunk, err error) {
	for _, h := range from {
		if !containsSorted(h.Chunks, group) {
			continue
		}
		data, err := e.getPieces(ctx, d, h.Node, group)
		if errors.Is(err, errOldService) {
			err = e.retry(ctx, func(s *session) error {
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
		e.updateStatus(func(st *Status) { st.Malformed++ })
	}
	return c, ErrAbsent
}
