package scenario

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

// A Client calls a node's HTTP API over its Unix socket (node/api/API.md).
type Client struct{ api *wire.Client }

// NewClient returns a client for the socket at path.
func NewClient(path string) *Client {
	return newClient(path, func(ctx context.Context, path string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", path)
	})
}

func newClient(path string, dial func(context.Context, string) (net.Conn, error)) *Client {
	return &Client{&wire.Client{HTTP: &http.Client{Transport: &http.Transport{
		DialContext:         func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx, path) },
		MaxIdleConnsPerHost: 32,
	}}}}
}

// ShowRooms makes later lists and events include groups and rooms.
func (c *Client) ShowRooms() { c.api.Rooms = true }

// Types of the API's responses.
type (
	// APIError is an error response, with its HTTP status and error code.
	APIError = wire.Error
	// Status is the node's state, as GET /v1/status reports it.
	Status = wire.Status
	// Link is the state and the traffic counters of the link to one peer.
	Link = wire.Link
	// Person is a user's ID and name.
	Person = wire.Person
	// User is an entry in the node's list of known users.
	User = wire.User
	// Message is a sent or received message with its delivery state.
	Message = wire.Message
)

// Do makes one API call. A body that is an io.Reader is streamed unchanged; any other is sent
// as JSON. The response is copied to out if out is an io.Writer, discarded if out is nil, and
// otherwise decoded as JSON.
func (c *Client) Do(ctx context.Context, method, path string, body, out any) error {
	raw, streamed := body.(io.Reader)
	w, written := out.(io.Writer)
	if !streamed && !written {
		return c.api.Do(ctx, method, path, body, out)
	}
	r := wire.Request{Method: method, Path: path, Body: raw}
	if streamed {
		r.Type = "application/octet-stream"
	}
	resp, err := c.api.Send(ctx, r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if written {
		_, err = io.Copy(w, resp.Body)
		return err
	}
	if out == nil {
		out = new(json.RawMessage)
	}
	return json.NewDecoder(resp.Body).Decode(out)
}

// Login opens a session for a user. Later calls use that session.
func (c *Client) Login(ctx context.Context, user, password string) (Person, error) {
	var s wire.Session
	err := c.Do(ctx, "POST", "/v1/session", wire.Login{User: user, Password: password}, &s)
	c.api.Token = s.Token
	return Person{ID: s.UserID, Name: s.Name}, err
}

// Status returns the node's status.
func (c *Client) Status(ctx context.Context) (s Status, err error) {
	return s, c.Do(ctx, "GET", "/v1/status", nil, &s)
}

// Links returns the links to all known peers, whether up or down.
func (c *Client) Links(ctx context.Context) ([]Link, error) {
	var out wire.Links
	return out.Links, c.Do(ctx, "GET", "/v1/links", nil, &out)
}

// SetLink allows or blocks the link to another node, like `outrider link up` and `down`.
func (c *Client) SetLink(ctx context.Context, node string, up bool) error {
	verb := "/down"
	if up {
		verb = "/up"
	}
	return c.Do(ctx, "POST", "/v1/links/"+node+verb, nil, nil)
}

// Users returns the users that the node knows.
func (c *Client) Users(ctx context.Context) ([]User, error) {
	var out wire.Users
	return out.Users, c.Do(ctx, "GET", "/v1/users", nil, &out)
}

// Send sends a text.
func (c *Client) Send(ctx context.Context, to, text string) (m Message, err error) {
	return m, c.Do(ctx, "POST", "/v1/messages", wire.NewText{Draft: wire.Draft{To: to}, Text: text}, &m)
}

// SendFile sends a file of the given bytes.
func (c *Client) SendFile(ctx context.Context, to, name string, r io.Reader) (m Message, err error) {
	q := url.Values{"to": {to}, "name": {name}}
	return m, c.Do(ctx, "POST", "/v1/files?"+q.Encode(), r, &m)
}

// SendLocation shares a position, in degrees.
func (c *Client) SendLocation(ctx context.Context, to string, lat, lon float64, note string) (m Message, err error) {
	return m, c.Do(ctx, "POST", "/v1/locations", wire.NewLocation{Draft: wire.Draft{To: to}, Lat: &lat, Lon: &lon, Note: note}, &m)
}

// Message returns the message with the given ID.
func (c *Client) Message(ctx context.Context, id string) (m Message, err error) {
	return m, c.Do(ctx, "GET", "/v1/messages/"+id, nil, &m)
}

// Inbox returns the latest 200 messages of each of the user's conversations, sent and received,
// oldest first within a conversation.
func (c *Client) Inbox(ctx context.Context) ([]Message, error) {
	var convs wire.Conversations
	if err := c.Do(ctx, "GET", "/v1/conversations", nil, &convs); err != nil {
		return nil, err
	}
	var all []Message
	for _, conv := range convs.Conversations {
		var page wire.MessagePage
		if err := c.Do(ctx, "GET", "/v1/conversations/"+conv.ID+"/messages?limit=200", nil, &page); err != nil {
			return nil, err
		}
		all = append(all, page.Messages...)
	}
	return all, nil
}

// File writes a received file's bytes to w.
func (c *Client) File(ctx context.Context, message string, w io.Writer) error {
	return c.Do(ctx, "GET", "/v1/files/"+message, nil, w)
}

// An Event is one server-sent event of the node's event stream.
type Event = wire.Event

// Events calls each for every event until ctx ends or the stream does.
func (c *Client) Events(ctx context.Context, each func(Event)) error {
	return c.stream(ctx, "/v1/events", each)
}

func (c *Client) stream(ctx context.Context, path string, each func(Event)) error {
	resp, err := c.api.Send(ctx, wire.Request{Method: "GET", Path: path})
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	err = wire.ReadEvents(resp.Body, func(e Event) (bool, error) {
		each(e)
		return true, nil
	})
	if errors.Is(err, io.ErrUnexpectedEOF) { // the node has stopped
		return nil
	}
	return err
}

// Poll calls ask until it returns true or ctx ends; see wait.Poll. Use it for conditions in
// other processes, which cannot signal a channel. what names the condition in the error.
func Poll(ctx context.Context, what string, ask func() (bool, error)) error {
	return wait.Poll(ctx, what, ask)
}

// Arrived calls each with the SHA-256 of every bundle (the mesh's unit of data) that is
// addressed to tag, starting with those already stored, until ctx or the stream ends.
func (c *Client) Arrived(ctx context.Context, tag string, each func(sha256 string)) error {
	return c.stream(ctx, "/v1/bundles/arrived?tag="+tag, func(e Event) {
		var b wire.ArrivedBundle
		if e.Name == "bundle" && json.Unmarshal(e.Data, &b) == nil {
			each(b.SHA256)
		}
	})
}
