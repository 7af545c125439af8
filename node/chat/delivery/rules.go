package delivery

import (
	"cmp"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Rules applies the network's policies to one user's messages. It decides which messages the
// user may send, and which are withheld from the user or from recipients.
type Rules struct {
	history.Owner
	people *epochs.People
}

// forbiddingGroup returns the security group whose policy does not allow user u the kind of
// content that p describes, or "".
func (ru *Rules) forbiddingGroup(u identity.UserID, p chat.Parcel) string {
	return groupOf(ru.Cfg.Policies.Policy(u).Refuses(p))
}

func groupOf(why *chat.PolicyError) string {
	if why == nil {
		return ""
	}
	return why.Group
}

// MayShare returns a policy error if this user may not send messages of type t.
func (ru *Rules) MayShare(t chat.Type) error {
	if g := ru.Cfg.Policies.Policy(ru.User).Forbids(t); g != "" {
		return &chat.PolicyError{Group: g, Type: t}
	}
	return nil
}

// Withheld returns the security group whose policy hides the content of a received message from
// the user, or "".
func (ru *Rules) Withheld(r *history.Record) string {
	if r.Out && !r.Synced || r.Gone || r.Arch != nil {
		return ""
	}
	p := parcelOf(r)
	if g := ru.forbiddingGroup(ru.User, p); g != "" || !r.Barred {
		return g
	}
	return ru.forbiddingGroup(r.By(), p)
}

// Words returns the text of r as this user may read it, and whether a policy forbids deriving a map
// symbol from it. All clients get their texts and symbols by this one decision.
func (ru *Rules) Words(r *history.Record) (text string, unmapped bool) {
	text = r.Words()
	if text == "" {
		return "", false
	}
	author := ru.User
	if !r.Out {
		author = r.By()
	}
	forbidden := func(t chat.Type) bool {
		p := chat.Parcel{Type: t}
		return ru.forbiddingGroup(ru.User, p) != "" || ru.forbiddingGroup(author, p) != ""
	}
	if !forbidden(chat.TypeItem) {
		return text, false
	}
	if ru.Cfg.HidePosition != nil && forbidden(chat.TypeLocation) {
		text = ru.Cfg.HidePosition(text)
	}
	return text, true
}

// readUntold reports whether a policy may have suppressed the read receipts for outgoing message r.
func (ru *Rules) readUntold(r *history.Record) bool {
	off := func(u identity.UserID) bool { return ru.Cfg.Policies.Policy(u).NoReadReceipts != "" }
	return r.Out && r.Burn == 0 && (off(ru.User) || r.Kind == identity.Direct && off(r.In) || r.Kind != identity.Direct && slices.ContainsFunc(r.People(), off))
}

// Stopped returns the security group whose policy forbids sending an outgoing message, or "". A
// message already submitted to the mesh cannot be stopped here; the recipient's node withholds
// it.
func (ru *Rules) Stopped(r *history.Record) string {
	if !r.Out || r.Synced || r.Taken() {
		return ""
	}
	return groupOf(ru.refusal(r))
}

// WithheldThere returns the security group whose policy hides an outgoing message from all of
// its recipients, or "". It judges by the policies that this node knows.
func (ru *Rules) WithheldThere(r *history.Record) (group string) {
	p := parcelOf(r)
	forbidden := func(u identity.UserID) bool {
		group = cmp.Or(ru.forbiddingGroup(u, p), groupOf(ru.keptFrom(r, ru.User, u)))
		return group != ""
	}
	if ru.people.All(r.To(), forbidden) {
		return group
	}
	return ru.forbiddingGroup(ru.User, p)
}

// barred reports whether a policy forbids the author of m to send such content.
func (ru *Rules) barred(m *envelope.Opened) bool {
	return ru.forbiddingGroup(m.User, parcelIn(m)) != ""
}

// stillWithheld reports whether a message whose delivery receipt was held back is still withheld.
func (ru *Rules) stillWithheld(h HeldReceipt) bool {
	p := chat.Parcel{Type: h.Type, Size: h.Size, Personal: h.Personal}
	return h.Unverified || ru.forbiddingGroup(ru.User, p) != "" || h.Barred && ru.forbiddingGroup(h.From, p) != ""
}

// WithheldReason explains to a recipient that a message of type t is withheld by group's policy.
func WithheldReason(t chat.Type, group string) chat.Reason {
	what := "a file was"
	if t == chat.TypeLocation {
		what = "a position was"
	}
	why := " withheld by the policy of group " + group
	if group == chat.UnknownGroup {
		why = " withheld: this node's policies were damaged on its disk, and have not come again"
	}
	return chat.Reason{Code: "withheld", Text: what + why, Hint: "it is kept as long as any message; it opens when a newer policy allows it"}
}
