// Package feed connects a group to CoT endpoints other than TAK clients: sensors with
// many tracks, LAN multicast, and other TAK servers.
//
// Guarantees:
//
//   - An event is exported only if the feed's settings ask for it and a policy names the
//     group, both when the gateway receives the event and when it sends it.
//   - An event never returns through the feed that it came from, and no node imports an
//     event that a node has exported.
//   - A feed cannot impersonate a user of the network, and reaches only its group.
//   - A feed's settings bound its mesh traffic, whatever it receives.
//
// The package knows neither users nor the mesh: Node and Group say what it needs.
package feed

import (
	"context"
	"crypto/tls"
	"log/slog"
	"strconv"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// A Node is the bridge.
type Node interface {
	// Gateway returns a group as the node's gateway user has it. hear, if not nil, gets
	// what is said there and must not block.
	Gateway(title string, hear func(Word)) Group
	// Holder returns a group as the user of a client certificate has it.
	Holder(state tls.ConnectionState, title string) Group
	// Devices returns the node's connected clients: by the uid of each its user's.
	Devices() map[string]string
	// Spare makes the node ask, until stop is called, before it gives a client an event.
	Spare(Asker) (stop func())
}

// An Asker knows what a device hears by itself. Of a position or an object it says whether
// the device has it. A chat is never kept back, for a datagram may be lost: chatID, if not
// empty, is the id under which the device may have it, and by which it knows it again.
type Asker func(device string, e *cot.Event) (has bool, chatID string)

// ChatID names a text of the network alike on all nodes.
func ChatID(from string, sent time.Time, text string) string {
	return strconv.FormatUint(uint64(digestOf(from, strconv.FormatInt(sent.Unix(), 10), text)), 16)
}

// A Group is one group or room as one user has it. Every call fails while the user
// cannot be opened or may not write there.
type Group interface {
	// Look returns the group's id, which is the same on all nodes, and whether a policy
	// lets it leave in the clear.
	Look(context.Context) (id string, clear bool, err error)
	// Show gives an event to the members' clients at this node, and keeps nothing.
	Show(context.Context, cot.Event) error
	// Share and Say return when the object or text is durable.
	Share(context.Context, cot.Event) error
	Say(ctx context.Context, text, once string) error
	// Reason says under what an error of these calls is counted.
	Reason(error) stream.Reason
	Close()
}

// A Word is something that was said in a group.
type Word struct {
	cot.Event
	Group string // its id
	From  string // the uid of who said it
	Clear bool   // a policy let the group leave when the gateway heard it
}

// A Feed is one entry of the settings at work.
type Feed struct {
	Spec
	Node   Node
	TLS    *tls.Config // of the bridge: it asks for a client certificate
	Dir    string      // where paths begin
	Pins   string      // the folder for the keys of servers; empty: Dir
	Losses *stream.Losses
	Log    *slog.Logger

	mu    sync.Mutex
	fault string
}

// lookTime is how often a feed looks whether it can speak.
const lookTime = 2 * time.Second

// Run serves until ctx ends. What fails is tried again, ever more rarely.
func (f *Feed) Run(ctx context.Context) {
	switch f.Way {
	case Multicast:
		f.persist(ctx, f.multicast)
	case Server, PlainServer:
		f.upstream(ctx)
	default:
		f.persist(ctx, f.listen)
	}
}

func (f *Feed) persist(ctx context.Context, run func(context.Context) error) {
	for pause := time.Second; ; pause = min(2*pause, 30*time.Second) {
		began := time.Now()
		err := run(ctx)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) > time.Minute {
			pause = time.Second
		}
		f.note(err)
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// note keeps what is wrong with the feed, or that nothing is.
func (f *Feed) note(err error) {
	fault := ""
	if err != nil {
		fault = err.Error()
	}
	f.mu.Lock()
	news := fault != f.fault
	f.fault = fault
	f.mu.Unlock()
	if news && err != nil {
		f.Log.Warn("atak: a feed is down", "feed", f.Name, "err", err)
	} else if news {
		f.Log.Info("atak: a feed is up", "feed", f.Name)
	}
}

// Fault says why the feed does not do all that its settings ask for; empty while it does.
func (f *Feed) Fault() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fault
}

// look finds out how the feed's group stands, and notes it.
func (f *Feed) look(ctx context.Context, g Group) (id string) {
	id, clear, err := g.Look(ctx)
	if err == nil && f.Out && !clear {
		err = errNotClear
	}
	if ctx.Err() == nil {
		f.note(err)
	}
	return id
}

// every calls do now, and then again and again until ctx ends.
func every(ctx context.Context, period time.Duration, do func()) {
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		do()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
