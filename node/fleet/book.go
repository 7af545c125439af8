package fleet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io/fs"
	"sync"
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

// A ledger holds the newest order of each slot and the newest report of each node. It
// calls no other component. Methods that say "the lock is held" are for its own use.
type ledger struct {
	env     *env
	changed func() // must not block

	mu      sync.Mutex
	orders  map[slot]note.Order
	reports map[identity.NodeID]heard
	cards   map[identity.NodeID]wire.ReportedCard // in memory only
	links   []Link                                // made here, newest first

	ordersChanged, reportsChanged bool
	reportsSaved                  time.Time
}

// trusted reports whether an order's admin has a say today.
func (e *env) trusted(o note.Order) bool {
	return !e.removed(o) && o.Signer.CheckTime(e.Clock) == nil
}

func (e *env) removed(o note.Order) bool {
	return e.Roster.KeyRevoked(o.Signer.Key) || e.Roster.Removed(o.Signer)
}

// holdsSlot reports whether only a higher number replaces an order. A requirement always
// does, or a replay of an older, waived one would end it.
func (e *env) holdsSlot(o note.Order) bool { return o.Kind == note.Require || e.trusted(o) }

// order returns the order of a slot if it is to be followed. The lock is held.
func (lg *ledger) order(kind note.Kind, node []byte) (note.Order, bool) {
	o, ok := lg.orders[slotOf(kind, node)]
	switch {
	case !ok:
	case kind == note.Name: // a name stays when its giver goes
		return o, true
	case lg.env.trusted(o) && !lg.env.stale(o):
		return o, true
	}
	return note.Order{}, false
}

// stale reports whether it is too late to begin with an order. A package has no end:
// it does nothing without a word.
func (e *env) stale(o note.Order) bool {
	return o.Kind != note.Package && e.Clock.Trusted() && e.Clock.Now().After(time.Unix(o.Made, 0).Add(e.orderLife()))
}

func (lg *ledger) takeOrder(raw []byte) error {
	o, err := note.ReadOrder(lg.env.Roster.Root(), raw)
	if err != nil {
		return err
	}
	if lasting := o.Kind == note.Require || o.Kind == note.Waive; lg.env.removed(o) || !lasting && !lg.env.trusted(o) {
		return errNotValid
	}
	lg.mu.Lock()
	defer lg.mu.Unlock()
	at := slotFor(o)
	old, known := lg.orders[at]
	if known && lg.env.holdsSlot(old) && !o.Outranks(old) || !known && at.node != "" && !lg.makeRoom(o.Kind) {
		return nil
	}
	lg.orders[at], lg.ordersChanged = o, true
	lg.changed()
	return nil
}

// makeRoom reports whether there is room for an order of a kind, after those of removed
// admins have gone. The lock is held.
func (lg *ledger) makeRoom(kind note.Kind) bool {
	var held []slot
	for at := range lg.orders {
		if at.kind == kind {
			held = append(held, at)
		}
	}
	if len(held) < maxOrders {
		return true
	}
	for _, at := range held {
		if o := lg.orders[at]; !lg.env.trusted(o) || kind != note.Name && lg.env.stale(o) {
			delete(lg.orders, at)
			return true
		}
	}
	return false
}

func (lg *ledger) takeReport(raw []byte, at time.Time) error {
	r, err := note.ReadReport(lg.env.Roster.Root().ID(), raw)
	if err != nil {
		return err
	}
	if r.Node != lg.env.self && !lg.env.Roster.HeardOfNode(r.Node) {
		return errEarly
	}
	lg.mu.Lock()
	defer lg.mu.Unlock()
	lg.takeCard(r, at)
	if r.Number > lg.reports[r.Node].Number {
		lg.reports[r.Node], lg.reportsChanged = heard{r, at}, true
		lg.changed()
	}
	return nil
}

// The state is saved in four files, each encrypted with a key of this node: entries, each
// after its length as a varint.
const (
	ordersFile  = "orders"
	reportsFile = "reports" // each after its time; on an admin's node only
	saidFile    = "said"
	linksFile   = "links"
)

func (e *env) fileKey() [32]byte {
	return identity.Derive(e.Home.Key().Seed(), identity.LabelFleetBook)
}

func (e *env) writeFile(name string, entries ...[]byte) error {
	var plain []byte
	for _, entry := range entries {
		plain = append(binary.AppendUvarint(plain, uint64(len(entry))), entry...)
	}
	if err := boot.MakeFolder(e.Home.Place()); err != nil {
		return err
	}
	return keep.Write(e.Home.Place(boot.Folder, name), identity.Seal(e.fileKey(), plain, []byte(name)))
}

// readFile returns nothing of a file that is lost: the mesh has what is recent.
func (e *env) readFile(name string) [][]byte {
	open := func(raw []byte) ([]byte, error) { return identity.Open(e.fileKey(), raw, []byte(name)) }
	raw, _, err := keep.Read(e.Home.Place(boot.Folder, name), func(raw []byte) error { _, err := open(raw); return err }, e.Home.Shelf())
	if err == nil {
		raw, err = open(raw)
	}
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			e.Log.Warn("cannot read the saved node reports", "file", name, "err", err)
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

func openLedger(e *env, changed func()) *ledger {
	lg := &ledger{env: e, changed: changed, orders: map[slot]note.Order{}, reports: map[identity.NodeID]heard{}, cards: map[identity.NodeID]wire.ReportedCard{}}
	root := lg.env.Roster.Root()
	for _, raw := range lg.env.readFile(ordersFile) {
		if o, err := note.ReadOrder(root, raw); err == nil {
			lg.orders[slotFor(o)] = o
		}
	}
	for _, raw := range lg.env.readFile(reportsFile) {
		if at, n := binary.Varint(raw); n > 0 {
			if r, err := note.ReadReport(root.ID(), raw[n:]); err == nil {
				lg.reports[r.Node] = heard{r, time.Unix(at, 0)}
			}
		}
	}
	for _, text := range lg.env.readFile(linksFile) {
		if l, err := lg.OpenLink(string(text)); err == nil {
			lg.links = append(lg.links, l)
		}
	}
	return lg
}

func (lg *ledger) saveOrders() error {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	if !lg.ordersChanged {
		return nil
	}
	var all [][]byte
	for _, o := range lg.orders {
		all = append(all, o.Raw)
	}
	err := lg.env.writeFile(ordersFile, all...)
	lg.ordersChanged = err != nil
	return err
}

// saveReports writes them unless that was done lately. Other nodes spare their flash,
// and know the reports that are still in the mesh.
func (lg *ledger) saveReports(lately time.Duration) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	if !lg.reportsChanged || time.Since(lg.reportsSaved) < lately || !lg.env.Home.IsAdmin() {
		return
	}
	var all [][]byte
	for _, h := range lg.reports {
		all = append(all, append(binary.AppendVarint(nil, h.at.Unix()), h.Raw...))
	}
	lg.reportsChanged, lg.reportsSaved = false, time.Now()
	if err := lg.env.writeFile(reportsFile, all...); err != nil {
		lg.env.Log.Warn("cannot save node reports", "err", err)
	}
}

// latest returns the newest network-wide order of a kind, even if it is no longer valid.
func (lg *ledger) latest(kind note.Kind) note.Order {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	return lg.orders[slot{kind: kind}]
}

// reportsWanted reports whether an admin's request to all nodes is in force.
func (lg *ledger) reportsWanted() bool {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	_, ok := lg.order(note.Ask, nil)
	return ok
}

func (lg *ledger) ownReportNumber() uint64 {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	return lg.reports[lg.env.self].Number
}
