package archivefeed

import (
	"cmp"
	"context"
	"crypto/rand"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// sendCopies sends the messages of a page that the archive has requested. Without a request it
// sends, once, those whose own bundles no longer travel.
func (sn *sender) sendCopies(ctx context.Context, now time.Duration, s *stream, pg *page, r route, p pace) error {
	c := copier{sender: sn, stream: s, page: pg, near: r.near, now: now, asked: len(pg.requests) > 0, limit: p.copyBytes}
	if len(pg.Carriers) != pg.Count {
		pg.Carriers = make([]bundle.ID, pg.Count)
	}
	var failure error
	for i := 0; i < pg.Count && failure == nil; i++ {
		if !c.asked || pg.requested.has(i) {
			failure = c.add(ctx, i)
		}
	}
	if failure == nil {
		failure = c.flush(ctx)
	}
	if !c.sent && !c.asked {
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
	now    time.Duration
	asked  bool
	limit  int

	copies  [][]byte
	indexes []int
	size    int
	sent    bool
}

// due reports whether to send a copy, given the bundle of its last copy and that of the original.
func (c *copier) due(last, original bundle.ID) bool {
	if c.asked {
		return !c.mailbox.holds(last)
	}
	return last.IsZero() && !c.mailbox.holds(original)
}

func (c *copier) add(ctx context.Context, i int) error {
	r, b, ok, err := c.ledger.entry(c.stream, c.page.First+uint32(i))
	if !ok {
		return err
	}
	b.Hop = b.Hop.Older(max(0, c.now-r.At))
	if r.File != nil && c.due(c.page.Files[i].ID, r.FileBundle) {
		if err := c.announceFile(ctx, i, r, b.Header.Lifetime-b.Hop.AgeDuration()); err != nil {
			return err
		}
	}
	if !c.due(c.page.Carriers[i], b.ID()) {
		return nil
	}
	const cborHead = 3
	encoded := b.Append(nil)
	if c.size+len(encoded)+cborHead > c.limit {
		if err := c.flush(ctx); err != nil {
			return err
		}
	}
	c.copies = append(c.copies, encoded)
	c.indexes = append(c.indexes, i)
	c.size += len(encoded) + cborHead
	return nil
}

func (c *copier) flush(ctx context.Context) error {
	if len(c.copies) == 0 {
		return nil
	}
	b, err := c.stream.keys.toArchive.seal(note{Copies: c.copies}, c.d.MaxLife)
	if err != nil {
		return err
	}
	if err := c.mailbox.submit(ctx, b, c.near); err != nil {
		return err
	}
	id := b.ID()
	for _, i := range c.indexes {
		c.page.Carriers[i] = id
	}
	c.copies = nil
	c.indexes = nil
	c.size = 0
	c.sent = true
	return nil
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
