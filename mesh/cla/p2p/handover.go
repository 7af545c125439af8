package p2p

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"outrider/mesh/identity"
)

// Secrets are what admitted neighbours hand to each other beside frames: the
// generations of the network secret, opaque here. The methods may be called
// at any time and from several goroutines.
type Secrets interface {
	// Held says what this node has, at most 8 KiB, not empty.
	Held() []byte
	// Give answers what a neighbour has said it holds with what it lacks, at
	// most 8 KiB, not empty. The peer has just been judged again.
	Give(peer identity.NodeID, held []byte) ([]byte, error)
	// Take takes what a neighbour has given.
	Take(peer identity.NodeID, given []byte) error
}

// A handover gives secrets to neighbours and takes theirs, on connections of a layer.
type handover struct {
	secrets  Secrets
	unsealed bool
	self     identity.NodeID
	stays    func(*conn) bool // judges a peer again
	log      *slog.Logger
}

// Spread offers our secrets to all linked neighbours again: there may be one
// that could not be given before. It does not wait.
func (l *Layer) Spread() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.run == nil || l.handover == nil {
		return
	}
	for _, p := range l.peers {
		if p.live != nil {
			c := p.live.conn
			l.wg.Go(func() { l.handover.with(c) })
		}
	}
}

// A handing is how far the hand-over on a connection is. One at a time is opened:
// a revocation gives several reasons for it at once, and whoever opens more streams
// than a peer has room for loses the connection.
type handing struct {
	mu    sync.Mutex
	busy  bool
	again bool   // there was a reason while it was busy
	even  string // what both ends held when they last held the same
}

// begin reports whether the caller is to hand over now.
func (h *handing) begin() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.again = h.busy
	if h.busy {
		return false
	}
	h.busy = true
	return true
}

// done reports whether that was all.
func (h *handing) done() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.busy, h.again = h.again, false
	return !h.busy
}

// compare notes what both ends hold.
func (h *handing) compare(ours, theirs []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if bytes.Equal(ours, theirs) {
		h.even = string(ours)
	}
}

// has reports whether the peer held the same as we do now, when it last said.
func (h *handing) has(ours []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.even == string(ours)
}

// with makes the secrets of two neighbours equal.
func (h *handover) with(c *conn) {
	if !c.handing.begin() {
		return
	}
	for over := false; !over; over = c.handing.done() {
		if !c.handing.has(h.secrets.Held()) {
			h.once(c)
		}
	}
}

// once opens the stream on which that happens. A peer of before this protocol
// answers "na", which ends it.
func (h *handover) once(c *conn) {
	ctx, cancel := context.WithTimeout(context.Background(), c.profile.HelloTimeout)
	defer cancel()
	s, err := c.Open(ctx)
	if err != nil {
		return // the connection has ended
	}
	defer context.AfterFunc(ctx, s.Reset)()
	_ = s.SetDeadline(time.Now().Add(c.profile.HelloTimeout))
	if err := h.offer(c, s); err != nil {
		h.log.Debug("secrets not handed over", "peer", c.Peer().Short(), "err", err)
		s.Reset()
	}
}

func (h *handover) offer(c *conn, s stream) error {
	proto := protoSecret
	if h.seals(c) {
		proto = protoSealed
	}
	ours := h.secrets.Held()
	if err := propose(s, proto, block(ours)); err != nil {
		return err
	}
	r := bufio.NewReaderSize(s, readBuffer)
	if err := agreed(r, proto); err != nil {
		return err
	}
	held, err := readBlock(r, maxSecret)
	if err != nil {
		return err
	}
	c.handing.compare(ours, held)
	given, err := h.takeGift(c, s, r, proto, ours)
	if err != nil {
		return err
	}
	if err := h.give(c, s, r, proto, held); err != nil {
		return err
	}
	_ = s.Close()
	return h.secrets.Take(c.Peer(), given)
}

// seals tells whether both ends take secrets sealed. Peers of before that get
// them as the connection has them.
func (h *handover) seals(c *conn) bool { return !h.unsealed && c.theirs.Features&featureSealed != 0 }

// answer is the other side of offer.
func (h *handover) answer(c *conn, s stream, r *bufio.Reader, proto string) {
	err := func() error {
		held, err := readBlock(r, maxSecret)
		if err != nil {
			return err
		}
		ours := h.secrets.Held()
		if _, err := s.Write(block(ours)); err != nil {
			return err
		}
		c.handing.compare(ours, held)
		if err := h.give(c, s, r, proto, held); err != nil {
			return err
		}
		given, err := h.takeGift(c, s, r, proto, ours)
		if err != nil {
			return err
		}
		return h.secrets.Take(c.Peer(), given)
	}()
	if err != nil {
		h.log.Debug("secrets not handed over", "peer", c.Peer().Short(), "err", err)
		s.Reset()
		return
	}
	_ = s.Close()
}

// takeGift takes what we lacked when we said what we hold.
func (h *handover) takeGift(c *conn, s stream, r *bufio.Reader, proto string, held []byte) ([]byte, error) {
	if proto == protoSealed {
		return takeSealed(s, r, giftInfo(c.Peer(), h.self), func() bool { return bytes.Equal(held, h.secrets.Held()) })
	}
	return readBlock(r, maxSecret)
}

// give hands the peer what it lacks, if it may stay: a revocation may have
// come a moment ago.
func (h *handover) give(c *conn, s stream, r *bufio.Reader, proto string, held []byte) error {
	stays := func() error {
		if !h.stays(c) {
			return fmt.Errorf("peer may not stay: %w", identity.ErrRole)
		}
		return nil
	}
	if err := stays(); err != nil {
		return err
	}
	given, err := h.secrets.Give(c.Peer(), held)
	if err != nil {
		return err
	}
	if proto == protoSealed {
		return handSealed(s, r, given, giftInfo(h.self, c.Peer()), stays)
	}
	_, err = s.Write(block(given))
	return err
}

// block puts the length before b.
func block(b []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(b))), b...) }
