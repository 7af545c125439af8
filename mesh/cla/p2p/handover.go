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

// Secrets is the source and sink of the network secret's generations, which authenticated
// neighbours exchange outside the frame stream. This package treats them as opaque. Its methods
// must be safe for concurrent use.
type Secrets interface {
	// Held returns a description of the secrets that this node holds, of 1 byte to 8 KiB.
	Held() []byte
	// Give returns the secrets that a neighbour lacks, given its description, in 1 byte to 8
	// KiB. The peer's authorisation has just been checked again.
	Give(peer identity.NodeID, held []byte) ([]byte, error)
	// Take stores the secrets that a neighbour has sent.
	Take(peer identity.NodeID, given []byte) error
}

// A handover exchanges network secrets with neighbours on a Layer's connections.
type handover struct {
	secrets  Secrets
	unsealed bool // do not use the post-quantum encryption of sealed.go
	self     identity.NodeID
	stays    func(*conn) bool // checks again that a peer is authorised
	log      *slog.Logger
}

// Spread offers this node's secrets to all linked neighbours again. Call it when the node may
// have a new secret to give. It does not block.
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

// A handing serialises the exchanges on one connection. A revocation triggers several at
// once, and a node that opens more streams than its peer allows loses the connection.
type handing struct {
	mu     sync.Mutex
	busy   bool
	again  bool   // another exchange was requested while busy
	common string // the description that both ends last had in common
}

// begin reports whether the caller should run the exchange. If one is running, it requests another.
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

// done ends an exchange. It returns false if another exchange was requested, which the caller
// must then run.
func (h *handing) done() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.busy, h.again = h.again, false
	return !h.busy
}

// compare records whether both ends hold the same secrets.
func (h *handing) compare(ours, theirs []byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if bytes.Equal(ours, theirs) {
		h.common = string(ours)
	}
}

// peerHolds reports whether the given description of this node's secrets is the one that both
// ends last had in common.
func (h *handing) peerHolds(ours []byte) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.common == string(ours)
}

// with synchronises the secrets with the peer on c.
func (h *handover) with(c *conn) {
	if !c.handing.begin() {
		return
	}
	for over := false; !over; over = c.handing.done() {
		if !c.handing.peerHolds(h.secrets.Held()) {
			h.exchange(c)
		}
	}
}

// exchange runs one exchange on a new stream. An older peer refuses the protocol with the reply
// "na" (not available), which ends the exchange.
func (h *handover) exchange(c *conn) {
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

// offer runs the initiator's side of an exchange.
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
	given, err := h.receiveSecrets(c, s, r, proto, ours)
	if err != nil {
		return err
	}
	if err := h.give(c, s, r, proto, held); err != nil {
		return err
	}
	_ = s.Close()
	return h.secrets.Take(c.Peer(), given)
}

// seals reports whether both ends support the extra encryption of secrets. Otherwise only the
// connection's encryption protects them.
func (h *handover) seals(c *conn) bool { return !h.unsealed && c.theirs.Features&featureSealed != 0 }

// answer runs the responder's side of an exchange.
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
		given, err := h.receiveSecrets(c, s, r, proto, ours)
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

// receiveSecrets reads the secrets that this node lacks according to ours, the description that
// it sent to the peer.
func (h *handover) receiveSecrets(c *conn, s stream, r *bufio.Reader, proto string, ours []byte) ([]byte, error) {
	if proto == protoSealed {
		return takeSealed(s, r, sealInfo(c.Peer(), h.self), func() bool { return bytes.Equal(ours, h.secrets.Held()) })
	}
	return readBlock(r, maxSecret)
}

// give sends the secrets that the peer lacks. It first checks the peer again, because a
// revocation may just have arrived.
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
		return handSealed(s, r, given, sealInfo(h.self, c.Peer()), stays)
	}
	_, err = s.Write(block(given))
	return err
}

// block prefixes b with its length.
func block(b []byte) []byte { return append(binary.AppendUvarint(nil, uint64(len(b))), b...) }
