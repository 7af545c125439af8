package reach

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/node/internal/admin/status"
	"outrider/store"
)

// bucketContacts is the store bucket of the contact history: which peers were linked during the
// last day, and when. The key is the start time in Unix ms, then the peer's ID. It is not
// encrypted. Beyond the stored list of peers, it reveals only the times, and entries are
// deleted after a day.
const bucketContacts = "contacts"

const (
	maxContacts      = 1000                // in the history; the oldest are dropped first
	contactMergeGap  = time.Minute         // a shorter interruption continues the same contact
	contactSaveDelay = 2 * time.Second     // delay that batches changes before a write
	contactRefresh   = time.Minute         // open contacts are rewritten this often, which bounds the loss in a crash
	contactsKept     = status.ContactsKept // after their end
)

// contacts tracks the state and byte counts of each peer's link since the node started. It also
// keeps a persistent history of the last day's contacts, the periods in which a peer was
// linked.
type contacts struct {
	store *store.Store // nil: in memory only
	now   func() time.Time
	log   *slog.Logger
	kick  chan struct{} // signals unsaved changes

	erasureTime func() time.Time // Member.ErasureTime
	started     time.Time        // monotonic

	mu      sync.Mutex
	byID    map[identity.NodeID]*peerLink
	entries []*historyEntry // sorted by start
	deleted []string        // store keys to delete
	dirty   bool
}

// A peerLink is the current state of the link with one peer.
type peerLink struct {
	link  status.Link
	count func() (tx, rx uint64) // byte counters of the open link; nil if there is none
	tx    uint64                 // totals of the links that have ended
	rx    uint64
	entry *historyEntry // the current contact; nil while the link is down

	channel string // the interface on whose broadcast channel the peer is a neighbour, if any
}

// A historyEntry is one contact in the history.
type historyEntry struct {
	peer  identity.NodeID
	start time.Time
	rec   historyRecord
	count func() (tx, rx uint64) // counters of the open link, not yet included in rec
	dirty bool

	ended time.Time // monotonic; zero if the contact ended in an earlier run
}

// A historyRecord is the stored form of a historyEntry. Times are Unix ms.
type historyRecord struct {
	Class string `cbor:"1,keyasint,omitempty"`
	End   int64  `cbor:"2,keyasint,omitempty"` // 0 while the contact lasts
	Seen  int64  `cbor:"3,keyasint"`           // when the record was written
	Tx    uint64 `cbor:"4,keyasint,omitempty"`
	Rx    uint64 `cbor:"5,keyasint,omitempty"`
	Times int    `cbor:"6,keyasint"` // number of links during the contact
}

func newContacts(s *store.Store, now func() time.Time, log *slog.Logger) *contacts {
	return &contacts{store: s, now: now, erasureTime: now, started: time.Now(), log: log, kick: make(chan struct{}, 1), byID: map[identity.NodeID]*peerLink{}}
}

func historyKey(peer identity.NodeID, start time.Time) string {
	return string(binary.BigEndian.AppendUint64(nil, uint64(start.UnixMilli()))) + string(peer[:])
}

// parseHistoryEntry decodes one key and value of bucketContacts.
func parseHistoryEntry(key string, value []byte) (*historyEntry, error) {
	var peer identity.NodeID
	if len(key) != 8+len(peer) {
		return nil, errors.New("node: contact: the key has the wrong length")
	}
	copy(peer[:], key[8:])
	n := &historyEntry{peer: peer, start: time.UnixMilli(int64(binary.BigEndian.Uint64([]byte(key))))}
	if err := identity.UnmarshalOpen(value, &n.rec); err != nil {
		return nil, fmt.Errorf("node: contact: %w", err)
	}
	return n, nil
}

// load reads the history of earlier runs. Unreadable entries are logged and do not prevent the
// start. A contact that was open when the node died is taken to have ended when it was last
// written.
func (c *contacts) load() {
	if c.store == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for kv, err := range c.store.List(bucketContacts, "") {
		if err != nil {
			c.log.Warn("the contact history is partly unreadable", "err", err)
			break
		}
		n, err := parseHistoryEntry(kv.Key, kv.Value)
		if err != nil { // of another version, or damaged
			c.deleted = append(c.deleted, kv.Key)
			c.log.Warn("an entry of the contact history is unreadable", "err", err)
			continue
		}
		if n.rec.End == 0 {
			n.rec.End, n.dirty = n.rec.Seen, true
		}
		c.entries = append(c.entries, n)
	}
	c.prune()
	c.dirty = true
}

func (c *contacts) linkFor(peer identity.NodeID) *peerLink {
	if c.byID[peer] == nil {
		c.byID[peer] = &peerLink{link: status.Link{Peer: peer}}
	}
	return c.byID[peer]
}

// opened records a new link. count returns the link's byte counters.
func (c *contacts) opened(peer identity.NodeID, addr, class string, count func() (tx, rx uint64)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open(peer, addr, class, count)
}

func (c *contacts) open(peer identity.NodeID, addr, class string, count func() (tx, rx uint64)) {
	k := c.linkFor(peer)
	k.link.Addr = addr
	k.link.Class = class
	k.link.Up = true
	k.link.Since = time.Now()
	k.count = count
	k.entry = c.resumeOrStart(peer, class)
	k.entry.count = count
	c.markDirty(k.entry)
}

// resumeOrStart returns the history entry for a new link: the peer's last one if that is open
// or ended less than contactMergeGap ago, otherwise a new one.
func (c *contacts) resumeOrStart(peer identity.NodeID, class string) *historyEntry {
	now := c.now()
	for _, n := range slices.Backward(c.entries) {
		if n.peer != peer {
			continue
		}
		if n.rec.End > 0 && now.Sub(time.UnixMilli(n.rec.End)) >= contactMergeGap {
			break
		}
		n.absorbCounters()
		n.rec.Class = class
		n.rec.End = 0
		n.rec.Times = n.rec.Times + 1
		return n
	}
	n := &historyEntry{peer: peer, start: time.UnixMilli(now.UnixMilli()), rec: historyRecord{Class: class, Times: 1}}
	c.entries = append(c.entries, n)
	return n
}

// closed records the end of a link. A peer that is also on a broadcast channel stays in contact.
func (c *contacts) closed(peer identity.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.linkFor(peer)
	c.end(k)
	if k.channel != "" {
		c.open(peer, k.channel, cla.Radio.String(), nil)
	}
}

// onChannels sets the neighbours on broadcast channels, each with its interface, and returns
// the peers whose contact began or ended as a result. A unicast link to a peer takes
// precedence.
func (c *contacts) onChannels(peers map[identity.NodeID]string) (changed []identity.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for peer := range peers {
		c.linkFor(peer)
	}
	for peer, k := range c.byID {
		k.channel = peers[peer]
		if k.count != nil || k.link.Up == (k.channel != "") {
			continue
		}
		changed = append(changed, peer)
		if k.link.Up {
			c.end(k)
		} else {
			c.open(peer, k.channel, cla.Radio.String(), nil)
		}
	}
	return changed
}

func (c *contacts) end(k *peerLink) {
	if k.count != nil {
		tx, rx := k.count()
		k.tx = k.tx + tx
		k.rx = k.rx + rx
		k.count = nil
	}
	k.link.Up = false
	k.link.Since = time.Now()
	k.link.LastHeard = time.Now()
	if k.entry != nil {
		k.entry.absorbCounters()
		k.entry.rec.End = c.now().UnixMilli()
		k.entry.ended = time.Now()
		c.markDirty(k.entry)
		k.entry = nil
	}
}

// absorbCounters adds the byte counts of an ended link to the record.
func (n *historyEntry) absorbCounters() {
	if n.count != nil {
		n.rec.Tx, n.rec.Rx = n.carried()
		n.count = nil
	}
}

func (n *historyEntry) carried() (tx, rx uint64) {
	if n.count == nil {
		return n.rec.Tx, n.rec.Rx
	}
	tx, rx = n.count()
	return n.rec.Tx + tx, n.rec.Rx + rx
}

// markDirty schedules a history entry to be written. The caller holds mu.
func (c *contacts) markDirty(n *historyEntry) {
	n.dirty, c.dirty = true, true
	select {
	case c.kick <- struct{}{}:
	default:
	}
}

// prune drops ended contacts that are too old or exceed maxContacts. The caller holds mu.
func (c *contacts) prune() {
	oldest, extra := c.erasureTime().Add(-contactsKept).UnixMilli(), len(c.entries)-maxContacts
	c.entries = slices.DeleteFunc(c.entries, func(n *historyEntry) bool {
		expired := time.Since(n.ended) > contactsKept
		if n.ended.IsZero() {
			expired = n.rec.End < oldest || time.Since(c.started) > contactsKept
		}
		if n.rec.End == 0 || !expired && extra <= 0 {
			return false
		}
		extra--
		c.deleted = append(c.deleted, historyKey(n.peer, n.start))
		c.dirty = true
		return true
	})
}

// run writes the history until ctx ends, and then once more.
func (c *contacts) run(ctx context.Context) error {
	refresh := time.NewTicker(contactRefresh)
	defer refresh.Stop()
	wait := time.NewTimer(contactSaveDelay)
	defer wait.Stop()
	for {
		select {
		case <-c.kick:
			wait.Reset(contactSaveDelay)
			continue
		case <-wait.C:
		case <-refresh.C:
			c.markOpenDirty()
		case <-ctx.Done():
			c.markOpenDirty()
			c.save(context.WithoutCancel(ctx))
			return nil
		}
		c.save(ctx)
	}
}

// markOpenDirty marks the open contacts to be rewritten with their current byte counts.
func (c *contacts) markOpenDirty() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, n := range c.entries {
		if n.rec.End == 0 {
			n.dirty, c.dirty = true, true
		}
	}
	c.prune()
}

// save writes the changed entries. A failure is only logged, and the entries are written with
// the next change.
func (c *contacts) save(ctx context.Context) {
	ops, written, err := c.pending()
	if err == nil && len(ops) > 0 && c.store != nil {
		err = c.store.Stage(ctx, ops...) // shares the sync of the other periodic saves
	}
	if err == nil {
		return
	}
	c.log.Warn("contacts not written", "err", err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dirty = true
	for _, n := range written {
		n.dirty = true
	}
	for _, op := range ops {
		if deletion, ok := op.(store.DeleteKV); ok {
			c.deleted = append(c.deleted, deletion.Key)
		}
	}
}

// pending returns the store operations for all unsaved changes, and marks the entries as saved.
func (c *contacts) pending() (ops []store.Op, written []*historyEntry, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.dirty {
		return nil, nil, nil
	}
	c.prune()
	for _, key := range c.deleted {
		ops = append(ops, store.DeleteKV{Bucket: bucketContacts, Key: key})
	}
	for _, n := range c.entries {
		if !n.dirty {
			continue
		}
		rec := n.rec
		rec.Seen = c.now().UnixMilli()
		rec.Tx, rec.Rx = n.carried()
		b, err := identity.Marshal(rec)
		if err != nil {
			return nil, nil, fmt.Errorf("node: contact: %w", err)
		}
		n.dirty = false
		written = append(written, n)
		ops = append(ops, store.PutKV{Bucket: bucketContacts, Key: historyKey(n.peer, n.start), Value: b})
	}
	c.deleted, c.dirty = nil, false
	return ops, written, nil
}

// history lists the contacts of the last day, the newest first.
func (c *contacts) history() []status.Contact {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.prune()
	out := make([]status.Contact, 0, len(c.entries))
	for _, n := range c.entries {
		k := status.Contact{Peer: n.peer, Class: n.rec.Class, Start: n.start, Times: n.rec.Times}
		k.TxBytes, k.RxBytes = n.carried()
		if n.rec.End > 0 {
			k.End = time.UnixMilli(n.rec.End)
		}
		out = append(out, k)
	}
	slices.SortStableFunc(out, func(a, b status.Contact) int { return cmp.Or(b.Start.Compare(a.Start), a.Peer.Compare(b.Peer)) })
	return out
}

// list returns the link status of every peer met since the node started.
func (c *contacts) list() []status.Link {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]status.Link, 0, len(c.byID))
	for _, k := range c.byID {
		out = append(out, k.snapshot())
	}
	slices.SortFunc(out, func(a, b status.Link) int { return a.Peer.Compare(b.Peer) })
	return out
}

// linkStatus returns the status of the link with peer, and whether there has been one since the
// node started.
func (c *contacts) linkStatus(peer identity.NodeID) (status.Link, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.byID[peer]; k != nil {
		return k.snapshot(), true
	}
	return status.Link{Peer: peer}, false
}

// snapshot returns the link's status with its current byte counts.
func (k *peerLink) snapshot() status.Link {
	l := k.link
	l.TxBytes, l.RxBytes = k.tx, k.rx
	if k.channel != "" {
		l.LastHeard = time.Now()
	}
	if k.count != nil {
		tx, rx := k.count()
		l.TxBytes = l.TxBytes + tx
		l.RxBytes = l.RxBytes + rx
		l.LastHeard = time.Now()
	}
	return l
}
