package mesh_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// An offer to a node that was away follows a hello, and a grant of many secrets takes several
// frames. A radio with a short queue drops all but the first if it gets them together.
func TestANodeThatWasAwayGetsTheSecretThroughAShortRadioQueue(t *testing.T) {
	for _, bps := range []int{1200, 2400, 4800, 9600, 16_000, 64_000} {
		for _, grantBytes := range []int{300, 2000, 8000} {
			t.Run(fmt.Sprintf("%d bit/s, grant of %d bytes", bps, grantBytes), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { missHandover(t, bps, grantBytes) })
			})
		}
	}
}

func missHandover(t *testing.T, bps, grantBytes int) {
	e := newEther(t)
	e.bps = bps
	e.loss = 0
	e.queue = 2 * time.Second
	e.padding = grantBytes
	e.patience = 3 * time.Hour // a node without neighbours sends rarely, and the slowest radio can take over half an hour
	giver, taker := e.start(1), e.start(2)
	e.crosses(giver, taker, 1, 100)

	e.locked(func() { taker.away = true })
	e.must(giver.Take(giver.id, secretOf(1)))
	time.Sleep(20 * time.Minute) // the absence, in virtual time; it outlasts the first offers
	e.locked(func() { taker.away = false })

	e.soon("the new secret", func() bool { return bytes.Equal(taker.Keys()[0], secretOf(1)) })
	e.crosses(giver, taker, 2, 100)
}

func TestARevocationStopsAGrantThatWaitsForTheRadio(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		e.bps = 2400
		e.loss = 0
		e.padding = 8000
		giver, thief, member := e.start(1), e.start(2), e.start(3)
		e.crosses(giver, thief, 1, 100)
		e.crosses(giver, member, 2, 100)
		e.locked(func() { member.away, e.recorded = true, nil })

		e.must(giver.Take(giver.id, secretOf(1)))
		isFull := func(frame []byte) bool { return len(frame) == e.frame }
		e.soon("the grant's first full frame", func() (sent bool) {
			e.locked(func() { sent = slices.ContainsFunc(e.recorded, isFull) })
			return sent
		})
		e.locked(func() { e.revoked[thief.id], member.away = true, false })
		giver.RecheckChannels()

		e.patience = 3 * time.Hour
		e.soon("the member's new secret", func() bool { return len(member.Keys()) > 1 })
		if len(thief.Keys()) > 1 {
			t.Error("the revoked node has the new secret, want the rest of its grant withheld")
		}
	})
}
