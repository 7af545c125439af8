package atak

import (
	"slices"
	"sync"
	"sync/atomic"
)

// A mailbox is a bounded queue of messages from the node to a session or a client. It keeps
// only the newest state of each message. When it holds maxMailbox messages or maxText bytes of
// text, it drops new messages and sets the flag "incomplete". The reader must then get the
// dropped messages from the user's history.
type mailbox struct {
	ready      chan struct{}
	incomplete atomic.Bool // a message was dropped
	maxText    int         // bytes

	mu    sync.Mutex
	order []MessageID
	by    map[MessageID]Message
	text  int // bytes of text in the queued messages
}

const maxMailbox = 4096

func newMailbox(maxText int) *mailbox {
	return &mailbox{maxText: maxText, ready: make(chan struct{}, 1), by: make(map[MessageID]Message)}
}

func (m *mailbox) put(msg Message) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.by[msg.ID]; !ok {
		if len(m.order) >= maxMailbox || m.text >= m.maxText {
			m.incomplete.Store(true)
			signal(m.ready)
			return
		}
		m.order = append(m.order, msg.ID)
	}
	m.text += len(msg.Text) - len(m.by[msg.ID].Text)
	m.by[msg.ID] = msg
	signal(m.ready)
}

func (m *mailbox) take() []Message {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make([]Message, 0, len(m.order))
	for _, id := range m.order {
		out = append(out, m.by[id])
	}
	m.order, m.text = nil, 0
	clear(m.by)
	return out
}

// A recentByID is a map by message id that keeps the newest maxRemembered entries. It is safe for
// concurrent use.
type recentByID[T any] struct {
	mu    sync.Mutex
	order []MessageID
	by    map[MessageID]T
}

func newRecentByID[T any]() *recentByID[T] { return &recentByID[T]{by: make(map[MessageID]T)} }

// add stores v unless id is present, and reports whether it did.
func (m *recentByID[T]) add(id MessageID, v T) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.by[id]; ok {
		return false
	}
	m.set(id, v)
	return true
}

func (m *recentByID[T]) set(id MessageID, v T) {
	if _, ok := m.by[id]; !ok {
		if len(m.order) >= maxRemembered {
			delete(m.by, m.order[0])
			m.order = m.order[1:]
		}
		m.order = append(m.order, id)
	}
	m.by[id] = v
}

// change passes the current value to edit, and stores the result if edit returns true.
func (m *recentByID[T]) change(id MessageID, edit func(v T, known bool) (T, bool)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	old, ok := m.by[id]
	if v, keep := edit(old, ok); keep {
		m.set(id, v)
	}
}

// drop deletes the entries for which shouldDrop returns true, and returns their ids.
func (m *recentByID[T]) drop(shouldDrop func(T) bool) (out []MessageID) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.order = slices.DeleteFunc(m.order, func(id MessageID) bool {
		if !shouldDrop(m.by[id]) {
			return false
		}
		delete(m.by, id)
		out = append(out, id)
		return true
	})
	return out
}

func (m *recentByID[T]) get(id MessageID) (T, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := m.by[id]
	return v, ok
}

func (m *recentByID[T]) each(visit func(T)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, id := range m.order {
		visit(m.by[id])
	}
}
