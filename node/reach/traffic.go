package reach

import (
	"sync"

	"outrider/mesh/cla"
)

// traffic counts the bytes that links send and receive, by link class (LAN, Wi-Fi or radio).
type traffic struct {
	mu    sync.Mutex
	open  map[*countedLink]struct{}
	ended [cla.LAN + 1]bytesCarried // totals of closed links, by class
}

type bytesCarried struct{ tx, rx uint64 }

// A countedLink is an open link and the function that reads its byte counters.
type countedLink struct {
	class cla.Class
	count func() (tx, rx uint64)
}

// count includes a link in the totals. The caller calls the returned function when the link ends.
func (t *traffic) count(class cla.Class, count func() (tx, rx uint64)) (done func()) {
	c := &countedLink{class: min(class, cla.LAN), count: count}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open == nil {
		t.open = map[*countedLink]struct{}{}
	}
	t.open[c] = struct{}{}
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		tx, rx := count()
		t.ended[c.class].tx += tx
		t.ended[c.class].rx += rx
		delete(t.open, c)
	}
}

// total returns the bytes of all open and closed links of a class.
func (t *traffic) total(class cla.Class) (tx, rx uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	tx, rx = t.ended[class].tx, t.ended[class].rx
	for c := range t.open {
		if c.class == class {
			a, b := c.count()
			tx, rx = tx+a, rx+b
		}
	}
	return tx, rx
}
