package talk

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Remarks folds remarks into the rows of their messages. One that comes first waits as
// a row of its own.
type Remarks struct {
	base
	marks *Marks
}

// Take gives a remark that has arrived its place, once the messages of its batch have theirs.
func (rm *Remarks) Take(t *history.Tx, r *history.Record) error {
	of, err := rm.hist.Named(t, *r.Talk.About)
	switch {
	case err != nil:
		return err
	case of != nil && rm.Fold(of, r):
		rm.hist.Change(t, of)
		t.Finally(func(context.Context) {
			rm.rows.Show(of)
			rm.ShowRepetitions(of)
		})
	case (of == nil || r.Type == chat.TypeAck && !of.Talk.Ask) && !rm.marks.Deleted(r.To(), *r.Talk.About):
		rm.hist.Put(t, r)
		t.Add(rm.hist.NameOps(r)...)
	}
	return nil
}

// Mend does for a row at a login what a crash, or an earlier version, has left undone.
func (rm *Remarks) Mend(t *history.Tx, r *history.Record) {
	rm.hist.GiveName(t, r)
	if !r.Remark() || r.Talk.About == nil {
		return
	}
	if of, _ := rm.hist.Named(t, *r.Talk.About); of != nil && rm.Elapsed() < of.Ends && rm.Fold(of, r) { // the sweep reports what cannot be read
		rm.hist.Change(t, of)
	}
}

// Adopt folds into a message that has just come what has waited for it.
func (rm *Remarks) Adopt(t *history.Tx, of *history.Record) error {
	waiting, err := rm.hist.About(of.Name())
	for _, r := range waiting {
		if !r.Remark() {
			continue
		}
		rm.Fold(of, r)
		if !r.Out || r.Synced { // our own are still to be delivered
			t.Finally(func(ctx context.Context) { rm.drop(ctx, r) })
		}
	}
	return err
}

// drop erases a remark only when its message is durable: else a crash would lose it.
func (rm *Remarks) drop(ctx context.Context, r *history.Record) {
	t := rm.hist.Begin()
	rm.rows.Erase(t, r)
	if err := rm.hist.Commit(ctx, t); err != nil && !history.Quiet(err) {
		rm.Cfg.Log.Warn("chat: cannot erase the record of an edit or reaction", "err", err) // until both end
	}
}

// Fold changes a message by a remark, if that counts, and reports whether it did.
func (rm *Remarks) Fold(of, r *history.Record) bool {
	s := history.Said{By: rm.Author(r), Turn: r.Talk.Turn, AtMS: r.SentMS - r.Ahead, Text: r.Text, Late: r.Late}
	switch {
	case r.Gone || of.Arch != nil || of.State == chat.StateRecalled:
		return false
	case r.Type == chat.TypeAck:
		return of.Talk.Ask && rm.answers(of, r) && put(&of.Talk.Acks, s, func(old history.Said) bool { return old.After(s) })
	case of.Gone || of.Live() || of.To() != r.To():
		return false
	case r.Type == chat.TypeReaction:
		return put(&of.Talk.Reactions, s, s.After)
	case s.By != rm.Author(of) || of.Type != chat.TypeText || of.Talk.Ask || of.Talk.Edit != nil && !s.After(*of.Talk.Edit):
		return false
	}
	of.Talk.Edit, of.Talk.EditRow = &s, chat.MessageID{}
	if r.Out && !r.Synced {
		of.Talk.EditRow = r.Msg
	}
	return true
}

// put enters what a user said, unless something of theirs stands there that it does not replace.
func put(list *[]history.Said, s history.Said, replaces func(old history.Said) bool) bool {
	switch i, found := history.SaidBy(*list, s.By); {
	case !found && len(*list) < envelope.MaxMembers:
		*list = slices.Insert(*list, i, s)
	case found && replaces((*list)[i]):
		(*list)[i] = s
	default:
		return false
	}
	return true
}

// answers tells whether an acknowledgement goes from a reader of a message to its author.
func (rm *Remarks) answers(of, ack *history.Record) bool {
	if of.Out {
		return !ack.Out && ack.Kind == identity.Direct && slices.Contains(rm.Readers(of), ack.By())
	}
	return ack.Out && ack.To() == identity.With(of.By())
}

// Readers are the people whom a message of this user was for.
func (rm *Remarks) Readers(r *history.Record) (out []identity.UserID) {
	switch {
	case r.Kind == identity.Direct:
		return []identity.UserID{r.In}
	case !r.Synced || r.Copied:
		return r.People()
	}
	info, _ := rm.epochs.Ring.Info(r.Sealed.Epoch)
	for _, m := range info.Members {
		if m.User != rm.User && m.Flags&envelope.MemberCompliance == 0 && !slices.Contains(out, m.User) {
			out = append(out, m.User)
		}
	}
	return out
}

// Asked is the message that an acknowledgement of r names: for a repetition the first.
func Asked(r *history.Record) content.MessageName {
	if r.Again() {
		return *r.Talk.About
	}
	return r.Name()
}

// Acks are the acknowledgements that count for a message.
func (rm *Remarks) Acks(r *history.Record) ([]history.Said, error) {
	if !r.Again() {
		return r.Talk.Acks, nil
	}
	first, err := rm.hist.Named(nil, Asked(r))
	if err != nil {
		return nil, err
	}
	if first != nil && first.Talk.Ask {
		return first.Talk.Acks, nil
	}
	own := *r // the first never came, or to a version that did not know what it asked
	own.Talk.Acks = slices.Clone(r.Talk.Acks)
	waiting, err := rm.hist.About(Asked(r))
	for _, ack := range waiting {
		if ack.Type == chat.TypeAck {
			rm.Fold(&own, ack)
		}
	}
	return own.Talk.Acks, err
}

// FailedAck is this device's acknowledgement of a message if that cannot go on, else nil.
func (rm *Remarks) FailedAck(of *history.Record) *history.Record {
	rows, _ := rm.hist.About(Asked(of)) // what cannot be read cannot be tried again
	for _, r := range rows {
		if r.Type == chat.TypeAck && r.State == chat.StateFailed {
			return r
		}
	}
	return nil
}

// Withdraw recalls what this device has sent of a message's words beside the message
// itself: edits, repetitions, and corrections for old devices.
func (rm *Remarks) Withdraw(ctx context.Context, of *history.Record) error {
	if !of.Out || of.Remark() {
		return nil
	}
	rows, err := rm.hist.About(of.Name())
	for _, r := range rows {
		if !r.Out || r.Synced || r.Gone || rm.Elapsed() >= r.Ends || r.Type != chat.TypeEdit && r.Type != chat.TypeText {
			continue
		}
		if err := rm.rows.Recall(ctx, r); err != nil {
			return err
		}
	}
	return err
}

// Holds notes which readers do not understand a remark, and reports whether that is all
// of them. It then waits. Else it is sealed for all, since leaving some out of a room's
// epoch costs a wrap for each of the others, and is sealed again when Updated says so.
func (rm *Remarks) Holds(r *history.Record, readers []identity.UserID) bool {
	if !r.Remark() {
		return false
	}
	for i, d := range r.Devices {
		if slices.Contains(r.Talk.Old, d.User) {
			r.Devices[i].Got = false // it may have receipted what it dropped
		}
	}
	r.Talk.Old = slices.DeleteFunc(slices.Clone(readers), func(u identity.UserID) bool { return !rm.Old(u, history.RemarkKinds[r.Type]) })
	return len(r.Talk.Old) == len(readers)
}

// Updated tells whether a reader understands a remark now who did not when it was
// sealed. An old device keeps only the first few that it cannot read.
func (rm *Remarks) Updated(r *history.Record) bool {
	return r.Sealed != nil && !r.Gone && rm.Elapsed() < r.Ends && slices.ContainsFunc(r.Talk.Old, func(u identity.UserID) bool {
		return rm.Cfg.Roster.Understands(u, uint64(history.RemarkKinds[r.Type]))
	})
}

// Outdated tells whether a place is that of an earlier sealing of a remark: a receipt
// for it may come from a device that has dropped it.
func (rm *Remarks) Outdated(r *history.Record, place string) bool {
	return r.Remark() && (r.Sealed == nil || place != rm.hist.PlaceKey(r.Sealed.Epoch, r.Sealed.Slot, r.Sealed.Index))
}

// Shown is the message whose screens a change of a row concerns, nil for none.
func (rm *Remarks) Shown(r *history.Record) *history.Record {
	if r.Remark() {
		if r.Type != chat.TypeEdit || !r.AllGot() || r.Talk.About == nil {
			return nil
		}
		if r, _ = rm.hist.Named(nil, *r.Talk.About); r == nil { // a row that cannot be read is somebody else's to report
			return nil
		}
	}
	if rm.marks.Hides(r.To()) {
		return nil
	}
	return r
}

// Lacking lists our remarks in a conversation that a device asks for, the oldest first.
func (rm *Remarks) Lacking(c identity.Conversation, device identity.DeviceID, n content.NeedRekey) (out []*history.Record, err error) {
	in := map[envelope.EpochID]bool{}
	for _, e := range n.Epochs {
		in[e] = true
	}
	for _, chain := range n.Missing {
		in[chain.Epoch] = true
	}
	const most = 500 // as of messages: a request costs its sender nothing
	for r, err := range rm.hist.Newest(rm.hist.RemarksOf(c)) {
		if err != nil {
			return nil, err
		}
		if len(out) < most && r.Wanted(device, in) && rm.Elapsed() < r.Ends {
			out = append(out, r)
		}
	}
	slices.Reverse(out)
	return out, nil
}

// ShowRepetitions tells the screens of the messages that repeat one: its
// acknowledgements are theirs too.
func (rm *Remarks) ShowRepetitions(of *history.Record) {
	if !of.Talk.Ask || rm.hist.Closed() {
		return
	}
	rows, _ := rm.hist.About(of.Name()) // screens ask again by themselves
	for _, r := range rows {
		if r.Again() {
			rm.rows.Show(r)
		}
	}
}
