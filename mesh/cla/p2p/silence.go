package p2p

import (
	"context"
	"sync"
	"time"

	"outrider/mesh/identity"
)

// A peer that has lost its power says nothing, and a quiet link may be quiet for long:
// keeping it open costs one probe in minutes. So whoever sends listens for a while
// whether anything comes back. Over TCP the kernel does that (endSilent).

// A listener notices that nothing has come from a peer since the last frame went
// out to it.
type listener struct {
	mu    sync.Mutex
	timer *time.Timer // nil while nobody waits
	heard uint64      // packets when the last frame went out
	at    time.Time
	over  bool
}

// listen ends the connection if nothing at all comes back for the profile's time.
func (k *link) listen() {
	limit := k.conn.profile.Silence
	heard, known := k.conn.Heard()
	if limit == 0 || !known {
		return
	}
	s := &k.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil || heard != s.heard { // else it counts from the first frame that was in vain
		s.heard, s.at = heard, time.Now()
	}
	if s.timer == nil && !s.over {
		s.timer = time.AfterFunc(limit, k.judgeSilence)
	}
}

func (k *link) judgeSilence() {
	if !k.silent() {
		return
	}
	k.conn.layer.log.Debug("peer is silent", "peer", k.Peer().Short())
	k.conn.Close()
	k.conn.layer.probeAll()
}

// silent reports whether the time is over and nothing has come; while there is time
// left it waits on.
func (k *link) silent() bool {
	heard, _ := k.conn.Heard()
	s := &k.silence
	s.mu.Lock()
	defer s.mu.Unlock()
	left := k.conn.profile.Silence - time.Since(s.at)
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

// probeAll asks all linked peers: who loses its power is seldom alone.
func (l *Layer) probeAll() {
	for _, k := range l.liveLinks() {
		l.Probe(k.Peer())
	}
}

// probePause is how long one probe does for all who ask. Many links that end at once ask
// for many, and each takes a stream, of which a peer has few.
const probePause = time.Second

// protoNone is served by nobody.
const protoNone = "/outrider/none/1"

// Probe has a linked peer say something, or the link ends: others believe that it
// has gone. It does not wait.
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
