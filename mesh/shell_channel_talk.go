package mesh

import (
	"reflect"
	"sync"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
)

const (
	maxTalkQueue = 256         // messages that wait for the channel's goroutine
	relayPeriod  = time.Second // least time between two elections of relays
)

// A talkPort takes live traffic from other goroutines. It implements cla.Shared.
type talkPort struct {
	wake chan<- struct{}

	mu       sync.Mutex
	state    []byte
	messages []talkMessage
}

type talkMessage struct {
	to     identity.NodeID
	data   []byte
	speech bool
}

func (p *talkPort) Announce(state []byte) {
	p.change(func() { p.state = state })
}

func (p *talkPort) Send(to identity.NodeID, message []byte, speech bool) {
	p.change(func() {
		if len(p.messages) < maxTalkQueue {
			p.messages = append(p.messages, talkMessage{to, message, speech})
		}
	})
}

func (p *talkPort) change(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

func (p *talkPort) take() (state []byte, messages []talkMessage) {
	p.mu.Lock()
	defer p.mu.Unlock()
	messages, p.messages = p.messages, nil
	return p.state, messages
}

// A channelTalk joins a channel's engine to the consumer of live traffic. It implements
// broadcast.Listener, and runs on the channel's goroutine.
type channelTalk struct {
	port    talkPort
	host    *channelHost
	handler cla.SharedHandler

	stated    map[broadcast.Name]identity.NodeID // the neighbours that have a state
	announces bool                               // this node has one
	status    cla.SharedStatus
	elected   time.Duration // when status.Relayed was computed
}

// State ends the state of a node's earlier run before it reports that of the next.
func (t *channelTalk) State(from broadcast.Name, state []byte) {
	id, known := t.stated[from]
	if len(state) == 0 {
		if known {
			delete(t.stated, from)
			t.handler.State(id, nil)
		}
		return
	}
	id = t.host.node(from)
	if t.host.contacts[id] != from {
		return
	}
	for name, other := range t.stated {
		if other == id && name != from {
			t.State(name, nil)
		}
	}
	t.stated[from] = id
	t.handler.State(id, state)
}

func (t *channelTalk) Message(from broadcast.Name, data []byte) {
	if id, known := t.stated[from]; known {
		t.handler.Message(id, data)
	}
}

// feed gives the engine what waits in the port.
func (t *channelTalk) feed(now time.Duration, e *broadcast.Engine) {
	state, messages := t.port.take()
	t.announces = len(state) > 0
	e.Announce(now, state)
	for _, m := range messages {
		if name, known := t.host.contacts[m.to]; known || m.to == (identity.NodeID{}) {
			e.Say(now, broadcast.Message{To: name, Data: m.data, Speech: m.speech})
		}
	}
}

// report passes on a change of the engine's status, and returns when the next may be due.
func (t *channelTalk) report(now time.Duration, e *broadcast.Engine) time.Duration {
	s, next := e.TalkStatus(now)
	status := t.status
	status.RateBps = uint64(s.Rate) * 8
	status.Streams = s.Streams
	status.Repair = s.Repair
	status.Blocked = s.Blocked
	status.WeakLinks = t.weakLinks(e)
	if now >= t.elected+relayPeriod {
		var from []broadcast.Name
		from, status.NeedsLinks = e.Relayed(now)
		status.Relayed, t.elected = t.host.nodes(from), now
	}
	if !reflect.DeepEqual(status, t.status) {
		t.status = status
		t.handler.Status(status)
	}
	return next
}

// weakLinks includes neighbours without a state, so that a link has its cost before it has routes.
func (t *channelTalk) weakLinks(e *broadcast.Engine) map[identity.NodeID]int {
	costs := map[identity.NodeID]int{}
	for name, cost := range e.WeakLinks() {
		if id := t.host.node(name); t.host.contacts[id] == name {
			costs[id] = cost
		}
	}
	return costs
}
