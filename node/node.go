// Package node is the composition root: it makes one node out of the agent,
// its links, the store, the roster, chat and the API, and runs it. Only this
// package knows all components, and it only connects them: assemble.go has the
// order, routes.go the API, and the files named after a subject its constructors.
//
// A Home is the data directory: identity, network, users. A Node is a Home that runs. A
// node that has joined but met nobody yet first looks for a neighbour to hand it the
// network's root record (enrol.go). Only then can it authenticate peers and run as a member
// (member.go).
package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api"
	"outrider/node/clocks"
	"outrider/node/config"
	"outrider/node/disk"
	"outrider/node/figures"
	"outrider/node/fleet"
	"outrider/node/home"
	"outrider/node/internal/admin/hostwifi"
	"outrider/node/internal/identity/trust"
	"outrider/node/internal/listeners"
	"outrider/node/internal/monitor"
	"outrider/node/internal/transport/packetradio"
	"outrider/node/internal/transport/silence"
	"outrider/node/reach"
	"outrider/store"
)

// Options is what a node is made of. Log and Web may be nil.
type Options struct {
	Home    *Home
	Config  config.Config
	Version string
	Web     http.Handler // the page
	Log     *slog.Logger
	Around  Around
	Box     fleet.Box
	Erase   func() // erases the node and ends it; nil refuses to erase
}

// Ready is what a node says once it takes requests.
type Ready struct {
	Node    identity.NodeID
	Network string // name
	Socket  string
	Pages   []string // URLs
}

// A Node runs on a Home. It has what a node needs from its first moment on:
// data directory, settings and listeners.
type Node struct {
	home    *Home
	cfg     config.Config
	version string
	web     http.Handler
	onServe func(*api.Server) // lets tests read the route table; may be nil
	log     *slog.Logger
	around  Around
	box     fleet.Box
	erase   func()
	started time.Time

	clock         *clocks.Clock
	gate          *reach.Gate
	near          *reach.Near
	hub           *api.Hub
	adminInterval time.Duration // how often the admin service looks for work

	// Run makes these.
	wifi      *hostwifi.Client
	silence   *silence.Service
	listeners *listeners.Set
	process   *monitor.Process
	figures   *figures.Figures

	systemClock bool // clock reads the kernel's real time

	asked  sync.RWMutex // held for reading while the member is asked for figures
	member *member      // nil before the node has met its network, and after its end
}

// New makes a node. Nothing is opened or started before Run.
func New(o Options) *Node {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	systemClock := o.Around.Now == nil && o.Around.Links == nil // fake links may run in virtual time
	o.Around = o.Around.withDefaults()
	block := func(id identity.NodeID, blocked bool) error { return admin.Sorted(o.Home.SetBlocked(id, blocked)) }
	return &Node{
		home: o.Home, cfg: o.Config, version: o.Version, web: o.Web, log: o.Log, around: o.Around, box: o.Box, erase: o.Erase, started: time.Now(),
		clock: clocks.New(o.Home.Clock(o.Around.Now), o.Around.Synced, clocks.Look), gate: reach.NewGate(o.Home.Blocked(), block), near: reach.NewNear(),
		hub: api.NewHub(), adminInterval: 5 * time.Second, systemClock: systemClock,
	}
}

// Run serves until ctx ends or a part the node cannot live without fails. It
// calls ready once, when requests are taken. When it has returned, no
// goroutine of the node is left.
func (n *Node) Run(ctx context.Context, ready func(Ready)) error {
	m := n.home.Network()
	if m == nil {
		return fmt.Errorf("node: up: %w", home.ErrNoNetwork)
	}
	disk.TellRepairs(n.home.Shelf(), n.log)
	keepSettings(n.home)
	n.wifi = n.newWiFi()
	n.silence = n.openSilence()
	n.near.SetSilence(n.silence.On)
	open, err := listeners.Open(n.home, n.cfg, n.clock.Now, n.around.Listen, n.log)
	if err != nil {
		return config.PortHint(err)
	}
	n.listeners = open
	n.process = &monitor.Process{Home: n.home, Version: n.version, Started: n.started, Refused: open.Refused}
	n.figures = figures.New(figures.Deps{
		Version: n.version, Started: n.started, Settings: n.cfg, Clock: n.clock, Synced: clocks.KernelSynced, Guests: open.Metrics, Log: n.log, Ask: n.askMember,
	})
	var once sync.Once // enrolling may end before it could say so
	first := func(r Ready) { once.Do(func() { ready(r) }) }
	metrics, err := figures.Listen(n.cfg)
	if err != nil {
		return config.PortHint(errors.Join(err, open.Close()))
	}
	n.near.SetKeys(trust.GossipKeys(m, n.clock.Now()).All)
	n.near.KeepRatesIn(n.home.Place(packetradio.Dir, "interfaces"))
	measure := reach.Measure(n.cfg, n.home.ID(), n.near, n.around.Interfaces, n.log)
	n.near.AnnounceWith(n.clock.Shown, n.around.Announcements)
	announce := reach.Announce(n.cfg, n.home.ID(), n.near, n.log)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.silence.Run(ctx) })
	g.Go(func() error { return n.wifi.Run(ctx, n.silence.List) })
	g.Go(func() error { return measure(ctx) })
	g.Go(func() error { return announce(ctx) })
	g.Go(func() error { return open.Run(ctx) })
	g.Go(func() error { return open.Page.Run(ctx) })
	g.Go(func() error { return n.figures.Serve(ctx, metrics) })
	g.Go(func() error { return n.live(ctx, m, first) })
	if err = g.Wait(); err == nil { // what was written last is not where the node's folder should be
		err = n.home.Present()
	}
	return config.PortHint(n.home.Named(err))
}

// live enrols the node if necessary, and then runs it as a member.
func (n *Node) live(ctx context.Context, m *home.Membership, ready func(Ready)) (err error) {
	if m.Root == nil {
		if err := n.enrol(ctx, m, ready); err != nil || ctx.Err() != nil {
			return err
		}
		m = n.home.Network()
	}
	whole, err := n.newMember(m)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, whole.store.Close()) }() // opened first, closed last
	n.ask(whole)
	defer n.ask(nil)
	return whole.run(ctx, m, ready)
}

func (n *Node) askMember(f func(figures.Member)) {
	n.asked.RLock()
	defer n.asked.RUnlock()
	if n.member != nil {
		f(n.member.monitor.Figures())
	}
}

// ask names the member that is asked for figures from now on, nil for none. It
// returns when nobody is asking the one before.
func (n *Node) ask(m *member) {
	n.asked.Lock()
	defer n.asked.Unlock()
	n.member = m
}

func (n *Node) storeOptions() store.Options {
	o := storeOptions(n.cfg, n.home.Shelf(), n.log)
	o.FS, o.Apart = n.around.Disk, n.around.Apart
	return o
}

func (n *Node) ready(m *home.Membership) Ready {
	return Ready{Node: n.home.ID(), Network: m.Name, Socket: n.home.Path(home.Socket), Pages: n.listeners.URLs()}
}

// ErrJoinVoid means that the link this node joined with had expired.
var ErrJoinVoid = home.ErrJoinVoid
