package fleet

import (
	"testing"

	"outrider/node/fleet/note"
)

func TestADisplacedLinkIsNotSentAgain(t *testing.T) {
	k := &ledger{orders: map[slot]note.Order{}}
	request := func(n byte) note.Order {
		return note.Order{Kind: note.ConfirmPolicy, Number: uint64(n), Raw: []byte{n}}
	}
	for newer := range byte(maxLinks + 1) {
		if known := must(k.Knows(request(1))); known != (newer == maxLinks) {
			t.Errorf("with %d newer links: known is %v", newer, known)
		}
		k.orders[slotFor(request(newer+2))] = request(newer + 2)
	}
}
