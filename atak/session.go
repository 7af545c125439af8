package atak

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/object"
	"outrider/atak/stream"
)

// A userSession serves all clients of one user, who stays unlocked while it is in use. It
// dispatches the events of the clients and of the node to its components, each of which
// guards its own state.
type userSession struct {
	env        *environment
	user       User
	self       Person
	spool      *spool // encrypted copies of the files that clients upload and download
	groupIndex *groupIndex
	registry   *registry

	inbox   *mailbox      // messages from the node
	changes *changes      // items from the node
	entries *changes      // those of them that concern files
	over    chan struct{} // closed by shut
	shut    func()        // ends the session

	clients   *clientSet
	directory *directory
	positions *positionSender
	receipts  *receiptTracker
	marks     *markTracker // positions that were sent once, as opposed to live ones
	files     *fileHost
	outgoing  *sendQueue // the devices' file offers, until they are messages
	maps      *mapHost
	people    *board.People
	board     *board.Objects // map objects and alerts
}

// A sessionCache holds the state that outlives a session, because devices reconnect. It holds no texts.
type sessionCache struct {
	states *recentByID[Message] // delivery state of recent outgoing messages; a state may arrive before its send is recorded
	filed  *recentByID[bool]    // files that belong to a mission or to the server's list
	hosts  *recentByID[string]  // the host name by which each device reaches the node, by its address
}

func newSessionCache() *sessionCache {
	return &sessionCache{newRecentByID[Message](), newRecentByID[bool](), newRecentByID[string]()}
}

func newSession(env *environment, u User, sp *spool, made *madeGroups, reg *registry, cache *sessionCache) *userSession {
	self := u.Self()
	groups := newGroupIndex(u, made)
	over := make(chan struct{})
	clients := &clientSet{holders: 1, members: make(map[*client]bool), timed: make(chan struct{}, 1)}
	host := &mapHost{user: u, self: self, groupIndex: groups, registry: reg, clients: clients, gates: &env.gates, losses: &env.losses}
	maps := board.Config{Voice: env.voice(), Desk: host, Interval: env.cfg.Interval, Losses: &env.losses, Log: env.log, Wake: clients.wakeSession}
	people, objects := board.NewPeople(maps), board.NewObjects(maps)
	dir := &directory{cfg: &env.cfg, user: u, self: self, groupIndex: groups, registry: reg, people: people, tracks: make(map[PersonID]Position)}
	objects.AsPerson = dir.showRemote
	return &userSession{
		env: env, user: u, self: self, spool: sp, groupIndex: groups, registry: reg,
		inbox: newMailbox(math.MaxInt), changes: newChanges(), entries: newChanges(), over: over, shut: sync.OnceFunc(func() { close(over) }),
		clients: clients, directory: dir, maps: host, people: people, board: objects,
		positions: &positionSender{cfg: &env.cfg, losses: &env.losses, user: u, self: self, groupIndex: groups, clients: clients, ready: make(chan struct{}, 1)},
		receipts:  &receiptTracker{losses: &env.losses, user: u, registry: reg, clients: clients, states: cache.states},
		marks:     &markTracker{voice: env.voice(), clients: clients, shown: newRecentByID[mark]()},
		outgoing:  openSendQueue(filepath.Join(env.cfg.Dir, "offers", string(self.ID)), sp, env.log),
		files: &fileHost{
			cfg: &env.cfg, voice: env.voice(), losses: &env.losses, user: u, self: self, groupIndex: groups, registry: reg, upkeep: newFileUpkeep(),
			clients: clients, directory: dir, board: objects, spool: sp, filed: cache.filed, hosts: cache.hosts, addrs: env.listenAddrs,
		},
	}
}

// run serves the session until it has been unused for a while.
func (us *userSession) run(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	var worker sync.WaitGroup
	worker.Go(func() { us.files.pruneSpool(ctx) })
	worker.Go(func() { us.files.upkeep.run(ctx, us.files.upkeepDepot(), us.env.cfg.ErasureTime, us.env.log) })
	worker.Go(func() { us.followEntries(ctx) })
	worker.Go(func() { us.outgoing.saveUntil(ctx) })
	worker.Go(func() { us.outgoing.run(ctx, us.sendOffered) })
	defer worker.Wait()
	defer stop()
	defer us.clients.end()
	timer := sessionTimer{cfg: &us.env.cfg}
	hour := time.NewTicker(time.Hour)
	defer hour.Stop()
	for {
		if !timer.isSoon && us.needsTick() {
			timer.soon()
		}
		select {
		case <-us.clients.timed:
			timer.soon()
		case <-timer.clockSet:
			timer.soon()
		case <-us.inbox.ready:
			for _, m := range us.inbox.take() {
				us.update(ctx, m)
			}
			if us.inbox.incomplete.Swap(false) {
				for _, c := range us.clients.all() {
					c.mail.inbox.incomplete.Store(true)
					signal(c.mail.inbox.ready)
				}
			}
		case <-us.changes.ready:
			for _, it := range us.changes.take() {
				if isAboutEntry(it) {
					us.entries.put(it)
				} else {
					us.itemChanged(ctx, it)
				}
			}
		case <-us.positions.ready:
			us.positions.sendDue(ctx, us.positions.interval())
		case <-timer.tick:
			if us.outgoing.isEmpty() && us.clients.endIfIdle() {
				us.positions.sendDue(ctx, 0) // send each device's last position
				return
			}
			us.positions.sendDue(ctx, us.positions.interval())
			us.board.Tick(ctx)
			us.people.Forget(ctx)
			us.marks.removeExpired()
			us.expireHushes(ctx)
			timer.sleep(us.board.NextRepeat(), us.people.NextExpiry(), us.marks.nextExpiry())
		case <-hour.C:
			us.showOwn(ctx, "", us.clients.all()...)
			for _, c := range us.clients.all() {
				worker.Go(func() { us.people.Introduce(ctx, screen{c}) }) // it may have to wait for the client
			}
		case <-us.over:
			return
		case <-ctx.Done():
			return
		}
	}
}

// needsTick reports whether the session is ending, or has something to send shortly. That has no fixed
// deadline, because the radio's position interval changes.
func (us *userSession) needsTick() bool {
	return !us.clients.isHeld() || us.positions.anyUnsent() || us.board.Busy() ||
		slices.ContainsFunc(us.clients.all(), (*client).isHushed)
}

// update handles the node's notification about a message.
func (us *userSession) update(ctx context.Context, m Message) {
	if m.Kind == Text {
		us.marks.updateReport(m)
	}
	switch {
	case m.Out:
		us.receipts.progress(m)
	case m.Withheld == "" && m.Kind == Place:
		us.directory.moved(ctx, m, nil)
	case m.Withheld == "" && m.Kind == Mark:
		us.marks.update(m)
	default:
		for _, c := range us.clients.all() {
			c.mail.inbox.put(m)
		}
	}
}

// welcome sends a new client the marks (positions that were sent once), everybody's live
// positions, the contacts and the map objects.
func (us *userSession) welcome(ctx context.Context, c *client) {
	list, err := us.user.Positions(ctx, maxMarks)
	if err != nil {
		us.env.log.Warn("atak: read positions", "err", err)
	}
	later := func(m Message) int { // the device that clients know as a person's contact sorts first, so that it becomes that person's first track again
		if m.Position.UID == us.registry.uids.Shown(uidOf(m.Peer.ID)) {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(list, func(a, b Message) int { return later(a) - later(b) })
	for _, m := range list {
		c.pace(ctx)
		if m.Kind == Mark {
			us.marks.show(m, c)
		} else {
			us.directory.moved(ctx, m, screen{c})
		}
	}
	us.people.Introduce(ctx, screen{c})
	us.board.Furnish(ctx, screen{c})
}

// refresh is like welcome, for a client that may have cleared its map.
func (us *userSession) refresh(ctx context.Context, c *client) {
	c.wantsMap.Store(true)
	defer c.wantsMap.Store(false)
	us.welcome(ctx, c)
	us.showOwn(ctx, "", c)
}

// handle dispatches an event from a client.
func (us *userSession) handle(ctx context.Context, c *client, e cot.Event) {
	if e.Find("_flow-tags_").Attr(us.env.tag) != "" {
		return // a loop: the event has passed through this node before
	}
	news := c.identify(senderOf(&e))
	if isOwn(&e) {
		c.joinTeam(&e)
	}
	if news {
		us.named(ctx, c)
	}
	if !isOwn(&e) && e.Type != "t-x-takp-q" {
		c.greeting.await() // the greeting (the initial contacts and map) also loads the callsigns that the event may address
	}
	if us.toOwn(ctx, c, &e) {
		return
	}
	e = c.inbound(e)
	switch kind := e.Type; {
	case us.files.takes(ctx, c, e):
	case kind == "t-x-c-t":
		us.outgoing.save() // the answer tells a program that its earlier events are durable
		c.send(us.env.pong())
	case kind == "t-x-takp-q":
		c.negotiate(&e)
		c.greeting.start()
	case kind == "b-t-f":
		us.handleChat(ctx, c, e)
	case kind == "b-t-f-d":
		c.acknowledged(e.UID)
	case kind == "b-t-f-r":
		c.acknowledged(e.UID)
		us.files.Read(ctx, e.UID)
	case kind == "b-f-t-r":
		us.handleFileOffer(ctx, c, e)
	case kind == "b-f-t-a":
		c.handleFileAnswer(ctx, e.Find("ackresponse"))
	case isOwn(&e), c.is(&e):
		us.handlePosition(ctx, c, e)
	case kind == object.Cancel:
		us.cancel(ctx, c, e)
	case kind == deletion && e.Find("link") == nil: // pytak's greeting
	case kind == deletion, object.Is(kind):
		us.handleObject(ctx, c, e)
	case strings.HasPrefix(kind, "t-x-c-"), strings.HasPrefix(kind, "t-x-takp-"): // control events between a client and its server
	default:
		us.refuseUnsupported(c, &e)
	}
}

// refuseUnsupported tells a client that the bridge does not forward events of this type.
func (us *userSession) refuseUnsupported(c *client, e *cot.Event) {
	text := "Events of the type " + e.Type + " are not carried: they stay on your device."
	us.env.note(func(st *Stats) { st.Ignored++ })
	if callsigns, uids, group := e.Dests(); group || len(callsigns)+len(uids) > 0 || strings.HasPrefix(e.How, "h-") {
		c.refuse(e, stream.NotCarried, "It was not sent. "+text)
		return
	}
	us.env.lose(stream.KindOf(e.Type), stream.NotCarried)
	c.repeat(text)
}

// idempotencyKey returns the key for sending an event to one recipient, so that a repeated event
// is sent only once.
func idempotencyKey(kind, uid string, to Person) string {
	whom := string(to.ID)
	if whom == "" {
		whom = string(to.In)
	}
	h := sha256.Sum256([]byte(kind + "\x00" + uid + "\x00" + whom))
	return "atak-" + hex.EncodeToString(h[:])
}
