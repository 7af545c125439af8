// Package typing carries typing indicators, called signs, between nodes. They are never queued or
// stored, and are not sent over low-bandwidth or high-latency paths. Start with [New] and
// [Signs.Type].
//
// A node subscribes to signs only while somebody has typed on it recently, so one that serves only
// commands or TAK clients spends nothing.
package typing

import (
	"context"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// Limits.
const (
	Every          = 2 * time.Second  // minimum time between a user's signs
	Stay           = 30 * time.Minute // how long a node stays subscribed after its last sign
	MinRate        = 200_000          // bit/s that a path needs to carry signs
	MaxRTT         = time.Second
	maxReceiveRate = 50 // incoming signs per second that a node processes
)

// Tell is the callback that notifies a user that another user, the typist, is typing in a
// conversation.
type Tell = func(user identity.UserID, in identity.Conversation, typist identity.UserID)

// Chat creates and reads signs with its users' keys.
type Chat interface {
	Sign(user identity.UserID, in identity.Conversation) ([]byte, error)
	Hear(sign []byte, tell Tell)
}

// Signs sends and receives the typing indicators of one node's users.
type Signs struct {
	bus   *cascade.Bus
	chat  Chat
	tell  Tell
	heard *rate.Limiter // limits incoming signs

	mu     sync.Mutex
	member *cascade.Member               // nil while nobody types
	last   map[identity.UserID]time.Time // time of each user's newest sign
}

// New returns a node's Signs. With a nil bus, signs reach only this node's users.
func New(bus *cascade.Bus, chat Chat, tell Tell) *Signs {
	return &Signs{bus: bus, chat: chat, tell: tell, heard: rate.NewLimiter(maxReceiveRate, maxReceiveRate), last: map[identity.UserID]time.Time{}}
}

// Type tells the other members of a conversation that the user is typing, if a fast path reaches them.
func (s *Signs) Type(user identity.UserID, in identity.Conversation) error {
	sign, err := s.chat.Sign(user, in)
	if err != nil {
		return err
	}
	m, due := s.begin(user)
	if !due || sign == nil {
		return nil
	}
	s.chat.Hear(sign, s.tell)
	if m == nil {
		return nil
	}
	for _, to := range fastPeers(m.Reach()) {
		_ = m.Send(cascade.Frame{Class: cascade.Voice, To: to, Data: sign}) // this class is never retransmitted; a lost sign does not matter
	}
	return nil
}

// fastPeers returns the nodes whose paths are fast enough for a sign. The zero id stands for all.
func fastPeers(ways []cascade.Way) (to []identity.NodeID) {
	for _, w := range ways {
		if w.Rate >= MinRate && w.RTT <= MaxRTT {
			to = append(to, w.Node)
		}
	}
	if len(to) > 1 && len(to) == len(ways) {
		return []identity.NodeID{{}}
	}
	return to
}

// begin subscribes the node if necessary, and reports whether the user's next sign is due.
func (s *Signs) begin(user identity.UserID) (m *cascade.Member, due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.last[user]) < Every {
		return nil, false
	}
	s.last[user] = time.Now()
	if s.member == nil && s.bus != nil {
		s.member, _ = s.bus.Join(cascade.TopicOf("typing", nil), cascade.Handler{Frame: s.hear}) // fails if calls use all topics
	}
	return s.member, true
}

func (s *Signs) hear(f cascade.Frame) {
	if s.heard.Allow() {
		s.chat.Hear(f.Data, s.tell)
	}
}

// Run unsubscribes the node whenever nobody has typed for Stay. It returns when ctx ends.
func (s *Signs) Run(ctx context.Context) error {
	tick := time.NewTicker(Stay / 6)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			s.forget(0)
			return nil
		case <-tick.C:
			s.forget(Stay)
		}
	}
}

// forget drops the users whose last sign is at least that old, and unsubscribes the node if
// none is left.
func (s *Signs) forget(older time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for user, at := range s.last {
		if time.Since(at) >= older {
			delete(s.last, user)
		}
	}
	if len(s.last) == 0 && s.member != nil {
		s.member.Leave()
		s.member = nil
	}
}
