package fleet

import "outrider/node/fleet/note"

// Reports returns the last report of each other node, a zero one if it has sent none.
func (lg *ledger) Reports() (out []note.Report) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	for id := range lg.env.members() {
		if id != lg.env.self {
			out = append(out, lg.reports[id].Report)
		}
	}
	return out
}
