// Package border implements federation with other networks, including the federation gateway.
// In names, "border" means that gateway.
//
// Start with [Border]. On every node it tells chat which users the other networks have and who
// may message them. On the gateway that an agreement names, it also connects to the other
// network's gateway and forwards encrypted messages for users there. The two meshes never
// touch. offline/federation/FEDERATION.md has the reasons and the formats.
package border

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/offline/federation"
	"outrider/offline/roster"
	"outrider/store"
)

// Rules is what a Border needs from the network's policies.
type Rules interface {
	chat.Policies
	chat.Archive
}

// Deps holds what a Border needs from its node.
type Deps struct {
	Key      identity.PrivateKey // the node's
	Roster   *roster.Roster
	Book     *federation.Book // the agreements that this node knows
	Rules    Rules
	Agent    *mesh.Shell
	Store    *store.Store
	Settings config.Config
	Now      func() time.Time
	Log      *slog.Logger

	// Admin returns the key of an admin who may make agreements.
	Admin func(ctx context.Context, password []byte) (home.Signer, error)
	// Objects lists the stored control objects, and Submit gives one to the agent.
	Objects func() ([][]byte, error)
	Submit  func(ctx context.Context, payload []byte, urgent bool) error
	// Publish queues objects in the data directory, and Published waits until the roster has
	// applied them.
	Publish   func(...roster.Object) error
	Published func(context.Context)
	Watch     func(add, remove []identity.Tag) // has the agent report the bundles with these tags (addresses), independently of chat, which may watch the same ones
	Wake      func()                           // called when a new bundle may need a link
	Retag     func(context.Context)            // called when the result of TagKeys has changed

	// Listen and Dial reach the other network's gateway. Where nil, they use TCP.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
}

// A Border is a node's part in federation. It is safe for concurrent use.
type Border struct {
	Deps
	gateway *gateway

	mu    sync.Mutex
	seen  *view              // the cached snapshot of the agreements
	noted map[note]time.Time // when each note, which asks the gateway to forward a tag's messages, was last sent
}

// New returns a Border. It does nothing until Run is called.
func New(d Deps) *Border {
	if d.Listen == nil {
		d.Listen = listenTCP
	}
	if d.Dial == nil {
		d.Dial = dialTCP
	}
	b := &Border{Deps: d, noted: map[note]time.Time{}}
	b.gateway = newGateway(b)
	return b
}

func (b *Border) self() identity.NodeID { return b.Key.Public().NodeID() }

// Run keeps chat and the gateway in step with the agreements, until ctx ends.
func (b *Border) Run(ctx context.Context) error {
	defer b.gateway.close()
	for before := (&view{}); ; {
		v := b.currentView()
		if !v.sameKeys(before) {
			b.Retag(ctx)
		}
		if !v.samePeople(before) {
			b.Roster.Announce() // make chat look again, since a policy or the date may have changed the participants without a roster change
		}
		before = v
		if err := b.gateway.follow(ctx, v); err != nil && ctx.Err() == nil {
			b.Log.Warn("cannot run the federation gateway", "err", err)
		}
		var recheck <-chan time.Time
		if len(v.links) > 0 { // the clock may be set meanwhile
			recheck = time.After(min(recheckInterval, v.until.Sub(b.Now())))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-v.roster:
		case <-v.rules:
		case <-recheck:
		}
		if len(v.links) > 0 {
			sleep.For(ctx, batchDelay)
		}
	}
}

const (
	recheckInterval = 30 * time.Second
	batchDelay      = 100 * time.Millisecond // so that a burst of changes is handled at once
)
