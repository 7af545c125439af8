package cursor

import "slices"

// An arrival is an event whose author is to be told when the device has received it.
type arrival struct {
	id    string
	acked uint64 // bytes that TCP had acknowledged when the event was queued
	end   uint64 // offset in the stream
}

// Expect registers an event for Arrived. Call written when the event has been written to the connection.
func (t *Tracker) Expect(id string) (written func()) {
	before, _, _ := t.progress()
	return func() {
		acked, waiting, ok := t.progress()
		t.mu.Lock()
		defer t.mu.Unlock()
		if ok && len(t.expected) < maxEntries {
			t.expected = append(t.expected, arrival{id, before, acked + waiting})
			t.signalWrite()
		}
	}
}

// Arrived returns, once, the expected events that the device's TCP has acknowledged. Unlike
// the cursor it does not wait for the client to send something, which may take minutes.
func (t *Tracker) Arrived() (ids []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.expected) == 0 {
		return nil
	}
	acked, waiting, ok := t.progress()
	t.expected = slices.DeleteFunc(t.expected, func(a arrival) bool {
		there := t.socket == nil || ok && acked > a.acked && (acked >= a.end || waiting == 0)
		if there {
			ids = append(ids, a.id)
		}
		return there
	})
	return ids
}
