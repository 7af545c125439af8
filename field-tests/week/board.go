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

// A board is one simulated machine: a node that can be started, stopped and killed, with its
// data directory, clock and disk.
type board struct {
	w             *world
	name          string
	id            identity.NodeID
	owner         *person
	root          string                        // parent of its data directories
	adjustOptions func(*node.Options, *nodeRun) // adjusts the options before each start; may be nil
	kills         int                           // number of kills so far; names the current data directory

	clockError atomic.Int64 // error of the clock, in nanoseconds
	free       atomic.Int64 // free disk space in bytes; -1 for the real disk's
	hadReserve atomic.Bool  // whether the store has ever created its reserve file

	mu  sync.Mutex
	run *nodeRun // nil while it is off
}

// dir returns the current data directory. After a kill it is the snapshot taken at the kill.
func (b *board) dir() string { return filepath.Join(b.root, fmt.Sprint(b.kills)) }

// startCopyDir returns the path of the copy of the data directory that is taken before each
// start if Config.Forgets is set.
func (b *board) startCopyDir() string { return filepath.Join(b.root, "morning") }

// A nodeRun holds the state of a board's node from one start until it stops or is killed.
type nodeRun struct {
	home   *home.Home
	socket *memSocket // the API socket
	tak    *memSocket // for TAK clients; nil without a TAK bridge
	disk   *disk
	killed chan struct{} // closed when the node has been killed
	stop   context.CancelFunc
	done   chan error // receives the result of Node.Run
}

// settings returns the configuration of a node that communicates only over the in-memory network.
func settings() config.Config {
	c := config.Default()
	c.Page.Listen = nil
	c.Page.MDNS = false
	c.Calls.Enabled = false
	c.Gossip.Announce = false
	c.Gossip.Listen = "127.0.0.1:7410"
	c.Mesh.Listen = []string{"127.0.0.1:7411"}
	c.Store.FreeFloorMB = 16
	return c
}

// up starts the node and returns when it accepts requests.
func (b *board) up() error {
	home, err := node.OpenHome(b.dir())
	if err != nil {
		return fmt.Errorf("%s does not start: %w", b.name, err)
	}
	ctx, stop := context.WithCancel(context.Background())
	l := &nodeRun{home: home, socket: newMemSocket(), disk: &disk{board: b}, killed: make(chan struct{}), stop: stop, done: make(chan error, 1)}
	l.disk.onCrash = func() { b.crash(l) }
	ready := make(chan struct{})
	o := node.Options{Home: home, Config: settings(), Version: "week", Log: b.w.log.With("board", b.name), Around: node.Around{
		Links: b.w.network.links, Finder: b.w.network.finder, Disk: l.disk.fs(),
		Apart:  func(f func()) { l.disk.write(func() { b.w.pool.do(f) }) },
		Listen: func(string) (net.Listener, error) { return l.socket, nil },
		Now:    func() time.Time { return meshtest.SetWrong(time.Now(), b.w.begin, time.Duration(b.clockError.Load())) },
		Synced: func() bool { return b.clockError.Load() == 0 },
	}}
	if b.adjustOptions != nil {
		b.adjustOptions(&o, l)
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
	b.run = l
	b.mu.Unlock()
	return nil
}

// down stops the node cleanly. It does nothing if the node is off.
func (b *board) down() error {
	b.mu.Lock()
	l := b.run
	b.run = nil
	b.mu.Unlock()
	if l == nil {
		return nil
	}
	l.stop()
	return <-l.done
}

// kill simulates a crash at the store's nth write from now, where n is changes, or after
// three minutes if the store writes less. The next start uses a snapshot of the data directory
// from the moment of the crash.
func (b *board) kill(changes int) {
	l := b.running()
	if l == nil {
		return
	}
	l.disk.writesUntilCrash.Store(int64(changes))
	select {
	case <-l.killed:
	case <-time.After(3 * time.Minute):
		if l.disk.writesUntilCrash.Swap(0) > 0 {
			b.crash(l)
		}
		<-l.killed
	}
	old := b.dir()
	_ = b.down() // the killed node's result does not matter
	b.mu.Lock()
	b.kills++
	b.mu.Unlock()
	if err := os.RemoveAll(old); err != nil {
		b.w.fail("%v", err)
	}
}

// crash closes the node's API socket, cuts its links, and copies its data directory for the
// next start. The node's goroutines keep running until kill stops them.
func (b *board) crash(l *nodeRun) {
	l.socket.Close()
	b.w.network.disconnect(b.id)
	from, to := b.dir(), filepath.Join(b.root, fmt.Sprint(b.kills+1))
	if b.w.c.Forgets {
		from = b.startCopyDir()
	}
	if err := l.disk.snapshot(from, to); err != nil {
		b.w.fail("%s: no copy at its death: %v", b.name, err)
	}
	close(l.killed)
}

// running returns the current run, or nil while the node is off.
func (b *board) running() *nodeRun {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.run
}
