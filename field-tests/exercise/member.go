package exercise

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"outrider/node/api/wire"
)

// A member is a user at a node.
type member struct {
	name     string
	node     int
	field    Field
	watching sync.WaitGroup

	mu     sync.Mutex
	api    *wire.Client         // nil while nobody is logged in
	got    map[string]time.Time // by text or file name
	unread []string
}

var errOff = errors.New("the node is off")

func newMember(f Field, node int, name string) *member {
	return &member{name: name, node: node, field: f, got: map[string]time.Time{}}
}

// socket returns a client of the member's node without the member's session.
func (m *member) socket() *wire.Client { return &wire.Client{HTTP: m.client().HTTP} }

func (m *member) client() *wire.Client {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.api
}

func (m *member) use(api *wire.Client) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.api = api
}

func (m *member) do(ctx context.Context, method, path string, in, out any) error {
	err := errOff
	if api := m.client(); api != nil {
		err = api.Do(ctx, method, "/v1/"+path, in, out)
	}
	if err != nil {
		return fmt.Errorf("%s: %s: %w", m.name, path, err)
	}
	return nil
}

// insist posts until the node has heard of the room or the person in question.
func (m *member) insist(ctx context.Context, path string, in, out any) (err error) {
	until(ctx, 10*time.Minute, func() bool {
		err = m.do(ctx, "POST", path, in, out)
		return err == nil
	})
	return err
}

// upload sends a file that does not compress. to is the query parameter that names its recipient.
func (m *member) upload(ctx context.Context, name, to string, size int) error {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(size)}).Read(data)
	answer, err := m.client().Send(ctx, wire.Request{Method: "POST", Path: "/v1/files?name=" + name + "&" + to, Type: "image/jpeg", Body: bytes.NewReader(data), Size: int64(size)})
	if err != nil {
		return err
	}
	return answer.Body.Close()
}

func (m *member) meet(ctx context.Context, other *member, most time.Duration) error {
	if !until(ctx, most, func() bool {
		var list struct{ Users []wire.User }
		return m.do(ctx, "GET", "users", nil, &list) == nil && slices.ContainsFunc(list.Users, func(u wire.User) bool { return u.Name == other.name })
	}) {
		return fmt.Errorf("%s never hears of %s", m.name, other.name)
	}
	return nil
}

// start switches the node on and logs in.
func (m *member) start(ctx context.Context) error {
	api, err := m.field.Start(ctx, m.node)
	if err != nil {
		return err
	}
	return m.login(ctx, api)
}

// login logs in as soon as the node has enrolled, and follows its events.
func (m *member) login(ctx context.Context, api *wire.Client) (err error) {
	var session struct{ Token string }
	_, password := m.field.Passwords()
	if !until(ctx, 10*time.Minute, func() bool {
		var health struct{ Enrolled bool }
		if err = api.Do(ctx, "GET", "/v1/health", nil, &health); health.Enrolled {
			err = api.Do(ctx, "POST", "/v1/session", wire.Login{User: m.name, Password: password}, &session)
		}
		return session.Token != ""
	}) {
		return errors.Join(fmt.Errorf("%s cannot log in", m.name), err)
	}
	api = &wire.Client{HTTP: api.HTTP, Token: session.Token, Rooms: true}
	events, err := api.Send(ctx, wire.Request{Method: "GET", Path: "/v1/events"})
	if err != nil {
		return err
	}
	m.use(api)
	m.watching.Go(func() {
		defer events.Body.Close()
		_ = wire.ReadEvents(events.Body, func(e wire.Event) (bool, error) { // it ends with the node
			var msg wire.Message
			if json.Unmarshal(e.Data, &msg) == nil {
				m.saw(msg)
			}
			if msg.FetchID != "" && e.Name == "message" { // as the web app does
				_ = m.do(ctx, "POST", "fetched", object{"ids": []string{msg.FetchID}}, nil) // the node may be off
			}
			return true, nil
		})
	})
	return m.look(ctx)
}

func (m *member) stop(powerCut bool) error {
	m.use(nil)
	defer m.watching.Wait()
	return m.field.Stop(m.node, powerCut)
}

// look finds what arrived before the event stream was open.
func (m *member) look(ctx context.Context) error {
	var list struct {
		Conversations []struct {
			ID     string
			Unread int
		}
	}
	err := m.do(ctx, "GET", "conversations", nil, &list)
	for _, c := range list.Conversations {
		if c.Unread == 0 { // each TAK position makes a conversation, and asking for all exceeds the node's rate limit
			continue
		}
		var page struct{ Messages []wire.Message }
		err = errors.Join(err, m.do(ctx, "GET", "conversations/"+c.ID+"/messages?limit=200", nil, &page))
		for _, msg := range page.Messages {
			m.saw(msg)
		}
	}
	return err
}

func (m *member) saw(msg wire.Message) {
	var key string
	if msg.Text != nil {
		key = *msg.Text
	} else if msg.File != nil && msg.File.Complete {
		key = msg.File.Name
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if key != "" && !msg.Outgoing && m.got[key].IsZero() {
		m.got[key] = time.Now()
		m.unread = append(m.unread, msg.ID)
	}
}

func (m *member) arrival(key string) time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.got[key]
}

func (m *member) read(ctx context.Context) {
	m.mu.Lock()
	unread := m.unread
	m.unread = nil
	m.mu.Unlock()
	for _, id := range unread {
		_ = m.do(ctx, "POST", "messages/"+id+"/read", object{}, nil) // the node may be off
	}
}
