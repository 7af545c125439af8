package users

import (
	"slices"
	"sync"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/node/chat/delivery"
	"outrider/node/chat/internal/chat"
)

// A mailbox holds events between the agent and the service's loop. The loop takes them in small
// rounds, so that an urgent message waits for one round at most.
type mailbox struct {
	ready chan struct{} // holds a token while there are events

	mu       sync.Mutex
	logins   []resumeSession
	catchUps []resumeSession                  // logins whose second part is still to be done
	arrivals [bundle.Flash + 1][]chat.Arrived // by precedence
	queued   map[bundle.ID]bool               // the bundles in arrivals
	others   []any
	progress map[blob.Root]chat.BlobProgress // the newest, for each blob that has one in others
}

// A round is the work that the loop does before it looks into the mailbox again.
type round struct {
	logins   []resumeSession
	catchUps []resumeSession
	others   []any
	arrivals []chat.Arrived
}

func newMailbox() *mailbox {
	return &mailbox{ready: make(chan struct{}, 1), queued: map[bundle.ID]bool{}, progress: map[blob.Root]chat.BlobProgress{}}
}

func (m *mailbox) put(ev any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch ev := ev.(type) {
	case resumeSession:
		m.logins = append(m.logins, ev)
	case chat.Arrived:
		if !m.queued[ev.ID] { // each user who begins to watch a tag has it delivered once more
			p := min(ev.Precedence, bundle.Flash)
			m.arrivals[p] = append(m.arrivals[p], ev)
			m.queued[ev.ID] = true
		}
	case chat.BlobProgress:
		if _, queued := m.progress[ev.Root]; !queued {
			m.others = append(m.others, ev)
		}
		m.progress[ev.Root] = ev
	default:
		m.others = append(m.others, ev)
	}
	m.signal()
}

func (m *mailbox) signal() {
	select {
	case m.ready <- struct{}{}:
	default:
	}
}

// hasUrgent reports whether IMMEDIATE or FLASH bundles wait.
func (m *mailbox) hasUrgent() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.arrivals[bundle.Flash])+len(m.arrivals[bundle.Immediate]) > 0
}

// take returns the next round. While IMMEDIATE or FLASH bundles wait, it has only those, and the
// logins whose sessions may need to open them.
func (m *mailbox) take() round {
	m.mu.Lock()
	defer m.mu.Unlock()
	r := round{logins: takeFirst(&m.logins, len(m.logins)), arrivals: m.takeArrivals(bundle.Flash, bundle.Immediate)}
	m.catchUps = append(m.catchUps, r.logins...)
	if len(r.arrivals) == 0 {
		r.catchUps = takeFirst(&m.catchUps, len(m.catchUps))
		r.arrivals = m.takeArrivals(bundle.Priority, bundle.Routine)
		r.others = takeFirst(&m.others, delivery.MaxBatch)
	}
	for i, ev := range r.others {
		if p, ok := ev.(chat.BlobProgress); ok {
			r.others[i] = m.progress[p.Root]
			delete(m.progress, p.Root)
		}
	}
	if len(m.queued)+len(m.others)+len(m.catchUps) > 0 {
		m.signal()
	}
	return r
}

// takeArrivals fills a batch from the higher precedence first. Within the batch the lower comes
// first: the keys and room changes that a FLASH may depend on are IMMEDIATE.
func (m *mailbox) takeArrivals(higher, lower bundle.Precedence) []chat.Arrived {
	batch := takeFirst(&m.arrivals[higher], delivery.MaxBatch)
	batch = append(takeFirst(&m.arrivals[lower], delivery.MaxBatch-len(batch)), batch...)
	for _, ev := range batch {
		delete(m.queued, ev.ID)
	}
	return batch
}

// takeFirst removes up to n elements from the front of a queue, and returns them.
func takeFirst[T any](queue *[]T, n int) []T {
	first := *queue
	if n >= len(first) {
		*queue = nil
		return first
	}
	*queue = first[n:]
	return slices.Clip(first[:n])
}
