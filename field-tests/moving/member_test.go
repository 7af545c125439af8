//go:build field

package moving

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// A member is a node on a host, with one user who has the host's name.
type member struct {
	host
	box *scenario.Box
	api *wire.Client // with the user's session

	mu       sync.Mutex
	arrivals map[string]time.Time // by text or file name
	unread   []string             // IDs of messages
}

// login opens the user's session. It fails until the node has enrolled.
func (m *member) login(ctx context.Context) error {
	api := wire.NewClient(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", m.box.Socket())
	})
	var session wire.Session
	if err := api.Do(ctx, "POST", "/v1/session", wire.Login{User: m.Name, Password: scenario.UserPassword}, &session); err != nil {
		return err
	}
	api.Token = session.Token
	api.Rooms = true
	m.api = api
	return nil
}

// noteArrival records when an event first shows a received text, or a complete file.
func (m *member) noteArrival(e wire.Event) {
	var message wire.Message
	if json.Unmarshal(e.Data, &message) != nil || message.Outgoing {
		return
	}
	var key string
	switch {
	case message.File != nil && message.File.Complete:
		key = message.File.Name
	case message.Text != nil:
		key = *message.Text
	default:
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.arrivals[key].IsZero() {
		m.arrivals[key] = time.Now()
		m.unread = append(m.unread, message.ID)
	}
}

// arrival is zero if the text or file has not arrived.
func (m *member) arrival(key string) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.arrivals[key]
}

// readAll marks the messages that have arrived as read, which sends receipts.
func (m *member) readAll(ctx context.Context) error {
	m.mu.Lock()
	unread := m.unread
	m.unread = nil
	m.mu.Unlock()
	for _, id := range unread {
		if err := m.api.Do(ctx, "POST", "/v1/messages/"+id+"/read", struct{}{}, nil); err != nil {
			return err
		}
	}
	return nil
}

const (
	positionEvery = 10 * time.Second // of a live position, to the room
	fixEvery      = 5 * time.Second  // from the phone to its node
	sharingFor    = 8 * time.Hour
)

// usePhone shares a live position with the room and reads what arrives, until ctx ends or a call fails.
func (m *member) usePhone(ctx context.Context, room string) error {
	start := time.Now()
	reportFix := func() error {
		const degreesPerSecond = 1e-5 // about a walker's speed
		fix := map[string]any{"lat": 48 + degreesPerSecond*time.Since(start).Seconds(), "lon": 11.5, "accuracy_m": 8}
		return m.api.Do(ctx, "PUT", "/v1/locations/live/position", fix, nil)
	}
	if err := reportFix(); err != nil {
		return err
	}
	share := map[string]any{"in": room, "for_s": sharingFor.Seconds(), "every_s": positionEvery.Seconds(), "source": "device"}
	if err := m.api.Do(ctx, "POST", "/v1/locations/live", share, nil); err != nil {
		return err
	}
	for pause(ctx, fixEvery) {
		if err := reportFix(); err != nil {
			return err
		}
		if err := m.readAll(ctx); err != nil {
			return err
		}
	}
	return nil
}

// connections describes the node's channels and links, which explain many figures.
func (m *member) connections(ctx context.Context) (string, error) {
	status, err := m.box.API.Status(ctx)
	if err != nil {
		return "", err
	}
	links, err := m.box.API.Links(ctx)
	if err != nil {
		return "", err
	}
	var parts []string
	for _, c := range status.Channels {
		parts = append(parts, fmt.Sprintf("%s %d kb/s", c.Mode, c.RateBps/1000))
	}
	for _, l := range links {
		if l.Up {
			parts = append(parts, l.Class)
		}
	}
	return fmt.Sprintf("%s(%s)", m.Name, strings.Join(parts, ", ")), nil
}
