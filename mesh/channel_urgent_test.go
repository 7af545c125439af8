package mesh_test

import (
	"testing"
	"time"

	"outrider/mesh/bundle"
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
