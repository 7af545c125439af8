package atak

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/internal/cursor"
	"outrider/atak/object"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

// A client is one event stream. One goroutine reads, one writes; the session
// puts events into the queue.
type client struct {
	env      *environment
	self     Person
	roll     *roll
	registry *registry
	clients  *clientSet // of the same user
	people   *board.People
	files    *fileHost

	conn   net.Conn
	queue  *stream.Queue
	serial string // of its certificate
	since  time.Time

	refrain  stream.Refrain
	greeting greeting
	presumed string // the device that has last used the certificate
	cursor   *cursor.Tracker
	mail     *delivery
	wantsMap atomic.Bool // it is sent objects whatever its cursor says

	mu       sync.Mutex
	uid      string // of the device, empty while nobody knows it
	callsign string
	bound    string        // the device whose cursor it advances
	lacksMap bool          // it needs the whole map again once its uid is known
	proof    proof         // of these
	colour   string        // of its team, empty while nobody knows it
	hushed   time.Time     // since when the device is made to say who it is; zero when it is not
	missed   bool          // something was not shown meanwhile
	last     sending       // the last that was told of
	heard    time.Time     // the last message of the client
	closed   bool          // for taking nothing
	regroup  chan struct{} // groups may be other than the device was told
}

// A clientHandler acts on what happens on a stream.
type clientHandler interface {
	welcome(context.Context, *client) // it is ready for contacts and map
	refresh(context.Context, *client) // it needs the whole map again
	named(context.Context, *client)   // it has said which device it is
	handle(context.Context, *client, cot.Event)
}

func newClient(us *userSession, conn net.Conn) *client {
	c := &client{
		env: us.env, self: us.self, roll: us.roll, registry: us.registry, clients: us.clients, people: us.people, files: us.files,
		conn: conn, since: time.Now(), heard: time.Now(), refrain: stream.NewRefrain(), greeting: newGreeting(), regroup: make(chan struct{}, 1),
	}
	c.queue = stream.NewQueue(&us.env.losses, func(text string) { c.tellAs(c.refrain.ID(text), text) })
	return c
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
func (c *client) run(ctx context.Context, h clientHandler) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var writer sync.WaitGroup
	writer.Go(func() {
		if c.queue.Write(ctx, c.conn) != nil {
			c.conn.Close()
		}
	})
	writer.Go(func() { c.roll.announce(ctx, c) })
	go func() { // closing the connection ends the reader
		<-ctx.Done()
		c.conn.Close()
	}()
	c.send(c.env.offerVersion())
	writer.Go(func() { c.serve(ctx, h) })
	if c.presumed == "" {
		c.greeting.await()
	} else {
		writer.Go(func() { c.refreshAnonymous(ctx, h) })
	}
	c.read(ctx, h)
	stopping := ctx.Err() != nil || c.clients.hasEnded()
	stop()
	c.conn.Close()
	writer.Wait()
	if stopping {
		c.registry.check(c.cursor.Stopped())
	}
}

// read handles one event after the other. Events that are malformed are told
// about and passed over; what breaks the stream ends it.
func (c *client) read(ctx context.Context, h clientHandler) {
	r := stream.Patient(c.conn, idleTime)
	defer r.Release()
	defer func() { c.env.note(func(st *Stats) { st.Junk += r.Junk() }) }()
	for known := ""; ctx.Err() == nil; {
		if uid, _, _ := c.identity(); uid != known {
			known = uid
			c.replaceOlder(uid)
		}
		m, err := r.Next()
		if errors.Is(err, tak.ErrSkipped) {
			c.env.note(func(st *Stats) { st.Broken++ })
			c.env.lose(stream.Other, stream.TooLarge)
			c.tell("An event of your device has more than 1 MiB and was not sent. Send pictures in a data package.")
			continue
		}
		if err != nil {
			if errors.Is(err, tak.ErrTooLarge) || errors.Is(err, tak.ErrJunk) {
				c.env.note(func(st *Stats) { st.Broken++ })
				c.env.lose(stream.Connection, stream.Malformed)
				c.env.log.Warn("atak: a client's stream was ended", "err", err)
				c.lastWord("The connection was ended: your device sent an invalid event, or one of more than 16 MiB.")
			} else if errors.Is(err, io.EOF) {
				c.registry.check(c.cursor.Closed())
			} else if ctx.Err() == nil {
				c.env.log.Debug("atak: a client's stream ended", "err", err)
			}
			return
		}
		c.mu.Lock()
		c.heard = time.Now()
		c.mu.Unlock()
		c.registry.check(c.cursor.Heard())
		e, auth, err := stream.Parse(m)
		switch {
		case auth: // the certificate has said whose it is
			if c.identify(e.UID, "", byPing) {
				h.named(ctx, c)
			}
		case err != nil:
			c.env.note(func(st *Stats) { st.Broken++ })
			c.env.lose(kindIn(m.Data), stream.Malformed)
			c.env.log.Warn("atak: an event was refused", "err", err)
			text := "An event of your device was refused and not sent: " + err.Error()
			if mayBeAct(m.Data) {
				c.tell(text)
			} else {
				c.repeat(text)
			}
		default:
			h.handle(ctx, c, e)
		}
	}
}

// negotiate answers a request for a version.
func (c *client) negotiate(e *cot.Event) {
	if e.Find("TakControl").Child("TakRequest").Attr("version") == "1" {
		c.put(stream.Switch(c.env.answerVersion(true)))
	} else {
		c.send(c.env.answerVersion(false))
	}
}

// kindIn guesses what bytes that are no event were meant to be.
func kindIn(data []byte) stream.Kind {
	_, rest, _ := bytes.Cut(data, []byte(" type="))
	return stream.KindOf(strings.TrimLeft(string(rest[:min(len(rest), 16)]), `"'`))
}

// replaceOlder closes the earlier connections of the same device: it has come back by
// another way, and would not notice them. The last one from the same address stays, for
// a program may open the next before it has read that one to its end.
func (c *client) replaceOlder(uid string) {
	older := slices.DeleteFunc(c.clients.all(), func(o *client) bool {
		other, _, _ := o.identity()
		return other != uid || uid == everyone || o.serial != c.serial || !o.since.Before(c.since)
	})
	slices.SortFunc(older, func(a, b *client) int { return b.since.Compare(a.since) })
	if len(older) > 0 && older[0].host() == c.host() {
		older = older[1:]
	}
	for _, o := range older {
		c.env.lose(stream.Connection, stream.Replaced)
		c.clients.remove(o)
		o.hangUp()
	}
}

func (c *client) host() string {
	host, _, _ := net.SplitHostPort(c.conn.RemoteAddr().String())
	return host
}

// hangUp closes the connection without the goodbye of TLS, which waits for a device
// that takes nothing.
func (c *client) hangUp() {
	conn := c.conn
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	conn.Close()
}

// lastWord says why the connection is about to be closed. Closing one with unread
// bytes would reset it and lose the word, so the client has a moment to take it.
func (c *client) lastWord(text string) {
	c.tell(text)
	if c.conn.SetReadDeadline(time.Now().Add(lastWordTime)) == nil {
		_, _ = io.Copy(io.Discard, c.conn) // until then
	}
}

const lastWordTime = time.Second

// turnAway serves a client that has no place: it hears why, and nothing else.
func (c *client) turnAway(ctx context.Context, why string) {
	ctx, stop := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() { _ = c.queue.Write(ctx, c.conn) }) // it is closed anyway
	c.lastWord(why)
	stop()
	c.conn.Close()
	writer.Wait()
}

func (c *client) send(e cot.Event) { c.sendThen(e, nil) }

// sendThen queues an event, unless the client has it from a feed. written may be nil.
func (c *client) sendThen(e cot.Event, written func()) {
	track, wanted := e.UID, !c.env.gates.Load().has(c, &e)
	if wanted {
		e, wanted = c.outbound(e)
	}
	if !wanted {
		if written != nil {
			written()
		}
		return
	}
	p := stream.Pack(e)
	if p.Written = written; written == nil && object.Reserved(track) && stream.IsPosition(&e) {
		p.Written = c.replaceContact(track, e.UID)
	}
	c.put(p)
}

// put queues an event that other clients may get too. A client that takes nothing is
// closed: what it missed is given to it when it returns.
func (c *client) put(p *stream.Packet) {
	if !c.queue.Put(p) {
		return
	}
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.hangUp() // not under mu: who counts the clients may wait for it, and has the server's lock
	c.env.note(func(st *Stats) { st.Overflow++ })
	c.env.log.Warn("atak: disconnected a client that stopped reading")
}

// pace waits until the queue is half empty. Who has much to say at once calls it
// between events, or the queue would close a client that takes all in good time.
func (c *client) pace(ctx context.Context) { c.queue.Pace(ctx) }

// repeat tells of a refusal of something that the device does by itself, again and again.
func (c *client) repeat(text string) {
	c.queue.Answer(stream.Pack(c.notice(c.refrain.ID(text), text)))
}

// refuse counts an event that is not carried, and says so.
func (c *client) refuse(e *cot.Event, reason stream.Reason, text string) {
	c.env.lose(stream.KindOf(e.Type), reason)
	c.tellAct(e, text)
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
func (c *client) tellAs(id, text string) { c.send(c.notice(id, text)) }

func (c *client) notice(id, text string) cot.Event {
	uid, callsign, ok := c.identity()
	if !ok {
		uid, callsign = everyone, everyone
	}
	return c.env.notice(uid, callsign, id, text)
}
