package p2p

import (
	"context"
	"sync"
	"time"

	"outrider/mesh/identity"
)

// A peer that loses power does not close its connection, and an idle link sends a keepalive
// only every few minutes. To notice the loss sooner, a sender checks that some packet comes
// back after it has sent. For TCP the kernel does this (see endSilent).

// A listener is a watchdog that detects when no packet has come from a peer since a frame was
// sent to it.
type listener struct {
	mu    sync.Mutex
	timer *time.Timer // nil while no reply is awaited
	heard uint64      // count of received packets when the first unanswered frame was sent
	at    time.Time   // when that frame was sent
	over  bool        // the watchdog has fired or was stopped

	limit   time.Duration // how long the peer may be silent
	limitAt time.Time     // when that was derived from the round trip
}

const (
	silenceRoundTrips = 8 // enough for two retransmissions
	maxSilence        = time.Minute
	roundTripRefresh  = time.Second
)

// silenceLimit returns how long a peer may be silent: the profile's time, or longer on a long path.
func (p Profile) silenceLimit(roundTrip time.Duration) time.Duration {
	return max(p.Silence, min(silenceRoundTrips*roundTrip, maxSilence))
}

// followRoundTrip adapts the limit of the watchdog, and that of the kernel, to the round trip.
func (k *link) followRoundTrip() {
	p, s := k.conn.profile, &k.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	if p.Silence == 0 || time.Since(s.limitAt) < roundTripRefresh {
		return
	}
	before := s.limit
	s.limit, s.limitAt = p.silenceLimit(k.conn.RoundTrip()), time.Now()
	if s.limit != before && k.info.Class == p.Class { // a peer on a radio may be silent for longer
		k.conn.EndSilent(s.limit)
	}
}

// listen arms the watchdog, which closes the connection if nothing arrives within its limit.
func (k *link) listen() {
	k.followRoundTrip()
	heard, known := k.conn.Heard()
	if k.conn.profile.Silence == 0 || !known {
		return
	}
	s := &k.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil || heard != s.heard { // otherwise keep counting from the first unanswered frame
		s.heard, s.at = heard, time.Now()
	}
	if s.timer == nil && !s.over {
		s.timer = time.AfterFunc(s.limit, k.judgeSilence)
	}
}

// judgeSilence runs when the watchdog's timer fires. It closes the connection if the peer has
// stayed silent.
func (k *link) judgeSilence() {
	if !k.silent() {
		return
	}
	k.conn.layer.log.Debug("peer is silent", "peer", k.Peer().Short())
	k.conn.Close()
	k.conn.layer.probeAll()
}

// silent reports whether the timeout has passed without a packet. If time remains, it rearms
// the timer.
func (k *link) silent() bool {
	heard, _ := k.conn.Heard()
	s := &k.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	left := s.limit - time.Since(s.at)
	switch {
	case s.over:
	case heard != s.heard:
		s.timer = nil
	case left > 0:
		s.timer.Reset(left)
	default:
		s.over = true
		return true
	}
	return false
}

func (s *listener) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	if s.timer != nil {
		s.timer.Stop()
	}
}

// probeAll probes all linked peers, because a power cut rarely hits only one node.
func (l *Layer) probeAll() {
	for _, k := range l.liveLinks() {
		l.Probe(k.Peer())
	}
}

// probePause is the minimum interval between probes of one peer. Many links that end at once
// request many probes, and each uses one of the few streams that a peer allows.
const probePause = time.Second

// protoNone is a protocol that no node serves. Proposing it provokes a reply.
const protoNone = "/outrider/none/1"

// Probe checks that a linked peer still responds, and ends the link if it does not. Call it
// when other nodes report that the peer has gone. It does not block.
func (l *Layer) Probe(peer identity.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.peers[peer]
	if l.run == nil || p == nil || p.live == nil || p.live.conn.profile.Silence == 0 || time.Since(p.live.probed) < probePause {
		return
	}
	k := p.live
	k.probed = time.Now()
	l.wg.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), l.profile.Silence)
		defer cancel()
		k.listen()
		if s, err := k.conn.Open(ctx); err == nil {
			_ = propose(s, protoNone, nil)
			s.Reset()
		}
	})
}
