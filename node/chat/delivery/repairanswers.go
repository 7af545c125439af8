package delivery

import (
	"context"
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
	"outrider/node/chat/rooms"
	"outrider/node/chat/talk"
)

const (
	// costlyTurn is how long one author has to start a large room's next epoch for this device,
	// before another is asked. All of them at once would fill the channel.
	costlyTurn = 10 * time.Minute
	// awaitedLife is how long the user is told of a message that has not come after a request. It
	// may have expired or been recalled meanwhile.
	awaitedLife = 24 * time.Hour
)

// answers tells authors which of their messages this device has.
type answers struct {
	history.Owner
	hist      *history.History
	recs      *history.Records
	people    *epochs.People
	board     *epochs.Board
	arch      *epochs.Archive
	epochs    *epochs.Epochs
	rooms     *rooms.Rooms
	marks     *talk.Marks
	rules     *Rules
	screens   *screens
	lifetimes *Lifetimes
	lostRows  *lostRows
	notes     *repairNotes

	// Both have at most chat.MaxPending entries.
	awaited map[content.MessageName]request // the messages that were reported as unreadable
	costly  map[envelope.EpochID]request    // the large epochs that were reported as missing
}

// A request records whom this device has asked for something, and until when that counts.
type request struct {
	of    identity.UserID
	until time.Duration // by Clock.Elapsed
}

// answer answers a query. If a message is lacking and may be on its way, it lets the query wait
// and returns false.
func (an *answers) answer(ctx context.Context, author chat.Device, n *arrivedNote) (done bool, err error) {
	if err := an.eraseAfterRestore(ctx, n.Received); err != nil {
		return false, err
	}
	lacking, keyAwaited := false, false
	for c, e := range n.Entries() {
		if err := an.fillStatus(author, c, e); err != nil {
			return false, err
		}
		lacking = lacking || e.Status != repair.Stored
		keyAwaited = keyAwaited || e.Status == repair.NoKey && !n.Recheck()
	}
	if lacking && an.postpone(author, n, keyAwaited) {
		return false, nil
	}
	an.forgetOldRequests()
	an.noteAwaited(n.Received)
	an.takeTurns(n.Received)
	answer := n.Note
	answer.Answer = true
	_, err = an.notes.send(ctx, author, answer, n.purge.Header.Precedence, n.purge.Header.Lifetime)
	return true, err
}

// postpone gives a query a grace period, and reports whether the query has to wait. A missing key
// gets up to repair.KeyGrace more while other mail is arriving: a short query overtakes it, and a
// key that is reported as missing is replaced for all its readers.
func (an *answers) postpone(author chat.Device, n *arrivedNote, keyAwaited bool) bool {
	now := an.Cfg.Clock.Elapsed()
	path := pathTo(an.Cfg, 1, author.User)
	var keyTime time.Duration
	if an.Cfg.KeyTime != nil {
		keyTime = an.Cfg.KeyTime()
	}
	wait := path.Grace()
	switch {
	case n.lastDue == 0:
		n.lastDue = now + wait + repair.KeyGrace
		if keyAwaited {
			wait += path.Backlog(n.age)
		}
	case !keyAwaited, keyTime == n.keyTime, now >= n.lastDue:
		return false
	}
	n.keyTime = keyTime
	n.due = min(now+wait, n.lastDue)
	return true
}

// fillStatus sets the status and the reader's flags of an entry.
func (an *answers) fillStatus(author chat.Device, c repair.Chain, e *repair.Entry) error {
	r, err := an.hist.Known(author.ID, uint64(e.Sent))
	if err != nil {
		return err
	}
	e.Flags &= repair.Hidden | repair.Erased
	e.Status = repair.Stored
	switch {
	case e.Flags&repair.Erased != 0:
	case r == nil:
		return an.fillWithoutRow(author, c, e)
	case r.Unverified, an.rules.Withheld(r) != "": // their receipts are held back too
		e.Status = repair.Wait
	default:
		e.Flags |= an.flagsOf(r)
	}
	return nil
}

// flagsOf returns no more about a message than its receipts have said.
func (an *answers) flagsOf(r *history.Record) (flags repair.Flags) {
	if r.File == nil || r.File.Done {
		flags |= repair.Complete
	}
	if r.Fetched {
		flags |= repair.Fetched
	}
	if r.ReadTold {
		flags |= repair.Read
	}
	return flags
}

func (an *answers) fillWithoutRow(author chat.Device, c repair.Chain, e *repair.Entry) error {
	in := c.Conversation(author.User)
	named := &history.Record{From: author.ID, SentMS: e.Sent, Kind: in.Kind, In: in.ID}
	ended, err := an.lifetimes.hasEnded(named)
	if ended || an.marks.Deleted(in, named.Name()) {
		e.Flags |= repair.Complete
		return nil
	}
	e.Status = an.keyStatus(author, c, e.Index)
	return err
}

// keyStatus says whether this device can open a message of which it has no row. It tells nothing of
// an epoch in which the author does not have the slot that it names.
func (an *answers) keyStatus(author chat.Device, c repair.Chain, index uint32) repair.Status {
	for _, refused := range an.arch.TurnedAway {
		if slices.Contains(refused.From, author.User) {
			return repair.Wait // for a policy
		}
	}
	info, _ := an.epochs.Ring.Info(c.Epoch)
	if int(c.Slot) >= len(info.Members) || info.Members[c.Slot].Device != author.ID {
		return repair.NoKey
	}
	one := envelope.ChainRanges{Epoch: c.Epoch, Slot: c.Slot, Ranges: []envelope.Range{{From: index, To: index}}}
	opened := len(an.epochs.Ring.Accepted(one)) > 0
	switch {
	case opened && !an.lostRows.damaged():
		return repair.Opened
	case opened, rangesContain(an.epochs.Ring.Missing(c.Epoch), history.SealedRecord{Epoch: c.Epoch, Slot: c.Slot, Index: index}):
		return repair.Lost
	case info.Group.Kind == chat.KindRoom && rooms.LacksOperations(an.rooms, info.Group, author.User):
		return repair.NoRoom
	}
	return repair.Absent
}

// takeTurns changes the answer so that only one author at a time replaces a large epoch.
func (an *answers) takeTurns(n repair.Received) {
	for c, e := range n.Entries() {
		if !c.Costly || e.Status != repair.NoKey {
			continue
		}
		turn, taken := an.costly[c.Epoch]
		if taken && turn.of != n.User {
			e.Status = repair.Wait
		} else if !taken && len(an.costly) < chat.MaxPending {
			an.costly[c.Epoch] = request{n.User, an.Cfg.Clock.Elapsed() + costlyTurn}
		}
	}
}

// eraseAfterRestore erases the messages that a backup has brought back, although they were recalled
// or have burned since. After the last page, the author's other burn-after-reading messages can be shown.
func (an *answers) eraseAfterRestore(ctx context.Context, n repair.Received) error {
	restore := an.board.Back.At
	if !n.Recheck() || restore == 0 || n.Restore < restore {
		return nil
	}
	t := an.hist.Begin()
	for _, e := range n.Entries() {
		if e.Flags&repair.Erased == 0 {
			continue
		}
		r, err := an.hist.Known(n.Device, uint64(e.Sent))
		if err != nil {
			return err
		}
		if r != nil && !r.Gone {
			an.lifetimes.eraseContent(t, r, chat.StateRecalled)
			t.Then(func() { an.screens.Changed(r) })
		}
	}
	if !n.More {
		an.recs.Set(t, epochs.RecBackRechecked+n.Device.String(), restore)
		t.Then(func() { an.screens.Tell(chat.Update{Kind: chat.UpdateContact}) })
	}
	return an.hist.Commit(ctx, t)
}

// noteAwaited remembers the messages that an answer asks for, in order to tell the user.
func (an *answers) noteAwaited(n repair.Received) {
	if n.User == an.User || an.marks.Hides(identity.With(n.User)) || an.rules.separatingGroup(n.User) != "" {
		return
	}
	before := len(an.awaited)
	for c, e := range n.Entries() {
		shown := e.Flags&repair.Hidden == 0 && !an.marks.Hides(c.Conversation(n.User))
		if shown && e.Status.Unreadable() && len(an.awaited) < chat.MaxPending {
			an.awaited[content.MessageName{Device: n.Device, Sent: e.Sent}] = request{n.User, an.Cfg.Clock.Elapsed() + awaitedLife}
		}
	}
	if len(an.awaited) > before {
		an.screens.Tell(chat.Update{Kind: chat.UpdateArchive})
	}
}

// opened ends the wait for messages that were just stored.
func (an *answers) opened(msgs []*envelope.Opened) {
	before := len(an.awaited)
	for _, m := range msgs {
		delete(an.awaited, content.MessageName{Device: m.Device, Sent: int64(m.Inner.Sent)})
	}
	if len(an.awaited) < before {
		an.screens.Tell(chat.Update{Kind: chat.UpdateArchive})
	}
}

func (an *answers) forgetOldRequests() {
	now := an.Cfg.Clock.Elapsed()
	maps.DeleteFunc(an.awaited, func(_ content.MessageName, q request) bool { return q.until <= now })
	maps.DeleteFunc(an.costly, func(_ envelope.EpochID, q request) bool { return q.until <= now })
}

// summary counts the awaited messages of each author.
func (an *answers) summary() (out []chat.Refused) {
	an.forgetOldRequests()
	counts := map[identity.UserID]int{}
	for _, q := range an.awaited {
		counts[q.of]++
	}
	for _, u := range slices.SortedFunc(maps.Keys(counts), identity.UserID.Compare) {
		out = append(out, chat.Refused{Code: chat.RefusedRefetching, Count: counts[u], From: []chat.Person{an.people.Person(u)}})
	}
	return out
}
