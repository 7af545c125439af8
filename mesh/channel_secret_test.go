package mesh_test

import (
	"bytes"
	"fmt"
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
	time.Sleep(20 * time.Minute) // the first offers are over
	e.locked(func() { taker.away = false })

	e.soon("the new secret", func() bool { return bytes.Equal(taker.Keys()[0], secretOf(1)) })
	e.crosses(giver, taker, 2, 100)
}
