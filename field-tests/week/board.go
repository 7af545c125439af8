package week

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
	"outrider/node"
	"outrider/node/config"
	"outrider/node/home"
)

// A board is one node of the unit with its folder.
type board struct {
	w     *world
	name  string
	id    identity.NodeID
	owner *person
	root  string                     // its folders lie below
	equip func(*node.Options, *life) // adds to the node before it starts; may be nil
	lives int                        // how many folders it has had

	clock atomic.Int64 // how far the clock is off, in nanoseconds
	free  atomic.Int64 // of the disk, in bytes; -1 for enough
	aside atomic.Bool  // the store has set space aside on it

	mu   sync.Mutex
	life *life // nil while it is off
}

// dir is the board's folder. After a kill it is the copy of that moment.
func (b *board) dir() string { return filepath.Join(b.root, fmt.Sprint(b.lives)) }

// morning is where the folder lies as it was before the board started.
func (b *board) morning() string { return filepath.Join(b.root, "morning") }

// A life is what a board does from one start to the next end.
type life struct {
	home *home.Home
	door *door
	tak  *door // for TAK clients, if it has any
	disk *disk
	dead chan struct{} // closed when it was killed
	stop context.CancelFunc
	done chan error
}

// settings are those of a board that speaks to nobody but through the air.
func settings() config.Config {
	c := config.Default()
	c.Page.Listen, c.Page.MDNS, c.Calls.Enabled = nil, false, false
	c.Gossip.Announce, c.Gossip.Listen, c.Mesh.Listen = false, "127.0.0.1:7410", []string{"127.0.0.1:7411"}
	c.Store.FreeFloorMB = 16
	return c
}

// up starts the board and returns when it takes requests.
func (b *board) up() error {
	home, err := node.OpenHome(b.dir())
	if err != nil {
		return fmt.Errorf("%s does not start: %w", b.name, err)
	}
	ctx, stop := context.WithCancel(context.Background())
	l := &life{home: home, door: newDoor(), disk: &disk{board: b}, dead: make(chan struct{}), stop: stop, done: make(chan error, 1)}
	l.disk.blow = func() { b.die(l) }
	ready := make(chan struct{})
	o := node.Options{Home: home, Config: settings(), Version: "week", Log: b.w.log.With("board", b.name), Around: node.Around{
		Links: b.w.air.links, Finder: b.w.air.finder, Disk: l.disk.fs(),
		Apart:  func(f func()) { l.disk.change(func() { b.w.apart.do(f) }) },
		Listen: func(string) (net.Listener, error) { return l.door, nil },
		Now:    func() time.Time { return meshtest.SetWrong(time.Now(), b.w.begin, time.Duration(b.clock.Load())) },
		Synced: func() bool { return b.clock.Load() == 0 },
	}}
	if b.equip != nil {
		b.equip(&o, l)
	}
	n := node.New(o)
	go func() { l.done <- errors.Join(n.Run(ctx, func(node.Ready) { close(ready) }), home.Close()) }()
	select {
	case <-ready:
	case err := <-l.done:
		stop()
		return fmt.Errorf("%s does not start: %w", b.name, err)
	}
	b.mu.Lock()
	b.life = l
	b.mu.Unlock()
	return nil
}

// down ends the board as its operator would.
func (b *board) down() error {
	b.mu.Lock()
	l := b.life
	b.life = nil
	b.mu.Unlock()
	if l == nil {
		return nil
	}
	l.stop()
	return <-l.done
}

// kill ends the board after so many more changes to its store, in the middle of
// what it does then; or after a while, if it does nothing.
func (b *board) kill(changes int) {
	l := b.alive()
	if l == nil {
		return
	}
	l.disk.fuse.Store(int64(changes))
	select {
	case <-l.dead:
	case <-time.After(3 * time.Minute):
		if l.disk.fuse.Swap(0) > 0 {
			b.die(l)
		}
		<-l.dead
	}
	old := b.dir()
	_ = b.down() // what is left of it ends as it likes
	b.mu.Lock()
	b.lives++
	b.mu.Unlock()
	if err := os.RemoveAll(old); err != nil {
		b.w.fail("%v", err)
	}
}

// die is the moment of death: nobody hears the board any more, and its folder
// is as it is now.
func (b *board) die(l *life) {
	l.door.Close()
	b.w.air.silence(b.id)
	from, to := b.dir(), filepath.Join(b.root, fmt.Sprint(b.lives+1))
	if b.w.c.Forgets {
		from = b.morning()
	}
	if err := l.disk.snapshot(from, to); err != nil {
		b.w.fail("%s: no copy at its death: %v", b.name, err)
	}
	close(l.dead)
}

// alive returns the board's life now, or nil.
func (b *board) alive() *life {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.life
}
