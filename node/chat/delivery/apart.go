package delivery

import (
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Policies keep guests and bots from messages. The sender's node seals nothing for them. A
// reader's node leaves unopened what comes all the same, so no screen, search or receipt tells of it.

func (ru *Rules) apart(other identity.UserID) string {
	return chat.Apart(ru.Cfg.Policies, ru.Cfg.Roster, ru.User, other)
}

// keptFrom says why what author says is not for reader; nil if it is.
func (ru *Rules) keptFrom(r *history.Record, author, reader identity.UserID) *chat.PolicyError {
	if g := chat.Apart(ru.Cfg.Policies, ru.Cfg.Roster, author, reader); g != "" {
		return &chat.PolicyError{Group: g, Type: r.Type, Switch: "guests"}
	}
	g := ru.Cfg.Policies.Policy(reader).Bot
	if g == "" || author == reader || r.Kind == identity.Direct || r.Type == chat.TypeEdit || // an edit goes to the readers of its message
		slices.Contains(r.Talk.Mentions, reader) || ru.Cfg.Policies.Policy(author).BotsRead {
		return nil
	}
	return &chat.PolicyError{Group: g, Type: r.Type, Switch: "bots"}
}

// readers are the others of a message's conversation that it may be sealed for.
func (ru *Rules) readers(r *history.Record) []identity.UserID {
	return slices.DeleteFunc(ru.people.Others(r.To()), func(u identity.UserID) bool { return ru.keptFrom(r, ru.User, u) != nil })
}

// refusal says why this user may not send a message: for what it is, or since it is kept from all its readers.
func (ru *Rules) refusal(r *history.Record) (why *chat.PolicyError) {
	if why = ru.Cfg.Policies.Policy(ru.User).Refuses(parcelOf(r)); why != nil {
		return why
	}
	if ru.people.All(r.To(), func(u identity.UserID) bool { why = ru.keptFrom(r, ru.User, u); return why != nil }) {
		return why
	}
	return nil
}

// mayReach refuses a conversation in which all others are kept apart from this user.
func (ru *Rules) mayReach(in identity.Conversation) error {
	var group string
	if ru.people.All(in, func(u identity.UserID) bool { group = ru.apart(u); return group != "" }) {
		return &chat.PolicyError{Group: group, Switch: "guests"}
	}
	return nil
}

// leaves tells whether a message stays unopened until a policy changes.
func (ib *inbox) leaves(m *envelope.Opened) bool {
	if !isVisible(m.Inner.Type) {
		return false
	}
	r := history.Record{Kind: ib.epochs.OfEpoch(m.Epoch).Kind}
	if ib.Cfg.Policies.Policy(ib.User).Bot != "" && r.FillContent(m.Inner) != nil {
		return false // it is dropped as malformed
	}
	left := ib.rules.keptFrom(&r, m.User, ib.User) != nil
	ib.policyWaits = ib.policyWaits || left
	return left
}

func parcelOf(r *history.Record) chat.Parcel {
	p := chat.Parcel{Type: r.Type, Personal: r.Item != nil && r.Item.Personal}
	if r.File != nil {
		f, _ := content.ParseFile(r.File.Body) // it was parsed when it came
		p.Size = f.Size()
	}
	return p
}

// parcelIn is parcelOf for a message that has no row yet.
func parcelIn(m *envelope.Opened) chat.Parcel {
	var r history.Record
	if typesOf[m.Inner.Type] == "" || r.FillContent(m.Inner) != nil {
		return chat.Parcel{}
	}
	return parcelOf(&r)
}

// longest is how long a message of this user lives at most. Items and what is saved have rules of their own.
func (ru *Rules) longest(a *Address) time.Duration {
	if most := ru.Cfg.Policies.Policy(ru.User).MaxLifetime; most > 0 && !a.Stays {
		return min(max(most, chat.MinTTL), ru.Cfg.MaxTTL)
	}
	return ru.Cfg.MaxTTL
}

// shorten holds a message that has come to the lifetimes of its author and of this user. They
// count from now: a message that took longer is not lost by a rule that its sender did not know.
func (ru *Rules) shorten(r *history.Record, author identity.UserID) {
	if r.Item != nil {
		return
	}
	for _, u := range []identity.UserID{author, ru.User} {
		most := ru.Cfg.Policies.Policy(u).MaxLifetime
		if over := r.Ends - ru.Elapsed() - int64(most/time.Second); most > 0 && over > 0 {
			r.Ends, r.TTL = r.Ends-over, max(r.TTL-over, 0)
		}
	}
}

// limited ends with the policy's refusal once more was read than the user may send.
type limited struct {
	CtxReader
	rule chat.Policy
	n    uint64
}

func (l *limited) Read(b []byte) (int, error) {
	n, err := l.CtxReader.Read(b)
	l.n += uint64(n)
	if why := l.rule.Refuses(chat.Parcel{Type: chat.TypeFile, Size: l.n}); why != nil {
		return 0, why
	}
	return n, err
}
