package node

import (
	"testing"

	"outrider/node/api/wire"
)

func TestTheSenderIsAskedAboutMailThatAScriptHasListed(t *testing.T) {
	t.Parallel()
	h, alice, _ := founded(t)
	r := up(t, h, onLoopback(t))
	_, err := r.redeem(r.code(carolName).Code, carolPassword, false)
	r.must(err)
	carolToken := r.token
	listed := r.send(alice, "listed")
	r.login(alice, alicePassword)
	r.await("listed")
	r.token = carolToken
	r.awaitState(r.send(alice, "unseen").ID, "delivered")

	_, err = r.redeem(r.code(aliceName).Code, "the-new-password-of-alice", true)
	r.must(err)
	r.await("unseen")
	r.token = carolToken
	r.awaitState(listed.ID, "failed")
	var m wire.Message
	r.must(r.do("GET", "/v1/messages/"+listed.ID, nil, &m))
	if m.Fetched {
		t.Error("fetched = true, want false without a confirmation")
	}
}
