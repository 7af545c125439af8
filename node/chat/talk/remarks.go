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
	marks  *Marks
	stamps *history.Stamps
}

// Take applies a received remark, or stores it until its message arrives. Call it after the
// messages of the same batch were added to t.
func (rm *Remarks) Take(t *history.Tx, r *history.Record) error {
	target, err := rm.hist.Named(t, *r.Talk.About)
	switch {
	case err != nil:
		return err
	case target != nil && rm.apply(t, target, r):
		rm.hist.Change(t, target)
		t.Finally(func(context.Context) {
			rm.rows.Show(target)
			rm.ShowRepetitions(target)
		})
	case (target == nil || r.Type == chat.TypeAck && !target.Talk.Ask) && !rm.marks.Deleted(r.To(), *r.Talk.About):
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
	if target, _ := rm.hist.Named(t, *r.Talk.About); target != nil && rm.Elapsed() < target.Ends && rm.apply(t, target, r) { // the sweep reports unreadable rows
		rm.hist.Change(t, target)
	}
}

// Adopt applies to a newly arrived message the remarks that were waiting for it.
func (rm *Remarks) Adopt(t *history.Tx, target *history.Record) error {
	waiting, err := rm.hist.About(target.Name())
	for _, r := range waiting {
		if !r.Remark() {
			continue
		}
		rm.apply(t, target, r)
		if !r.Out || r.Synced { // a remark sent from this device is kept, because it still has to be delivered
			t.Finally(func(ctx context.Context) { rm.drop(ctx, r) })
		}
	}
	return err
}

// drop erases an applied remark. Call it only after the remark's message is durable, or a crash
// would lose the remark.
func (rm *Remarks) drop(ctx context.Context, r *history.Record) {
	t := rm.hist.Begin()
	rm.rows.Erase(t, r)
	if err := rm.hist.Commit(ctx, t); err != nil && !history.Quiet(err) {
		rm.Cfg.Log.Warn("chat: cannot erase the record of an edit or reaction", "err", err) // the row then expires with its message
	}
}

// apply is Fold for a remark that may come from another device. An edit must then be seen and
// confirmed like a new text, and makes an urgent message unread again.
func (rm *Remarks) apply(t *history.Tx, target, r *history.Record) bool {
	if !rm.Fold(target, r) {
		return false
	}
	if r.Type == chat.TypeEdit && (!r.Out || r.Synced) {
		rm.hist.Revise(t, target, *r.Sealed)
		if target.Urgent() {
			rm.hist.Reopen(t, target)
		}
	}
	return true
}

// Fold applies remark r to the target message, if r is valid and not superseded. It reports
// whether the target changed.
func (rm *Remarks) Fold(target, r *history.Record) bool {
	s := history.Said{By: rm.Author(r), Turn: r.Talk.Turn, AtMS: r.SentMS - r.Ahead, Text: r.Text, Late: r.Late}
	s.AfterMS = rm.stamps.Wrote(r).Sub(rm.stamps.Wrote(target)).Milliseconds()
	switch {
	case r.Gone || target.Arch != nil || target.State == chat.StateRecalled:
		return false
	case r.Type == chat.TypeAck:
		return target.Talk.Ask && rm.isValidAck(target, r) && putRemark(&target.Talk.Acks, s, func(old history.Said) bool { return old.After(s) })
	case target.Gone || target.Live() || target.To() != r.To():
		return false
	case r.Type == chat.TypeReaction:
		return putRemark(&target.Talk.Reactions, s, s.After)
	case s.By != rm.Author(target) || target.Type != chat.TypeText || target.Talk.Ask || target.Talk.Edit != nil && !s.After(*target.Talk.Edit):
		return false
	}
	target.Talk.Edit, target.Talk.EditRow = &s, chat.MessageID{}
	if r.Out && !r.Synced {
		target.Talk.EditRow = r.Msg
		target.Talk.EditTracked = true
	}
	return true
}

// putRemark inserts s into a list sorted by user. If the user already has an entry, s
// overwrites it only if the callback returns true for that entry. putRemark reports whether the
// list changed.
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
func (rm *Remarks) isValidAck(target, ack *history.Record) bool {
	if target.Out {
		return !ack.Out && ack.Kind == identity.Direct && slices.Contains(rm.Readers(target), ack.By())
	}
	return ack.Out && ack.To() == identity.With(target.By())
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

// Asked returns the name of the message that an acknowledgement of r refers to. That is r
// itself, unless r is a repetition (a copy resent to ask again for an acknowledgement). Then it
// is the original.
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
func (rm *Remarks) FailedAck(target *history.Record) *history.Record {
	rows, _ := rm.hist.About(Asked(target)) // an unreadable row cannot be retried
	for _, r := range rows {
		if r.Type == chat.TypeAck && r.State == chat.StateFailed {
			return r
		}
	}
	return nil
}

// Withdraw recalls the other messages from this device that contain a message's text: edits,
// repetitions, and plain-text corrections for older releases.
func (rm *Remarks) Withdraw(ctx context.Context, target *history.Record) error {
	if !target.Out || target.Remark() {
		return nil
	}
	rows, err := rm.hist.About(target.Name())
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

// Holds reports whether remark r must wait because no reader's release supports it. It records
// the readers without support in r.Talk.Old.
//
// If some readers support r, it is encrypted for all of them: leaving readers out would need a
// new room key, encrypted separately for each remaining member. The remark is sent again when
// Updated reports that a reader has upgraded.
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

// Updated reports whether a reader who did not support remark r when it was encrypted supports
// it now. The remark must then be resent, because an old device keeps only the first few
// messages that it cannot read.
func (rm *Remarks) Updated(r *history.Record) bool {
	return r.Sealed != nil && !r.Gone && rm.Elapsed() < r.Ends && slices.ContainsFunc(r.Talk.Old, func(u identity.UserID) bool {
		return rm.Cfg.Roster.Understands(u, uint64(history.RemarkKinds[r.Type]))
	})
}

// Outdated reports whether the given History.PlaceKey belongs to an earlier encryption of
// remark r. A receipt for that encryption may come from a device that dropped the remark.
func (rm *Remarks) Outdated(r *history.Record, place string) bool {
	return r.Remark() && (r.Sealed == nil || place != rm.hist.PlaceKey(r.Sealed.Epoch, r.Sealed.Slot, r.Sealed.Index))
}

// Shown returns the message to send to clients when row r changes, or nil if there is none. If
// r is an edit that has reached a reader, the result is the edited message.
func (rm *Remarks) Shown(r *history.Record) *history.Record {
	if r.Remark() {
		if r.Type != chat.TypeEdit || !r.AnyGot() || r.Talk.About == nil {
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
func (rm *Remarks) ShowRepetitions(target *history.Record) {
	if !target.Talk.Ask || rm.hist.Closed() {
		return
	}
	rows, _ := rm.hist.About(target.Name()) // on an error, clients catch up when they reload
	for _, r := range rows {
		if r.Again() {
			rm.rows.Show(r)
		}
	}
}
