package tak

import (
	"context"
	"sync"
	"time"

	"outrider/atak/feed"
	"outrider/node/api/wire"
)

// A serverFeed holds the feed of the node's connection to a TAK server. The zero value holds none.
type serverFeed struct {
	mu      sync.Mutex
	feed    *feed.Feed
	err     error
	restart context.CancelFunc
}

// load reads the stored connection, and ends the context that current has returned.
func (s *serverFeed) load(d *Deps) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.feed, s.err = d.loadServer()
	if s.restart != nil {
		s.restart()
	}
}

// leaveTimeout limits the wait for a feed whose connection is blocked.
const leaveTimeout = 15 * time.Second

// loaded returns the feed, or nil.
func (s *serverFeed) loaded() *feed.Feed {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.feed
}

// leave lets the feed, if any, warn both sides. It then carries no emergencies until the next load.
func (s *serverFeed) leave() {
	old := s.loaded()
	if old == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	old.Leave(ctx)
}

// current returns the feed, if any, and a context that ends when it is replaced.
func (s *serverFeed) current(ctx context.Context) (context.Context, []*feed.Feed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, s.restart = context.WithCancel(ctx)
	if s.feed == nil {
		return ctx, nil
	}
	return ctx, []*feed.Feed{s.feed}
}

func (s *serverFeed) status() (out wire.TAKServer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err != nil {
		out.Fault = s.err.Error()
	}
	if s.feed == nil {
		return out
	}
	st := s.feed.Status()
	out = wire.TAKServer{
		Address: s.feed.Remote, Pin: st.Pin, Answers: st.Answers, Connected: st.Connected, Fault: st.Fault,
		Members: st.Members, Online: st.Online, Contacts: st.Contacts, Waiting: st.Waiting,
	}
	if s.feed.Out {
		out.Room = s.feed.Group
	}
	return out
}
