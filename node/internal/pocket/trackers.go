package pocket

import (
	"context"
	"io"
	"net/http"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/emergency"
	"outrider/node/internal/httpd"
)

const (
	fixHolds    = 2 * time.Minute // then others see the position as stale
	positionTTL = 24 * time.Hour
	sendWithin  = 10 * time.Second
)

func (s *Service) track(app string, parse parser) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		c, err := s.admit(r, app, r.PathValue("token"))
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxReport))
		if err != nil {
			return nil, httpd.BodyError(err)
		}
		l, err := parse(r.URL.RawQuery, body)
		if l != nil {
			err = s.trackers.report(c.id, c.User, *l, func(l chat.Location) error {
				if !c.Session.Alive() || s.allowed(c.Caller, app) != nil { // the fix may have waited
					return chat.ErrLocked
				}
				return c.sendPosition(l, s.trackers.now())
			})
		}
		return []string{}, err // OwnTracks expects a list of commands
	})
}

func (c client) sendPosition(l chat.Location, now time.Time) error {
	ctx, cancel := context.WithTimeout(context.Background(), sendWithin)
	defer cancel()
	_ = emergency.Follow(ctx, c.Session.Talk().Items(), "", l, now) // there is none, or the next report tries again
	to, err := identity.ParseConversation(c.argument)
	if c.argument == wire.Everybody {
		to, err = c.Session.Talk().Items().Everybody(ctx)
	}
	if err == nil {
		_, err = c.Session.SendLocation(ctx, chat.LocationDraft{To: to, Location: l, TTL: positionTTL})
	}
	return err
}

// trackers pace positions. An app that was out of range uploads its backlog, the oldest fix
// first: one goes at once, and only the newest after the interval.
type trackers struct {
	now      func() time.Time
	interval func(identity.UserID) time.Duration

	mu     sync.Mutex
	tracks map[string]*track // by token id
}

type track struct {
	newest  time.Time // of the fixes accepted
	next    time.Time // monotonic: when another may be sent
	waiting *time.Timer
}

func newTrackers(now func() time.Time, interval func(identity.UserID) time.Duration) *trackers {
	return &trackers{now: now, interval: interval, tracks: map[string]*track{}}
}

func (ts *trackers) report(id string, user identity.UserID, l chat.Location, send func(chat.Location) error) error {
	now, interval := ts.now(), max(chat.MinLiveEvery, ts.interval(user))
	if l.Fix.At.After(now) {
		l.Fix.At = now
	}
	l.Fix.Holds = max(fixHolds, 2*interval)
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.trackOf(id)
	if !l.Fix.At.After(t.newest) && !t.newest.After(now) { // unless the node's clock was set back
		return nil
	}
	if t.waiting != nil && t.waiting.Stop() {
		t.next = t.next.Add(-interval) // this fix takes its slot
	}
	wait := max(0, time.Until(t.next))
	if wait > 0 {
		t.waiting = time.AfterFunc(wait, func() { _ = send(l) }) // the app has had its response
	} else if err := send(l); err != nil {
		return err
	}
	t.newest, t.next = l.Fix.At, time.Now().Add(wait+interval)
	return nil
}

func (ts *trackers) trackOf(id string) *track {
	if ts.tracks[id] == nil {
		for old, t := range ts.tracks {
			if time.Since(t.next) > positionTTL {
				delete(ts.tracks, old)
			}
		}
		ts.tracks[id] = &track{}
	}
	return ts.tracks[id]
}
