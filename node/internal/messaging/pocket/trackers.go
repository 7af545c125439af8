package pocket

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"outrider/atak/stream"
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
			l := distressFix(parse, r.URL.RawQuery, body, s.trackers.now())
			if l != nil {
				l.Fix.At = s.trackers.inNodeTime(c.id, l.Fix.At)
			}
			return commands, s.distress(c, app, l)
		}
		l, err := parse(r.URL.RawQuery, body)
		if l != nil {
			s.trackers.observe(c.id, l.Fix.At)
			l.Fix.At = s.trackers.inNodeTime(c.id, l.Fix.At)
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
	clock   stream.SenderClock // the phone's
	next    time.Time          // monotonic: when another may be sent
	waiting *time.Timer
	last    *chat.Location // the newest fix accepted
	fixedAt time.Time      // monotonic: the time of last
}

func newTrackers(now func() time.Time, interval func(identity.UserID) time.Duration) *trackers {
	return &trackers{now: now, interval: interval, tracks: map[string]*track{}}
}

func (ts *trackers) report(id string, user identity.UserID, l chat.Location, send func(chat.Location) error) error {
	now, interval := ts.now(), max(chat.MinLiveEvery, ts.interval(user))
	if l.Fix.At.After(now) {
		l.Fix.At = now
	}
	fixedAt := time.Now().Add(l.Fix.At.Sub(now))
	l.Fix.Holds = max(fixHolds, 2*interval)
	ts.mu.Lock()
	defer ts.mu.Unlock()
	t := ts.trackOf(id)
	if last := t.lastFix(ts.now()); last != nil && !l.Fix.At.After(last.Fix.At) {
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
	t.next = time.Now().Add(wait + interval)
	t.fixedAt = fixedAt
	t.last = &l
	return nil
}

// last returns the newest fix of a token since the node started, or nil.
func (ts *trackers) last(id string) *chat.Location {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return ts.trackOf(id).lastFix(ts.now())
}

// lastFix returns last, redated if the node's clock was set back, so that it blocks no later fix.
// A step forward may be a suspension, by which the fix has really aged.
func (t *track) lastFix(now time.Time) *chat.Location {
	if t.last == nil {
		return nil
	}
	step := (now.Sub(t.last.Fix.At) - time.Since(t.fixedAt)).Round(time.Second)
	l, fix := *t.last, *t.last.Fix
	fix.At = fix.At.Add(min(0, step))
	l.Fix = &fix
	return &l
}

// observe reads a phone's clock from the date of a routine report.
func (ts *trackers) observe(id string, date time.Time) {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	ts.trackOf(id).clock.Observe(date)
}

// inNodeTime converts the date of a fix from the phone's clock.
func (ts *trackers) inNodeTime(id string, date time.Time) time.Time {
	ts.mu.Lock()
	defer ts.mu.Unlock()
	return date.Add(ts.trackOf(id).clock.Skew(date, ts.now()))
}

func (ts *trackers) trackOf(id string) *track {
	if ts.tracks[id] == nil {
		for old, t := range ts.tracks {
			if time.Since(t.next) > positionTTL {
				delete(ts.tracks, old)
			}
		}
		ts.tracks[id] = &track{next: time.Now()}
	}
	return ts.tracks[id]
}
