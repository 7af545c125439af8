// Package takserver is a mock of the TAK servers that a node connects to. It has the behaviour in
// which TAK Server 5 and goatak differ from each other and from a plain relay.
package takserver

import (
	"crypto/rand"
	"net"
	"slices"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

// A Server routes events and stores files. Its zero value behaves like TAK Server:
//
//   - A connection has the first callsign that it announces with an endpoint, and no other.
//   - A callsign leads to the last connection that announced it, and to none once that one closes.
//   - Recipients get no <marti> element, and an event for an absent callsign is only archived.
//   - A new connection gets everybody's last position.
type Server struct {
	// Goatak makes a callsign lead to all its connections, keeps <marti>, and replays no positions.
	// Instead, a client that announces itself gets all earlier chats for its callsign.
	Goatak bool
	// NoArchive turns off the archive, which goatak never has.
	NoArchive bool

	mu      sync.Mutex
	clients []*client
	routes  map[string]*client
	log     []record
	files   map[string]file
}

type client struct {
	out      chan cot.Event
	position cot.Event
}

func (c *client) put(e cot.Event) {
	select {
	case c.out <- e:
	default:
	}
}

// Serve serves one connection until it ends.
func (s *Server) Serve(conn net.Conn) {
	defer conn.Close()
	c := &client{out: make(chan cot.Event, 256)}
	go func() {
		for e := range c.out {
			_, _ = conn.Write(tak.AppendDocument(nil, e.XML())) // the reader notices a failure
		}
	}()
	s.enter(c)
	defer s.leave(c)
	for in := tak.NewReader(conn); ; {
		m, err := in.Next()
		if err != nil {
			return
		}
		if e, _, err := stream.Parse(m); err == nil {
			s.handle(c, e)
		}
	}
}

func (s *Server) enter(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.routes == nil {
		s.routes = map[string]*client{}
	}
	for _, other := range s.clients {
		if !s.Goatak && other.position.UID != "" {
			c.put(other.position)
		}
	}
	s.clients = append(s.clients, c)
}

func (s *Server) leave(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(c.out)
	s.clients = slices.DeleteFunc(s.clients, func(o *client) bool { return o == c })
	if c.position.UID != "" {
		s.route(c, stream.Now(rand.Text(), "t-x-d-d", time.Minute, cot.E("link", "uid", c.position.UID, "type", "a-f-G-U-C", "relation", "p-p")))
	}
}

func (s *Server) handle(from *client, e cot.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case e.Type == stream.TypePing:
		from.put(stream.Answer(&e).Event)
		return
	case e.UID == from.position.UID && e.Callsign() == from.position.Callsign():
		from.position = e
	case from.position.UID == "" && e.Find("contact").Attr("endpoint") != "":
		from.position = e
		s.routes[e.Callsign()] = from
		for _, old := range s.log {
			if to, _, _ := old.Dests(); s.Goatak && old.Type == "b-t-f" && slices.Contains(to, e.Callsign()) {
				from.put(old.Event)
			}
		}
	}
	s.log = append(s.log, record{e, time.Now()})
	s.route(from, e)
}

func (s *Server) route(from *client, e cot.Event) {
	to, _, _ := e.Dests()
	if !s.Goatak {
		e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool { return d.Name == "marti" })
	}
	for _, c := range s.clients {
		callsign := c.position.Callsign()
		if len(to) == 0 && c != from || slices.Contains(to, callsign) && (s.Goatak || s.routes[callsign] == c) {
			c.put(e)
		}
	}
}
