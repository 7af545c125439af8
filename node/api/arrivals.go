package api

import (
	"cmp"
	"context"
	"math"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
)

const maxWaitSeconds = 60

// ServeArrivals adds the received messages by durable cursor. It reads them from the
// history, so that no second copy outlives a recall or a timer.
func ServeArrivals(unlocked func(identity.UserID) (*users.Session, bool)) Feature {
	return func(m *router) {
		a := arrivalRoutes{unlocked, m.streams}
		m.Handle("GET /v1/events/messages", httpd.Users, httpd.Compressed(a.list), httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
			Summary: "List received messages by durable cursor", Query: "after limit wait_s", Response: wire.Arrivals{},
			Text: "Returns `cursor` and the received `messages` of all conversations, including rooms, in order of arrival. Pass " +
				"`cursor` as the next `after`. Unlike an event id, it stays valid across logouts and restarts, and the node keeps " +
				"nothing per client.\n\n" +
				"`after=now` skips what has arrived. Without `after`, the list starts at the oldest message. `limit` is 1 to 200, " +
				"default 50. `wait_s` waits up to that long for a message: 0 to 60, default 0. A waiting request counts as an " +
				"event stream.\n\n" +
				"Messages appear as they are now, and not at all once erased. A file may still be in transit. A message that a " +
				"policy withheld appears again when it is released. `reset` means that the list has started over, because the " +
				"cursor is from another device or newer than a restored backup. Edits, reactions, receipts and live positions are " +
				"only in `GET /v1/events`.",
		})
	}
}

type arrivalRoutes struct {
	unlocked func(identity.UserID) (*users.Session, bool)
	streams  *streams
}

// A cursor is a position in the history of one device.
type cursor struct {
	device  string
	arrival uint64
}

func (c cursor) String() string { return c.device + "-" + strconv.FormatUint(c.arrival, 36) }

func parseCursor(text string) (cursor, error) {
	device, number, _ := strings.Cut(text, "-")
	arrival, err := strconv.ParseUint(number, 36, 64)
	if err != nil || device == "" {
		return cursor{}, httpd.BadRequest("after must be the cursor of an earlier response, or now")
	}
	return cursor{device, arrival}, nil
}

// resume returns the position that the parameter after stands for.
func resume(ctx context.Context, s *users.Session, after string) (at cursor, reset bool, err error) {
	start := cursor{device: s.Device.String()}
	_, last, err := s.Arrivals(ctx, math.MaxUint64, 1)
	switch {
	case err != nil || after == "":
		return start, false, err
	case after == "now":
		return cursor{start.device, last}, false, nil
	}
	if at, err = parseCursor(after); at.device != start.device || at.arrival > last {
		return start, true, err
	}
	return at, false, nil
}

func (a arrivalRoutes) list(r *httpd.Request) (any, error) {
	q, err := r.Query("after", "limit", "wait_s")
	if err != nil {
		return nil, err
	}
	limit, err := strconv.Atoi(cmp.Or(q["limit"], strconv.Itoa(defaultPage)))
	if err != nil {
		return nil, httpd.BadRequest("limit must be 1 to %d", chat.MaxPage)
	}
	wait, err := strconv.Atoi(cmp.Or(q["wait_s"], "0"))
	if err != nil || wait < 0 || wait > maxWaitSeconds {
		return nil, httpd.BadRequest("wait_s must be 0 to %d", maxWaitSeconds)
	}
	s, ok := a.unlocked(r.User)
	events := a.streams.hub.ringOf(&r.User)
	if !ok || events == nil {
		return nil, chat.ErrLocked
	}
	at, reset, err := resume(r.Context(), s, q["after"])
	if err != nil {
		return nil, err
	}
	patience, cancel := context.WithTimeout(r.Context(), time.Duration(wait)*time.Second)
	defer cancel()
	for {
		_, _, _, changed, ended := events.after(math.MaxUint64) // before reading, or a message could slip between
		var messages []chat.Message
		if messages, at.arrival, err = s.Arrivals(r.Context(), at.arrival, limit); err != nil {
			return nil, err
		}
		if len(messages) > 0 || reset || ended || patience.Err() != nil {
			return wire.Arrivals{Messages: messageViews(r, messages), Cursor: at.String(), Reset: reset}, nil
		}
		if err := a.await(r, changed, patience.Done()); err != nil {
			return nil, err
		}
	}
}

// await counts as an event stream, since it holds a connection like one.
func (a arrivalRoutes) await(r *httpd.Request, changed, timeout <-chan struct{}) error {
	if !a.streams.enter(&r.User) {
		return tooManyStreams()
	}
	defer a.streams.leave(&r.User)
	r.WithoutDeadline(func() {
		select {
		case <-changed:
		case <-timeout:
		case <-sessionOf(r).ended:
		}
	})
	if !a.streams.callers.sessions.alive(sessionOf(r)) {
		return httpd.ErrNoSession
	}
	return nil
}
