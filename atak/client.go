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

// A client is the event stream of one TAK client. One goroutine reads and one writes. The session
// adds outgoing events to the queue.
type client struct {
	env        *environment
	self       Person
	groupIndex *groupIndex
	registry   *registry
	clients    *clientSet // all clients of the same user
	people     *board.People
	files      *fileHost

	conn   net.Conn
	queue  *stream.Queue
	serial string    // serial number of the client's certificate
	since  time.Time // when the client connected

	refrain  stream.Refrain // gives a repeated notice the same message id, so that the device shows it once
	greeting greeting
	clock    clientClock
	presumed string          // uid of the device that last used the certificate
	cursor   *cursor.Tracker // records which messages the device has received
	mail     *delivery
	wantsMap atomic.Bool // send map objects even if the cursor says that the device has them
	replaced atomic.Bool // a newer connection of the device has closed it

	mu       sync.Mutex
	uid      string // the device's uid; empty until known
	callsign string
	bound    string        // the device whose cursor this client advances
	lacksMap bool          // the whole map must be sent again once uid is known
	proof    proof         // the evidence for uid and callsign
	colour   string        // the device's team, which TAK names by a colour; empty until known
	hushed   time.Time     // when map updates were paused to make the client identify itself (see hush); zero if they are not paused
	missed   bool          // an event was skipped while map updates were paused
	last     sending       // the last send that tellOncePerSend reported
	heard    time.Time     // when the client last sent a message
	closed   bool          // disconnected because it stopped reading
	regroup  chan struct{} // signalled when the groups may differ from those announced
}

// A clientHandler handles what happens on a client's stream. userSession implements it.
type clientHandler interface {
	welcome(context.Context, *client) // the client is ready for the contacts and the map
	refresh(context.Context, *client) // the client needs the whole map again
	named(context.Context, *client)   // the client has identified its device
	handle(context.Context, *client, cot.Event)
}

func newClient(us *userSession, conn net.Conn) *client {
	c := &client{
		env: us.env, self: us.self, groupIndex: us.groupIndex, registry: us.registry, clients: us.clients, people: us.people, files: us.files,
		conn: conn, since: time.Now(), heard: time.Now(), refrain: stream.NewRefrain(), greeting: newGreeting(), regroup: make(chan struct{}, 1),
	}
	c.queue = stream.NewQueue(&us.env.losses, func(text string) { c.tellAs(c.refrain.ID(text), text) })
	return c
}

// signal wakes the receiver of a channel of capacity one, without blocking.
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
	writer.Go(func() { c.groupIndex.announce(ctx, c) })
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

// read handles the client's events in order. A malformed event is reported to the client and
// skipped. An error in the stream itself ends the loop.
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
				c.sendFinalNotice("The connection was ended: your device sent an invalid event, or one of more than 16 MiB.")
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
		case auth: // credentials are ignored: the certificate has identified the user
			if c.identify(e.UID, "", byPing) {
				h.named(ctx, c)
			}
		case err != nil:
			c.env.note(func(st *Stats) { st.Broken++ })
			c.env.lose(guessKind(m.Data), stream.Malformed)
			c.env.log.Warn("atak: an event was refused", "err", err)
			text := "An event of your device was refused and not sent: " + err.Error()
			if mayBeUserAction(m.Data) {
				c.tell(text)
			} else {
				c.repeat(text)
			}
		default:
			local, corrected := c.inNodeTime(e)
			h.handle(ctx, c, local)
			if corrected {
				h.refresh(ctx, c)
			}
			// This comes last, because it may step the clock by which local is dated.
			if now, due := c.clock.takeReport(); due && c.env.cfg.ClientTime != nil {
				c.env.cfg.ClientTime(c.self.ID, now)
			}
		}
	}
}

// negotiate answers a request to switch the protocol version.
func (c *client) negotiate(e *cot.Event) {
	if e.Find("TakControl").Child("TakRequest").Attr("version") == "1" {
		c.put(stream.Switch(c.env.answerVersion(true)))
	} else {
		c.send(c.env.answerVersion(false))
	}
}

// guessKind guesses the kind of an event that could not be parsed.
func guessKind(data []byte) stream.Kind {
	_, rest, _ := bytes.Cut(data, []byte(" type="))
	return stream.KindOf(strings.TrimLeft(string(rest[:min(len(rest), 16)]), `"'`))
}

// replaceOlder closes earlier connections of the same device. A device that has reconnected
// over another network path does not notice that they are still open. The newest earlier
// connection stays open if it is from the same address as c, because a program may open a new
// connection before it has read the previous one to the end.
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
		if !o.replaced.Swap(true) { // two newer connections may find it at once
			c.env.lose(stream.Connection, stream.Replaced)
		}
		c.clients.remove(o)
		o.hangUp()
	}
}

func (c *client) host() string {
	host, _, _ := net.SplitHostPort(c.conn.RemoteAddr().String())
	return host
}

// hangUp closes the connection without a TLS close_notify, which would block on a device that has
// stopped reading.
func (c *client) hangUp() {
	conn := c.conn
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	conn.Close()
}

// sendFinalNotice tells the client why the connection is about to close. Closing with unread input would
// reset the connection and lose the notice, so input is drained for a moment.
func (c *client) sendFinalNotice(text string) {
	c.tell(text)
	if c.conn.SetReadDeadline(time.Now().Add(finalNoticeTime)) == nil {
		_, _ = io.Copy(io.Discard, c.conn) // drain until the deadline
	}
}

const finalNoticeTime = time.Second

// reject tells a client why it cannot be admitted, and closes the connection.
func (c *client) reject(ctx context.Context, why string) {
	ctx, stop := context.WithCancel(ctx)
	var writer sync.WaitGroup
	writer.Go(func() { _ = c.queue.Write(ctx, c.conn) }) // the connection is closed anyway
	c.sendFinalNotice(why)
	stop()
	c.conn.Close()
	writer.Wait()
}

func (c *client) send(e cot.Event) { c.sendThen(e, nil) }

// sendThen queues an event, unless the client already has it from a feed. The callback
// "written", which may be nil, is called when the event has been written or skipped.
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
	p.Written = written
	if written == nil && object.Reserved(track) && stream.IsPosition(&e) {
		p.Written = c.replaceContact(track, e.UID)
	}
	c.put(p)
}

// put queues a packet, which may be shared with other clients. If the queue overflows, the client
// is disconnected, and gets what it missed when it reconnects.
func (c *client) put(p *stream.Packet) {
	if !c.queue.Put(c.inClientTime(p)) {
		return
	}
	c.mu.Lock()
	c.closed = true
	c.mu.Unlock()
	c.hangUp() // not under mu: a caller that counts clients may wait for mu while it holds the server's lock
	c.env.note(func(st *Stats) { st.Overflow++ })
	c.env.log.Warn("atak: disconnected a client that stopped reading")
}

// pace waits until the queue is half empty. Call it between the events of a burst, or the queue
// would overflow and disconnect a client that is reading normally.
func (c *client) pace(ctx context.Context) { c.queue.Pace(ctx) }

// repeat reports the refusal of an event that the device sends automatically and repeatedly.
func (c *client) repeat(text string) {
	c.queue.Answer(c.inClientTime(stream.Pack(c.notice(c.refrain.ID(text), text))))
}

// refuse counts an event as lost and tells the user why.
func (c *client) refuse(e *cot.Event, reason stream.Reason, text string) {
	c.env.lose(stream.KindOf(e.Type), reason)
	c.tellOncePerSend(e, text)
}

// A sending is the uid and the recipients of an event that a person sent.
type sending struct{ uid, to string }

// tellOncePerSend tells the user the outcome of an event that they sent. A client sends one
// copy of the event per recipient, and the user is told only about the first copy. If that
// first copy's recipient gets the event again, the user has sent it anew, and is told again.
func (c *client) tellOncePerSend(e *cot.Event, text string) {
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

// tell shows a text as a chat message from the node itself.
func (c *client) tell(text string) { c.tellAs(newUID(), text) }

// tellAs is like tell, but sets the message id. A device shows each id only once.
func (c *client) tellAs(id, text string) { c.send(c.notice(id, text)) }

func (c *client) notice(id, text string) cot.Event {
	uid, callsign, ok := c.identity()
	if !ok {
		uid, callsign = everyone, everyone
	}
	return c.env.notice(uid, callsign, id, text)
}
