package sim

import "time"

// A Clock is a discrete-event scheduler in virtual time.
type Clock struct {
	now   time.Duration
	order uint64 // number of events scheduled so far
	heap  []event
}

// An event is a scheduled function. Simultaneous events run in the order in which they were
// scheduled.
type event struct {
	at    time.Duration
	order uint64
	run   func()
}

func (d *event) before(e *event) bool { return d.at < e.at || d.at == e.at && d.order < e.order }

// Now returns the virtual time since the start.
func (c *Clock) Now() time.Duration { return c.now }

// After schedules a function to run when d has passed.
func (c *Clock) After(d time.Duration, run func()) {
	c.order++
	c.heap = append(c.heap, event{c.now + max(d, 0), c.order, run})
	h, i := c.heap, len(c.heap)-1
	for i > 0 {
		up := (i - 1) / heapArity
		if !h[i].before(&h[up]) {
			break
		}
		h[i], h[up] = h[up], h[i]
		i = up
	}
}

// heapArity keeps the heap shallow, so that each event touches fewer cache lines.
const heapArity = 4

// Next runs the next event and returns true. If no event is due by the deadline, it advances
// the time to the deadline and returns false.
func (c *Clock) Next(deadline time.Duration) bool {
	if len(c.heap) == 0 || c.heap[0].at > deadline {
		c.now = max(c.now, deadline)
		return false
	}
	first := c.heap[0]
	c.pop()
	c.now = first.at
	first.run()
	return true
}

func (c *Clock) pop() {
	n := len(c.heap) - 1
	last := c.heap[n]
	c.heap[n] = event{}
	c.heap = c.heap[:n]
	if n == 0 {
		return
	}
	h, i := c.heap, 0
	for {
		least, from := 0, heapArity*i+1
		if from >= n {
			break
		}
		least = from
		for j := from + 1; j < min(from+heapArity, n); j++ {
			if h[j].before(&h[least]) {
				least = j
			}
		}
		if !h[least].before(&last) {
			break
		}
		h[i] = h[least]
		i = least
	}
	h[i] = last
}
