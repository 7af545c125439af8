package week

import (
	"errors"
	"fmt"
	"time"
)

// After the faults end, messages have healTimeout to arrive. Users read their messages every
// healPollInterval meanwhile.
const (
	healTimeout      = 6 * time.Hour
	healPollInterval = 10 * time.Minute
)

// heal ends all faults, starts all nodes and puts them in range of each other. Users then read
// until every message passes checkMessage, or until healTimeout.
func (w *world) heal() {
	w.trace("everything heals")
	w.partition(make([]int, len(w.boards)))
	for _, b := range w.boards {
		b.free.Store(-1)
		b.clockError.Store(0)
		w.start(b)
	}
	for until := time.Now().Add(healTimeout); time.Now().Before(until); {
		for _, p := range w.people {
			p.readMessages()
		}
		time.Sleep(healPollInterval)
		if len(w.unresolved()) == 0 {
			return
		}
	}
}

// unresolved describes the messages that do not pass checkMessage yet.
func (w *world) unresolved() (out []string) {
	for _, m := range w.ledger.all {
		if err := w.checkMessage(m); err != nil {
			out = append(out, fmt.Sprintf("%v: %v", m, err))
		}
	}
	return out
}

// checkMessage checks a message's outcome at the end of the week. It must have been read
// exactly once, or recalled, or its sender must have been told of the failure.
func (w *world) checkMessage(m *message) error {
	if len(m.seen) > 1 {
		return fmt.Errorf("%s has it %d times", m.to.name, len(m.seen))
	}
	switch {
	case !m.read.IsZero() && !m.kept && !m.recalled && m.burn == 0 && time.Now().Before(m.expiry()):
		return fmt.Errorf("%s has read it, and has it no more", m.to.name)
	case m.id == "" || m.from.revoked || m.from.nodeRevoked || m.to.nodeRevoked:
		return nil // never acknowledged, or a revocation excuses the loss
	case !m.read.IsZero() || m.recalled || m.failureShown != "":
		return nil
	case m.state == "" && time.Now().Before(m.expiry()):
		return errors.New("it is gone before its time, and nobody has read it")
	case m.state == "":
		return errors.New("it ended unread, and its sender was not told")
	case m.state == "delivered", m.state == "read":
		return fmt.Errorf("it is called %s, and %s could not read it", m.state, m.to.name)
	}
	return fmt.Errorf("nobody has read it, and its sender sees only: %s", m.state)
}

// check records a violation, with the nodes' diagnoses, for each message that fails checkMessage.
func (w *world) check() {
	for _, m := range w.ledger.all {
		if err := w.checkMessage(m); err != nil {
			w.fail("%v: %v\n%s", m, err, w.diagnose(m))
		}
	}
}

// diagnose describes a message for a failure report: when it was written, and the answers of
// the sender's and the recipient's node to GET /v1/messages/{id}/why.
func (w *world) diagnose(m *message) string {
	out := fmt.Sprintf("    written %s, lives %v, %s, recalled: %v, read: %v\n", m.written.Sub(w.begin), m.ttl, m.precedence, m.recalled, m.read)
	var why []byte
	if err := m.from.request(apiCall{method: "GET", path: "/v1/messages/" + m.id + "/why"}, &why); err != nil {
		why = []byte(err.Error())
	}
	out += fmt.Sprintf("    %s says: %s\n", m.from.name, why)
	for id := range m.seen {
		if err := m.to.request(apiCall{method: "GET", path: "/v1/messages/" + id + "/why"}, &why); err != nil {
			why = []byte(err.Error())
		}
		out += fmt.Sprintf("    %s says: %s\n", m.to.name, why)
	}
	return out
}
