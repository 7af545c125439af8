package border

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/offline/federation"
	"outrider/offline/inflight"
	"outrider/store"
)

const (
	// pingEvery is the interval between pings. It is also the interval at which items that the
	// other gateway could not accept yet are offered again.
	pingEvery = 15 * time.Second
	// maxReplies bounds the replies that queue up for a gateway that does not read.
	maxReplies = 32768
)

// Items are offered and sent in the order of their lanes: statements, then bundles from FLASH down.
const (
	laneStatements = iota
	laneFlash
	// A FLASH may need the start of an epoch (a sender's new key), whatever its precedence. Unlike
	// FLASH these wait for room, because a gateway that reconnects may hold hundreds.
	laneEpochs
	laneRoutine = laneEpochs + int(bundle.Flash-bundle.Routine)
	lanes       = laneRoutine + 1
)

func laneOf(h bundle.Header) int {
	switch {
	case h.Precedence >= bundle.Flash:
		return laneFlash
	case h.Kind == bundle.KindEpoch:
		return laneEpochs
	}
	return laneRoutine - int(h.Precedence-bundle.Routine)
}

// A connection is one session between the federation gateways of two networks. They exchange
// bundles (encrypted messages) and statements (signed records about users and the agreement, of
// type federation.Word). A connection keeps no state that the next one needs: each side offers
// what its store holds, and the other asks for what it lacks.
type connection struct {
	*gate
	conn      peerConn
	socket    *inflight.Socket // says when the link has room for what is not urgent
	agreement federation.Sum
	wake      chan struct{} // capacity 1; signals that there is something to write
	files     *files
	handling  atomic.Bool // a received frame is being handled

	mu        sync.Mutex
	items     map[bundle.ID]*item
	unoffered [lanes][]bundle.ID // items that have yet to be offered
	wanted    [lanes][]bundle.ID // items to be sent
	replies   []frame
}

// An item is a statement or a bundle that is offered to the other gateway.
type item struct {
	offer   uint8           // the kind of frame that offers it
	word    federation.Word // the statement; nil for a bundle
	lane    int
	unasked bool      // it is sent at once, without an offer
	file    blob.Root // the file that the bundle refers to, if any
	settled bool      // the other side no longer needs it
	queued  bool      // the item is in connection.wanted
}

func newConnection(g *gate, conn peerConn, agreement federation.Sum) *connection {
	c := &connection{gate: g, conn: conn, socket: inflight.SocketOf(conn.Conn), agreement: agreement, wake: make(chan struct{}, 1), items: map[bundle.ID]*item{}}
	c.files = newFiles(c)
	return c
}

// link returns this connection's agreement with its current state. It returns nil if the
// agreement was replaced, or if it has ended and nothing remains to be exchanged under it.
func (c *connection) link() *link {
	if l := c.b.currentView().with(c.network); l != nil && l.Sum() == c.agreement && c.open(l) {
		return l
	}
	return nil
}

func (c *connection) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	g.Go(func() error { return c.read(ctx) })
	g.Go(func() error { return c.write(ctx) })
	g.Go(func() error { return c.offerLoop(ctx) })
	return g.Wait()
}

func (c *connection) wakeWriter() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// offerLoop offers the stored bundles once, the statements after each change, and deferred
// items at each ping.
func (c *connection) offerLoop(ctx context.Context) error {
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	for begun := false; ; begun = true {
		v := c.b.currentView()
		if l := c.link(); l != nil {
			if err := c.offerWords(l); err != nil {
				return err
			}
			if !begun && !l.over() {
				if err := c.offerHeld(ctx); err != nil {
					return err
				}
			}
		}
		c.wakeWriter()
		for changed := false; !changed; {
			select {
			case <-ctx.Done():
				return nil
			case <-v.roster:
				changed = true
			case <-v.rules:
				changed = true
			case <-tick.C:
				if err := c.reoffer(ctx); err != nil {
					return err
				}
			}
		}
		sleep.For(ctx, 3*batchDelay)
	}
}

// offerWords offers the current statements for agreement l, and forgets those that are obsolete.
func (c *connection) offerWords(l *link) error {
	statements, err := c.gateway.exports.words(l)
	current := map[bundle.ID]bool{}
	for _, w := range statements {
		id := bundle.ID(w.ID())
		current[id] = true
		c.add(id, &item{offer: frameWords, word: w, lane: laneStatements})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.items, func(id bundle.ID, it *item) bool { return it.word != nil && !current[id] })
	return err
}

// offerHeld tells the other gateway which of its bundles this node still holds, and offers the
// stored bundles that are addressed to its network.
func (c *connection) offerHeld(ctx context.Context) error {
	if err := c.imports.prune(ctx); err != nil {
		return err
	}
	for id, v := range c.imports.list() {
		c.add(id, &item{offer: frameHolds, lane: laneRoutine})
		c.files.fetch(v.file)
	}
	for _, tag := range c.gateway.served.of(c.network) {
		if err := c.offerTag(tag); err != nil {
			return err
		}
	}
	return nil
}

func (c *connection) offerTag(tag identity.Tag) error {
	for r, err := range c.b.Store.Bundles(store.Query{Index: store.ByTag, Tag: tag}) {
		if err != nil {
			return err
		}
		c.offerRecord(r, false)
	}
	return nil
}

// crosses reports whether bundles of kind k are forwarded to another network.
func crosses(k bundle.Kind) bool {
	return k == bundle.KindMessage || k == bundle.KindEpoch || k == bundle.KindBlob
}

// offerRecord offers a stored bundle. A FLASH that has just arrived is sent instead: the other
// side is unlikely to have it, and an offer would cost a round trip and a second wait in the queue.
func (c *connection) offerRecord(r store.Record, justArrived bool) {
	h, err := bundle.ParseHeader(r.Header)
	if err != nil || !crosses(h.Kind) {
		return
	}
	it := &item{offer: frameMail, lane: laneOf(h)}
	it.unasked = justArrived && it.lane == laneFlash
	if h.Kind == bundle.KindBlob {
		payload, _ := c.b.Store.Payload(r.ID)
		d, _ := blob.ParseDescriptor(payload) // without a descriptor, no leaf is served
		it.file = d.Root
	}
	c.add(r.ID, it)
}

func (c *connection) add(id bundle.ID, it *item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.items[id] != nil {
		return
	}
	c.items[id] = it
	switch {
	case it.settled:
		return
	case it.unasked:
		it.queued = true
		c.wanted[it.lane] = append(c.wanted[it.lane], id)
	default:
		c.unoffered[it.lane] = append(c.unoffered[it.lane], id)
	}
	c.wakeWriter()
}

// reoffer offers the items that the other side has deferred, and forgets bundles that are gone
// from this node.
func (c *connection) reoffer(ctx context.Context) error {
	var held []bundle.ID
	c.mu.Lock()
	waiting := c.unoffered
	for id, it := range c.items {
		if len(waiting[it.lane]) == 0 && !it.settled && !it.queued {
			c.unoffered[it.lane] = append(c.unoffered[it.lane], id)
		}
		if it.word == nil {
			held = append(held, id)
		}
	}
	c.mu.Unlock()
	for i, s := range c.b.Agent.Standings(held) {
		if s.Gone() {
			c.gone(held[i])
		}
	}
	c.files.retryAll()
	return errors.Join(c.reply(frame{Kind: framePing}), c.imports.prune(ctx))
}

// gone forgets a bundle that has left this node. If the bundle was purged (deleted from all
// nodes, usually after delivery), gone forwards the purge record.
func (c *connection) gone(id bundle.ID) {
	if c.forget(id) {
		c.tellPurge(id)
	}
}

func (c *connection) forget(id bundle.ID) (known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	known = c.items[id] != nil && c.items[id].word == nil
	if known {
		delete(c.items, id)
	}
	return known
}

func (c *connection) tellPurge(id bundle.ID) {
	if p, err := c.b.Store.Purge(id); err == nil && c.reply(frame{Kind: framePurge, Data: p.Record.Append(nil)}) != nil {
		c.conn.Close() // the next connection forwards it
	}
}

func (c *connection) reply(f frame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.replies) >= maxReplies {
		return fmt.Errorf("it does not read: %w", errFrame)
	}
	c.replies = append(c.replies, f)
	c.wakeWriter()
	return nil
}

var errOver = errors.New("the agreement is over")

// write sends frames. The writing and the reading goroutine never wait for each other. If they
// did, the two gateways would deadlock when both directions are full.
func (c *connection) write(ctx context.Context) error {
	for {
		mailPause := c.socket.Pause(0)
		pause := max(mailPause, c.socket.Pause(blob.LeafSize))
		f, ok := c.next(ctx, mailPause == 0, pause == 0)
		if ok {
			n, err := f.writeTo(c.conn)
			c.sent.Add(uint64(n))
			if err != nil {
				return err
			}
			continue
		}
		if c.link() == nil && !c.handling.Load() {
			return errOver
		}
		var retry <-chan time.Time
		if pause > 0 {
			retry = time.After(pause)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-c.wake:
		case <-retry:
		}
	}
}

// next returns the most urgent frame. Without room on the link, only replies, requests and FLASH go.
func (c *connection) next(ctx context.Context, roomForMail, roomForLeaf bool) (frame, bool) {
	l := c.link()
	for {
		f, id, ok := c.pick(l, roomForMail)
		if !ok && l != nil && !l.over() {
			return c.files.next(roomForLeaf)
		}
		if f.Kind != frameBundle {
			return f, ok
		}
		if unit, err := c.b.Agent.Load(ctx, id); err == nil { // otherwise the bundle has been removed meanwhile
			return frame{Kind: frameBundle, Data: unit.Append(nil)}, true
		}
	}
}

// pick returns the next reply, offer or wanted item. For a bundle it returns only the ID, so
// that the caller can load the bundle without holding the lock.
func (c *connection) pick(l *link, room bool) (f frame, id bundle.ID, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.replies) > 0 {
		f, c.replies = c.replies[0], c.replies[1:]
		return f, id, true
	}
	for lane := range lanes {
		// FLASH may need the statements, so it waits with them.
		if !room && (lane > laneFlash || len(c.unoffered[laneStatements])+len(c.wanted[laneStatements]) > 0) {
			break
		}
		if f = c.nextOffer(l, lane); f.Kind != 0 {
			return f, id, true
		}
		if f, id = c.nextWanted(l, lane); f.Kind != 0 {
			return f, id, true
		}
	}
	return f, id, false
}

// maySend reports whether an item still crosses under agreement l. Either may be nil.
func maySend(l *link, it *item) bool {
	return it != nil && l != nil && (!l.over() || slices.Equal(it.word, l.Parting) && it.word != nil)
}

// nextOffer returns an offer of a lane's next items, or a frame without a kind. The caller holds c.mu.
func (c *connection) nextOffer(l *link, lane int) (f frame) {
	for len(c.unoffered[lane]) > 0 && len(f.IDs) < maxIDs*len(bundle.ID{}) {
		id := c.unoffered[lane][0]
		if it := c.items[id]; maySend(l, it) {
			if f.Kind != 0 && f.Kind != it.offer {
				break
			}
			f.Kind = it.offer
			f.IDs = append(f.IDs, id[:]...)
		}
		c.unoffered[lane] = c.unoffered[lane][1:]
	}
	return f
}

// nextWanted returns a lane's next item to be sent, or a frame without a kind. The caller holds c.mu.
func (c *connection) nextWanted(l *link, lane int) (f frame, id bundle.ID) {
	for f.Kind == 0 && len(c.wanted[lane]) > 0 {
		id, c.wanted[lane] = c.wanted[lane][0], c.wanted[lane][1:]
		if it := c.items[id]; maySend(l, it) {
			it.queued, f.Kind = false, frameBundle
			if it.word != nil {
				f = frame{Kind: frameWord, Data: it.word}
			}
		}
	}
	return f, id
}

func (c *connection) read(ctx context.Context) error {
	for {
		f, n, err := readFrame(c.conn)
		if err != nil {
			return err
		}
		c.received.Add(uint64(n))
		if l := c.link(); l != nil && (!l.over() || f.Kind == frameWant || f.Kind == frameGot || f.Kind == frameWords) {
			c.handling.Store(true) // keep the writer from closing the connection before it has acknowledged the other side's termination of the agreement
			err = c.handleFrame(ctx, l, f)
			c.handling.Store(false)
		}
		c.wakeWriter()
		if err != nil && !errors.Is(err, errLater) {
			return err
		}
	}
}

func (c *connection) handleFrame(ctx context.Context, l *link, f frame) error {
	switch f.Kind {
	case frameWords, frameMail, frameHolds:
		return c.answer(l, f)
	case frameWant, frameGot:
		c.settle(l, f)
	case frameWord:
		w := federation.Word(f.Data)
		if !w.From(c.network, c.agreement) {
			return errFrame
		}
		if err := c.b.importWord(ctx, w); err != nil {
			return err
		}
		return c.reply(withIDs(frameGot, bundle.ID(w.ID())))
	case frameBundle:
		return c.takeBundle(ctx, f.Data)
	case framePurge:
		r, err := bundle.ParsePurgeRecord(f.Data)
		if err != nil || !r.Valid() {
			return errFrame
		}
		if c.forget(r.ID()) {
			defer c.b.Wake()
			return c.b.Agent.Purge(ctx, r)
		}
	case frameAsk, frameProof, frameLeaf, frameDone, frameMore:
		return c.files.handleFrame(ctx, f)
	}
	return nil
}

// answer replies to an offer with frameWant or frameGot for each item. It leaves out bundles
// for which there is no room, so that they are offered again.
func (c *connection) answer(l *link, offer frame) error {
	want := frame{Kind: frameWant}
	got := frame{Kind: frameGot}
	ids := offer.ids()
	var standings []mesh.Standing
	if offer.Kind != frameWords {
		standings = c.b.Agent.Standings(ids)
		if len(standings) != len(ids) {
			return context.Canceled // the agent has ended
		}
	}
	for i, id := range ids {
		switch {
		case offer.Kind == frameWords && (l.over() || c.b.Book.Has(federation.WordID(id))):
			got.IDs = append(got.IDs, id[:]...)
		case offer.Kind == frameWords, offer.Kind == frameMail && !standings[i].Settled() && c.imports.room():
			want.IDs = append(want.IDs, id[:]...)
		case offer.Kind == frameHolds, standings[i].Settled():
			got.IDs = append(got.IDs, id[:]...)
			if standings[i].State == mesh.StatePurged {
				c.tellPurge(id)
			}
		}
	}
	for _, f := range []frame{want, got} {
		if len(f.IDs) > 0 {
			if err := c.reply(f); err != nil {
				return err
			}
		}
	}
	return nil
}

// settle handles the other side's reply to an offer: it queues the items that are wanted, and
// marks those that are no longer needed.
func (c *connection) settle(l *link, f frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range f.ids() {
		switch it := c.items[id]; {
		case it == nil:
		case f.Kind == frameGot:
			it.settled = true
			if l.Parting != nil && slices.Equal(it.word, l.Parting) {
				c.endAcknowledged.Store(&c.agreement)
			}
		case !it.queued && it.offer != frameHolds:
			it.queued = true
			c.wanted[it.lane] = append(c.wanted[it.lane], id)
		}
	}
}

// takeBundle submits a received bundle to this network's mesh, and acknowledges it.
func (c *connection) takeBundle(ctx context.Context, raw []byte) error {
	unit, err := bundle.Parse(raw)
	if err != nil || !crosses(unit.Header.Kind) {
		return errFrame
	}
	// A note is a bundle that tells this gateway what to forward out of this network. Only this
	// network's nodes may send one, so the other gateway must not use a note's tag.
	if noteNetwork, _ := c.gateway.served.networkOf(unit.Header.Tag); !noteNetwork.IsZero() {
		return errFrame
	}
	id := unit.ID()
	c.add(id, &item{offer: frameHolds, lane: laneRoutine, settled: true}) // track the bundle before its recipient can purge it, so that the purge is forwarded
	if err := c.imports.take(ctx, unit); err != nil {
		c.forget(id)
		return err
	}
	if unit.Header.Kind == bundle.KindBlob {
		d, _ := blob.ParseDescriptor(unit.Payload)
		c.files.fetch(d)
	}
	return c.reply(withIDs(frameGot, id))
}

// offersFile reports whether a bundle offered on this connection refers to the file.
func (c *connection) offersFile(root blob.Root) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, it := range c.items {
		if it.file == root && !root.IsZero() {
			return true
		}
	}
	return false
}
