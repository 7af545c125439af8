package fleet

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
)

// sent is the state of a node that has not answered an order.
const sent = "sent"

// GivenName returns the name that an admin has given a node, or "".
func (lg *ledger) GivenName(id identity.NodeID) string {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	return lg.givenName(id)
}

func (lg *ledger) givenName(id identity.NodeID) string {
	return lg.orders[slotOf(note.Name, id[:])].Name
}

// nameOf returns a node's display name. It prefers an admin's order to the name in the node's
// report. The caller holds the lock.
func (lg *ledger) nameOf(id identity.NodeID) (name string, named bool) {
	name = lg.reports[id].Name
	if o, ok := lg.order(note.Name, id[:]); ok {
		name = o.Name
	}
	if name == "" {
		return lg.env.NameOf(id), false
	}
	return name, true
}

// InvitedOperator returns a node's name and, if the node has sent a report, the user whose
// invitation granted its operation.
func (lg *ledger) InvitedOperator(id identity.NodeID) (name string, user identity.UserID, reported bool) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	name, _ = lg.nameOf(id)
	if id == lg.env.self {
		return name, lg.env.Home.InvitedOperator(), true
	}
	report, reported := lg.reports[id]
	return name, report.Operator, reported
}

// List returns what is known of all nodes. It sends nothing.
func (m *Manager) List(ctx context.Context) wire.Nodes {
	s, _ := boot.Load(m.env.Home.Place())
	current := news{Settings: s.Settings, Update: m.updater.outcome()}
	own := datedReport{m.reporter.build(ctx, current, s, findingsAge), m.env.Clock.Now()}
	own.Node = m.env.self
	all := m.ledger.list(own, m.env.Heard(ctx))
	all.ReleaseKey, _ = m.env.releaseKey() // damaged policies have their own warning
	if all.Update != nil {
		m.env.markHeld(all.Update, m.ledger.latest(note.Package))
	}
	if clock, ok := m.env.Clock.(interface{ Shown() time.Time }); ok {
		shiftTimes(&all, clock.Shown().Sub(m.env.Clock.Now()).Round(time.Second))
	}
	return all
}

// shiftTimes converts the times whose age a reader sees to a clock that is ahead.
func shiftTimes(all *wire.Nodes, ahead time.Duration) {
	shift := func(t *wire.Time) {
		if !t.IsZero() {
			*t = wire.At(t.Add(ahead))
		}
	}
	shift(&all.Asked)
	for i := range all.Nodes {
		n := &all.Nodes[i]
		shift(&n.LastSeen)
		if n.Report != nil {
			shift(&n.Report.At)
		}
	}
}

// list builds the node list. ownReport is this node's current report. lastLinked has the time
// at which each neighbour was last connected.
func (lg *ledger) list(ownReport datedReport, lastLinked map[identity.NodeID]time.Time) wire.Nodes {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	out := wire.Nodes{Pushable: config.Pushable(), SecondSignature: lg.signaturesRequired() > 1}
	if o, ok := lg.order(note.Ask, nil); ok {
		out.Asked = wire.At(time.Unix(o.Made, 0))
	}
	pack, _ := lg.order(note.Package, nil)
	rollout, _ := lg.order(note.Word, nil)
	undo, allUndone := rollout.Undoes() && rollout.Number > pack.Number, true
	members := lg.env.members()
	ids := slices.Collect(maps.Keys(members))
	for id, ends := range members {
		n := wire.ListedNode{ID: id.String(), Self: id == lg.env.self, LastSeen: wire.At(lastLinked[id]), Ends: wire.At(ends), Ended: lg.env.Clock.Now().After(ends)}
		n.Name, n.Named = lg.nameOf(id)
		report, reported := lg.reports[id]
		if n.Self {
			report, reported = ownReport, true
		}
		if reported {
			n.Report = reportView(report)
			if report.at.After(lastLinked[id]) {
				n.LastSeen = wire.At(report.at)
			}
			n.Report.Neighbours = unpackNeighbours(report.Neighbours, ids)
		}
		if o, ok := lg.orders[slotOf(note.Settings, id[:])]; ok && report.Settings.Order != o.Number {
			n.Settings = &wire.Progress{State: sent}
		} else if report.Settings.Order != 0 {
			n.Settings = &wire.Progress{State: report.Settings.State, Why: report.Settings.Why}
		}
		if pack.Number != 0 {
			n.Update = progress(report.Report, pack, rollout)
		}
		if p := undoProgress(report.Report, rollout); undo && p != nil {
			n.Update, allUndone = p, allUndone && p.State == note.Back
		}
		out.Nodes = append(out.Nodes, n)
	}
	slices.SortFunc(out.Nodes, func(a, b wire.ListedNode) int {
		return cmp.Or(cmp.Compare(strings.ToLower(a.Name), strings.ToLower(b.Name)), cmp.Compare(a.ID, b.ID))
	})
	if pack.Number != 0 {
		out.Update = updateView(pack, rollout, out.Nodes)
		undo = undo && rollout.Version == pack.Version
		switch {
		case undo && !allUndone:
			out.Update.State = "undoing"
		case undo && len(rollout.Nodes) == 0:
			out.Update.State = "undone"
		case out.Update.State != "done" && !lg.approved(pack):
			out.Update.State = "unapproved"
		}
	}
	return out
}

// progress returns a node's progress with an update package. If the node's report is about an
// earlier rollout of that package, the report shows only that the node has downloaded it.
func progress(r note.Report, pack, rollout note.Order) *wire.Progress {
	o := r.Update
	switch {
	case o.Order < pack.Number:
		return &wire.Progress{State: sent}
	case o.Order < rollout.Number && rollout.Package != nil && rollout.Means(r.Node) && (o.State == note.Back || o.State == note.Ready):
		return &wire.Progress{State: note.Waiting}
	}
	return &wire.Progress{State: o.State, Why: o.Why}
}

func updateView(pack, rollout note.Order, nodes []wire.ListedNode) *wire.Update {
	u := &wire.Update{Version: pack.Version, Signed: wire.At(time.Unix(pack.Made, 0))}
	for _, p := range pack.Programs {
		u.Programs = append(u.Programs, programView(p))
	}
	for _, d := range pack.Deltas {
		u.Deltas = append(u.Deltas, wire.Delta{Arch: d.File.Arch, From: d.From, Packed: int64(d.File.Length)})
	}
	var rolledBack, unfinished, targetUnfinished bool
	for _, n := range nodes {
		id, _ := identity.ParseNodeID(n.ID) // list has just formatted it
		if n.Update.State != note.Done && n.Update.Why != note.NotNewer {
			unfinished, targetUnfinished = true, targetUnfinished || rollout.Means(id)
		}
		rolledBack = rolledBack || n.Update.State == note.Back && rollout.Means(id)
	}
	switch {
	case !unfinished:
		u.State = "done"
	case rollout.Number > pack.Number && rollout.Package == nil:
		u.State = "stopped"
	case !bytes.Equal(rollout.Package, pack.ID()), !targetUnfinished:
		u.State = "waiting"
	case rolledBack:
		u.State = "halted"
	default:
		u.State = "running"
	}
	return u
}

func reportView(h datedReport) *wire.NodeReport {
	r := &wire.NodeReport{
		At: wire.At(h.at), Version: h.Version, Arch: h.Arch, UptimeS: int64(h.UptimeS), FreeBytes: uint64(h.FreeMB) * 1e6, StorePercent: int(h.StorePercent),
		Clock: h.ClockSource, ClockAheadS: h.Clock - h.at.Unix(), Power: cmp.Or(h.Power, "unknown"), Findings: []wire.NodeFinding{}, Pushed: map[string]string{},
	}
	if h.Battery != nil {
		r.BatteryPercent = new(int(*h.Battery))
	}
	r.StorageLock = h.StorageLock
	maps.Copy(r.Pushed, h.Pushed)
	for _, f := range h.Findings {
		severity := "warning"
		if f.Fault {
			severity = "fault"
		}
		r.Findings = append(r.Findings, wire.NodeFinding{ID: f.ID, Severity: severity, Sentence: f.Sentence, Cure: f.Cure})
	}
	return r
}

// nameTaken reports whether an admin has given the name to another node.
func (lg *ledger) nameTaken(name string, except identity.NodeID) bool {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	for id := range lg.env.members() {
		if strings.EqualFold(lg.givenName(id), name) && id != except {
			return true
		}
	}
	return false
}

func (lg *ledger) displayName(id identity.NodeID) string {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	name, _ := lg.nameOf(id)
	return name
}

// find returns the node with the given name, or the given prefix of its id.
func (lg *ledger) find(who string) (id identity.NodeID, err error) {
	var given, others []identity.NodeID
	lg.mu.Lock()
	defer lg.mu.Unlock()
	for id := range lg.env.members() {
		switch name, _ := lg.nameOf(id); {
		case who != "" && strings.EqualFold(lg.givenName(id), who): // a name given by an admin takes precedence over a name in a report
			given = append(given, id)
		case strings.EqualFold(name, who), len(who) >= 8 && strings.HasPrefix(id.String(), who):
			others = append(others, id)
		}
	}
	if len(given) == 0 {
		given = others
	}
	switch len(given) {
	case 0:
		return id, notFound("no node has that name or id; `outrider node list` lists them")
	case 1:
		return given[0], nil
	}
	return id, invalid("%d nodes have that name: name one by its id, which `outrider node list` shows", len(given))
}

func (lg *ledger) findAll(names []string) (ids [][]byte, err error) {
	if len(names) > note.MaxNodes {
		return nil, invalid("name %d nodes at most, or none for all", note.MaxNodes)
	}
	for _, who := range names {
		id, err := lg.find(who)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id[:])
	}
	return ids, nil
}

// Reports returns the last report of each other node, or a zero report for a node that has sent none.
func (lg *ledger) Reports() (out []note.Report) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	for id := range lg.env.members() {
		if id != lg.env.self {
			out = append(out, lg.reports[id].Report)
		}
	}
	return out
}
