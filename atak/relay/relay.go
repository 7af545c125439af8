// Package relay is a standalone TAK bridge for load tests and for trying a client. It forwards
// each client's events to the others with the bridge's reader, queues and writer, but has no
// users, encryption, mesh or storage. Start with [Relay].
package relay

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
	"outrider/atak/tak"
)

// Limits of a Relay.
const (
	MaxConns  = 2048
	MaxKept   = 2048    // uids whose newest event is replayed to a client that connects
	keptBytes = 8 << 10 // size limit of such an event
	idleTime  = time.Hour
)

// A Relay passes events between its clients. Its zero value is ready.
type Relay struct {
	Version string
	Losses  stream.Losses

	mu      sync.Mutex
	clients []*client
	kept    map[string]kept // the newest event of each uid, replayed to a client that connects
	swept   time.Time       // when stale events were last deleted
}

type kept struct {
	*stream.Packet
	until time.Time
}

type client struct {
	conn          net.Conn
	queue         *stream.Queue
	uid, callsign string // under the relay's lock
}

func (c *client) put(p *stream.Packet) {
	if c.queue.Put(p) {
		c.conn.Close()
	}
}

// Serve serves l until ctx ends.
func (r *Relay) Serve(ctx context.Context, l net.Listener) error {
	return stream.Serve(ctx, stream.Guard(l, MaxConns, MaxConns, func() { r.Losses.Add(stream.Connection, stream.TooMany, 1) }), r.serve)
}

func (r *Relay) serve(ctx context.Context, conn net.Conn) {
	c := &client{conn: conn}
	c.queue = stream.NewQueue(&r.Losses, func(text string) { c.put(stream.Notice(text)) })
	var writer sync.WaitGroup
	defer writer.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	defer conn.Close()
	writer.Go(func() {
		_ = c.queue.Write(ctx, conn) // closing the connection also stops the reader
		conn.Close()
	})
	c.put(stream.Offer(r.Version))
	r.enter(c)
	defer r.leave(c)
	for in := stream.Patient(conn, idleTime); ; {
		m, err := in.Next()
		if errors.Is(err, tak.ErrSkipped) {
			r.refuse(c, stream.Other, stream.TooLarge, "it has more than 1 MiB")
			continue
		}
		if err != nil {
			return
		}
		switch e, auth, err := stream.Parse(m); {
		case err != nil:
			r.refuse(c, stream.KindOf(e.Type), stream.Malformed, err.Error())
		case !auth:
			r.handle(c, e, len(m.Data))
		}
	}
}

func (r *Relay) refuse(c *client, kind stream.Kind, reason stream.Reason, why string) {
	r.Losses.Add(kind, reason, 1)
	c.put(stream.Notice("An event was refused and not sent: " + why))
}

// enter adds a client, and replays the stored events to it.
func (r *Relay) enter(c *client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sweep()
	for _, k := range r.kept {
		c.put(k.Packet)
	}
	r.clients = append(r.clients, c)
}

func (r *Relay) leave(c *client) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.clients = slices.DeleteFunc(r.clients, func(o *client) bool { return o == c })
}

// sweep deletes stale events, at most once a second.
func (r *Relay) sweep() {
	now := time.Now()
	if now.Sub(r.swept) < time.Second {
		return
	}
	r.swept = now
	for uid, k := range r.kept {
		if now.After(k.until) {
			delete(r.kept, uid)
		}
	}
}

func (r *Relay) handle(from *client, e cot.Event, size int) {
	if answer := stream.Answer(&e); answer != nil {
		from.put(answer)
		return
	}
	if e.Type == stream.TypePong || strings.HasPrefix(e.Type, "t-x-takp") {
		return
	}
	callsigns, uids, other := e.Dests()
	toAll := len(callsigns)+len(uids) == 0 && !other
	p := stream.Pack(e)
	reached := false
	r.mu.Lock()
	if stream.IsPosition(&e) && (from.uid == "" || from.uid == e.UID) {
		from.uid, from.callsign = e.UID, e.Callsign()
	}
	if toAll && size <= keptBytes {
		r.keep(p)
	}
	for _, c := range r.clients {
		if c != from && (toAll || slices.Contains(callsigns, c.callsign) || slices.Contains(uids, c.uid)) {
			c.put(p)
			reached = true
		}
	}
	r.mu.Unlock()
	if !toAll && !reached {
		r.refuse(from, stream.KindOf(e.Type), stream.NoReceiver, "its receiver is not connected")
	}
}

// keep stores a position, object or alert for clients that connect later, or applies a deletion.
func (r *Relay) keep(p *stream.Packet) {
	e := &p.Event
	switch kind := stream.KindOf(e.Type); {
	case e.Type == "t-x-d-d":
		delete(r.kept, e.Find("link").Attr("uid"))
	case kind == stream.Position || kind == stream.Object || kind == stream.Alert:
		if r.kept == nil {
			r.kept = make(map[string]kept)
		}
		r.sweep()
		if _, known := r.kept[e.UID]; known || len(r.kept) < MaxKept {
			r.kept[e.UID] = kept{p, time.Now().Add(e.Span())}
		}
	}
}
