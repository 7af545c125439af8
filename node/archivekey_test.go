package node

import (
	"testing"

	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

func TestNewKeysOfTheArchiveUserGetNothing(t *testing.T) {
	t.Parallel()
	h, alice, _ := founded(t)
	var n *Node
	r := upWith(t, h, onLoopback(t), func(made *Node) { n = made })
	carol, err := r.redeem(r.code(carolName).Code, carolPassword, false)
	r.must(err)
	keeper, err := r.redeem(r.code("keeper").Code, bobPassword, false)
	r.must(err)
	r.login(alice, alicePassword)
	aliceToken, who := r.token, keeper.String()
	r.keysOf(keeper)
	name := func() {
		r.token = ""
		r.must(r.ask("POST", "/v1/configs", wire.NewConfig{Group: "default", Compliance: &who, Push: true, AdminPassword: adminPassword}, nil))
		r.token = aliceToken
	}
	name()
	r.awaitArchiveKeys(true)

	_, err = r.redeem(r.code("keeper").Code, "the-password-of-an-impostor", true)
	r.must(err)
	wait.Until(t, "a prekey under the new key", func() bool {
		u, _ := n.member.roster.User(keeper)
		devices := n.member.roster.Devices(keeper)
		return u.Generation == 2 && len(devices) == 1 && devices[0].Prekey != nil
	})
	r.token = aliceToken
	m := r.send(carol, "for carol and the archive")
	r.awaitState(m.ID, "waiting-for-keys")
	r.awaitArchiveKeys(false)
	var waiting wire.Message
	r.must(r.ask("GET", "/v1/messages/"+m.ID, nil, &waiting))
	if got, want := waiting.ReasonCode, "archive_key_changed"; got != want {
		t.Errorf("reason = %q, want %q", got, want)
	}

	name()
	r.awaitState(m.ID, "delivered")
	r.must(r.down())
}

func (r *running) awaitArchiveKeys(want bool) {
	r.t.Helper()
	wait.Until(r.t, "the state of the archive's keys", func() bool {
		var a wire.Archive
		return r.ask("GET", "/v1/archive", nil, &a) == nil && len(a.Readers) == 1 && a.Readers[0].HasKeys == want
	})
}
