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
)

// Every node carries every report. So the more nodes there are, the rarer each speaks,
// and what one node carries stays the same.
const (
	// pacePerNode: all nodes together send one unasked report in this time.
	pacePerNode = 15 * time.Minute
	leastPace   = time.Hour
	heartbeat   = 24 * time.Hour
	// Answers of more than few nodes are spread over a second for each.
	few = 32
)

// pace is the least time between two reports that nobody has asked for.
func pace(nodes int) time.Duration { return max(leastPace, time.Duration(nodes)*pacePerNode) }

// spread is the time within which a node answers what all were told.
func spread(nodes int) time.Duration { return time.Duration(max(0, nodes-few)) * time.Second }

// unaskedDue reports whether a node that was silent for so long speaks by itself.
func unaskedDue(nodes int, silent time.Duration, changed func() bool) bool {
	return silent >= pace(nodes) && (silent >= heartbeat || changed())
}

// news is what an admin waits to hear.
type news struct {
	AskedAll uint64       `cbor:"1,keyasint"`
	AskedMe  uint64       `cbor:"2,keyasint"`
	Name     string       `cbor:"3,keyasint"`
	Settings note.Outcome `cbor:"4,keyasint"`
	Update   note.Outcome `cbor:"5,keyasint"`
	Receipts string       `cbor:"6,keyasint,omitempty"`
}

// said is what the last report had.
type said struct {
	News      news   `cbor:"1,keyasint"`
	Number    uint64 `cbor:"2,keyasint"`
	At        int64  `cbor:"3,keyasint"`
	Condition string `cbor:"4,keyasint"`
}

// A reporter builds this node's reports and decides when to send them. Any goroutine may
// build one; only the updater's sends.
type reporter struct {
	env    *env
	ledger *ledger
	found  findings

	said    said
	due     time.Time // of a reply that is delayed to spread the load
	weighed time.Time // when an unrequested report was last considered
	spoke   time.Time // when a report was last sent in this run
}

func openReporter(e *env, lg *ledger) *reporter {
	rp := &reporter{env: e, ledger: lg}
	for _, raw := range e.readFile(saidFile) {
		_ = identity.UnmarshalOpen(raw, &rp.said) // without it the node repeats a report
	}
	return rp
}

func (rp *reporter) lastNews() news { return rp.said.News }

// sendIfDue reports if it is time, and tells whether something is left to say.
func (rp *reporter) sendIfDue(ctx context.Context, now news, s boot.State) (left bool) {
	was := rp.said.News
	if now.AskedAll == 0 { // that a question has ended is no news
		now.AskedAll = was.AskedAll
	}
	if now.AskedMe == 0 {
		now.AskedMe = was.AskedMe
	}
	if hasReceipts(was.Receipts, now.Receipts) { // nor that a receipt is no longer wanted
		was.Receipts = now.Receipts
	}
	if now == was && !rp.unasked(ctx, s) {
		return false
	}
	if now != was && rp.due.IsZero() {
		rp.due = time.Now().Add(rand.N(spread(len(rp.env.Roster.Nodes())) + 1))
	}
	alone := now.AskedMe != was.AskedMe || now.Name != was.Name || now.Settings != was.Settings ||
		now.Update != was.Update && now.Update.Order == s.Update.Order // others wait for its turn to end
	if !alone && time.Now().Before(rp.due) {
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
		withoutWords(r.Findings)
	} else {
		r.Card = rp.encryptedCard(ctx)
	}
	if err := rp.send(ctx, r, now); err != nil && ctx.Err() == nil {
		rp.env.Log.Warn("this node's report is delayed", "err", err)
		sleep(ctx, idleStep)
	}
	return false
}

// unasked reports whether a question stands, and the node has cause to answer it again.
func (rp *reporter) unasked(ctx context.Context, s boot.State) bool {
	if !rp.ledger.reportsWanted() || !rp.weighed.IsZero() && time.Since(rp.weighed) < leastPace/4 {
		return false
	}
	rp.weighed = time.Now()
	silent := rp.env.Clock.Now().Sub(time.Unix(rp.said.At, 0)).Abs()
	if !rp.spoke.IsZero() {
		silent = time.Since(rp.spoke) // whatever the clock has done
	}
	return unaskedDue(len(rp.env.Roster.Nodes()), silent, func() bool { return condition(rp.build(ctx, rp.said.News, s, findingsAge)) != rp.said.Condition })
}

// condition is what is worth a report when it changes.
func condition(r note.Report) string {
	var found []string
	for _, f := range r.Findings {
		found = append(found, f.ID)
	}
	return fmt.Sprint(r.Version, r.ClockSource, r.Power, r.Battery != nil && *r.Battery <= 20, found)
}

func withoutWords(findings []note.Finding) {
	for i := range findings {
		findings[i].Sentence, findings[i].Cure = "", ""
	}
}

const (
	maxFindings = 16          // of a report
	findingsAge = time.Minute // unless an admin asks
)

// build looks at the node. Its findings may be as old as age.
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

// findings are doctor's last ones: its look takes a machine some time.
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
	if ctx.Err() != nil { // it has found a node that does not answer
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

// send sends a report, with as many words of its findings as fit.
func (rp *reporter) send(ctx context.Context, r note.Report, now news) error {
	r.Number = max(rp.said.Number+1, rp.ledger.ownReportNumber()+1, uint64(max(0, r.Clock)))
	raw, err := r.Sign(rp.env.Roster.Root().ID(), rp.env.Home.Key())
	for worded := len(r.Findings) - 1; errors.Is(err, note.ErrMalformed) && worded >= -1; worded-- {
		if worded < 0 {
			r.Pushed, r.Usage = nil, nil
		} else {
			withoutWords(r.Findings[worded:])
		}
		raw, err = r.Sign(rp.env.Roster.Root().ID(), rp.env.Home.Key())
	}
	if err == nil {
		err = rp.env.send(ctx, raw, reportLife)
	}
	if err != nil {
		return err
	}
	rp.said, rp.spoke, rp.due = said{News: now, Number: r.Number, At: r.Clock, Condition: condition(r)}, time.Now(), time.Time{}
	kept, err := identity.Marshal(rp.said)
	if err != nil {
		return err
	}
	return errors.Join(rp.ledger.takeReport(raw, rp.env.Clock.Now()), rp.env.writeFile(saidFile, kept))
}
