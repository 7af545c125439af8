// Package feed connects a group to CoT endpoints other than TAK clients: sensors with many tracks,
// LAN multicast, and other TAK servers. [Parse] reads a feed's setting, and [Feed.Run] runs it.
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
// A server feed with a [Connection] also carries contacts, direct chat and files, under a policy
// option of their own: see package atak/internal/hq.
//
// The package reaches users and the mesh only through [Node] and [Group].
package feed

import (
	"context"
	"crypto/tls"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/hq"
	"outrider/atak/stream"
	"outrider/mesh/lazyregexp"
)

// A Node gives feeds access to the node's TAK bridge, which serves the TAK clients.
type Node interface {
	// Gateway opens a group as the node's gateway user, in whose name feeds without a
	// certificate send. The callback "hear", if not nil, is called with the group's events and
	// must not block.
	Gateway(title string, hear func(Word)) Group
	// Holder opens a group as the user of a client certificate.
	Holder(state tls.ConnectionState, title string) Group
	// Devices maps the uid of each connected client to the uid of its user.
	Devices() map[string]string
	// Spare registers an Asker, which the node consults before it sends a client an event. The
	// returned function unregisters the Asker.
	Spare(Asker) (stop func())
}

// An Asker reports whether a device has already received an event directly from the LAN. For a
// position or an object, the result "has" is true if the device has it. For a chat it is always
// false, because the datagram may have been lost. Instead, chatID, if not empty, is the id
// under which the device may have received the chat, so that the device can recognise a
// duplicate.
type Asker func(device string, e *cot.Event) (has bool, chatID string)

// ChatID returns an id for a text message that a user of the network sent. Every node computes
// the same id.
func ChatID(from string, sent time.Time, text string) string {
	return strconv.FormatUint(uint64(digestOf(from, strconv.FormatInt(sent.Unix(), 10), withoutAgeNote(text))), 16)
}

// ageNote matches the warning in front of a late text, which differs between nodes.
var ageNote = lazyregexp.New(`^\[[^]]* ago\] `)

func withoutAgeNote(text string) string { return ageNote().ReplaceAllString(text, "") }

// A Group is one user's access to one group or room. Every call fails while the user cannot be
// unlocked or may not write there.
type Group interface {
	// Look returns the group's id, which is the same on all nodes, and whether a policy lets
	// the group's content leave the network unencrypted.
	Look(context.Context) (id string, clear bool, err error)
	// Show sends an event to the members' clients at this node, without storing it.
	Show(context.Context, cot.Event) error
	// Share sends an object to the group through the mesh, and Say sends a text. Both return
	// when the message is stored durably. The parameter "once" is an idempotency key.
	Share(context.Context, cot.Event) error
	Say(ctx context.Context, text, once string) error
	// Reason returns the reason under which an error from these methods is counted.
	Reason(error) stream.Reason
	Close()
}

// A Word is an event from a group that a feed may export.
type Word struct {
	cot.Event
	Group string // the group's id
	From  string // the author's uid
	Clear bool   // a policy allowed the export when the gateway received it
}

// A Feed runs one feed from the settings. Set its exported fields, then call Run.
type Feed struct {
	Spec
	Node   Node
	TLS    *tls.Config // the TAK bridge's configuration, which requires a client certificate
	Dir    string      // base directory for relative paths
	Pins   string      // directory for the servers' pinned keys; empty means Dir
	Losses *stream.Losses
	Log    *slog.Logger

	// Connection, if not nil, replaces the files that a server feed's Spec names.
	Connection *Connection
	people     atomic.Pointer[hq.Gateway]     // set while a feed with a Connection runs
	running    atomic.Pointer[hq.Emergencies] // set while a server feed runs

	setupTime func() time.Time // Setup.Now, for a feed without a Node

	mu    sync.Mutex
	fault string // see Fault
}

// lookTime is the time between two beacons on a LAN, and the least between two checks of a feed's group.
const lookTime = 2 * time.Second

// Run serves until ctx ends. It retries after failures, with exponential backoff.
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

// persist calls run again whenever it fails, with exponential backoff, until ctx ends.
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

// note records the feed's fault, or clears it if err is nil, and logs a change.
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

// Fault returns the reason why the feed is not doing all that its settings ask for, or "".
func (f *Feed) Fault() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fault
}

// look checks the feed's group, records any fault, and returns the group's id.
func (f *Feed) look(ctx context.Context, g Group) (string, error) {
	id, clear, err := g.Look(ctx)
	if err == nil && f.Out && !clear && f.Connection == nil { // a Connection's room may be meant only to receive
		err = errNotClear
	}
	if ctx.Err() == nil {
		f.note(err)
	}
	return id, err
}

// every calls task immediately and then once per period, until ctx ends.
func every(ctx context.Context, period time.Duration, task func()) {
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		task()
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// now returns the node's time, which is the system's unless the Node has a method Now.
func (f *Feed) now() time.Time {
	if clock, ok := f.Node.(interface{ Now() time.Time }); ok {
		return clock.Now()
	}
	return time.Now()
}

// certificateTime returns the time by which a server's certificate is judged. Unlike now, it is
// never provisional.
func (f *Feed) certificateTime() time.Time {
	if clock, ok := f.Node.(interface{ CertificateTime() time.Time }); ok {
		return clock.CertificateTime()
	}
	if f.setupTime != nil {
		return f.setupTime()
	}
	return time.Now()
}
