// Package takserver is a mock of the TAK servers that a node connects to. It has the behaviour in
// which they differ from each other and from a plain relay, as their source has it with default
// settings. Each program's routing is in a file of its own.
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

// A Program is a TAK server that the mock imitates.
type Program int

// The programs.
const (
	TAKServer Program = iota
	OpenTAKServer
	Taky
	Goatak
)

// Programs lists all of them.
var Programs = []Program{TAKServer, OpenTAKServer, Taky, Goatak}

func (p Program) String() string {
	return [...]string{"TAKServer", "OpenTAKServer", "taky", "goatak"}[p]
}

// A router has one program's rules for events. The Server calls it under its lock.
type router interface {
	enter(c *client)
	handle(from *client, e cot.Event)
	leave(c *client)
}

// A Server routes events and stores files. Its zero value behaves like TAK Server. Set its fields before use.
type Server struct {
	Program Program
	// NoArchive turns off the archive, which only TAK Server has.
	NoArchive bool
	// StripsFlowTags removes <_flow-tags_> from all events, as ATAK's network library does.
	StripsFlowTags bool

	mu      sync.Mutex
	router  router // nil until the first connection after a start
	clients []*client
	sender  *client // of the event that is being handled
	stalled bool
	log     []record
	files   []*file
	devices map[string]string // OpenTAKServer's uids, by callsign
}

// A client is one connection.
type client struct {
	conn   net.Conn
	out    chan cot.Event
	self   cot.Event // the event by which the server has identified it
	oneWay bool      // see Path.OneWay
	deaf   bool      // it gets only the answers to its pings
}

func (c *client) named() bool { return c.self.UID != "" }

// answer queues the server's own event for the client.
func (c *client) answer(e cot.Event) {
	select {
	case c.out <- e:
	default:
	}
}

// put queues another client's event.
func (c *client) put(e cot.Event) {
	if !c.deaf {
		c.answer(e)
	}
}

// Dial returns a connection in memory.
func (s *Server) Dial() net.Conn { return s.dial(false) }

func (s *Server) dial(oneWay bool) net.Conn {
	near, far := net.Pipe()
	go s.serve(far, oneWay)
	return near
}

// Serve serves one connection until it ends.
func (s *Server) Serve(conn net.Conn) { s.serve(conn, false) }

func (s *Server) serve(conn net.Conn, oneWay bool) {
	defer conn.Close()
	c := &client{conn: conn, oneWay: oneWay, out: make(chan cot.Event, 256)}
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

// Restart closes all connections and forgets what is in memory. The archive and the files stay.
func (s *Server) Restart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.clients {
		c.conn.Close()
	}
	s.clients, s.router = nil, nil
}

// Stall stops or resumes the routing of events, while pings are still answered. OpenTAKServer is in
// that state when its process cot_parser is down.
func (s *Server) Stall(stalled bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stalled = stalled
}

// Deafen makes the present connections get nothing but the answers to their pings.
func (s *Server) Deafen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.clients {
		c.deaf = true
	}
}

// Callsigns returns the callsigns by which the server knows its connections.
func (s *Server) Callsigns() (out []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.clients {
		if c.named() {
			out = append(out, c.self.Callsign())
		}
	}
	slices.Sort(out)
	return out
}

func (s *Server) newRouter() router {
	switch s.Program {
	case OpenTAKServer:
		return openTAKServer{s}
	case Taky:
		return &taky{Server: s}
	case Goatak:
		return goatak{s}
	}
	return &takServer{Server: s, routes: map[string]*client{}, emergencies: map[string]*time.Timer{}}
}

func (s *Server) enter(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.router == nil {
		s.router = s.newRouter()
	}
	s.router.enter(c)
	s.clients = append(s.clients, c)
}

func (s *Server) leave(c *client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(c.out)
	if i := slices.Index(s.clients, c); i >= 0 {
		s.clients = slices.Delete(s.clients, i, i+1)
		s.router.leave(c)
	}
}

func (s *Server) handle(from *client, e cot.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.StripsFlowTags {
		e = without(e, flowTags)
	}
	switch {
	case !slices.Contains(s.clients, from): // it is from before a restart
	case e.Type == stream.TypePing && s.Program == OpenTAKServer:
		from.answer(e)
	case e.Type == stream.TypePing:
		from.answer(stream.Answer(&e).Event)
	case !s.stalled:
		s.sender = from
		s.router.handle(from, e)
		s.sender = nil
	}
}

// send gives an event to the clients that a function chooses.
func (s *Server) send(e cot.Event, to func(*client) bool) {
	for _, c := range s.clients {
		unreadable := c.oneWay && s.sender != nil && s.sender.oneWay
		if !unreadable && to(c) {
			c.put(e)
		}
	}
}

func (s *Server) broadcast(from *client, e cot.Event) {
	s.send(e, func(c *client) bool { return c != from })
}

// reportLeaving tells everybody that an identified client has disconnected.
func (s *Server) reportLeaving(c *client) {
	if c.named() {
		s.broadcast(c, stream.Now(rand.Text(), "t-x-d-d", time.Minute, cot.E("link", "uid", c.self.UID, "type", "a-f-G-U-C", "relation", "p-p")))
	}
}

func without(e cot.Event, element string) cot.Event {
	e.Detail = slices.DeleteFunc(slices.Clone(e.Detail), func(d cot.Element) bool { return d.Name == element })
	return e
}

func hasEndpoint(e *cot.Event) bool { return e.Find("contact").Attr("endpoint") != "" }
