package nets

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/coder/websocket"

	"outrider/media/cascade"
	"outrider/media/ptt"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

const (
	maxMessage        = 256 << 10             // bytes of one message from the browser
	ioTimeout         = 10 * time.Second      // for the first command, and for each write
	heartbeatInterval = 5 * time.Second       // a browser reconnects after missing three heartbeats
	readTimeout       = 4 * heartbeatInterval // a browser answers every heartbeat
)

// A Caller identifies the session that opens a socket, and the channel that it asks for.
type Caller struct {
	User  identity.UserID
	In    identity.Conversation
	Ended <-chan struct{} // closed when the session ends
	Alive func() bool     // reports whether the session has not expired
}

// A socket is one browser's WebSocket for one channel.
type socket struct {
	Caller
	conn  *websocket.Conn
	stale chan struct{} // signalled when the group or a policy has changed
}

// An order is a command from the browser, sent as a JSON text message. Type says which command it is.
type order struct {
	Type       string          `json:"type"`
	User       identity.UserID `json:"user"`       // listen: the user whom the browser expects to be logged in
	Key        []byte          `json:"key"`        // listen: the browser's public key
	Spurt      ptt.ID          `json:"spurt"`      // press, heard: the ID of a transmission
	Precedence uint8           `json:"precedence"` // press
	Whole      bool            `json:"whole"`      // release
	Boxes      []ptt.Box       `json:"boxes"`      // boxes: keys, each encrypted for one listener
}

func parseOrder(b []byte) (o order, err error) {
	if json.Unmarshal(b, &o) != nil || !slices.Contains([]string{"listen", "press", "release", "heard", "boxes", "beat"}, o.Type) {
		return order{}, ptt.ErrInvalid
	}
	return o, nil
}

// refusals maps the errors that refuse a browser to WebSocket close codes. After any other kind of
// close the browser reconnects.
var refusals = []struct {
	is   error
	code websocket.StatusCode
}{
	{ptt.ErrInvalid, 4000}, {chat.ErrLocked, 4001}, {ptt.ErrOutside, 4002}, {errPolicy, 4003},
	{errMany, 4004}, {ptt.ErrFull, 4004}, {cascade.ErrTopics, 4004},
}

// Serve upgrades a request to a WebSocket, and serves it until it closes.
func (n *Nets) Serve(w http.ResponseWriter, r *http.Request, c Caller) {
	rc := http.NewResponseController(w)
	_, _ = rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{})
	conn, err := websocket.Accept(w, r, nil) // no compression: lengths would leak content
	if err != nil {
		return // Accept has written the response
	}
	defer conn.CloseNow()
	conn.SetReadLimit(maxMessage)
	s := &socket{Caller: c, conn: conn, stale: make(chan struct{}, 1)}
	var reading sync.WaitGroup
	defer reading.Wait()
	if err = n.addSocket(s); err == nil {
		defer n.removeSocket(s)
		err = n.run(r.Context(), s, &reading)
	}
	for _, f := range refusals {
		if errors.Is(err, f.is) {
			_ = conn.Close(f.code, f.is.Error()) // fails only if the browser is gone
		}
	}
	_ = conn.CloseNow()
}

// run reads the "listen" command, joins the channel, and sends events and heartbeats until the
// socket or the session ends.
func (n *Nets) run(ctx context.Context, s *socket, reading *sync.WaitGroup) (err error) {
	_, first, err := s.read(ctx, ioTimeout)
	if err != nil {
		return err
	}
	o, err := parseOrder(first)
	switch {
	case err != nil || o.Type != "listen":
		return ptt.ErrInvalid
	case o.User != s.User: // a browser's tabs share one cookie, which may now be another user's
		return chat.ErrLocked
	}
	page, err := n.join(ctx, s.User, s.In, o.Key)
	if err != nil {
		return err
	}
	defer func() { page.Leave(err) }()
	reading.Go(func() { page.Leave(s.readCommands(ctx, page)) })
	beats := time.NewTicker(heartbeatInterval)
	defer beats.Stop()
	for err == nil {
		select {
		case e, open := <-page.Events():
			if !open {
				return page.Err()
			}
			err = s.write(ctx, e)
		case <-s.stale:
			var members []ptt.Member
			if members, err = n.members(ctx, s.User, s.In); err == nil {
				page.See(members)
			}
		case <-beats.C:
			if !s.Alive() {
				return chat.ErrLocked
			}
			err = s.write(ctx, &ptt.Event{Type: "beat"})
		case <-s.Ended:
			return chat.ErrLocked
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return err
}

func (s *socket) read(ctx context.Context, within time.Duration) (websocket.MessageType, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	return s.conn.Read(ctx)
}

func (s *socket) write(ctx context.Context, e *ptt.Event) error {
	ctx, cancel := context.WithTimeout(ctx, ioTimeout)
	defer cancel()
	if e.Packet != nil {
		return s.conn.Write(ctx, websocket.MessageBinary, slices.Concat(e.Spurt[:], e.Packet))
	}
	b, err := json.Marshal(e)
	if err != nil {
		return err
	}
	return s.conn.Write(ctx, websocket.MessageText, b)
}

// readCommands passes the browser's commands and audio to page, until reading fails.
func (s *socket) readCommands(ctx context.Context, page *ptt.Page) error {
	for {
		kind, b, err := s.read(ctx, readTimeout)
		if err != nil {
			return err
		}
		if kind == websocket.MessageBinary {
			page.Speak(slices.Clone(b)) // the packet is kept, and b has excess capacity
			continue
		}
		o, err := parseOrder(b)
		switch o.Type {
		case "":
			return err
		case "press":
			page.Press(o.Spurt, o.Precedence)
		case "release":
			page.Release(o.Whole)
		case "heard":
			page.Heard(o.Spurt)
		case "boxes":
			page.Hand(o.Boxes)
		}
	}
}
