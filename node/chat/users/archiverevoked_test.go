package users

import (
	"testing"

	"outrider/node/chat/internal/chat"
)

func TestASenderLearnsThatTheArchiveUserIsRevoked(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.nameEverywhere(dk.user)
		p.revoke(dk.user)
		p.settle()
		m := p.da.text(p.bob, "x")
		if got, want := p.da.wantState(m.ID, chat.StateWaiting).Reason.Code, "archive_revoked"; got != want {
			t.Errorf("reason = %q, want %q", got, want)
		}
	})
}
