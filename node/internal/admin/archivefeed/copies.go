package archivefeed

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
)

// A selection says which messages of a page are copied.
type selection int

const (
	requested selection = iota // those that the archive asks for, unless a copy still travels
	unsent                     // those that were never copied
	purged                     // those of unsent that cannot reach the archive in their own bundles
	withheld                   // those of unsent that may have waited for a prekey when the archive asked
)

// cborHead is the most bytes that precede a byte string in a note.
const cborHead = 3

// sendCopies sends some messages of a page.
func (sn *sender) sendCopies(ctx context.Context, now time.Duration, s *stream, pg *page, r route, which selection) error {
	c := copier{sender: sn, stream: s, page: pg, near: r.near, now: now, which: which, described: map[string]bool{}}
	c.prekey = prekey.Choose(r.prekeys, sn.d.Now(), sn.d.MaxLife, !sn.d.People.RefusesWithoutArchive())
	c.plain = batch{carriers: &pg.Carriers, limit: sn.pace(r).copyBytes}
	c.keyed = batch{carriers: &pg.KeyCarriers, limit: c.plain.limit}
	if c.prekey != nil { // on any radio, as many as possible share the prekey's overhead
		c.keyed.limit = onLinks.copyBytes - envelope.PrekeyOverhead
	}
	var failure error
	for i := 0; i < pg.Count && failure == nil; i++ {
		if which != requested || pg.requested.Missing.has(i) {
			failure = c.add(ctx, i)
		}
	}
	if failure == nil {
		failure = cmp.Or(c.submit(ctx, &c.plain), c.submit(ctx, &c.keyed))
	}
	if !c.sent && which != requested {
		return failure
	}
	return cmp.Or(failure, sn.d.Store.Commit(ctx, put(pageKey(s.device, pg.id), pg.pageRecord)))
}

// A copier packs the copies of one page into notes.
type copier struct {
	*sender
	stream *stream
	page   *page
	near   []identity.NodeID
	prekey *identity.PrekeyBundle // of the archive; nil while it is absent
	now    time.Duration
	which  selection

	plain, keyed batch
	described    map[string]bool // the descriptions that were added
	sent         bool
}

// A batch is the next note with copies of one kind.
type batch struct {
	carriers *[]bundle.ID // the page's, for this kind
	limit    int          // of size, unless one item alone is larger

	keyedCopies
	indexes []int // of the copies, in the page
	size    int
}

// carrier returns the last note of this kind with a message's copy, zero if there was none.
func (b *batch) carrier(i int) bundle.ID {
	if i >= len(*b.carriers) {
		return bundle.ID{}
	}
	return (*b.carriers)[i]
}

// due reports whether to send a copy, given the bundle of its last copy and that of the original.
func (c *copier) due(r entryRecord, last, original bundle.ID) bool {
	switch {
	case c.which == requested:
		return !c.mailbox.holds(last)
	case c.which == withheld && !r.Absent:
		return false
	case c.which == purged && !r.Absent && c.mailbox.holds(original):
		return false
	}
	return last.IsZero()
}

func (c *copier) add(ctx context.Context, i int) error {
	r, b, ok, err := c.ledger.entry(c.stream, c.page.First+uint32(i))
	if !ok {
		return err
	}
	b.Hop = b.Hop.Older(max(0, c.now-r.At))
	if r.File != nil && c.due(r, c.page.Files[i].ID, r.FileBundle) {
		if err := c.announceFile(ctx, i, r, b.Header.Lifetime-b.Hop.AgeDuration()); err != nil {
			return err
		}
	}
	unopened := c.page.requested.Unopened.has(i)
	if needsKey := r.Absent || unopened; !needsKey || r.Key == nil {
		if !c.due(r, c.plain.carrier(i), b.ID()) {
			return nil
		}
		return c.addCopy(ctx, &c.plain, i, b.Append(nil), nil)
	}
	if c.prekey == nil && c.d.People.RefusesWithoutArchive() {
		return nil // such a network sends nothing that a long-lived key opens
	}
	due := c.due(r, c.keyed.carrier(i), b.ID())
	if due || unopened { // a copy that still travels may be waiting for a lost description
		err = c.addDescription(ctx, r)
	}
	if !due || err != nil {
		return err
	}
	return c.addCopy(ctx, &c.keyed, i, b.Append(nil), r.Key)
}

func (c *copier) addCopy(ctx context.Context, to *batch, i int, message, key []byte) error {
	if err := c.makeRoom(ctx, to, message, key); err != nil {
		return err
	}
	to.Copies = append(to.Copies, message)
	to.Keys = append(to.Keys, key)
	to.indexes = append(to.indexes, i)
	return nil
}

func (c *copier) addDescription(ctx context.Context, r entryRecord) error {
	if c.described[string(r.Description)] {
		return nil
	}
	c.described[string(r.Description)] = true
	sealed := c.ledger.description(r)
	if sealed == nil {
		return nil
	}
	if err := c.makeRoom(ctx, &c.keyed, sealed); err != nil {
		return err
	}
	c.keyed.Descriptions = append(c.keyed.Descriptions, sealed)
	return nil
}

// makeRoom reserves space in a batch, after submitting it if it is too full.
func (c *copier) makeRoom(ctx context.Context, b *batch, items ...[]byte) error {
	size := 0
	for _, item := range items {
		size += len(item) + cborHead
	}
	if b.size+size > b.limit {
		if err := c.submit(ctx, b); err != nil {
			return err
		}
	}
	b.size += size
	return nil
}

// submit sends a batch and empties it.
func (c *copier) submit(ctx context.Context, b *batch) error {
	if b.size == 0 {
		return nil
	}
	n, err := c.noteOf(b)
	if err != nil {
		return err
	}
	carrier, err := c.stream.keys.toArchive.seal(n, c.d.MaxLife)
	if err != nil {
		return err
	}
	if err := c.mailbox.submit(ctx, carrier, c.near); err != nil {
		return err
	}
	if len(*b.carriers) != c.page.Count {
		*b.carriers = make([]bundle.ID, c.page.Count)
	}
	id := carrier.ID()
	for _, i := range b.indexes {
		(*b.carriers)[i] = id
	}
	*b = batch{carriers: b.carriers, limit: b.limit}
	c.sent = true
	return nil
}

// noteOf puts spare keys under the archive's prekey if there is one, so that recorded traffic keeps
// its forward secrecy and its post-quantum protection.
func (c *copier) noteOf(b *batch) (note, error) {
	if b == &c.plain {
		return note{Copies: b.Copies}, nil
	}
	n := note{Keyed: &b.keyedCopies}
	if c.prekey == nil {
		return n, nil
	}
	plain, err := identity.Marshal(n)
	if err != nil {
		return note{}, err
	}
	sealed, err := envelope.SealToPrekey(c.d.Network, *c.prekey, plain)
	return note{Sealed: sealed}, err
}

// announceFile makes a file's chunks travel to the archive. They are here for as long as its message lives.
func (c *copier) announceFile(ctx context.Context, i int, r entryRecord, left time.Duration) error {
	if left <= 0 {
		return nil
	}
	var key bundle.PurgeKey
	rand.Read(key[:])
	b, err := c.stream.keys.toArchive.bundle(bundle.KindBlob, r.File, key, left)
	if err != nil {
		return err
	}
	if err := c.mailbox.submit(ctx, b, c.near); err != nil {
		return err
	}
	if c.page.Files == nil {
		c.page.Files = map[int]fileCopy{}
	}
	c.page.Files[i], c.sent = fileCopy{ID: b.ID(), Key: key}, true
	return nil
}
