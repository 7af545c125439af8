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
	maxOrder = 256 << 10        // bytes of what a page sends at once
	patience = 10 * time.Second // for the first order, and for a write
	beat     = 5 * time.Second  // a page that has heard nothing for three connects anew
	silence  = 4 * beat         // a page answers each beat
)

// A Caller is who opens a socket.
type Caller struct {
	User  identity.UserID
	In    identity.Conversation
	Ended <-chan struct{} // closed when the session is over
	Alive func() bool     // whether its time is not over yet
}

type socket struct {
	Caller
	conn  *websocket.Conn
	stale chan struct{} // the group or a policy has changed
}

// An order is what a page says in a text message.
type order struct {
	Type       string          `json:"type"`
	User       identity.UserID `json:"user"`
	Key        []byte          `json:"key"`
	Spurt      ptt.ID          `json:"spurt"`
	Precedence uint8           `json:"precedence"`
	Whole      bool            `json:"whole"`
	Boxes      []ptt.Box       `json:"boxes"`
}

func parseOrder(b []byte) (o order, err error) {
	if json.Unmarshal(b, &o) != nil || !slices.Contains([]string{"listen", "press", "release", "heard", "boxes", "beat"}, o.Type) {
		return order{}, ptt.ErrInvalid
	}
	return o, nil
}

// refusals are the reasons for which a socket is closed, with their codes. A page
// connects anew after any other end.
var refusals = []struct {
	is   error
	code websocket.StatusCode
}{
	{ptt.ErrInvalid, 4000}, {chat.ErrLocked, 4001}, {ptt.ErrOutside, 4002}, {errPolicy, 4003},
	{errMany, 4004}, {ptt.ErrFull, 4004}, {cascade.ErrTopics, 4004},
}

// Serve turns a request into a page's socket, and returns when that has ended.
func (n *Nets) Serve(w http.ResponseWriter, r *http.Request, c Caller) {
	rc := http.NewResponseController(w)
	_, _ = rc.SetReadDeadline(time.Time{}), rc.SetWriteDeadline(time.Time{})
	conn, err := websocket.Accept(w, r, nil) // without compression: lengths would tell
	if err != nil {
		return // it has answered
	}
	defer conn.CloseNow()
	conn.SetReadLimit(maxOrder)
	s := &socket{Caller: c, conn: conn, stale: make(chan struct{}, 1)}
	var reading sync.WaitGroup
	defer reading.Wait()
	if err = n.enter(s); err == nil {
		defer n.leave(s)
		err = n.run(r.Context(), s, &reading)
	}
	for _, f := range refusals {
		if errors.Is(err, f.is) {
			_ = conn.Close(f.code, f.is.Error()) // who is gone needs no reason
		}
	}
	_ = conn.CloseNow()
}

func (n *Nets) run(ctx context.Context, s *socket, reading *sync.WaitGroup) (err error) {
	_, first, err := s.read(ctx, patience)
	if err != nil {
		return err
	}
	o, err := parseOrder(first)
	switch {
	case err != nil || o.Type != "listen":
		return ptt.ErrInvalid
	case o.User != s.User: // the tabs of a browser share one cookie
		return chat.ErrLocked
	}
	page, err := n.join(ctx, s.User, s.In, o.Key)
	if err != nil {
		return err
	}
	defer func() { page.Leave(err) }()
	reading.Go(func() { page.Leave(s.obey(ctx, page)) })
	beats := time.NewTicker(beat)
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
	ctx, cancel := context.WithTimeout(ctx, patience)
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

// obey does what the page says, until it says nothing more.
func (s *socket) obey(ctx context.Context, page *ptt.Page) error {
	for {
		kind, b, err := s.read(ctx, silence)
		if err != nil {
			return err
		}
		if kind == websocket.MessageBinary {
			page.Speak(slices.Clone(b)) // it is kept, and b has room to spare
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
