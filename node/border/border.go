// Package border implements federation with other networks, including the federation
// gateway.
//
// On every node it tells chat which users the other networks have and who may message them.
// On the gateway that an agreement names, it also connects to the other network's gateway
// and forwards encrypted messages for users there. The two meshes never touch.
// offline/federation/FEDERATION.md has the reasons and the formats.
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
	"outrider/offline/federation"
	"outrider/offline/roster"
	"outrider/store"
)

// Rules is what a border needs of the network's policies.
type Rules interface {
	chat.Policies
	chat.Archive
}

// Deps is what a Border needs of its node.
type Deps struct {
	Key      identity.PrivateKey // the node's
	Roster   *roster.Roster
	Book     *federation.Book
	Rules    Rules
	Agent    *mesh.Shell
	Store    *store.Store
	Settings config.Config
	Now      func() time.Time
	Log      *slog.Logger

	// Admin opens the key of an admin who may make agreements.
	Admin func(ctx context.Context, password []byte) (home.Signer, error)
	// Objects lists the stored control objects, and Submit gives the agent one.
	Objects func() ([][]byte, error)
	Submit  func(ctx context.Context, payload []byte, urgent bool) error
	// Publish puts objects into the folder, and Published waits until the node goes by them.
	Publish   func(...roster.Object) error
	Published func(context.Context)
	Watch     func(add, remove []identity.Tag) // beside chat, which may want the same
	Wake      func()                           // somebody may now want a link
	Retag     func(context.Context)            // TagKeys has changed

	// Listen and Dial reach the other network's gateway. Where nil, they use TCP.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
}

// A Border is safe for concurrent use.
type Border struct {
	Deps
	post *post

	mu    sync.Mutex
	seen  *view
	noted map[note]time.Time
}

// New makes a Border. Nothing runs yet.
func New(d Deps) *Border {
	if d.Listen == nil {
		d.Listen = listenTCP
	}
	if d.Dial == nil {
		d.Dial = dialTCP
	}
	b := &Border{Deps: d, noted: map[note]time.Time{}}
	b.post = newPost(b)
	return b
}

func (b *Border) self() identity.NodeID { return b.Key.Public().NodeID() }

// Run follows the agreements until ctx ends.
func (b *Border) Run(ctx context.Context) error {
	defer b.post.close()
	for before := (&view{}); ; {
		v := b.view()
		if !v.sameKeys(before) {
			b.Retag(ctx)
		}
		if !v.samePeople(before) {
			b.Roster.Announce() // a policy or the date may be the cause
		}
		before = v
		if err := b.post.follow(ctx, v); err != nil && ctx.Err() == nil {
			b.Log.Warn("cannot run the federation gateway", "err", err)
		}
		var look <-chan time.Time
		if len(v.links) > 0 { // the clock may be set meanwhile
			look = time.After(min(lookEvery, v.until.Sub(b.Now())))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-v.roster:
		case <-v.rules:
		case <-look:
		}
		if len(v.links) > 0 {
			sleep(ctx, gather)
		}
	}
}

const (
	lookEvery = 30 * time.Second
	gather    = 100 * time.Millisecond // so that many changes are looked at once
)

func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}
