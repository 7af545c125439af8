package atak

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/tak"
)

// A client is one event stream. One goroutine reads, one writes; the desk
// puts events into the queue.
type client struct {
	desk *desk
	conn net.Conn

	mu       sync.Mutex
	uid      string // of the device, empty while nobody knows it
	callsign string
	proof    proof     // of these
	colour   string    // of its team, empty while nobody knows it
	hushed   time.Time // since when the device is made to say who it is; zero when it is not
	missed   bool      // something was not shown meanwhile
	last     sending   // the last that was told of
	heard    time.Time // the last message of the client
	queue    []outgoing
	bytes    int
	closed   bool
	told     map[string]bool // kinds of events the client was told about
	wake     chan struct{}
	taken    chan struct{} // the writer has emptied the queue, or has ended
	regroup  chan struct{} // groups may be other than the device was told
}

// An outgoing event waits for the writer. Switch makes frames of all that
// follow.
type outgoing struct {
	event  cot.Event
	frames bool // switch to version 1 behind this one
	size   int
}

func newClient(d *desk, conn net.Conn) *client {
	return &client{
		desk: d, conn: conn, heard: time.Now(), told: make(map[string]bool),
		wake: make(chan struct{}, 1), taken: make(chan struct{}), regroup: make(chan struct{}, 1),
	}
}

// signal wakes who waits at a channel with room for one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (c *client) heardAt() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.heard
}

// run serves the stream until it ends.
func (c *client) run(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var writer sync.WaitGroup
	writer.Go(func() { c.write(ctx) })
	writer.Go(func() { c.desk.roll.announce(ctx, c) })
	go func() { // closing the connection ends the reader
		<-ctx.Done()
		c.conn.Close()
	}()
	c.send(c.desk.srv.offerVersion())
	c.desk.welcome(ctx, c)
	if list, err := c.desk.user.Unread(ctx, 1); err == nil && len(list) > 0 {
		c.hush()
	}
	c.read(ctx)
	stop()
	c.conn.Close()
	writer.Wait()
}

// patient gives each read a new deadline.
type patient struct{ net.Conn }

func (p patient) Read(b []byte) (int, error) {
	if err := p.SetReadDeadline(time.Now().Add(idleTime)); err != nil {
		return 0, err
	}
	return p.Conn.Read(b)
}

// read handles one event after the other. Events that are malformed are told
// about and passed over; what breaks the stream ends it.
func (c *client) read(ctx context.Context) {
	r := tak.NewReader(patient{c.conn})
	srv := c.desk.srv
	defer func() { srv.note(func(st *Stats) { st.Junk += r.Junk() }) }()
	for ctx.Err() == nil {
		m, err := r.Next()
		if errors.Is(err, tak.ErrSkipped) {
			srv.note(func(st *Stats) { st.Broken++ })
			c.tell("An event of your device has more than 1 MiB and was not sent. Send pictures in a data package.")
			continue
		}
		if err != nil {
			if errors.Is(err, tak.ErrTooLarge) || errors.Is(err, tak.ErrJunk) {
				srv.note(func(st *Stats) { st.Broken++ })
				srv.log.Warn("atak: a client's stream was ended", "err", err)
			} else if !errors.Is(err, io.EOF) && ctx.Err() == nil {
				srv.log.Debug("atak: a client's stream ended", "err", err)
			}
			return
		}
		c.mu.Lock()
		c.heard = time.Now()
		c.mu.Unlock()
		e, auth, err := parseMessage(m)
		switch {
		case auth: // the certificate has said whose it is
			if c.identify(e.UID, "", byPing) {
				c.desk.named(ctx, c)
			}
		case err != nil:
			srv.note(func(st *Stats) { st.Broken++ })
			srv.log.Warn("atak: an event was refused", "err", err)
			text := "An event of your device was refused and not sent: " + err.Error()
			if mayBeAct(m.Data) {
				c.tell(text)
			} else {
				c.tellOnce("malformed", text)
			}
		default:
			c.desk.handle(ctx, c, e)
		}
	}
}

func parseMessage(m tak.Message) (e cot.Event, auth bool, err error) {
	if m.Proto {
		e, err = cot.ParseProto(m.Data)
		return e, false, err
	}
	root, err := cot.ParseElement(m.Data)
	if err == nil && root.Name == "auth" {
		e.UID = root.Child("cot").Attr("uid")
		return e, true, nil
	}
	if err != nil {
		return e, false, err
	}
	e, err = cot.ParseXML(m.Data)
	return e, false, err
}

// send queues an event. A client that takes nothing is closed: what it missed
// is given to it when it returns.
func (c *client) send(e cot.Event) { c.put(outgoing{event: e}) }

func (c *client) put(o outgoing) {
	o.size = sizeOf(o.event)
	c.mu.Lock()
	full := !c.closed && (len(c.queue) >= maxQueue || c.bytes+o.size > maxQueueBytes)
	if c.closed = c.closed || full; !c.closed {
		c.queue, c.bytes = append(c.queue, o), c.bytes+o.size
		signal(c.wake)
	}
	c.mu.Unlock()
	if full { // not under mu: who counts the clients may wait for it, and has the server's lock
		c.conn.Close()
		c.desk.srv.note(func(st *Stats) { st.Overflow++ })
		c.desk.srv.log.Warn("atak: a client takes nothing and was closed")
	}
}

// sizeOf is about what an event needs in memory.
func sizeOf(e cot.Event) int { return 512 + len(e.UID) + sizeOfAll(e.Detail) }

func sizeOfAll(list []cot.Element) (n int) {
	for _, d := range list {
		n += 64*(1+len(d.Attrs)) + len(d.Text) + sizeOfAll(d.Children)
	}
	return n
}

// pace waits until the queue is half empty. Who has much to say at once calls it
// between events, or the queue would close a client that takes all in good time.
func (c *client) pace(ctx context.Context) {
	c.mu.Lock()
	full, taken := !c.closed && (len(c.queue) > maxQueue/2 || c.bytes > maxQueueBytes/2), c.taken
	c.mu.Unlock()
	if full {
		select {
		case <-taken:
		case <-ctx.Done():
		}
	}
}

func (c *client) take() []outgoing {
	c.mu.Lock()
	defer c.mu.Unlock()
	q := c.queue
	c.queue, c.bytes = nil, 0
	close(c.taken)
	c.taken = make(chan struct{})
	return q
}

// write writes what is queued, in order, in the form that was agreed on.
func (c *client) write(ctx context.Context) {
	defer func() {
		c.mu.Lock()
		c.closed = true
		c.mu.Unlock()
		c.take()
	}()
	frames := false
	for {
		for _, o := range c.take() {
			var b []byte
			if frames {
				b = tak.AppendFrame(nil, o.event.Proto())
			} else {
				b = tak.AppendDocument(nil, o.event.XML())
			}
			err := c.conn.SetWriteDeadline(time.Now().Add(writeTime))
			if err == nil {
				_, err = c.conn.Write(b)
			}
			if err != nil {
				c.conn.Close()
				return
			}
			frames = frames || o.frames
		}
		select {
		case <-c.wake:
		case <-ctx.Done():
			return
		}
	}
}

// tellOnce says something to the person at the device, once for each kind.
func (c *client) tellOnce(kind, text string) {
	c.mu.Lock()
	done := c.told[kind]
	c.told[kind] = true
	c.mu.Unlock()
	if !done {
		c.tell(text)
	}
}

// A sending is an event that a person has sent, and whom it was addressed to.
type sending struct{ uid, to string }

// tellAct says what became of something that a person has sent. A client sends
// it once for each receiver: that is one act, and told of once. Sent anew to the
// first of them it is another.
func (c *client) tellAct(e *cot.Event, text string) {
	callsigns, uids, _ := e.Dests()
	now := sending{e.UID, strings.Join(append(callsigns, uids...), "\n")}
	c.mu.Lock()
	known := c.last.uid == now.uid && c.last.to != now.to
	if !known {
		c.last = now
	}
	c.mu.Unlock()
	if !known {
		c.tell(text)
	}
}

// tell shows a text as a chat message of the node itself.
func (c *client) tell(text string) { c.tellAs(newUID(), text) }

// tellAs shows a text that has a name: a device shows it once, however often it
// is told.
func (c *client) tellAs(id, text string) {
	uid, callsign, ok := c.identity()
	if !ok {
		uid, callsign = everyone, everyone
	}
	c.send(c.desk.srv.notice(uid, callsign, id, text))
}
