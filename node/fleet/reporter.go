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
	"outrider/node/internal/sleep"
)

// Every node carries every report. So the more nodes there are, the less often each reports,
// and the load on one node stays constant.
const (
	// pacePerNode is the time in which all nodes together send one unrequested report.
	pacePerNode = 15 * time.Minute
	leastPace   = time.Hour
	heartbeat   = 24 * time.Hour
	// In a network of more than spreadThreshold nodes, replies are spread over one second for
	// each further node.
	spreadThreshold = 32
)

// pace returns the least time between two unrequested reports of one node.
func pace(nodes int) time.Duration { return max(leastPace, time.Duration(nodes)*pacePerNode) }

// spread returns the time within which a node answers an order to all nodes.
func spread(nodes int) time.Duration {
	return time.Duration(max(0, nodes-spreadThreshold)) * time.Second
}

// unaskedDue reports whether a node that has sent no report for the time silent should send one
// unrequested.
func unaskedDue(nodes int, silent time.Duration, changed func() bool) bool {
	return silent >= pace(nodes) && (silent >= heartbeat || changed())
}

// news is the part of a report that an admin waits for. A change of it triggers a report.
type news struct {
	AskedAll uint64       `cbor:"1,keyasint"`
	AskedMe  uint64       `cbor:"2,keyasint"`
	Name     string       `cbor:"3,keyasint"`
	Settings note.Outcome `cbor:"4,keyasint"`
	Update   note.Outcome `cbor:"5,keyasint"`
	Receipts string       `cbor:"6,keyasint,omitempty"`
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
	due          time.Time // of a reply that is delayed to spread the load
	consideredAt time.Time // when an unrequested report was last considered
	sentAt       time.Time // when a report was last sent in this run
}

func openReporter(e *env, lg *ledger) *reporter {
	rp := &reporter{env: e, ledger: lg}
	for _, raw := range e.readFile(saidFile) {
		_ = identity.UnmarshalOpen(raw, &rp.lastReport) // without it the node repeats a report
	}
	return rp
}

func (rp *reporter) lastNews() news { return rp.lastReport.News }

// sendIfDue sends a report if one is due. It returns true if one is pending but delayed.
func (rp *reporter) sendIfDue(ctx context.Context, now news, s boot.State) (left bool) {
	was := rp.lastReport.News
	if now.AskedAll == 0 { // the expiry of a request is not worth a report
		now.AskedAll = was.AskedAll
	}
	if now.AskedMe == 0 {
		now.AskedMe = was.AskedMe
	}
	if hasReceipts(was.Receipts, now.Receipts) { // nor is a receipt that is no longer wanted
		was.Receipts = now.Receipts
	}
	if now == was && !rp.unasked(ctx, s) {
		return false
	}
	if now != was && rp.due.IsZero() {
		rp.due = time.Now().Add(rand.N(spread(len(rp.env.Roster.Nodes())) + 1))
	}
	urgent := now.AskedMe != was.AskedMe || now.Name != was.Name || now.Settings != was.Settings ||
		now.Update != was.Update && now.Update.Order == s.Update.Order // other nodes wait for this one's turn to end
	if !urgent && time.Now().Before(rp.due) {
		return true
	}
	age := findingsAge
	if now.AskedMe != was.AskedMe || now.AskedAll != was.AskedAll {
		age = 0
	}
	r := rp.build(ctx, now, s, age)
	if rp.env.Usage != nil {
		r.Usage = rp.env.Usage()
	}
	if now.AskedMe == was.AskedMe {
		stripTexts(r.Findings)
	} else {
		r.Card = rp.encryptedCard(ctx)
	}
	if err := rp.send(ctx, r, now); err != nil && ctx.Err() == nil {
		rp.env.Log.Warn("this node's report is delayed", "err", err)
		sleep.For(ctx, idleStep)
	}
	return false
}

// unasked reports whether a request to all nodes is in force, and this node has reason to
// report again.
func (rp *reporter) unasked(ctx context.Context, s boot.State) bool {
	if !rp.ledger.reportsWanted() || !rp.consideredAt.IsZero() && time.Since(rp.consideredAt) < leastPace/4 {
		return false
	}
	rp.consideredAt = time.Now()
	silent := rp.env.Clock.Now().Sub(time.Unix(rp.lastReport.At, 0)).Abs()
	if !rp.sentAt.IsZero() {
		silent = time.Since(rp.sentAt) // monotonic, so unaffected by changes of the clock
	}
	return unaskedDue(len(rp.env.Roster.Nodes()), silent, func() bool {
		return condition(rp.build(ctx, rp.lastReport.News, s, findingsAge)) != rp.lastReport.Condition
	})
}

// condition summarises the parts of a report whose change is worth a new one.
func condition(r note.Report) string {
	var found []string
	for _, f := range r.Findings {
		found = append(found, f.ID)
	}
	return fmt.Sprint(r.Version, r.ClockSource, r.Power, r.Battery != nil && *r.Battery <= 20, found)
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

// build makes a report of this node. Its findings may be as old as age.
func (rp *reporter) build(ctx context.Context, now news, s boot.State, age time.Duration) note.Report {
	h := rp.env.Health(ctx)
	r := note.Report{
		Version: rp.env.Version, Arch: runtime.GOARCH, Name: now.Name, Settings: now.Settings, Update: now.Update, Receipts: now.Receipts,
		UptimeS: uint32(h.UptimeS), FreeMB: uint32(min(h.Store.FreeBytes/1e6, math.MaxUint32)), ClockSource: h.Clock.Source,
		StorePercent: uint8(min(100, 100*h.Store.Bytes/max(1, h.Store.LimitBytes))), Pushed: map[string]string{},
	}
	r.Power, r.Battery = power("/sys")
	r.Neighbours = packNeighbours(rp.env.Heard(ctx), rp.env.Clock.Now())
	for _, p := range s.Setup().Settings {
		if rp.env.Settings.Value(p.Key) == p.Value && (p.Key == "core.servers" || slices.Contains(config.Pushable(), p.Key)) {
			r.Pushed[p.Key] = p.Value
		}
	}
	r.Findings, r.Clock = rp.found.get(ctx, rp.env.Examine, age), rp.env.Clock.Now().Unix()
	return r
}

// findings caches the doctor's last results, because its checks are slow.
type findings struct {
	mu   sync.Mutex
	list []note.Finding
	at   time.Time
}

// get returns one finding of each kind, faults first. They may be as old as age.
func (f *findings) get(ctx context.Context, examine func(context.Context) []note.Finding, age time.Duration) []note.Finding {
	f.mu.Lock()
	defer f.mu.Unlock()
	if examine == nil || time.Since(f.at) < age {
		return slices.Clone(f.list)
	}
	all := examine(ctx)
	if ctx.Err() != nil { // the checks ran against a node that is stopping
		return slices.Clone(f.list)
	}
	f.list, f.at = nil, time.Now()
	for _, faults := range []bool{true, false} {
		for _, one := range all {
			told := slices.ContainsFunc(f.list, func(g note.Finding) bool { return g.ID == one.ID })
			if one.Fault == faults && !told && len(f.list) < maxFindings {
				f.list = append(f.list, one)
			}
		}
	}
	return slices.Clone(f.list)
}

// send signs and sends a report. If it is too large, it drops the texts of findings from the
// last one on, and finally the settings and usage.
func (rp *reporter) send(ctx context.Context, r note.Report, now news) error {
	r.Number = max(rp.lastReport.Number+1, rp.ledger.ownReportNumber()+1, uint64(max(0, r.Clock)))
	raw, err := r.Sign(rp.env.Roster.Root().ID(), rp.env.Home.Key())
	for worded := len(r.Findings) - 1; errors.Is(err, note.ErrMalformed) && worded >= -1; worded-- {
		if worded < 0 {
			r.Pushed, r.Usage = nil, nil
		} else {
			stripTexts(r.Findings[worded:])
		}
		raw, err = r.Sign(rp.env.Roster.Root().ID(), rp.env.Home.Key())
	}
	if err == nil {
		err = rp.env.send(ctx, raw, reportLife)
	}
	if err != nil {
		return err
	}
	rp.lastReport = lastReport{News: now, Number: r.Number, At: r.Clock, Condition: condition(r)}
	rp.sentAt = time.Now()
	rp.due = time.Time{}
	kept, err := identity.Marshal(rp.lastReport)
	if err != nil {
		return err
	}
	return errors.Join(rp.ledger.addReport(raw, rp.env.Clock.Now()), rp.env.writeFile(saidFile, kept))
}
