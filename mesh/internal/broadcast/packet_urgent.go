package broadcast

import "slices"

// On a fast packet radio a request and its answer take longer than several frames, so urgent
// items get redundancy in advance.

// hurries reports whether a job is urgent and goes over a fast packet radio.
func (e *Engine) hurries(j *job) bool {
	return e.cfg.Packet != nil && j.Queue == Urgent && e.budget.cheap()
}

// addParity adds one frame of symbols to each block that a push or a repair sends.
func (e *Engine) addParity(j *job) {
	if j.parity > 0 || !e.hurries(j) {
		return
	}
	j.parity = e.cfg.FrameSize / symbolSize
	for block, n := range j.need {
		if n > 0 {
			j.need[block] = n + j.parity
		}
	}
}

// shareSymbols takes another holder's symbols of an item that this node is sending too. Frames
// that were queued at the same time carry the same symbols, so only new ones count, and one of the
// two holders waits while the other sends.
func (e *Engine) shareSymbols(now Time, n *neighbour, j *job, r *record) {
	count := len(r.data) / symbolSize
	next := &e.out.history.use(r.key).next[r.block]
	ahead := max(int(int8(r.index+uint8(count)-*next)), 0)
	*next += uint8(ahead)
	inRange := e.near.within(n)
	if slices.ContainsFunc(j.targets, func(t Name) bool { return !inRange(t) }) {
		return
	}
	e.addParity(j)
	left := min(j.need[r.block], j.mostSymbols(r.size, int(r.block)))
	j.need[r.block] = max(left-min(ahead, count), 0)
	if !j.Own && (ahead > 0 || !j.deferred) { // repeated symbols cannot keep it waiting
		t := e.timing()
		j.due, j.deferred = now+t.rtt/2+e.within(t.window), true
	}
}
