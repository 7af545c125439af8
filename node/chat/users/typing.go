package users

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// Typists tells and hears who is typing. Nothing of it is stored.
type Typists struct{ *Service }

// Sign returns the sign that a user types in a conversation. It is nil where nobody is to be told,
// and before the first message: no keys are exchanged for it.
func (ty Typists) Sign(user identity.UserID, in identity.Conversation) ([]byte, error) {
	s, ok := ty.Session(user)
	if !ok {
		return nil, chat.ErrLocked
	}
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	if g := s.Cfg.Policies.Policy(user).NoTyping; g != "" {
		return nil, &chat.PolicyError{Group: g, Switch: "typing"}
	}
	ring, others := s.parts.Epochs.Ring, s.parts.People.Others(in)
	id, ok := ring.Newest(s.parts.Epochs.SealedAs(in))
	info, _ := ring.Info(id)
	outsider := func(m envelope.Member) bool {
		return m.User != user && m.Flags&envelope.MemberCompliance == 0 && !typesWith(s, in, others, m.User)
	}
	if !ok || slices.ContainsFunc(info.Members, outsider) {
		return nil, nil
	}
	sign, _ := ring.Typing(id)
	return sign, nil
}

// Hear tells each unlocked user whom a sign is for who types, and where.
func (ty Typists) Hear(sign []byte, tell func(user identity.UserID, in identity.Conversation, who identity.UserID)) {
	for _, s := range ty.unlocked() {
		if in, who, ok := whoTypes(s, sign); ok {
			tell(s.User, in, who)
		}
	}
}

func whoTypes(s *Session, sign []byte) (in identity.Conversation, who identity.UserID, ok bool) {
	if s.enter() != nil {
		return in, who, false
	}
	defer s.mu.Unlock()
	id, m, ok := s.parts.Epochs.Ring.WhoTypes(sign)
	if !ok || m.User == s.User || s.parts.Epochs.IsArchive(id) {
		return in, who, false
	}
	in, rules := s.parts.Epochs.OfEpoch(id), s.Cfg.Policies
	allowed := rules.Policy(s.User).NoTyping == "" && rules.Policy(m.User).NoTyping == ""
	return in, m.User, allowed && typesWith(s, in, s.parts.People.Others(in), m.User)
}

// typesWith tells whether the user and another may still write with each other in a conversation.
func typesWith(s *Session, in identity.Conversation, others []identity.UserID, other identity.UserID) bool {
	return slices.Contains(others, other) && !s.parts.Marks.Hides(in) && !s.Cfg.Roster.Revoked(other) &&
		chat.Apart(s.Cfg.Policies, s.Cfg.Roster, s.User, other) == ""
}
