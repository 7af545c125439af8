package fleet

import "outrider/node/fleet/note"

// Reports returns the last report of each other node, a zero one if it has sent none.
func Reports(k *Desk) (out []note.Report) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for id := range k.members() {
		if id != k.self {
			out = append(out, k.book.reports[id].Report)
		}
	}
	return out
}
