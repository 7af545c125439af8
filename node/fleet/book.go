package fleet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/store/keep"
)

// maxOrders bounds those of one kind for single nodes: who may only ask keeps no other
// order out.
const maxOrders = 2000

var (
	errEarly    = errors.New("its node is not known yet")
	errNotValid = errors.New("its admin is no longer authorised")
)

// A slot holds the one order that counts.
type slot struct {
	kind note.Kind
	node string // empty: all
}

func slotOf(kind note.Kind, node []byte) slot { return slot{kind, string(node)} }

// slotFor gives each request for a receipt a slot of its own, and each admin's signatures.
func slotFor(o note.Order) slot {
	if o.Confirms() {
		return slotOf(o.Kind, o.ID())
	}
	if o.Kind == note.Approve || o.Kind == note.Waive {
		return slotOf(o.Kind, o.Signer.Key[:])
	}
	return slotOf(o.Kind, o.Node)
}

// heard is a node's newest report, and when it was made by our clock.
type heard struct {
	note.Report
	at time.Time
}

// A book has the newest order of each slot and the newest report of each node.
type book struct {
	orders  map[slot]note.Order
	reports map[identity.NodeID]heard
	cards   map[identity.NodeID]wire.ReportedCard // in memory only
	links   []Link                                // made here, newest first

	ordersChanged, reportsChanged bool
	reportsSaved                  time.Time
}

// trusted reports whether an order's admin has a say today.
func (k *Desk) trusted(o note.Order) bool {
	return !k.removed(o) && o.Signer.CheckTime(k.d.Clock) == nil
}

func (k *Desk) removed(o note.Order) bool {
	return k.d.Roster.KeyRevoked(o.Signer.Key) || k.d.Roster.Removed(o.Signer)
}

// holdsSlot reports whether only a higher number replaces an order. A requirement always
// does, or a replay of an older, waived one would end it.
func (k *Desk) holdsSlot(o note.Order) bool { return o.Kind == note.Require || k.trusted(o) }

// order returns the order of a slot if it is to be followed. The lock is held.
func (k *Desk) order(kind note.Kind, node []byte) (note.Order, bool) {
	o, ok := k.book.orders[slotOf(kind, node)]
	switch {
	case !ok:
	case kind == note.Name: // a name stays when its giver goes
		return o, true
	case k.trusted(o) && !k.stale(o):
		return o, true
	}
	return note.Order{}, false
}

// stale reports whether it is too late to begin with an order. A package has no end:
// it does nothing without a word.
func (k *Desk) stale(o note.Order) bool {
	return o.Kind != note.Package && k.d.Clock.Trusted() && k.d.Clock.Now().After(time.Unix(o.Made, 0).Add(k.orderLife()))
}

func (k *Desk) takeOrder(raw []byte) error {
	o, err := note.ReadOrder(k.d.Roster.Root(), raw)
	if err != nil {
		return err
	}
	if lasting := o.Kind == note.Require || o.Kind == note.Waive; k.removed(o) || !lasting && !k.trusted(o) {
		return errNotValid
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	at := slotFor(o)
	old, known := k.book.orders[at]
	if known && k.holdsSlot(old) && !o.Outranks(old) || !known && at.node != "" && !k.room(o.Kind) {
		return nil
	}
	k.book.orders[at], k.book.ordersChanged = o, true
	k.lookSoon()
	return nil
}

// room reports whether there is room for an order of a kind, after those of removed
// admins have gone. The lock is held.
func (k *Desk) room(kind note.Kind) bool {
	var held []slot
	for at := range k.book.orders {
		if at.kind == kind {
			held = append(held, at)
		}
	}
	if len(held) < maxOrders {
		return true
	}
	for _, at := range held {
		if o := k.book.orders[at]; !k.trusted(o) || kind != note.Name && k.stale(o) {
			delete(k.book.orders, at)
			return true
		}
	}
	return false
}

func (k *Desk) takeReport(raw []byte, at time.Time) error {
	r, err := note.ReadReport(k.d.Roster.Root().ID(), raw)
	if err != nil {
		return err
	}
	if r.Node != k.self && !k.d.Roster.HeardOfNode(r.Node) {
		return errEarly
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.takeCard(r, at)
	if r.Number > k.book.reports[r.Node].Number {
		k.book.reports[r.Node], k.book.reportsChanged = heard{r, at}, true
		k.lookSoon()
	}
	return nil
}

// The book lies in four files, each sealed under a key of this node: entries, each
// after its length as a varint.
const (
	ordersFile  = "orders"
	reportsFile = "reports" // each after its time; on an admin's board only
	saidFile    = "said"
	linksFile   = "links"
)

func (k *Desk) fileKey() [32]byte {
	return identity.Derive(k.d.Home.Key().Seed(), identity.LabelFleetBook)
}

func (k *Desk) writeFile(name string, entries ...[]byte) error {
	var plain []byte
	for _, e := range entries {
		plain = append(binary.AppendUvarint(plain, uint64(len(e))), e...)
	}
	if err := boot.MakeFolder(k.d.Home.Place()); err != nil {
		return err
	}
	return keep.Write(k.d.Home.Place(boot.Folder, name), identity.Seal(k.fileKey(), plain, []byte(name)))
}

// readFile returns nothing of a file that is lost: the mesh has what is recent.
func (k *Desk) readFile(name string) [][]byte {
	open := func(raw []byte) ([]byte, error) { return identity.Open(k.fileKey(), raw, []byte(name)) }
	raw, _, err := keep.Read(k.d.Home.Place(boot.Folder, name), func(raw []byte) error { _, err := open(raw); return err }, k.d.Home.Shelf())
	if err == nil {
		raw, err = open(raw)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			k.d.Log.Warn("cannot read the saved node reports", "file", name, "err", err)
		}
		return nil
	}
	return entriesOf(raw)
}

func entriesOf(plain []byte) (entries [][]byte) {
	for {
		n, size := binary.Uvarint(plain)
		if size <= 0 || n > uint64(len(plain)-size) {
			return entries
		}
		entries, plain = append(entries, bytes.Clone(plain[size:size+int(n)])), plain[size+int(n):]
	}
}

func (k *Desk) openBook() {
	k.book = book{orders: map[slot]note.Order{}, reports: map[identity.NodeID]heard{}, cards: map[identity.NodeID]wire.ReportedCard{}}
	root := k.d.Roster.Root()
	for _, raw := range k.readFile(ordersFile) {
		if o, err := note.ReadOrder(root, raw); err == nil {
			k.book.orders[slotFor(o)] = o
		}
	}
	for _, raw := range k.readFile(reportsFile) {
		if at, n := binary.Varint(raw); n > 0 {
			if r, err := note.ReadReport(root.ID(), raw[n:]); err == nil {
				k.book.reports[r.Node] = heard{r, time.Unix(at, 0)}
			}
		}
	}
	for _, text := range k.readFile(linksFile) {
		if l, err := k.OpenLink(string(text)); err == nil {
			k.book.links = append(k.book.links, l)
		}
	}
	for _, raw := range k.readFile(saidFile) {
		_ = identity.UnmarshalOpen(raw, &k.voice.said) // without it the node says something twice
	}
}

func (k *Desk) saveOrders() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.book.ordersChanged {
		return nil
	}
	var all [][]byte
	for _, o := range k.book.orders {
		all = append(all, o.Raw)
	}
	err := k.writeFile(ordersFile, all...)
	k.book.ordersChanged = err != nil
	return err
}

// saveReports writes them unless that was done lately. Other boards spare their flash,
// and know the reports that are still in the mesh.
func (k *Desk) saveReports(lately time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if !k.book.reportsChanged || time.Since(k.book.reportsSaved) < lately || !k.d.Home.IsAdmin() {
		return
	}
	var all [][]byte
	for _, h := range k.book.reports {
		all = append(all, append(binary.AppendVarint(nil, h.at.Unix()), h.Raw...))
	}
	k.book.reportsChanged, k.book.reportsSaved = false, time.Now()
	if err := k.writeFile(reportsFile, all...); err != nil {
		k.d.Log.Warn("cannot save node reports", "err", err)
	}
}
