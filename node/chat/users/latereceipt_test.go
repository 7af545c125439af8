package users

import (
	"testing"
	"time"

	"outrider/node/chat/internal/chat"
)

// The lost node's receipt reaches the sender after the news of its revocation.
func TestMailFollowsAfterARevocationAndALateReceipt(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		relay := p.world.node("relay").up()
		defer relay.down()
		order := p.da.text(p.bob, "at six")
		meet(p.a, relay)
		for range 2 {
			meet(relay, p.b)
			p.rest(6 * time.Second)
		}
		p.revoke(p.bob)
		p.da.wantState(order.ID, chat.StateFailed)
		meet(p.a, relay)
		p.rest(6 * time.Second)
		p.da.wantState(order.ID, chat.StateDelivered)

		p.change(func() { p.bob.revoked = false })
		next := p.anew()
		p.exchange(30 * time.Second)
		next.wantTexts(p.alice, "at six")
	})
}
