package users

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// Sign returns a user's encoded typing indicator for a conversation. Indicators are never
// stored. Sign returns nil if someone who holds the conversation's current key must not see the
// indicator. It also returns nil before the first message, because no keys are exchanged just
// for an indicator.
func (s *Service) Sign(user identity.UserID, in identity.Conversation) ([]byte, error) {
	u, ok := s.Session(user)
	if !ok {
		return nil, chat.ErrLocked
	}
	return u.typing.sign(in)
}

// typing makes and checks one user's typing indicators.
type typing struct {
	base
	people *epochs.People
	epochs *epochs.Epochs
	marks  *talk.Marks
}

func (tp *typing) sign(in identity.Conversation) ([]byte, error) {
	if err := tp.lock(); err != nil {
		return nil, err
	}
	defer tp.mu.Unlock()
	if g := tp.Cfg.Policies.Policy(tp.User).NoTyping; g != "" {
		return nil, &chat.PolicyError{Group: g, Switch: "typing"}
	}
	ring, others := tp.epochs.Ring, tp.people.Others(in)
	id, ok := ring.Newest(tp.epochs.SealedAs(in))
	info, _ := ring.Info(id)
	outsider := func(m envelope.Member) bool {
		return m.User != tp.User && m.Flags&envelope.MemberCompliance == 0 && !tp.typesWith(in, others, m.User)
	}
	if !ok || slices.ContainsFunc(info.Members, outsider) {
		return nil, nil
	}
	sign, _ := ring.Typing(id)
	return sign, nil
}

// Hear decodes a typing indicator. For each unlocked user that the indicator is for, it calls
// the callback with the conversation and the user who is typing.
func (s *Service) Hear(sign []byte, tell func(user identity.UserID, in identity.Conversation, who identity.UserID)) {
	for _, u := range s.unlocked() {
		if in, who, ok := u.typing.whoTypes(sign); ok {
			tell(u.User, in, who)
		}
	}
}

func (tp *typing) whoTypes(sign []byte) (in identity.Conversation, who identity.UserID, ok bool) {
	if tp.lock() != nil {
		return in, who, false
	}
	defer tp.mu.Unlock()
	id, m, ok := tp.epochs.Ring.WhoTypes(sign)
	if !ok || m.User == tp.User || tp.epochs.IsArchive(id) {
		return in, who, false
	}
	in, rules := tp.epochs.OfEpoch(id), tp.Cfg.Policies
	allowed := rules.Policy(tp.User).NoTyping == "" && rules.Policy(m.User).NoTyping == ""
	return in, m.User, allowed && tp.typesWith(in, tp.people.Others(in), m.User)
}

// typesWith reports whether this user and the other user may still exchange messages in a
// conversation.
func (tp *typing) typesWith(in identity.Conversation, others []identity.UserID, other identity.UserID) bool {
	return slices.Contains(others, other) && !tp.marks.Hides(in) && !tp.Cfg.Roster.Revoked(other) &&
		chat.Apart(tp.Cfg.Policies, tp.Cfg.Roster, tp.User, other) == ""
}
