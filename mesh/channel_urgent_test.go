package mesh_test

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

func (r *radioNode) sendUrgent(frame []byte) error {
	r.ether.locked(func() { r.urgentBytes += len(frame) })
	return r.Send(frame)
}

func TestAPacketRadioIsToldWhichFramesAreUrgent(t *testing.T) {
	onPacketRadios(t, func(t *testing.T, e *ether) {
		const size = 300
		e.chain = true
		author, relay, reader := e.start(1), e.start(2), e.start(3)
		e.crosses(author, reader, 1, size)
		time.Sleep(time.Minute) // virtual time, in which late repeats and acknowledgements must not count as urgent either
		e.locked(func() {
			if got := author.urgentBytes + relay.urgentBytes; got > 0 {
				t.Errorf("%d urgent bytes for a routine message, want 0", got)
			}
		})
		flash, _ := makeBundle(t, tagOf(9), 2, size, bundle.Flash)
		submit(t, author.testNode, flash)
		e.soon("the FLASH arrives", func() bool { return reader.store.Holds(flash.ID()) })
		e.locked(func() {
			if author.urgentBytes < size || relay.urgentBytes < size {
				t.Errorf("urgent bytes: %d by the author and %d by the relay, want at least %d each", author.urgentBytes, relay.urgentBytes, size)
			}
		})
	})
}

// A reader who logs in long after a FLASH has come loads it, and then sends its receipt.
func TestTheReceiptOfAReaderWhoOpensAFlashLateIsPrompt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEther(t)
		e.bps, e.loss = 9600, 0
		author, reader := e.start(1), e.start(2)
		reader.Watch([]identity.Tag{tagOf(9)}, nil)
		flash, _ := makeBundle(t, tagOf(9), 1, 300, bundle.Flash)
		submit(t, author.testNode, flash)
		e.soon("the FLASH arrives", func() bool { return reader.store.Holds(flash.ID()) })
		for i := range uint64(3) { // a receipt may find another frame by chance
			time.Sleep(3 * time.Minute)          // virtual time
			e.crosses(reader, author, 10+i, 100) // the next beacon is far off after that
			_, err := reader.Load(t.Context(), flash.ID())
			e.must(err)
			plain, _ := makeBundle(t, tagOf(9), 20+i, 200, bundle.Routine)
			plain.Header.Flags = bundle.FlagReceipt
			receipt, err := bundle.New(plain.Header, plain.Payload, 0)
			e.must(err)
			submit(t, reader.testNode, receipt)
			time.Sleep(4 * time.Second)
			if !author.store.Holds(receipt.ID()) {
				t.Error("the author lacks the receipt after 4 s, want it there")
			}
		}
	})
}
