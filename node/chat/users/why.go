package users

import (
	"context"
	"slices"
	"strings"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
	"outrider/node/chat/say"
)

// Why tells where a message is and what it waits for.
func (tl *timeline) Why(ctx context.Context, id chat.MessageID) (chat.Why, error) {
	if err := tl.enter(); err != nil {
		return chat.Why{}, err
	}
	defer tl.mu.Unlock()
	r, err := tl.lifetimes.Shown(id)
	if err != nil {
		return chat.Why{}, history.NotFound(err)
	}
	w := chat.Why{Message: tl.views.view(r)}
	if !r.Out || r.Synced {
		tl.views.whyReceived(ctx, &w, r)
	} else {
		tl.views.whySent(ctx, &w, r)
	}
	tl.views.fileFacts(ctx, &w, r)
	if r.Form != envelope.FormStandard {
		fact(&w, "compact", nil)
	}
	if r.Form == envelope.FormUnsigned {
		fact(&w, "unsigned", nil)
	}
	if underWay(w, r) {
		path := tl.views.pathOf(r)
		channelFacts(&w, path.Channel)
		tl.views.slowestHopFacts(&w, r, path.Bridged)
		tl.views.gatewayFacts(&w)
		silenceFact(&w, tl.Cfg.Agent.Contacts().Silence)
	}
	return w, nil
}

type args = map[string]any

func told(code string) say.Sentence             { return say.Sentence{Code: code} }
func toldWith(code string, a args) say.Sentence { return say.Sentence{Code: code, Args: a} }
func fact(w *chat.Why, code string, a args)     { w.Facts = append(w.Facts, toldWith(code, a)) }
func stateCode(prefix string, s chat.State) string {
	return prefix + strings.ReplaceAll(string(s), "-", "_")
}

func (vw *views) whyReceived(ctx context.Context, w *chat.Why, r *history.Record) {
	m := w.Message
	w.Summary = told("here")
	switch {
	case r.Synced:
		w.Summary = told("synced")
	case r.State == chat.StateRecalled:
		w.Summary = told("taken_back")
	case vw.lifetimes.Lapsed(r):
		w.Summary, w.Todo = told("lapsed"), told("ask_again")
	case vw.burned(r):
		w.Summary = told("burned")
	case r.File != nil && r.File.Bad:
		w.Summary, w.Todo = told("file_bad"), told("ask_again")
	case r.File != nil && !m.File.Complete:
		w.Summary = toldWith("file_here", args{"have_bytes": int64(m.File.Have), "total_bytes": int64(m.File.Total)})
		w.Next = told("file_next")
	}
	if !r.Synced {
		fact(w, "came", args{"sent_s": vw.stamps.Age(m.Sent), "came_s": vw.stamps.Age(m.Received), "n": r.Hops})
		if r.Sealed != nil && vw.Cfg.Agent.Explain(ctx, r.Sealed.ID).Straight {
			fact(w, "came_straight", nil)
		}
	}
	w.Facts = append(w.Facts, vw.lifeFact(r))
}

// goesOn are the states in which something happens by itself.
var goesOn = []chat.State{chat.StateWaiting, chat.StateQueued, chat.StateCarried, chat.StateAtCore, chat.StateAtNode}

func (vw *views) whySent(ctx context.Context, w *chat.Why, r *history.Record) {
	m := w.Message
	w.Summary = told(stateCode("state_", m.State))
	if slices.Contains(goesOn, m.State) {
		w.Next = told(stateCode("next_", m.State))
	}
	if m.State == chat.StateDelivered && !m.Fetched {
		w.Summary = told("state_unfetched")
	}
	if m.Reason.Code == "at_gateway" {
		w.Summary = told("state_at_gateway")
	}
	if m.Reason.Code == "catching_up" { // it waits, but not for keys
		w.Summary, w.Next = told("catching_up"), told("catching_up_next")
	}
	if age := vw.stamps.Age(m.Sent); age < 1 {
		fact(w, "sent_now", args{"precedence": m.Precedence.String()})
	} else {
		fact(w, "sent", args{"age_s": age, "precedence": m.Precedence.String()})
	}
	w.Facts = append(w.Facts, vw.lifeFact(r), vw.keysFact(r, m.To.Name), vw.contactFact())
	if r.Sealed != nil && m.State != chat.StateRecalled && m.State != chat.StateExpired && !r.SealedInVain() {
		vw.carrierFacts(ctx, w, r)
	}
	if m.Devices > 1 || m.Delivered > 0 {
		fact(w, "devices_have", args{"have": m.Delivered, "n": m.Devices, "name": m.To.Name})
	}
	vw.tallyFact(w, r)
	vw.repairFacts(w, r)
	vw.reasonOf(w)
	vw.archiveFacts(w, r)
}

// repairFacts tells how often a message was encrypted again, and whether readers are being asked.
func (vw *views) repairFacts(w *chat.Why, r *history.Record) {
	if len(r.Past) > 0 && !r.Gone {
		fact(w, "encrypted_again", args{"n": len(r.Past)})
	}
	if asked := vw.repairs.Asked(r); asked > 0 && slices.Contains(goesOn, w.Message.State) {
		fact(w, "readers_asked", args{"n": asked})
	}
}

// tallyFact says so where a missing tick need not mean a missing message.
func (vw *views) tallyFact(w *chat.Why, r *history.Record) {
	if r.Sealed == nil || r.Live() || r.Prec >= bundle.Immediate || w.Message.State != chat.StateDelivered && !slices.Contains(goesOn, w.Message.State) {
		return
	}
	if info, _ := vw.epochs.Ring.Info(r.Sealed.Epoch); vw.epochs.PathIn(r.Sealed.Epoch).Packet {
		fact(w, "radio_receipts", args{"left_s": int64(max(receipts.RadioPatience, receipts.Patience(len(info.Members))) / time.Second)})
	} else if info.Large {
		fact(w, "tallied", args{"left_s": int64(receipts.Patience(len(info.Members)) / time.Second)})
	}
}

// reasonOf adds the message's reason, and what can be done, where neither is
// among the facts already.
func (vw *views) reasonOf(w *chat.Why) {
	m := w.Message
	about := args{"name": m.To.Name}
	code := m.Reason.Code
	if say.Known("reason_"+code) && code != history.FailRevoked { // said by the fact about keys
		fact(w, "reason_"+code, about)
	}
	if say.Known("hint_"+code) && (stuck(m.State) || code == history.ReasonUnread) {
		w.Todo = toldWith("hint_"+code, about)
	}
	if m.State == chat.StateQueued && code == "no_contact" && w.Todo.Code == "" && !vw.Cfg.Agent.Contacts().Gateway.ServiceFails {
		w.Todo = told("move_closer")
	}
}

func (vw *views) keysFact(r *history.Record, name string) say.Sentence {
	to, ok := vw.epochs.Recipients(r.To())
	switch {
	case vw.people.RevokedThere(r.To()):
		return toldWith("keys_revoked", args{"name": name})
	case !ok && vw.people.All(r.To(), vw.people.Unknown):
		return toldWith("id_unknown", args{"id": vw.people.Others(r.To())[0].String()})
	case !ok && vw.people.All(r.To(), vw.people.CertificateEnded):
		return toldWith("keys_ended", args{"name": name})
	case !ok:
		return toldWith("keys_none", args{"name": name})
	}
	return toldWith("keys_known", args{"name": name, "n": vw.devicesOfOthers(to)})
}

// carrierFacts tells who took copies. The row remembers them over restarts,
// the agent knows those of this run.
func (vw *views) carrierFacts(ctx context.Context, w *chat.Why, r *history.Record) {
	ex := vw.Cfg.Agent.Explain(ctx, r.Sealed.ID)
	carriers := delivery.Merged(r.Carriers, ex.Carriers)
	if len(carriers) > 0 {
		names := make([]string, len(carriers))
		for i, id := range carriers {
			names[i] = vw.Cfg.Roster.NodeName(id)
		}
		fact(w, "taken_by", args{"nodes": names})
	}
	if ex.DialsFail && w.Message.State == chat.StateQueued {
		w.Todo = told("dials_fail")
	}
	if ex.Straight {
		fact(w, "straight", nil)
	} else if len(carriers) > 0 && !vw.onChannel(r) { // there all carry everything
		fact(w, "spread", nil)
	}
	switch {
	case ex.Purged:
		fact(w, "acknowledged", nil)
	case ex.Held && ex.Note.Code == "neighbours_had" && vw.onChannel(r): // not all confirm a broadcast
		fact(w, "channel_sent", nil)
	case ex.Held && ex.Note.Code != "":
		if ex.Note.Args["node"] != nil && ex.Peer != (identity.NodeID{}) {
			ex.Note.Args["node"] = vw.Cfg.Roster.NodeName(ex.Peer)
		}
		w.Facts = append(w.Facts, ex.Note)
	case !ex.Held:
		fact(w, "not_held", nil)
	}
	if b := r.Blob(); b != nil && !r.File.Arrived {
		if n := len(vw.Cfg.Agent.Explain(ctx, b.ID).Carriers); n == 0 {
			fact(w, "file_untaken", nil)
		} else {
			fact(w, "file_taken", args{"n": n})
		}
	}
}

func (vw *views) contactFact() say.Sentence {
	c := vw.Cfg.Agent.Contacts()
	switch {
	case c.Neighbours == 0 && !c.Core:
		return told("contact_none")
	case c.Core:
		return toldWith("contact_core", args{"n": c.Neighbours})
	}
	return toldWith("contact", args{"n": c.Neighbours})
}

func (vw *views) lifeFact(r *history.Record) say.Sentence {
	left := r.Left(vw.Elapsed())
	if r.State == chat.StateExpired || left <= 0 || r.Gone && r.Note > 0 {
		return told("time_over")
	}
	if r.BurnEnds > 0 {
		return toldWith("shredded_in", args{"left_s": max(0, r.BurnEnds-vw.Elapsed())})
	}
	return toldWith("expires_in", args{"left_s": int64(left / time.Second)})
}

func (vw *views) devicesOfOthers(to []envelope.Recipient) (n int) {
	for _, d := range to {
		if d.User != vw.User && d.Flags&envelope.MemberCompliance == 0 {
			n++
		}
	}
	return n
}
