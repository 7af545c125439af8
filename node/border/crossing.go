package border

import (
	"context"
	"errors"
	"fmt"
	"io"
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
	"outrider/offline/federation"
	"outrider/store"
)

const (
	// pingEvery is also how soon what was put off is offered again.
	pingEvery = 15 * time.Second
	// maxReplies bounds what a border that reads nothing can make this one hold.
	maxReplies = 32768
)

// A crossing is one connection of two borders. It keeps nothing that the next one needs:
// each side offers what its store holds, and the other says what it lacks.
type crossing struct {
	*gate
	conn      io.ReadWriteCloser
	agreement federation.Sum
	wake      chan struct{} // 1 deep: there is something to write
	files     *files
	hearing   atomic.Bool // a frame is being taken

	mu      sync.Mutex
	items   map[bundle.ID]*item
	fresh   []bundle.ID    // to be offered
	wanted  [5][]bundle.ID // to be sent: words, then bundles from FLASH down
	replies []frame
}

// An item is a word or a bundle that both sides may have.
type item struct {
	offer   uint8 // the kind of frame that offers it
	word    federation.Word
	lane    int
	file    blob.Root
	settled bool // the other side needs it no more
	queued  bool // in wanted
}

func newCrossing(g *gate, conn io.ReadWriteCloser, agreement federation.Sum) *crossing {
	c := &crossing{gate: g, conn: conn, agreement: agreement, wake: make(chan struct{}, 1), items: map[bundle.ID]*item{}}
	c.files = newFiles(c)
	return c
}

// link returns the agreement while this crossing is of it, and there is something to say under it.
func (c *crossing) link() *link {
	if l := c.b.view().with(c.network); l != nil && l.Sum() == c.agreement && c.open(l) {
		return l
	}
	return nil
}

func (c *crossing) run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	defer context.AfterFunc(ctx, func() { c.conn.Close() })()
	g.Go(func() error { return c.read(ctx) })
	g.Go(func() error { return c.write(ctx) })
	g.Go(func() error { return c.keep(ctx) })
	return g.Wait()
}

func (c *crossing) poke() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// keep finds what there is to offer.
func (c *crossing) keep(ctx context.Context) error {
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	for begun := false; ; begun = true {
		v := c.b.view()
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
		c.poke()
		for changed := false; !changed; {
			select {
			case <-ctx.Done():
				return nil
			case <-v.roster:
				changed = true
			case <-v.rules:
				changed = true
			case <-tick.C:
				if err := c.again(ctx); err != nil {
					return err
				}
			}
		}
		sleep(ctx, 3*gather)
	}
}

func (c *crossing) offerWords(l *link) error {
	words, err := c.post.exports.words(l)
	now := map[bundle.ID]bool{}
	for _, w := range words {
		id := bundle.ID(w.ID())
		now[id] = true
		c.add(id, &item{offer: frameWords, word: w})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.items, func(id bundle.ID, it *item) bool { return it.word != nil && !now[id] })
	return err
}

func (c *crossing) offerHeld(ctx context.Context) error {
	if err := c.imports.prune(ctx); err != nil {
		return err
	}
	for id, v := range c.imports.list() {
		c.add(id, &item{offer: frameHolds})
		c.files.fetch(v.file)
	}
	for _, tag := range c.post.served.of(c.network) {
		if err := c.offerTag(tag); err != nil {
			return err
		}
	}
	return nil
}

func (c *crossing) offerTag(tag identity.Tag) error {
	for r, err := range c.b.Store.Bundles(store.Query{Index: store.ByTag, Tag: tag}) {
		if err != nil {
			return err
		}
		c.offerRecord(r)
	}
	return nil
}

// crosses tells the kinds of bundle that go from one network to another.
func crosses(k bundle.Kind) bool {
	return k == bundle.KindMessage || k == bundle.KindEpoch || k == bundle.KindBlob
}

func (c *crossing) offerRecord(r store.Record) {
	h, err := bundle.ParseHeader(r.Header)
	if err != nil || !crosses(h.Kind) {
		return
	}
	it := &item{offer: frameMail, lane: 1 + int(bundle.Flash-min(h.Precedence, bundle.Flash))}
	if h.Kind == bundle.KindBlob {
		payload, _ := c.b.Store.Payload(r.ID)
		d, _ := blob.ParseDescriptor(payload) // without one, no leaf is given for it
		it.file = d.Root
	}
	c.add(r.ID, it)
}

func (c *crossing) add(id bundle.ID, it *item) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.items[id] == nil {
		c.items[id] = it
		if !it.settled {
			c.fresh = append(c.fresh, id)
			c.poke()
		}
	}
}

// again offers what the other side has put off, and forgets what has ended here.
func (c *crossing) again(ctx context.Context) error {
	var held []bundle.ID
	c.mu.Lock()
	idle := len(c.fresh) == 0
	for id, it := range c.items {
		if idle && !it.settled && !it.queued {
			c.fresh = append(c.fresh, id)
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
	c.files.again()
	return errors.Join(c.reply(frame{Kind: framePing}), c.imports.prune(ctx))
}

// gone tells the other side of the purge that has ended a bundle, if one has.
func (c *crossing) gone(id bundle.ID) {
	if c.forget(id) {
		c.tellPurge(id)
	}
}

func (c *crossing) forget(id bundle.ID) (known bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if known = c.items[id] != nil && c.items[id].word == nil; known {
		delete(c.items, id)
	}
	return known
}

func (c *crossing) tellPurge(id bundle.ID) {
	if p, err := c.b.Store.Purge(id); err == nil && c.reply(frame{Kind: framePurge, Data: p.Record.Append(nil)}) != nil {
		c.conn.Close() // the next crossing tells it
	}
}

func (c *crossing) reply(f frame) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.replies) >= maxReplies {
		return fmt.Errorf("it does not read: %w", errFrame)
	}
	c.replies = append(c.replies, f)
	c.poke()
	return nil
}

var errOver = errors.New("the agreement is over")

// write never waits for the reader, nor that for it: two full pipes would hold both borders.
func (c *crossing) write(ctx context.Context) error {
	for {
		f, ok := c.next(ctx)
		if ok {
			n, err := f.writeTo(c.conn)
			if c.sent.Add(uint64(n)); err != nil {
				return err
			}
			continue
		}
		if c.link() == nil && !c.hearing.Load() {
			return errOver
		}
		select {
		case <-ctx.Done():
			return nil
		case <-c.wake:
		}
	}
}

// next returns the most urgent frame.
func (c *crossing) next(ctx context.Context) (frame, bool) {
	l := c.link()
	for {
		f, id, ok := c.pick(l)
		if !ok && l != nil && !l.over() {
			return c.files.next()
		}
		if f.Kind != frameBundle {
			return f, ok
		}
		if unit, err := c.b.Agent.Load(ctx, id); err == nil { // else it has ended meanwhile
			return frame{Kind: frameBundle, Data: unit.Append(nil)}, true
		}
	}
}

// pick leaves it to next to load a bundle.
func (c *crossing) pick(l *link) (f frame, id bundle.ID, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.replies) > 0 {
		f, c.replies = c.replies[0], c.replies[1:]
		return f, id, true
	}
	goes := func(it *item) bool {
		return it != nil && l != nil && (!l.over() || slices.Equal(it.word, l.Parting) && it.word != nil)
	}
	for len(c.fresh) > 0 && len(f.IDs) < maxIDs*len(id) {
		if it := c.items[c.fresh[0]]; goes(it) {
			if f.Kind != 0 && f.Kind != it.offer {
				break
			}
			f.Kind, f.IDs = it.offer, append(f.IDs, c.fresh[0][:]...)
		}
		c.fresh = c.fresh[1:]
	}
	for lane := 0; f.Kind == 0 && lane < len(c.wanted); {
		if len(c.wanted[lane]) == 0 {
			lane++
			continue
		}
		id, c.wanted[lane] = c.wanted[lane][0], c.wanted[lane][1:]
		if it := c.items[id]; goes(it) {
			if it.queued, f.Kind = false, frameBundle; it.word != nil {
				f = frame{Kind: frameWord, Data: it.word}
			}
		}
	}
	return f, id, f.Kind != 0
}

func (c *crossing) read(ctx context.Context) error {
	for {
		f, n, err := readFrame(c.conn)
		if err != nil {
			return err
		}
		c.received.Add(uint64(n))
		if l := c.link(); l != nil && (!l.over() || f.Kind == frameWant || f.Kind == frameGot || f.Kind == frameWords) {
			c.hearing.Store(true) // a parting is answered before the crossing ends
			err = c.take(ctx, l, f)
			c.hearing.Store(false)
		}
		c.poke()
		if err != nil && !errors.Is(err, errLater) {
			return err
		}
	}
}

func (c *crossing) take(ctx context.Context, l *link, f frame) error {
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
		if err := c.b.hear(ctx, w); err != nil {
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
		return c.files.take(ctx, f)
	}
	return nil
}

// answer says of each thing offered whether it is wanted. Of what finds no room it says nothing.
func (c *crossing) answer(l *link, offer frame) error {
	want, got, ids := frame{Kind: frameWant}, frame{Kind: frameGot}, offer.ids()
	var standings []mesh.Standing
	if offer.Kind != frameWords {
		if standings = c.b.Agent.Standings(ids); len(standings) != len(ids) {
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

func (c *crossing) settle(l *link, f frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range f.ids() {
		switch it := c.items[id]; {
		case it == nil:
		case f.Kind == frameGot:
			if it.settled = true; l.Parting != nil && slices.Equal(it.word, l.Parting) {
				c.told.Store(&c.agreement)
			}
		case !it.queued && it.offer != frameHolds:
			it.queued, c.wanted[it.lane] = true, append(c.wanted[it.lane], id)
		}
	}
}

func (c *crossing) takeBundle(ctx context.Context, raw []byte) error {
	unit, err := bundle.Parse(raw)
	if err != nil || !crosses(unit.Header.Kind) {
		return errFrame
	}
	if notes, _ := c.post.served.whose(unit.Header.Tag); !notes.IsZero() { // what leaves a network is its own people's to say
		return errFrame
	}
	id := unit.ID()
	c.add(id, &item{offer: frameHolds, settled: true}) // before its reader can purge it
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

// gives tells whether a bundle that goes across names a file.
func (c *crossing) gives(root blob.Root) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, it := range c.items {
		if it.file == root && !root.IsZero() {
			return true
		}
	}
	return false
}
