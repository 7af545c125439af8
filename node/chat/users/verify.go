package users

import (
	"context"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// verifyTexts are what earlier releases and TAK clients show of a step.
var verifyTexts = map[content.VerifyStep]string{
	content.VerifyRequest: "Please compare key fingerprints with me.",
	content.VerifyRespond: "I am ready to compare both fingerprints.",
	content.VerifyAccept:  "I have verified your key.",
	content.VerifyReject:  "Your fingerprint does not match.",
	content.VerifyLater:   "I cannot compare fingerprints now.",
}

// Verify sends a step of the key verification handshake. Accepting marks the key with that
// fingerprint as verified, and rejecting clears the mark, even if the step cannot be sent.
// A step that arrives never changes what its reader trusts.
func Verify(ctx context.Context, s *Session, id identity.UserID, step content.VerifyStep, fingerprint, once string) (chat.Message, error) {
	return s.verify(ctx, id, step, fingerprint, once)
}

func (ct *contacts) verify(ctx context.Context, id identity.UserID, step content.VerifyStep, fingerprint, once string) (chat.Message, error) {
	u, known := ct.Cfg.Roster.User(id)
	switch {
	case verifyTexts[step] == "":
		return chat.Message{}, &chat.Plain{Text: "the step must be request, respond, accept, reject or later", Is: chat.ErrInvalid}
	case id == ct.User:
		return chat.Message{}, &chat.Plain{Text: "you do not need to verify your own key", Is: chat.ErrInvalid}
	case !known:
		return chat.Message{}, chat.ErrNotFound
	case fingerprint != chat.Fingerprint(u.ID, u.Key):
		return chat.Message{}, chat.ErrOtherKey
	}
	to, v := delivery.Address{To: identity.With(id)}, content.Verification{Step: step}
	act, err := delivery.NewAct(once, chat.TypeText, to, []byte{byte(step)}, u.Key[:])
	if err == nil {
		err = ct.lock()
	}
	if err != nil {
		return chat.Message{}, err
	}
	verified := ct.people.WithKey(chat.Person{ID: id}).Verified
	ct.mu.Unlock()
	switch {
	case step == content.VerifyAccept:
		v.Key = u.Key
		_, err = ct.trust(ctx, id, fingerprint, true, false)
	case step == content.VerifyReject && verified: // a changed key keeps its warning
		_, err = ct.trust(ctx, id, fingerprint, false, false)
	}
	if err != nil {
		return chat.Message{}, err
	}
	return ct.sender.post(ctx, to, act, func(r *history.Record, _ *history.Tx) error {
		r.Type = chat.TypeText
		r.Text = verifyTexts[step]
		r.Talk.Verify = v
		return nil
	})
}
