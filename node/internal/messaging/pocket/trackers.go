package pocket

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/emergency"
)

const (
	fixHolds    = 2 * time.Minute // then others see the position as stale
	positionTTL = 24 * time.Hour
	sendWithin  = 10 * time.Second
)

func (s *Service) track(app string, parse parser) httpd.Handler {
	return httpd.JSON(func(r *httpd.Request) (any, error) {
		c, err := s.admit(r, app, r.PathValue("token"))
		if errors.Is(err, chat.ErrLocked) && c.id != "" {
			_, err = s.loggedOut.reporter(c.token)
		}
		if err != nil {
			return nil, err
		}
		body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxReport))
		if err != nil {
			return nil, httpd.BodyError(err)
		}
		commands := []string{} // OwnTracks expects a list
		if isDistress(r.URL.RawQuery, body) {
			return commands, s.distress(c, app, distressFix(parse, r.URL.RawQuery, body, s.trackers.now()))
		}
		l, err := parse(r.URL.RawQuery, body)
		if l != nil {
			err = s.share(c, app, *l)
		}
		return commands, err
	})
}

// distress raises an emergency at once, whatever the pace of positions. Without a fix it uses
// the app's last one. It goes on if the app hangs up.
func (s *Service) distress(c client, app string, l *chat.Location) error {
	s.raising.Lock()
	defer s.raising.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), sendWithin)
	defer cancel()
	at := cmp.Or(l, newer(s.trackers.last(c.id), s.loggedOut.trackers.last(c.id)))
	var err error
	if c.Session == nil {
		err = s.loggedOut.raise(c, at)
	} else {
		err = raiseDistress(ctx, c.Session.Talk().Items(), c.Session.Self().Name, at, s.trackers.now())
	}
	if l != nil {
		_ = s.share(c, app, *l) // the response is about the alarm
	}
	return err
}

// newer returns the later of two fixes, each of which may be nil.
func newer(a, b *chat.Location) *chat.Location {
	if a == nil || b != nil && b.Fix.At.After(a.Fix.At) {
		return b
	}
	return a
}

func (s *Service) share(c client, app string, l chat.Location) error {
	if c.Session == nil {
		return s.loggedOut.trackers.report(c.id, c.User, l, func(l chat.Location) error {
			if err := s.allowed(c.Caller, app); err != nil || newer(&l, s.trackers.last(c.id)) != &l { // the fix may have waited
				return err
			}
			return s.loggedOut.send(c.token, c.argument, &l, 0)
		})
	}
	return s.trackers.report(c.id, c.User, l, func(l chat.Location) error {
		if !c.Session.Alive() || s.allowed(c.Caller, app) != nil { // the fix may have waited
			return chat.ErrLocked
		}
		return c.sendPosition(l, s.trackers.now())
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
	last    *chat.Location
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
	t.last = &l
	return nil
}

// last returns the newest fix of a token since the node started, or nil.
func (ts *trackers) last(id string) *chat.Location {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.trackOf(id).last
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
