package hq

import (
	"context"
	"errors"
	"sync"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
	"outrider/atak/object"
	"outrider/atak/stream"
)

const (
	scanInterval = time.Hour
	dialsPerStep = 10
)

// A loop owns a gateway's state for one session of the gateway user, and dispatches to its parts.
type loop struct {
	Config
	*ports
	host Host

	contacts *contacts
	election *election
	members  *members
	outbox   *outbox
	inbox    *inbox
	objects  *objects
	catchUp  *catchUp
	room     roomQueue

	workers   *sync.WaitGroup
	finished  chan func()
	addressed chan memberEvent
	current   *uplink.Conn // the feed's connection, or nil
	nextScan  time.Time
}

// A memberEvent has arrived on a member's connection, or was found in the server's archive.
type memberEvent struct {
	cot.Event
	to       *member
	archived bool
}

func newLoop(c Config, p *ports, host Host) *loop {
	store := host.Store()
	l := &loop{
		Config: c, ports: p, host: host, contacts: openContacts(store), election: newElection(host.Self()), objects: &objects{host: host, losses: c.Losses},
		workers: new(sync.WaitGroup), finished: make(chan func(), 3), addressed: make(chan memberEvent),
	}
	files, received := newFileServer(c, store), table[incoming]{store, "hq/incoming"}
	l.members = &members{host: host, table: table[enrolment]{store, "hq/members"}, contacts: l.contacts, election: l.election, toServer: p.toServer}
	l.outbox = &outbox{
		host: host, members: l.members, contacts: l.contacts, files: files, uploads: &worker{group: l.workers, finished: l.finished}, losses: c.Losses,
		settled: table[string]{store, "hq/settled"}, pending: map[string]*outgoing{},
	}
	l.outbox.listings = &listings{host: host, files: files, worker: l.outbox.uploads, unchecked: table[uncheckedFile]{store, "hq/unchecked"}, transfers: map[string]*transfer{}}
	l.inbox = &inbox{
		host: host, members: l.members, contacts: l.contacts, election: l.election, files: files, downloads: &worker{group: l.workers, finished: l.finished},
		losses: c.Losses, table: received, pending: received.all(),
	}
	l.catchUp = &catchUp{
		members: l.members, election: l.election, server: files, worker: &worker{group: l.workers, finished: l.finished},
		losses: c.Losses, isTagged: uplink.IsTagged, table: table[map[string]time.Time]{store, "hq/covered"},
		cancelled: c.Cancelled,
	}
	l.catchUp.covered, _ = l.catchUp.table.get(coveredRecord)
	return l
}

// toServer queues an event for the feed's connection, and reports whether there was space.
func (p *ports) toServer(e cot.Event) bool {
	c := p.connection.Load()
	return c != nil && c.Send(e)
}

func (l *loop) run(ctx context.Context) {
	defer l.workers.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	l.step(ctx)
	stepped := time.Now()
	timer := time.NewTimer(stepPause)
	defer timer.Stop()
	for !l.host.Ended() {
		select {
		case <-timer.C:
			l.step(ctx)
			stepped = time.Now()
			timer.Reset(max(stepPause, time.Until(l.nextStep())))
			continue
		case <-l.woken:
		case e := <-l.heard:
			l.followConnection()
			l.hearBroadcast(ctx, &e)
		case e := <-l.addressed:
			l.hearAddressed(ctx, e)
		case b := <-l.broadcasts:
			l.relay(b)
		case track := <-l.tracks:
			l.members.moved(ctx, track)
		case id := <-l.changed:
			l.messageChanged(ctx, id)
		case done := <-l.finished:
			done()
		case <-l.host.Done():
			return
		case <-ctx.Done():
			return
		}
		timer.Reset(stepPause - time.Since(stepped))
	}
}

// followConnection forgets what was known of the server, if the feed's connection has changed.
func (l *loop) followConnection() {
	if c := l.connection.Load(); c != l.current {
		l.current = c
		l.election.reset()
		l.contacts.leaveAll()
	}
}

func (l *loop) relay(b Broadcast) {
	l.followConnection()
	if !l.room.add(b, l.election) {
		l.Losses.Add(stream.Other, stream.Full, 1)
	}
	if l.election.holds(l.room.subject) {
		l.room.flush(l.election)
	}
}

func (l *loop) hearBroadcast(ctx context.Context, e *cot.Event) {
	switch {
	case e.Type == typeBeacon:
		for _, r := range l.election.hear(e) {
			l.outbox.confirm(ctx, r)
		}
	case uplink.IsTagged(e):
		if m := l.members.byUID[e.UID]; m != nil {
			m.seenBy = time.Now().Add(unseenTime)
		}
	case IsContact(e):
		l.contacts.hear(party{e.UID, e.Callsign()})
	case e.Type == board.Deletion:
		l.contacts.leave(e.Find("link").Attr("uid"))
	case object.Is(e.Type) && !stream.IsPosition(e):
		l.objects.broadcast.add(objectKey(e))
	}
}

func (l *loop) hearAddressed(ctx context.Context, e memberEvent) {
	switch e.Type {
	case typeChat, typeOffer:
		l.inbox.accept(ctx, e)
	case typeDelivered, typeRead, typeAck:
		r := receiptOf(&e.Event)
		known := l.outbox.confirm(ctx, r)
		if known {
			l.election.markHandled(eventKey(&e.Event, e.to.UID), true)
		} else {
			l.election.passOn(r)
		}
	default:
		if object.Is(e.Type) && !object.IsAlert(e.Type) && e.Type != object.Cancel {
			l.objects.add(e.to.UID, e.Event)
		}
	}
}

func (l *loop) messageChanged(ctx context.Context, id string) {
	m, err := l.host.Message(ctx, id)
	if err != nil && !errors.Is(err, ErrGone) {
		l.missed.Store(true)
		return
	}
	l.inbox.update(ctx, id)
	isNew := l.outbox.add(m)
	if from := l.members.byUID[m.Peer]; isNew && from != nil {
		from.heard = time.Now()
	} else if isNew {
		l.members.refreshed = time.Time{} // the policy may have come just before the message
	}
}

// step does the work that is due.
func (l *loop) step(ctx context.Context) {
	l.followConnection()
	l.members.sent = false
	regrouped := l.regrouped.Swap(false)
	if regrouped {
		l.members.refreshed = time.Time{}
	}
	if err := l.members.refresh(ctx); err != nil {
		return
	}
	l.scan(ctx)
	l.elect(ctx)
	l.represent(ctx)
	for _, e := range l.catchUp.step(ctx) {
		l.hearAddressed(ctx, e)
	}
	l.room.flush(l.election)
	l.outbox.listings.step(ctx) // first, or a row of uploads would keep it waiting
	l.outbox.step(ctx)
	l.inbox.step(ctx)
	l.objects.step(ctx)
	l.sendBeacon()
	l.publishStatus()
}

func (l *loop) sendBeacon() {
	if l.current == nil || !l.current.Alive() {
		return // its news wait for the next connection
	}
	e, due := l.election.beacon()
	if due {
		l.toServer(e)
	}
}

// scan reads the history at the start, periodically, and after a change was missed.
func (l *loop) scan(ctx context.Context) {
	missed := l.missed.Swap(false)
	hasSpace := l.outbox.overflow && len(l.outbox.pending) < maxPending/2
	if !missed && !hasSpace && time.Now().Before(l.nextScan) {
		return
	}
	l.nextScan = time.Now().Add(scanInterval)
	if err := l.outbox.scan(ctx); err != nil {
		l.nextScan = time.Now().Add(redialTime)
	}
	l.inbox.update(ctx, "")
}

func (l *loop) elect(ctx context.Context) {
	subjects := map[string]bool{}
	if id := l.Room(ctx); id != "" {
		l.room.subject = digest(id)
		subjects[l.room.subject] = false
	}
	for _, m := range l.members.byUID {
		subjects[m.subject()] = time.Since(m.heard) < nearTime
	}
	if l.current != nil {
		l.election.decide(subjects)
	}
}

// represent keeps a connection for each member whom this gateway holds.
func (l *loop) represent(ctx context.Context) {
	labels, dials := l.contacts.labels(), 0
	for _, m := range l.members.byUID {
		if m.Notice == "" {
			l.members.inform(ctx, m)
		}
		l.members.informOfEmergencies(ctx, m)
		switch {
		case !l.election.holds(m.subject()):
			m.disconnect()
			m.dialed, m.seenBy = time.Time{}, time.Time{}
			m.lost = nil
			if m.Shared {
				m.List = "" // another gateway may send a newer one
			}
		case m.link == nil:
			if time.Since(m.dialed) >= redialTime && dials < dialsPerStep {
				l.connect(ctx, m)
				dials++
			}
		case l.election.peerHolds(m.subject()):
			m.contested = true
		case m.link.Err() != nil:
			m.contested, m.lost = false, m.link.Conn
			m.disconnect()
		case m.link.party != m.party() || m.contested:
			m.contested = false
			m.disconnect()
		case m.online():
			m.lost = nil
			l.members.sendContacts(ctx, m, labels, false)
			if time.Since(m.announced) >= presenceInterval {
				l.members.send(m, l.members.presence(m))
			}
		}
	}
}
