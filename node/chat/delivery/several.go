package delivery

import "outrider/node/chat/history"

// Discard adds to a tx that a message is gone, and is not shown if it comes again.
func (lt *Lifetimes) Discard(t *history.Tx, r *history.Record) {
	lt.erase(t, r)
	r.Read = true
	lt.noteEnded(t, r)
}
