package atak

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// A desk is one user's place at the bridge: all clients of the user, what is
// under way for them, and the user themselves, who is unlocked for as long as
// somebody works at the desk.
type desk struct {
	srv      *Server
	user     User
	self     Person
	spool    *spool
	roll     *roll
	inbox    *mailbox // what the node tells
	registry *registry
	changes  *changes // what the node tells of items
	kick     chan struct{}
	over     chan struct{} // closed by shut
	shut     func()

	mu      sync.Mutex
	workers int
	idle    time.Time // since when nobody works here
	ended   bool
	clients map[*client]bool
	own     []ownPosition
	tracks  map[PersonID]Position // the newest of each person
	*memories

	people *board.People
	board  *board.Objects

	markMu sync.Mutex    // each client is told of a mark's changes in their order
	marks  *memory[mark] // what was shown, or taken off
}

// memories outlast the desk, since devices come and go. They hold no texts.
type memories struct {
	states *memory[Message] // how far outgoing messages have come, which may be known before they are noted
	filed  *memory[bool]    // files that belong to a mission or to the server's list
	hosts  *memory[string]  // under which the devices reach us, by their addresses
}

func newDesk(s *Server, u User, sp *spool, made *madeGroups, known *memories) *desk {
	if known == nil {
		known = &memories{newMemory[Message](), newMemory[bool](), newMemory[string]()}
	}
	d := &desk{
		srv: s, user: u, self: u.Self(), spool: sp, roll: newRoll(u, made), inbox: newMailbox(), changes: newChanges(), kick: make(chan struct{}, 1),
		over: make(chan struct{}), workers: 1, clients: make(map[*client]bool), tracks: make(map[PersonID]Position),
		memories: known, marks: newMemory[mark](),
	}
	maps := board.Config{Voice: s.voice(), Desk: mapDesk{d}, Interval: s.cfg.Interval, Losses: &s.losses, Log: s.log}
	d.people, d.board = board.NewPeople(maps), board.NewObjects(maps)
	d.shut = sync.OnceFunc(func() { close(d.over) })
	return d
}

// join counts a worker; it fails when the desk has ended.
func (d *desk) join() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.ended {
		return false
	}
	d.workers++
	return true
}

func (d *desk) leave() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.workers--; d.workers == 0 {
		d.idle = time.Now()
	}
}

// enter adds a client; it fails when the user has too many. One that has been
// silent for longer than clients are makes room: the device has come back by
// another way.
func (d *desk) enter(c *client) bool {
	var gone *client
	defer func() {
		if gone != nil {
			gone.conn.Close() // may take a while, and nobody waits for it
		}
	}()
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.clients) >= MaxUserClients {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(d.clients)), func(a, b *client) int { return a.heardAt().Compare(b.heardAt()) })
		if time.Since(oldest.heardAt()) >= silentTime {
			gone = oldest
			delete(d.clients, oldest)
		}
	}
	if d.ended || len(d.clients) >= MaxUserClients {
		return false
	}
	d.clients[c] = true
	return true
}

func (d *desk) exit(c *client) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.clients, c)
}

func (d *desk) count() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.clients)
}

// all returns the clients.
func (d *desk) all() []*client {
	d.mu.Lock()
	defer d.mu.Unlock()
	out := make([]*client, 0, len(d.clients))
	for c := range d.clients {
		out = append(out, c)
	}
	return out
}

// run serves the desk until nobody has worked at it for a while.
func (d *desk) run(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var worker sync.WaitGroup
	worker.Go(func() { d.pruneSpool(ctx) })
	defer worker.Wait()
	defer stop()
	defer d.end()
	tick, hour := time.NewTicker(time.Second), time.NewTicker(time.Hour)
	defer tick.Stop()
	defer hour.Stop()
	for {
		select {
		case <-d.inbox.ready:
			for _, m := range d.inbox.take() {
				d.update(ctx, m)
			}
			if d.inbox.incomplete.Swap(false) {
				for _, c := range d.all() {
					c.mail.inbox.incomplete.Store(true)
				}
			}
		case <-d.changes.ready:
			for _, it := range d.changes.take() {
				d.itemChanged(ctx, it)
			}
		case <-d.kick:
			d.share(ctx, d.interval())
		case <-tick.C:
			if d.forgotten() {
				d.share(ctx, 0) // where the device was last
				return
			}
			d.share(ctx, d.interval())
			d.board.Tick(ctx)
			d.people.Forget(ctx)
			d.unmarkExpired()
			d.unhush(ctx)
		case <-hour.C:
			d.showOwn(ctx, "", d.all()...)
			for _, c := range d.all() {
				worker.Go(func() { d.people.Introduce(ctx, screen{c}) }) // it may have to wait for the client
			}
		case <-d.over:
			return
		case <-ctx.Done():
			return
		}
	}
}

// forgotten ends the desk soon after the last client has gone: what comes then
// waits at the node, and nobody is told that it is delivered.
func (d *desk) forgotten() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.ended = d.workers == 0 && time.Since(d.idle) >= linger
	return d.ended
}

func (d *desk) hasEnded() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.ended
}

// end closes the desk for all who work at it.
func (d *desk) end() {
	d.mu.Lock()
	d.ended = true
	d.mu.Unlock()
	for _, c := range d.all() {
		c.conn.Close()
	}
}

// update handles what the node tells about a message.
func (d *desk) update(ctx context.Context, m Message) {
	switch {
	case m.Out:
		d.progress(m)
	case m.Withheld == "" && m.Kind == Place:
		d.moved(ctx, m, nil)
	case m.Withheld == "" && m.Kind == Mark:
		d.marked(m)
	default:
		for _, c := range d.all() {
			c.mail.inbox.put(m)
		}
	}
}

// welcome shows a new client what stands on the map, where everybody is, and whom it can
// write to.
func (d *desk) welcome(ctx context.Context, c *client) {
	list, err := d.user.Positions(ctx, maxMarks)
	if err != nil {
		d.srv.log.Warn("atak: read positions", "err", err)
	}
	later := func(m Message) int { // the device that was a person's contact takes their first track again
		if m.Position.UID == d.registry.uids.Shown(uidOf(m.Peer.ID)) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(list, func(a, b Message) int { return later(a) - later(b) })
	for _, m := range list {
		if c.pace(ctx); m.Kind == Mark {
			d.mark(m, c)
		} else {
			d.moved(ctx, m, screen{c})
		}
	}
	d.people.Introduce(ctx, screen{c})
	d.board.Furnish(ctx, screen{c})
}

// refresh is welcome for a client that may have cleared its map.
func (d *desk) refresh(ctx context.Context, c *client) {
	c.wantsMap.Store(true)
	defer c.wantsMap.Store(false)
	d.welcome(ctx, c)
	d.showOwn(ctx, "", c)
}

// handle acts on an event of a client.
func (d *desk) handle(ctx context.Context, c *client, e cot.Event) {
	if e.Find("_flow-tags_").Attr(d.srv.tag) != "" {
		return // it has been here
	}
	news := c.identify(speaker(&e))
	if isOwn(&e) {
		c.joinTeam(&e)
	}
	if news {
		d.named(ctx, c)
	}
	if !isOwn(&e) && e.Type != "t-x-takp-q" {
		c.greeting.await() // it also loads the callsigns that the event may address
	}
	if d.toOwn(ctx, c, &e) {
		return
	}
	e = c.inbound(e)
	switch kind := e.Type; {
	case (host{d}).takes(ctx, c, e):
	case kind == "t-x-c-t":
		c.send(d.srv.pong())
	case kind == "t-x-takp-q":
		c.negotiate(&e)
		c.greeting.start()
	case kind == "b-t-f":
		d.chatted(ctx, c, e)
	case kind == "b-t-f-d":
		c.acknowledged(e.UID)
	case kind == "b-t-f-r":
		c.acknowledged(e.UID)
		d.read(ctx, e.UID)
	case kind == "b-f-t-r":
		d.offered(ctx, c, e)
	case kind == "b-f-t-a":
		a := e.Find("ackresponse")
		if c.mail.offers.answered(MessageID(a.Attr("uid"))); a.Attr("success") == "true" {
			c.acknowledged(a.Attr("uid"))
			d.read(ctx, a.Attr("uid"))
		}
	case isOwn(&e), c.is(&e):
		d.located(ctx, c, e)
	case kind == object.Cancel:
		d.cancel(ctx, c, e)
	case kind == deletion && e.Find("link") == nil: // pytak's greeting
	case kind == deletion, object.Is(kind):
		d.placed(ctx, c, e)
	case strings.HasPrefix(kind, "t-x-c-"), strings.HasPrefix(kind, "t-x-takp-"): // between a client and its server
	default:
		d.declined(c, &e)
	}
}

// declined says that something is not carried.
func (d *desk) declined(c *client, e *cot.Event) {
	text := "Events of the type " + e.Type + " are not carried: they stay on your device."
	d.srv.note(func(st *Stats) { st.Ignored++ })
	if callsigns, uids, group := e.Dests(); group || len(callsigns)+len(uids) > 0 || strings.HasPrefix(e.How, "h-") {
		c.refuse(e, stream.NotCarried, "It was not sent. "+text)
		return
	}
	d.srv.lose(stream.KindOf(e.Type), stream.NotCarried)
	c.repeat(text)
}

// read marks a message as read. Events carry ids of devices too, so an id
// that is none of ours is no fault.
func (d *desk) read(ctx context.Context, id string) {
	id, _, _ = strings.Cut(id, editMark)
	if err := d.user.Read(ctx, MessageID(id)); err != nil {
		d.srv.log.Debug("atak: mark as read", "err", err)
	}
}

// contacts are those whom the user can write to.
func (d *desk) contacts(ctx context.Context) ([]Person, error) {
	people, err := d.user.People(ctx)
	return slices.DeleteFunc(people, func(p Person) bool { return p.ID == d.self.ID || p.Archive }), err
}

// act names an act of sending, so that an event that comes twice is sent once.
func act(kind, uid string, to Person) string {
	whom := string(to.ID)
	if whom == "" {
		whom = string(to.In)
	}
	h := sha256.Sum256([]byte(kind + "\x00" + uid + "\x00" + whom))
	return "atak-" + hex.EncodeToString(h[:])
}
