package fleet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/fleet/note"
)

// maxOrders bounds the per-node orders of each kind separately, so that an admin who may only
// request reports cannot crowd out other orders.
const maxOrders = 2000

var (
	errEarly    = errors.New("its node is not known yet") // a report arrived before its node's certificate
	errNotValid = errors.New("its admin is no longer authorised")
)

// A slot is the key under which the ledger keeps one order. A newer order replaces the order in
// its slot.
type slot struct {
	kind note.Kind
	node string // empty for an order to all nodes
}

func slotOf(kind note.Kind, node []byte) slot { return slot{kind, string(node)} }

// slotFor returns an order's slot. Most orders have one slot for each kind and target node. An
// order that asks for a receipt has a slot of its own. Approvals and waivers of an update
// package have one slot for each admin.
func slotFor(o note.Order) slot {
	if o.Confirms() {
		return slotOf(o.Kind, o.ID())
	}
	if o.Kind == note.Approve || o.Kind == note.Waive {
		return slotOf(o.Kind, o.Signer.Key[:])
	}
	return slotOf(o.Kind, o.Node)
}

// A datedReport is a node's newest report with the time of its creation. That time is measured
// on the local clock, not on the reporting node's.
type datedReport struct {
	note.Report
	at time.Time
}

// A ledger holds the newest order of each slot and the newest report of each node. It calls no
// other component. Other components must not call the methods that say "The caller holds the
// lock".
type ledger struct {
	env     *env
	changed func() // must not block

	mu      sync.Mutex
	orders  map[slot]note.Order
	reports map[identity.NodeID]datedReport
	cards   map[identity.NodeID]wire.ReportedCard // in memory only
	links   []Link                                // config links made here, newest first

	ordersChanged, reportsChanged bool
	reportsSaved                  time.Time
}

// order returns the order in a slot, unless that order is stale or its admin is no longer
// authorised. The caller holds the lock.
func (lg *ledger) order(kind note.Kind, node []byte) (note.Order, bool) {
	o, ok := lg.orders[slotOf(kind, node)]
	switch {
	case !ok:
	case kind == note.Name: // a name outlasts the admin who gave it
		return o, true
	case lg.env.trusted(o) && !lg.env.stale(o):
		return o, true
	}
	return note.Order{}, false
}

func (lg *ledger) addOrder(raw []byte) error {
	o, err := note.ReadOrder(lg.env.Roster.Root(), raw)
	if err != nil {
		return err
	}
	if lasting := o.Kind == note.Require || o.Kind == note.Waive; lg.env.removed(o) || !lasting && !lg.env.trusted(o) {
		return errNotValid
	}
	lg.mu.Lock()
	defer lg.mu.Unlock()
	orderSlot := slotFor(o)
	old, known := lg.orders[orderSlot]
	if known && lg.env.holdsSlot(old) && !o.Outranks(old) || !known && orderSlot.node != "" && !lg.makeRoom(o.Kind) {
		return nil
	}
	lg.orders[orderSlot], lg.ordersChanged = o, true
	lg.changed()
	return nil
}

// makeRoom reports whether there is room for another order of a kind. At the limit, it evicts
// one that is stale or no longer authorised. The caller holds the lock.
func (lg *ledger) makeRoom(kind note.Kind) bool {
	var sameKind []slot
	for orderSlot := range lg.orders {
		if orderSlot.kind == kind {
			sameKind = append(sameKind, orderSlot)
		}
	}
	if len(sameKind) < maxOrders {
		return true
	}
	for _, orderSlot := range sameKind {
		if o := lg.orders[orderSlot]; !lg.env.trusted(o) || kind != note.Name && lg.env.stale(o) {
			delete(lg.orders, orderSlot)
			return true
		}
	}
	return false
}

func (lg *ledger) addReport(raw []byte, at time.Time) error {
	r, err := note.ReadReport(lg.env.Roster.Root().ID(), raw)
	if err != nil {
		return err
	}
	if r.Node != lg.env.self && !lg.env.Roster.HeardOfNode(r.Node) {
		return errEarly
	}
	lg.mu.Lock()
	defer lg.mu.Unlock()
	lg.storeCard(r, at)
	if r.Number > lg.reports[r.Node].Number {
		lg.reports[r.Node], lg.reportsChanged = datedReport{r, at}, true
		lg.changed()
	}
	return nil
}

func openLedger(e *env, changed func()) *ledger {
	lg := &ledger{env: e, changed: changed, orders: map[slot]note.Order{}, reports: map[identity.NodeID]datedReport{}, cards: map[identity.NodeID]wire.ReportedCard{}}
	root := lg.env.Roster.Root()
	for _, raw := range lg.env.readFile(ordersFile) {
		if o, err := note.ReadOrder(root, raw); err == nil {
			lg.orders[slotFor(o)] = o
		}
	}
	for _, raw := range lg.env.readFile(reportsFile) {
		if at, n := binary.Varint(raw); n > 0 {
			if r, err := note.ReadReport(root.ID(), raw[n:]); err == nil {
				lg.reports[r.Node] = datedReport{r, time.Unix(at, 0)}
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

// saveReports writes the reports to disk, unless they were written within minInterval. Only an
// admin's node saves reports. Other nodes avoid the wear on their flash storage, so after a
// restart they know only the reports that the mesh still carries.
func (lg *ledger) saveReports(minInterval time.Duration) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	if !lg.reportsChanged || time.Since(lg.reportsSaved) < minInterval || !lg.env.Home.IsAdmin() {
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

// reportsWanted reports whether an admin's request that all nodes send reports is in force.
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

// orders holds the orders that this node must follow. An order that is absent has the Number 0.
type orders struct {
	askAll, askMe, name, settings, pack, rollout, undo note.Order
}

// includeUnconfirmed copies the settings of the previous order into the new order, because the
// new order replaces it. Nothing is copied if the target node has already reported the outcome
// of the previous order.
func (lg *ledger) includeUnconfirmed(o *note.Order) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	last, ok := lg.order(note.Settings, o.Node)
	if !ok || lg.reports[identity.NodeID(o.Node)].Settings.Order == last.Number {
		return
	}
	if _, reset := o.Set[coreSection]; o.Core == nil && !reset && note.May(o.Signer, note.Package) {
		o.Core = last.Core
	}
	set := map[string]string{}
	maps.Copy(set, last.Set)
	maps.Copy(set, o.Set)
	o.Set = set
}

// packageOf returns the newest package, or an error if that is not of the given version.
func (lg *ledger) packageOf(version string) (pack note.Order, approved bool, err error) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	pack, ok := lg.order(note.Package, nil)
	if !ok || pack.Version != version {
		return pack, false, notFound("the newest package is not of that version; `outrider update` shows it")
	}
	return pack, lg.approved(pack), nil
}

// nextNumber returns the sequence number for a new order. It is higher than the numbers of the
// orders that the new one replaces.
func (lg *ledger) nextNumber(o note.Order) uint64 {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	o.Number = uint64(max(1, o.Made))
	rivals := []slot{slotOf(o.Kind, o.Node)}
	if o.Kind == note.Approve || o.Kind == note.Waive {
		rivals[0] = slotFor(o)
	}
	if o.Kind == note.Package || o.Kind == note.Word { // reports refer to either kind by number alone
		rivals = []slot{{kind: note.Package}, {kind: note.Word}}
	}
	for _, at := range rivals {
		if old, ok := lg.orders[at]; ok && lg.env.holdsSlot(old) {
			o.Number = max(o.Number, old.Number+1)
		}
	}
	for _, l := range lg.links { // a config link made here may have been applied on another node
		if slotFor(l.Order) == rivals[0] || l.Order.Confirms() && o.Confirms() {
			o.Number = max(o.Number, l.Order.Number+1)
		}
	}
	return o.Number
}

// ownOrders returns the orders for this node, and whether the ledger has any order at all.
func (lg *ledger) ownOrders() (o orders, hasOrders bool) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	o.askAll, _ = lg.order(note.Ask, nil)
	o.askMe, _ = lg.order(note.Ask, lg.env.self[:])
	o.name, _ = lg.order(note.Name, lg.env.self[:])
	o.settings, _ = lg.order(note.Settings, lg.env.self[:])
	o.pack, _ = lg.order(note.Package, nil)
	switch rollout, ok := lg.order(note.Word, nil); {
	case !ok || !rollout.Means(lg.env.self):
	case rollout.Undoes():
		o.undo = rollout
	case o.pack.Number != 0 && bytes.Equal(rollout.Package, o.pack.ID()) && lg.approved(o.pack):
		o.rollout = rollout
	}
	return o, len(lg.orders) > 0
}

// updateOutcomes returns the other nodes' progress with the update.
func (lg *ledger) updateOutcomes() map[identity.NodeID]note.Outcome {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	others := map[identity.NodeID]note.Outcome{}
	for id, h := range lg.reports {
		if id != lg.env.self && !lg.env.Roster.KeyRevoked(id.PublicKey()) {
			others[id] = h.Update
		}
	}
	return others
}
