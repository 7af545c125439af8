package mesh

// Bounds of the shell under a small memory cap.
const (
	// Partial bundles, partial leaves and deferred objects keep up to 4 MiB until more
	// is received. A limit near that would stop intake for good.
	smallPayloadBytes = 8 << 20
	smallCacheBytes   = 1 << 20

	frameCost = 96       // bytes of a queued frame beside its head
	trimEvery = 16 << 10 // bytes queued for a link between two calls of trimLinks
)

// backlog is the memory of the frames that wait. The caller holds l.mu.
func (l *shellLink) backlog() int { return l.bytes + frameCost*len(l.queue) }

// trimLinks closes the link with the longest queue if all together have more than one may have.
// Bundles stay in custody until they are acknowledged, so the next link sends them.
func (s *Shell) trimLinks() {
	var longest LinkID
	total, most := 0, 0
	s.mu.Lock()
	for id, l := range s.links {
		l.mu.Lock()
		if n := l.backlog() + l.writing; l.why == "" {
			total += n
			if n > most {
				longest, most = id, n
			}
		}
		l.mu.Unlock()
	}
	s.mu.Unlock()
	if total > linkQueue {
		s.hangup(Hangup{Link: longest, Reason: "neighbour does not read"})
	}
}
