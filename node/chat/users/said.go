package users

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// view converts a stored row to the message that clients see, with its edits, reactions and flags.
func (vw *views) view(r *history.Record) chat.Message {
	m := vw.baseView(r)
	m.Synced = r.Synced
	m.Revision = r.Revision()
	m.ChangeUnread = r.ChangeUnread() && (r.Gone || vw.readable(r))
	if r.ShareMS > 0 {
		m.Began = m.Sent.Add(-time.Duration(r.ShareMS) * time.Millisecond)
	}
	m.Ask = r.Talk.Ask
	m.Again = r.Again()
	m.Answers = vw.answers(r, m)
	m.Muted = !r.Out && !r.Loud && r.Prec < bundle.Immediate && vw.marks.Is(content.MarkMute, r.To())
	if !vw.readable(r) {
		return m
	}
	m.ClientID, m.Public = string(r.Talk.ClientID), r.Talk.Public
	if r.Kind == identity.Direct && r.Talk.Edit == nil {
		m.Verify = r.Talk.Verify.Step
	}
	m.Starred, m.Reactions = vw.marks.Starred(r), vw.reactions(r)
	for _, u := range r.Talk.Mentions {
		m.Mentions = append(m.Mentions, vw.people.Person(u))
	}
	if e := r.Talk.Edit; e != nil {
		m.Edited = vw.remarkTime(m, *e)
		m.EditPending = m.EditPending || vw.editPending(r)
	}
	if r.Talk.Reply != nil {
		m.Quote = vw.quote(r)
	}
	return m
}

// readable reports whether a stored message's content exists and has not expired. After a
// restore from a backup, it is also false for a message that may have been burned since; see
// epochs.Board.Doubts.
func (vw *views) readable(r *history.Record) bool {
	return !r.Gone && vw.lifetimes.Ending(r) == delivery.EndsLater && !vw.board.Doubts(r)
}

// remarkTime returns when an edit or acknowledgement was written, limited to between
// m's send time and now.
func (vw *views) remarkTime(m chat.Message, s history.Said) time.Time {
	ms := s.AtMS
	if s.AfterMS != 0 {
		ms = m.Sent.UnixMilli() + s.AfterMS
	}
	return time.UnixMilli(max(min(ms, vw.NowMS()), m.Sent.UnixMilli()))
}

// quote returns the excerpt of the message that r replies to. It reads the original each time,
// so that no copy of the text outlives the original.
func (vw *views) quote(r *history.Record) *chat.Quote {
	original, _ := vw.hist.Named(nil, *r.Talk.Reply) // an unreadable original counts as gone
	if original == nil || original.To() != r.To() || vw.lifetimes.Over(original) {
		return &chat.Quote{Gone: true}
	}
	m := vw.baseView(original)
	q := &chat.Quote{ID: m.ID, From: m.From, Type: m.Type, Gone: !vw.readable(original), Expires: m.Expires}
	if m.File != nil {
		m.Text = m.File.Name
	}
	if m.Unread && m.BurnAfter > 0 {
		return q // quoting would reveal it without starting the burn timer
	}
	n := 0
	for at := range m.Text {
		n++
		if n > chat.MaxQuote {
			m.Text = m.Text[:at] + "…"
			break
		}
	}
	q.Text = m.Text
	return q
}

func (vw *views) editPending(r *history.Record) bool {
	if r.Talk.EditRow.IsZero() {
		return false
	}
	e, err := vw.hist.Get(r.Talk.EditRow)
	return err == nil && !e.Gone && e.Fail != history.FailOutside && (!e.AllGot() || len(e.Talk.Old) > 0)
}

// reactions groups a message's reactions, the most frequent first, in the same order on every device.
func (vw *views) reactions(r *history.Record) (out []chat.Reaction) {
	for _, s := range r.Talk.Reactions {
		if s.Text == "" {
			continue
		}
		i := slices.IndexFunc(out, func(o chat.Reaction) bool { return o.Sign == s.Text })
		if i < 0 {
			i = len(out)
			out = append(out, chat.Reaction{Sign: s.Text})
		}
		out[i].By = append(out[i].By, vw.people.Person(s.By))
	}
	slices.SortFunc(out, func(a, b chat.Reaction) int { return cmp.Or(len(b.By)-len(a.By), cmp.Compare(a.Sign, b.Sign)) })
	return out
}

// answers lists the users asked to acknowledge r, starting with those who have not.
func (vw *views) answers(r *history.Record, m chat.Message) (out []chat.Answer) {
	if !r.Talk.Ask || r.State == chat.StateRecalled {
		return nil
	}
	asked := []identity.UserID{vw.User}
	if r.Out {
		asked = vw.remarks.Readers(r)
	}
	acks, _ := vw.remarks.Acks(r) // unreadable acknowledgements count as missing
	for _, u := range asked {
		a := chat.Answer{Person: vw.people.Person(u)}
		if i, found := history.SaidBy(acks, u); found && (r.Out || vw.remarks.FailedAck(r) == nil) {
			a.At = vw.remarkTime(m, acks[i])
		} else if r.Out {
			a.Old = vw.remarks.Old(u, content.TypeAck)
		}
		out = append(out, a)
	}
	slices.SortFunc(out, func(a, b chat.Answer) int {
		return cmp.Or(cmp.Compare(markValue(!a.At.IsZero()), markValue(!b.At.IsZero())), cmp.Compare(a.Name, b.Name), a.ID.Compare(b.ID))
	})
	return out
}
