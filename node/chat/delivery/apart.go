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

// A policy can forbid guests and bots to read a message. The sender's node then does not
// encrypt the message for them. If such a message arrives anyway, the reader's node leaves it
// unprocessed, so that it appears in no client, search result or receipt.

// separatingGroup returns the security group whose policy forbids contact between this user and
// the other user, or "".
func (ru *Rules) separatingGroup(other identity.UserID) string {
	return chat.Apart(ru.Cfg.Policies, ru.Cfg.Roster, ru.User, other)
}

// keptFrom returns a policy error if the reader may not read the author's stored message r, and
// nil otherwise.
func (ru *Rules) keptFrom(r *history.Record, author, reader identity.UserID) *chat.PolicyError {
	if g := chat.Apart(ru.Cfg.Policies, ru.Cfg.Roster, author, reader); g != "" {
		return &chat.PolicyError{Group: g, Type: r.Type, Switch: "guests"}
	}
	// A bot may read direct messages, its own messages and those that mention it. It may also
	// read all messages of an author whose policy allows that. Edits are not checked here,
	// because an edit goes only to the readers of the edited message.
	g := ru.Cfg.Policies.Policy(reader).Bot
	if g == "" || author == reader || r.Kind == identity.Direct || r.Type == chat.TypeEdit ||
		slices.Contains(r.Talk.Mentions, reader) || ru.Cfg.Policies.Policy(author).BotsRead {
		return nil
	}
	return &chat.PolicyError{Group: g, Type: r.Type, Switch: "bots"}
}

// readers returns the other members of r's conversation for whom policy allows r to be encrypted.
func (ru *Rules) readers(r *history.Record) []identity.UserID {
	return slices.DeleteFunc(ru.people.Others(r.To()), func(u identity.UserID) bool { return ru.keptFrom(r, ru.User, u) != nil })
}

// refusal returns the reason why this user may not send r, or nil. A policy may forbid the
// message's type or size, or forbid all of its recipients to read it.
func (ru *Rules) refusal(r *history.Record) (why *chat.PolicyError) {
	why = ru.Cfg.Policies.Policy(ru.User).Refuses(parcelOf(r))
	if why != nil {
		return why
	}
	if ru.people.All(r.To(), func(u identity.UserID) bool { why = ru.keptFrom(r, ru.User, u); return why != nil }) {
		return why
	}
	return nil
}

// RefusesFile reports whether a policy would refuse to send a file to a conversation.
func (ru *Rules) RefusesFile(to identity.Conversation, file *history.FileRecord) bool {
	return ru.refusal(&history.Record{Out: true, In: to.ID, Kind: to.Kind, Type: chat.TypeFile, File: file}) != nil
}

// mayReach returns an error if policy separates this user from all other members of a conversation.
func (ru *Rules) mayReach(in identity.Conversation) error {
	var group string
	if ru.people.All(in, func(u identity.UserID) bool { group = ru.separatingGroup(u); return group != "" }) {
		return &chat.PolicyError{Group: group, Switch: "guests"}
	}
	return nil
}

// deferForPolicy reports whether message m must stay unprocessed until a policy changes. If so,
// it also sets ib.policyWaits.
func (ib *inbox) deferForPolicy(m *envelope.Opened) bool {
	if !isVisible(m.Inner.Type) {
		return false
	}
	r := history.Record{Kind: ib.epochs.OfMessage(m).Kind}
	if ib.Cfg.Policies.Policy(ib.User).Bot != "" && r.FillContent(m.Inner) != nil {
		return false // the message is dropped later, as malformed
	}
	forbidden := ib.rules.keptFrom(&r, m.User, ib.User) != nil
	ib.policyWaits = ib.policyWaits || forbidden
	return forbidden
}

// parcelOf returns the properties of a stored message that policies judge.
func parcelOf(r *history.Record) chat.Parcel {
	p := chat.Parcel{Type: r.Type, Personal: r.Item != nil && r.Item.Personal}
	if r.File != nil {
		f, _ := content.ParseFile(r.File.Body) // the body was validated on arrival
		p.Size = f.Size()
	}
	return p
}

// parcelIn is like parcelOf, for a decrypted message that is not stored yet.
func parcelIn(m *envelope.Opened) chat.Parcel {
	var r history.Record
	if typesOf[m.Inner.Type] == "" || r.FillContent(m.Inner) != nil {
		return chat.Parcel{}
	}
	return parcelOf(&r)
}

// maxLifetime returns the longest lifetime that this user may give a message with the given
// address. The policy's limit does not apply to items (such as map objects) and saved files,
// which have their own rules.
func (ru *Rules) maxLifetime(addr *Address) time.Duration {
	if most := ru.Cfg.Policies.Policy(ru.User).MaxLifetime; most > 0 && !addr.Stays {
		return min(max(most, chat.MinTTL), ru.Cfg.MaxTTL)
	}
	return ru.Cfg.MaxTTL
}

// capLifetime limits a received message's lifetime to the policy maximums of its author and of
// this user. The limits count from the message's arrival, not from its sending. Otherwise a
// message that was long in transit could be lost to a rule that its sender did not know.
func (ru *Rules) capLifetime(r *history.Record, author identity.UserID) {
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

// limited is a reader that fails with a policy error once more bytes have been read than the
// user may send as a file.
type limited struct {
	CtxReader
	rule chat.Policy
	n    uint64 // bytes read so far
}

func (l *limited) Read(b []byte) (int, error) {
	n, err := l.CtxReader.Read(b)
	l.n += uint64(n)
	if why := l.rule.Refuses(chat.Parcel{Type: chat.TypeFile, Size: l.n}); why != nil {
		return 0, why
	}
	return n, err
}
