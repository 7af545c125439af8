package fleet

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/base/storagekey"
)

// Every node carries every report. So the more nodes there are, the less often each reports,
// and the load on one node stays constant.
const (
	// pacePerNode is how much each node in the network lengthens the interval between one
	// node's periodic reports. The whole network thus sends at most one periodic report in this
	// time.
	pacePerNode = 15 * time.Minute
	leastPace   = time.Hour      // the shortest interval between one node's periodic reports
	heartbeat   = 24 * time.Hour // after this silence, a periodic report is sent even if nothing has changed
	// In a network of more than spreadThreshold nodes, each node delays its reply at random.
	// The longest delay grows by one second for each node above the threshold.
	spreadThreshold = 32
)

// pace returns the shortest interval between one node's periodic reports, in a network of the
// given size.
func pace(nodes int) time.Duration { return max(leastPace, time.Duration(nodes)*pacePerNode) }

// spread returns the time within which a node answers an order to all nodes.
func spread(nodes int) time.Duration {
	return time.Duration(max(0, nodes-spreadThreshold)) * time.Second
}

// needsPeriodicReport reports whether a periodic report is due. silence is the time since
// its last report, and changed reports whether its condition has changed since then.
func needsPeriodicReport(nodes int, silence time.Duration, changed func() bool) bool {
	return silence >= pace(nodes) && (silence >= heartbeat || changed())
}

// news is the part of a report that an admin waits for: the numbers of the newest report
// requests to all nodes and to this node, and the outcomes of orders. Any change triggers a
// report.
type news struct {
	AskedAll uint64       `cbor:"1,keyasint"`
	AskedMe  uint64       `cbor:"2,keyasint"`
	Name     string       `cbor:"3,keyasint"`
	Settings note.Outcome `cbor:"4,keyasint"`
	Update   note.Outcome `cbor:"5,keyasint"`
	Receipts string       `cbor:"6,keyasint,omitempty"`

	NeedsWhole uint64 `cbor:"7,keyasint,omitempty"`
}

// lastReport summarises this node's last report. It is stored in saidFile.
type lastReport struct {
	News      news   `cbor:"1,keyasint"`
	Number    uint64 `cbor:"2,keyasint"`
	At        int64  `cbor:"3,keyasint"`
	Condition string `cbor:"4,keyasint"`
}

// A reporter builds this node's reports and decides when to send them. Any goroutine may build
// one, but only the updater's goroutine sends.
type reporter struct {
	env    *env
	ledger *ledger
	found  findings

	lastReport   lastReport
	due          time.Time // when a reply that is delayed to spread the load will be sent
	consideredAt time.Time // when a periodic report was last considered
	sentAt       time.Time // when a report was last sent in this run
}

func openReporter(e *env, lg *ledger) *reporter {
	rp := &reporter{env: e, ledger: lg}
	for _, raw := range e.readFile(saidFile) {
		_ = identity.UnmarshalOpen(raw, &rp.lastReport) // if this fails, the node only repeats a report
	}
	return rp
}

func (rp *reporter) lastNews() news { return rp.lastReport.News }

// sendIfDue sends a report if the current news differs from the last report's, or if a periodic
// report is due. It returns true if a report is needed but is being delayed to spread the load.
func (rp *reporter) sendIfDue(ctx context.Context, current news, s boot.State) (delayed bool) {
	previous := rp.lastReport.News
	if current.AskedAll == 0 { // the expiry of a request is not worth a report
		current.AskedAll = previous.AskedAll
	}
	if current.AskedMe == 0 {
		current.AskedMe = previous.AskedMe
	}
	if hasReceipts(previous.Receipts, current.Receipts) { // dropping a receipt that is no longer wanted is not worth a report either
		previous.Receipts = current.Receipts
	}
	if current == previous && !rp.periodicDue(ctx, s) {
		return false
	}
	if current != previous && rp.due.IsZero() {
		rp.due = time.Now().Add(rand.N(spread(len(rp.env.Roster.Nodes())) + 1))
	}
	// A change in this node's own update is urgent, because nodes update one at a time and the
	// next node waits for this node's outcome.
	urgent := current.AskedMe != previous.AskedMe || current.Name != previous.Name || current.Settings != previous.Settings ||
		current.Update != previous.Update && current.Update.Order == s.Update.Order
	if !urgent && time.Now().Before(rp.due) {
		return true
	}
	maxAge := findingsAge
	if current.AskedMe != previous.AskedMe || current.AskedAll != previous.AskedAll {
		maxAge = 0
	}
	r := rp.build(ctx, current, s, maxAge)
	if rp.env.Usage != nil {
		r.Usage = rp.env.Usage()
	}
	if current.AskedMe == previous.AskedMe {
		stripTexts(r.Findings)
	} else {
		r.Card = rp.encryptedCard(ctx)
	}
	if err := rp.send(ctx, r, current); err != nil && ctx.Err() == nil {
		rp.env.Log.Warn("this node's report is delayed", "err", err)
		sleep.For(ctx, idleStep)
	}
	return false
}

// periodicDue decides whether this node should send a periodic report, one that answers no new
// order. Nodes send these only while an admin's request for reports from all nodes is in force.
func (rp *reporter) periodicDue(ctx context.Context, s boot.State) bool {
	if !rp.ledger.reportsWanted() || !rp.consideredAt.IsZero() && time.Since(rp.consideredAt) < leastPace/4 {
		return false
	}
	rp.consideredAt = time.Now()
	silence := rp.env.Clock.Now().Sub(time.Unix(rp.lastReport.At, 0)).Abs()
	if !rp.sentAt.IsZero() {
		silence = time.Since(rp.sentAt) // monotonic, so unaffected by changes of the clock
	}
	return needsPeriodicReport(len(rp.env.Roster.Nodes()), silence, func() bool {
		return condition(rp.build(ctx, rp.lastReport.News, s, findingsAge)) != rp.lastReport.Condition
	})
}

// condition summarises the node's health in a string. A change of that string justifies a
// periodic report.
func condition(r note.Report) string {
	var found []string
	for _, f := range r.Findings {
		found = append(found, f.ID)
	}
	return fmt.Sprint(r.Version, r.ClockSource, r.Power, r.Battery != nil && *r.Battery <= 20, found) + r.StorageLock
}

// stripTexts removes the sentences of findings, and leaves their ids.
func stripTexts(findings []note.Finding) {
	for i := range findings {
		findings[i].Sentence, findings[i].Cure = "", ""
	}
}

const (
	maxFindings = 16          // in one report
	findingsAge = time.Minute // how long findings are cached, unless an admin asks
)

// build makes a report of this node. It may use cached findings that are up to maxAge old.
func (rp *reporter) build(ctx context.Context, current news, s boot.State, maxAge time.Duration) note.Report {
	h := rp.env.Health(ctx)
	r := note.Report{
		Version: rp.env.Version, Arch: runtime.GOARCH, Name: current.Name, Settings: current.Settings, Update: current.Update, Receipts: current.Receipts,
		UptimeS: uint32(h.UptimeS), FreeMB: uint32(min(h.Store.FreeBytes/1e6, math.MaxUint32)), ClockSource: h.Clock.Source,
		StorePercent: uint8(min(100, 100*h.Store.Bytes/max(1, h.Store.LimitBytes))), Pushed: map[string]string{},
		AppliesDeltas: true, NeedsWhole: current.NeedsWhole, Operator: rp.env.Home.InvitedOperator(),
	}
	r.Power, r.Battery = power("/sys")
	r.Neighbours = packNeighbours(rp.env.Heard(ctx), rp.env.Clock.Now())
	for _, p := range s.Setup().Settings {
		if rp.env.Settings.Value(p.Key) == p.Value && (p.Key == "core.servers" || slices.Contains(config.Pushable(), p.Key)) {
			r.Pushed[p.Key] = p.Value
		}
	}
	if method := storagekey.Method(rp.env.Home.Place()); method != storagekey.None {
		r.StorageLock = method
	}
	r.Findings, r.Clock = rp.found.get(ctx, rp.env.Examine, maxAge), rp.env.Clock.Now().Unix()
	return r
}

// findings caches the last results of the health checks of `outrider doctor`, which are slow.
type findings struct {
	mu   sync.Mutex
	list []note.Finding
	at   time.Time
}

// get returns one finding of each kind, faults first. It uses the cache if that is younger than
// maxAge.
func (f *findings) get(ctx context.Context, examine func(context.Context) []note.Finding, maxAge time.Duration) []note.Finding {
	f.mu.Lock()
	defer f.mu.Unlock()
	if examine == nil || time.Since(f.at) < maxAge {
		return slices.Clone(f.list)
	}
	all := examine(ctx)
	if ctx.Err() != nil { // the checks ran against a node that is stopping
		return slices.Clone(f.list)
	}
	f.list, f.at = nil, time.Now()
	for _, faults := range []bool{true, false} {
		for _, finding := range all {
			listed := slices.ContainsFunc(f.list, func(g note.Finding) bool { return g.ID == finding.ID })
			if finding.Fault == faults && !listed && len(f.list) < maxFindings {
				f.list = append(f.list, finding)
			}
		}
	}
	return slices.Clone(f.list)
}

// send signs and sends a report. While the report is too large, send removes the text of one
// finding after another, starting with the last. If that is not enough, it also removes the
// settings and the usage counts.
func (rp *reporter) send(ctx context.Context, r note.Report, current news) error {
	r.Number = max(rp.lastReport.Number+1, rp.ledger.ownReportNumber()+1, uint64(max(0, r.Clock)))
	raw, err := r.Sign(rp.env.Roster.Root().ID(), rp.env.Home.Key())
	for textsKept := len(r.Findings) - 1; errors.Is(err, note.ErrMalformed) && textsKept >= -1; textsKept-- {
		if textsKept < 0 {
			r.Pushed, r.Usage = nil, nil
		} else {
			stripTexts(r.Findings[textsKept:])
		}
		raw, err = r.Sign(rp.env.Roster.Root().ID(), rp.env.Home.Key())
	}
	if err == nil {
		err = rp.env.send(ctx, raw, reportLife)
	}
	if err != nil {
		return err
	}
	rp.lastReport = lastReport{News: current, Number: r.Number, At: r.Clock, Condition: condition(r)}
	rp.sentAt = time.Now()
	rp.due = time.Time{}
	encoded, err := identity.Marshal(rp.lastReport)
	if err != nil {
		return err
	}
	return errors.Join(rp.ledger.addReport(raw, rp.env.Clock.Now()), rp.env.writeFile(saidFile, encoded))
}
