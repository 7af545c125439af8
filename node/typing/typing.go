// Package typing carries typing indicators between nodes. They are never queued or
// stored, and are not sent over low-bandwidth or high-latency paths.
//
// A node takes part only while somebody has typed on it lately, so one that serves
// commands or TAK clients alone spends nothing.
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
	Every    = 2 * time.Second  // a user's signs are at least so far apart
	Stay     = 30 * time.Minute // for which a node takes part after its last sign
	MinRate  = 200_000          // bit/s of a way that gets signs
	MaxRTT   = time.Second
	maxHeard = 50 // signs a second that a node looks at
)

// Tell is told that for a user somebody types in a conversation.
type Tell = func(user identity.UserID, in identity.Conversation, who identity.UserID)

// Chat makes and reads signs with its users' keys.
type Chat interface {
	Sign(user identity.UserID, in identity.Conversation) ([]byte, error)
	Hear(sign []byte, tell Tell)
}

// Signs sends and hears the signs of one node's users.
type Signs struct {
	bus   *cascade.Bus
	chat  Chat
	tell  Tell
	heard *rate.Limiter

	mu     sync.Mutex
	member *cascade.Member               // nil while nobody types
	last   map[identity.UserID]time.Time // of each user's newest sign
}

// New returns the signs of a node. With a nil bus they stay on it.
func New(bus *cascade.Bus, chat Chat, tell Tell) *Signs {
	return &Signs{bus: bus, chat: chat, tell: tell, heard: rate.NewLimiter(maxHeard, maxHeard), last: map[identity.UserID]time.Time{}}
}

// Type tells the others of a conversation, where they are in quick reach, that the user types.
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
	for _, to := range quick(m.Reach()) {
		_ = m.Send(cascade.Frame{Class: cascade.Voice, To: to, Data: sign}) // that class is sent once; a sign that is lost is not missed
	}
	return nil
}

// quick names the nodes that get a sign; the zero id stands for all.
func quick(ways []cascade.Way) (to []identity.NodeID) {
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

// begin has the node take part, and tells whether the user's next sign is due.
func (s *Signs) begin(user identity.UserID) (m *cascade.Member, due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.last[user]) < Every {
		return nil, false
	}
	s.last[user] = time.Now()
	if s.member == nil && s.bus != nil {
		s.member, _ = s.bus.Join(cascade.TopicOf("typing", nil), cascade.Handler{Frame: s.hear}) // calls may have taken all topics
	}
	return s.member, true
}

func (s *Signs) hear(f cascade.Frame) {
	if s.heard.Allow() {
		s.chat.Hear(f.Data, s.tell)
	}
}

// Run leaves the other nodes when nobody has typed for a while, until ctx ends.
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
