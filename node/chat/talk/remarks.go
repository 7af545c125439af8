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

// Remarks applies remarks (edits, reactions and acknowledgements) to the rows of their
// messages. A remark that arrives before its message waits in a row of its own.
type Remarks struct {
	base
	marks *Marks
}

// Take applies a received remark, or stores it until its message arrives. Call it after the
// messages of the same batch were added to t.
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

// Mend repairs a row at login. It adds an index entry that earlier versions did not write, and
// applies a remark that a crash left unapplied.
func (rm *Remarks) Mend(t *history.Tx, r *history.Record) {
	rm.hist.GiveName(t, r)
	if !r.Remark() || r.Talk.About == nil {
		return
	}
	if of, _ := rm.hist.Named(t, *r.Talk.About); of != nil && rm.Elapsed() < of.Ends && rm.Fold(of, r) { // the sweep reports unreadable rows
		rm.hist.Change(t, of)
	}
}

// Adopt applies to a newly arrived message the remarks that were waiting for it.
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

// drop erases an applied remark. Call it only once its message is durable, or a crash would
// lose the remark.
func (rm *Remarks) drop(ctx context.Context, r *history.Record) {
	t := rm.hist.Begin()
	rm.rows.Erase(t, r)
	if err := rm.hist.Commit(ctx, t); err != nil && !history.Quiet(err) {
		rm.Cfg.Log.Warn("chat: cannot erase the record of an edit or reaction", "err", err) // it then expires with its message
	}
}

// Fold applies remark r to the message of, if r is valid and not superseded. It reports whether
// of changed.
func (rm *Remarks) Fold(of, r *history.Record) bool {
	s := history.Said{By: rm.Author(r), Turn: r.Talk.Turn, AtMS: r.SentMS - r.Ahead, Text: r.Text, Late: r.Late}
	switch {
	case r.Gone || of.Arch != nil || of.State == chat.StateRecalled:
		return false
	case r.Type == chat.TypeAck:
		return of.Talk.Ask && rm.isValidAck(of, r) && putRemark(&of.Talk.Acks, s, func(old history.Said) bool { return old.After(s) })
	case of.Gone || of.Live() || of.To() != r.To():
		return false
	case r.Type == chat.TypeReaction:
		return putRemark(&of.Talk.Reactions, s, s.After)
	case s.By != rm.Author(of) || of.Type != chat.TypeText || of.Talk.Ask || of.Talk.Edit != nil && !s.After(*of.Talk.Edit):
		return false
	}
	of.Talk.Edit, of.Talk.EditRow = &s, chat.MessageID{}
	if r.Out && !r.Synced {
		of.Talk.EditRow = r.Msg
	}
	return true
}

// putRemark inserts s into a list sorted by user, or overwrites that user's entry if replaces
// allows it. It reports whether the list changed.
func putRemark(list *[]history.Said, s history.Said, replaces func(old history.Said) bool) bool {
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

// isValidAck reports whether an acknowledgement goes from a recipient of a message to its author.
func (rm *Remarks) isValidAck(of, ack *history.Record) bool {
	if of.Out {
		return !ack.Out && ack.Kind == identity.Direct && slices.Contains(rm.Readers(of), ack.By())
	}
	return ack.Out && ack.To() == identity.With(of.By())
}

// Readers returns the recipients of a message that this user sent.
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

// Asked returns the message that an acknowledgement of r refers to: r itself or, if r is a
// repetition, the original.
func Asked(r *history.Record) content.MessageName {
	if r.Again() {
		return *r.Talk.About
	}
	return r.Name()
}

// Acks returns the acknowledgements of a message. A repetition shares those of its original.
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
	own := *r // the original never arrived, or was stored by a version without acknowledgements
	own.Talk.Acks = slices.Clone(r.Talk.Acks)
	waiting, err := rm.hist.About(Asked(r))
	for _, ack := range waiting {
		if ack.Type == chat.TypeAck {
			rm.Fold(&own, ack)
		}
	}
	return own.Talk.Acks, err
}

// FailedAck returns this device's acknowledgement of a message if sending it has failed,
// otherwise nil.
func (rm *Remarks) FailedAck(of *history.Record) *history.Record {
	rows, _ := rm.hist.About(Asked(of)) // an unreadable row cannot be retried
	for _, r := range rows {
		if r.Type == chat.TypeAck && r.State == chat.StateFailed {
			return r
		}
	}
	return nil
}

// Withdraw recalls the other messages from this device that contain a message's text: edits,
// repetitions, and plain-text corrections for older releases.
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

// Holds records in r.Talk.Old the readers whose release does not support remark r. It reports
// whether that is all of them, in which case r must wait. Otherwise r is encrypted for all
// readers, because leaving some out of a room's epoch would cost a new wrap for each of the
// others. It is sent again when Updated reports an upgrade.
func (rm *Remarks) Holds(r *history.Record, readers []identity.UserID) bool {
	if !r.Remark() {
		return false
	}
	for i, d := range r.Devices {
		if slices.Contains(r.Talk.Old, d.User) {
			r.Devices[i].Got = false // an old device may have acknowledged the remark and dropped it
		}
	}
	r.Talk.Old = slices.DeleteFunc(slices.Clone(readers), func(u identity.UserID) bool { return !rm.Old(u, history.RemarkKinds[r.Type]) })
	return len(r.Talk.Old) == len(readers)
}

// Updated reports whether a reader who did not support remark r when it was encrypted does so
// now. r must then be resent, because an old device keeps only the first few messages that it
// cannot read.
func (rm *Remarks) Updated(r *history.Record) bool {
	return r.Sealed != nil && !r.Gone && rm.Elapsed() < r.Ends && slices.ContainsFunc(r.Talk.Old, func(u identity.UserID) bool {
		return rm.Cfg.Roster.Understands(u, uint64(history.RemarkKinds[r.Type]))
	})
}

// Outdated reports whether place, a History.PlaceKey, belongs to an earlier encryption of
// remark r. A receipt for it may come from a device that dropped the remark.
func (rm *Remarks) Outdated(r *history.Record, place string) bool {
	return r.Remark() && (r.Sealed == nil || place != rm.hist.PlaceKey(r.Sealed.Epoch, r.Sealed.Slot, r.Sealed.Index))
}

// Shown returns the message to send to clients when row r changes, or nil for none. For a fully
// delivered edit that is the edited message.
func (rm *Remarks) Shown(r *history.Record) *history.Record {
	if r.Remark() {
		if r.Type != chat.TypeEdit || !r.AllGot() || r.Talk.About == nil {
			return nil
		}
		r, _ = rm.hist.Named(nil, *r.Talk.About)
		if r == nil { // unreadable rows are reported elsewhere
			return nil
		}
	}
	if rm.marks.Hides(r.To()) {
		return nil
	}
	return r
}

// Lacking returns this device's remarks in a conversation that rekey request n asks for, oldest
// first.
func (rm *Remarks) Lacking(c identity.Conversation, device identity.DeviceID, n content.NeedRekey) (out []*history.Record, err error) {
	in := map[envelope.EpochID]bool{}
	for _, e := range n.Epochs {
		in[e] = true
	}
	for _, chain := range n.Missing {
		in[chain.Epoch] = true
	}
	const most = 500 // the same limit as for messages: a request costs its sender nothing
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

// ShowRepetitions notifies clients of the repetitions of a message, which share its acknowledgements.
func (rm *Remarks) ShowRepetitions(of *history.Record) {
	if !of.Talk.Ask || rm.hist.Closed() {
		return
	}
	rows, _ := rm.hist.About(of.Name()) // on an error, clients catch up when they reload
	for _, r := range rows {
		if r.Again() {
			rm.rows.Show(r)
		}
	}
}
