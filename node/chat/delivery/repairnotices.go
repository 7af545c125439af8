package delivery

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
	"outrider/node/chat/talk"
	"outrider/node/internal/base/paths"
)

// recNotice begins the names of the records that each hold an owedNotice.
const recNotice = "repairnotice/"

// An owedNotice is a fact about one received message that its author has yet to be told.
type owedNotice struct {
	Author identity.DeviceID `cbor:"1,keyasint"`
	Sent   int64             `cbor:"2,keyasint"`
	Flags  repair.Flags      `cbor:"3,keyasint"`
	Since  time.Duration     `cbor:"4,keyasint"` // by Clock.Elapsed
	Ends   int64             `cbor:"5,keyasint"` // as in the message's row
}

func (o owedNotice) recordName() string {
	return fmt.Sprintf("%s%v/%d/%d", recNotice, o.Author, o.Sent, o.Flags)
}

func (o owedNotice) compare(other owedNotice) int { return cmp.Compare(o.Since, other.Since) }

// notices tells authors the facts that no receipt carries, and that they cannot ask for once this
// device has lost its data. It owns the recNotice records. Times are by Clock.Elapsed.
type notices struct {
	history.Owner
	hist   *history.History
	recs   *history.Records
	marks  *talk.Marks
	notes  *repairNotes
	ledger *paths.Ledger

	owed      map[identity.DeviceID][]owedNotice // by author, oldest first; nil until loaded
	next      time.Duration                      // when to review them
	notBefore time.Duration                      // the earliest next review
}

func (ns *notices) load() {
	if ns.owed != nil {
		return
	}
	ns.owed = map[identity.DeviceID][]owedNotice{}
	for name := range ns.recs.Records(recNotice) {
		if o := new(owedNotice); ns.recs.Read(name, o) {
			ns.owed[o.Author] = append(ns.owed[o.Author], *o)
		}
	}
	for _, queue := range ns.owed {
		slices.SortFunc(queue, owedNotice.compare)
	}
}

// owe adds to t that the author of r is to be told a fact, and reports whether it has. A notice
// suggests that the message was read, so there is none where policy hides that.
func (ns *notices) owe(t *history.Tx, r *history.Record, fact repair.Flags) bool {
	if r.Out || r.Gone || r.Live() || r.Copied || r.Unverified || r.Arch != nil {
		return false
	}
	if ns.Cfg.Policies.Policy(ns.User).NoReadReceipts != "" || ns.marks.Hides(r.To()) || !supportsRepair(ns.Cfg, r.By()) {
		return false
	}
	ns.load()
	o := owedNotice{Author: r.From, Sent: r.SentMS, Flags: fact, Since: ns.Cfg.Clock.Elapsed(), Ends: r.Ends}
	ns.recs.Set(t, o.recordName(), o)
	t.Then(func() {
		ns.owed[o.Author] = append(ns.owed[o.Author], o)
		ns.next = min(ns.next, ns.notBefore)
	})
	return true
}

func (ns *notices) deadline() time.Duration {
	if ns.owed != nil && len(ns.owed) == 0 {
		return chat.Never
	}
	return ns.next
}

// review sends each author at most one notice, first those who have waited longest.
func (ns *notices) review(ctx context.Context, pause pauseFunc) error {
	ns.load()
	now := ns.Cfg.Clock.Elapsed()
	if now < ns.deadline() {
		return nil
	}
	ns.notBefore = now + noteInterval
	ns.next = now + pollInterval // a slow path may get faster
	byAge := func(a, b identity.DeviceID) int { return ns.owed[a][0].compare(ns.owed[b][0]) }
	for _, author := range slices.SortedFunc(maps.Keys(ns.owed), byAge) {
		if err := pause(); err != nil {
			return err
		}
		if err := ns.reviewAuthor(ctx, author, now); err != nil {
			return err
		}
	}
	return nil
}

func (ns *notices) reviewAuthor(ctx context.Context, id identity.DeviceID, now time.Duration) error {
	page := ns.owed[id][:min(len(ns.owed[id]), repair.MaxEntries)]
	author, valid := ns.notes.peer(id)
	firstNeeded := slices.IndexFunc(page, ns.needed)
	switch {
	case !valid, firstNeeded < 0:
		return ns.forget(ctx, id, len(page))
	case firstNeeded > 0:
		return ns.forget(ctx, id, firstNeeded)
	}
	if !ns.ledger.TakeNotice(now, ns.Device, ns.Cfg.PathToUsers(author.User), page[0].Since, len(page)) {
		return nil
	}
	facts := map[int64]repair.Flags{}
	for _, o := range page {
		facts[o.Sent] |= o.Flags
	}
	n := repair.Note{Answer: true, Notice: true}
	for sent, flags := range facts {
		n.Add(repair.Chain{}, repair.Entry{Sent: sent, Flags: flags})
	}
	if _, err := ns.notes.send(ctx, author, n, bundle.Routine, epochs.ReceiptLife); err != nil {
		return err
	}
	return ns.forget(ctx, id, len(page))
}

// needed reports whether a message is unexpired, and no receipt has said more than the notice would.
func (ns *notices) needed(o owedNotice) bool {
	r, _ := ns.hist.Known(o.Author, uint64(o.Sent)) // an unreadable row confirms nothing
	confirmed := r != nil && (r.Fetched || r.ReadTold)
	return !confirmed && ns.Elapsed() < o.Ends
}

// forget deletes an author's oldest notices.
func (ns *notices) forget(ctx context.Context, author identity.DeviceID, count int) error {
	t := ns.hist.Begin()
	for _, o := range ns.owed[author][:count] {
		ns.recs.Set(t, o.recordName(), nil)
	}
	if err := ns.hist.CommitRows(ctx, t); err != nil {
		return err
	}
	ns.owed[author] = ns.owed[author][count:]
	if len(ns.owed[author]) == 0 {
		delete(ns.owed, author)
	} else {
		ns.next = ns.notBefore
	}
	return nil
}

// take records a reader's notice in the sent messages. It changes no status.
func (ns *notices) take(ctx context.Context, n repair.Received) error {
	t := ns.hist.Begin()
	for _, e := range n.Entries() {
		r, err := ns.hist.Known(ns.Device, uint64(e.Sent))
		if err != nil {
			return err
		}
		if r == nil || r.Gone {
			continue
		}
		if i := slices.IndexFunc(r.Devices, func(d history.DeviceRecord) bool { return d.ID == n.Device }); i >= 0 {
			d := &r.Devices[i]
			d.Served = d.Served || e.Flags&repair.Served != 0
			d.Deleted = d.Deleted || e.Flags&repair.Deleted != 0
			ns.hist.Change(t, r)
		}
	}
	return ns.hist.Commit(ctx, t)
}
