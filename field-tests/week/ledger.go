package week

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"outrider/node/api/wire"
)

// The kinds of messages.
const (
	text     = "text"
	file     = "file"
	position = "position"
)

// A message is the test's record of one planned message: its content, and the outcome that its
// sender and its recipient observed.
type message struct {
	n          int // index in the ledger
	kind       string
	label      string // unique label, sent as the text's start, the file's name or the position's note
	from, to   *person
	precedence string
	ttl        time.Duration // 0 for the network's default
	burn       time.Duration // burn-after-reading delay; 0 for none
	body       []byte        // content of a file

	mu           sync.Mutex
	written      time.Time
	id           string          // ID at the sender's node; "" until that node acknowledged the message
	refused      error           // the error with which the sender's node refused it
	recalled     bool            // the sender recalled it
	state        string          // state that the sender last saw; "" if it was no longer listed
	failureShown string          // last failure state and reason that the sender saw
	seen         map[string]bool // the IDs under which the recipient saw it; more than one is a duplicate
	read         time.Time       // when the recipient had all of it; zero if never
	kept         bool            // it was listed when the recipient last read their messages
}

func (m *message) String() string {
	return fmt.Sprintf("%s %q of %s to %s", m.kind, m.label, m.from.name, m.to.name)
}

// A ledger records all messages of a week, so that their outcomes can be checked.
type ledger struct {
	mu      sync.Mutex
	all     []*message
	byLabel map[string]*message
}

// drawMessage generates a random message from a user to another user, and adds it to the ledger.
func (w *world) drawMessage(r *rand.Rand, from *person) *message {
	to := w.people[r.IntN(len(w.people)-1)]
	if to == from {
		to = w.people[len(w.people)-1]
	}
	m := &message{
		kind: text, from: from, to: to, seen: map[string]bool{},
		precedence: []string{"routine", "routine", "routine", "priority", "immediate", "flash"}[r.IntN(6)],
	}
	switch d := r.IntN(100); {
	case d < 8:
		m.kind, m.body = file, make([]byte, 1000+r.IntN(120_000))
		for i := range m.body {
			m.body[i] = byte(r.Uint32())
		}
	case d < 16:
		m.kind = position
	}
	switch d := r.IntN(100); {
	case d < 10:
		m.ttl = time.Duration(20+r.IntN(120)) * time.Minute
	case d < 30:
		m.ttl = time.Duration(24+r.IntN(72)) * time.Hour
	}
	if m.kind == text && r.IntN(10) == 0 {
		m.burn = time.Duration(1+r.IntN(60)) * time.Minute
	}
	w.ledger.mu.Lock()
	defer w.ledger.mu.Unlock()
	m.n = len(w.ledger.all)
	m.label = fmt.Sprintf("message %d%s%d", m.n, labelInfix, w.c.Seed)
	w.ledger.all = append(w.ledger.all, m)
	w.ledger.byLabel[m.label] = m
	return m
}

// text returns the content of a text message: its label followed by filler.
func (m *message) text() string { return m.label + strings.Repeat(". "+fillerText, m.n%40) }

// to returns the messages addressed to p.
func (l *ledger) to(p *person) (out []*message) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range l.all {
		if m.to == p {
			out = append(out, m)
		}
	}
	return out
}

// find returns the record of a received message by its label, or nil.
func (l *ledger) find(v wire.Message) *message {
	mark := v.Words()
	switch {
	case v.File != nil:
		mark = v.File.Name
	case v.Location != nil:
		mark = v.Location.Note
	}
	if i := strings.Index(mark, ". "); i >= 0 {
		mark = mark[:i]
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byLabel[mark]
}

// expiry returns the latest time at which the message expires.
func (m *message) expiry() time.Time {
	if m.ttl == 0 {
		return m.written.Add(networkTTL)
	}
	return m.written.Add(m.ttl)
}

// networkTTL is the lifetime of a message that sets none.
const networkTTL = 30 * 24 * time.Hour

// recordSenderView records the message's state as its sender sees it now. v is nil if the
// sender's node no longer lists the message.
func (m *message) recordSenderView(v *wire.Message) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.state = ""
	if v == nil {
		return
	}
	m.state = v.State
	if ended := v.State == "expired" || v.State == "recalled" || v.State == "failed"; ended || v.ReasonCode == "expired_unread" {
		m.failureShown = v.State + " " + v.ReasonCode
	}
}

func sameContent(a, b []byte) bool { return sha256.Sum256(a) == sha256.Sum256(b) }
