package week

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"outrider/field-tests/exercise"
	"outrider/field-tests/modems"
	"outrider/mesh/cla/pipe"
	simair "outrider/mesh/sim/air"
	"outrider/node"
	"outrider/node/config"
	"outrider/offline/carry"
)

// A way joins nodes of different sites. The step "core A CD" puts A, C and D on that way.
// The sites themselves are LANs, which the step "split" makes.
type way string

const (
	byLink    way = "link"    // direct links
	byChannel way = "channel" // a shared IP radio channel
	byPacket  way = "packet"  // KISS modems
	byCore    way = "core"    // backhauls to a core
	byUSB     way = "usb"     // a courier who visits the nodes in turn
)

var ways = []way{byLink, byChannel, byPacket, byCore, byUSB}

// An access is how one node can use one way.
type access int

const (
	absent   access = iota
	cut             // nothing passes
	sendOnly        // the node is heard, but receives nothing
	working
)

var (
	channelRadio = exercise.Radio{Bps: 32_000, Loss: .05}
	packetBps    = 9600
)

// nearlyFull is the free space, in bytes, at which a node takes messages but no files.
const nearlyFull = 17 << 20

// A geography is the ways of a script, and the faults that they have now.
type geography struct {
	channel *exercise.Channel
	packet  *modems.Air
	modems  []*modems.Device // by user
	core    *core            // nil if the script has none
	rand    *rand.Rand

	coreFull  bool
	everFull  bool // a disk or the core
	corrupted bool // anything

	mu     sync.Mutex // guards what nodes read while they run
	access map[way]map[*user]access
	deaf   map[*user]bool // to multicast on the channel
}

// wayOperations are the steps that only a script with ways has. Their argument is a way, unless noted.
var wayOperations = map[string]func(m *model, u *user, arg string) error{
	"silent":   func(*model, *user, string) error { return nil }, // holds for the whole script: links end by their timeout
	"cut":      func(m *model, u *user, w string) error { return m.impair(u, way(w), cut) },
	"oneway":   func(m *model, u *user, w string) error { return m.impair(u, way(w), sendOnly) },
	"deaf":     (*model).deafen, // with "all", nobody hears multicast
	"fill":     (*model).fillUp, // "core", or "-" for the node's disk
	"snapshot": (*model).snapshot,
	"rollback": (*model).rollBack,
	"wipe":     (*model).wipe,
	"corrupt":  (*model).corrupt, // "core", "usb", or "-" for the files on the node's disk
	"mend":     func(m *model, _ *user, _ string) error { m.mend(); return nil },
	"carry":    func(m *model, u *user, _ string) error { return m.visit(u) },
	"expect":   func(m *model, _ *user, _ string) error { m.expect(); return nil },
}

func init() {
	maps.Copy(operations, wayOperations)
	for _, w := range ways {
		operations[string(w)] = func(m *model, u *user, others string) error { return m.join(w, u, others) }
	}
}

func (s step) needsGeography() bool {
	return wayOperations[s.op] != nil || slices.Contains(ways, way(s.op))
}

// members are the nodes that a step puts on a way.
func (m *model) members(u *user, others string) []*user {
	out := []*user{u}
	for letter := range strings.SplitSeq(strings.Trim(others, "-"), "") {
		out = append(out, m.named(letter))
	}
	return out
}

// survey prepares the ways that a script uses, before any node starts.
func (m *model) survey(t *testing.T, sc script, network, dir string) {
	g := &geography{
		channel: exercise.NewChannel(len(m.users), 1), rand: rand.New(rand.NewPCG(1, 0)),
		access: map[way]map[*user]access{}, deaf: map[*user]bool{},
	}
	m.geo = g
	for _, w := range ways {
		g.access[w] = map[*user]access{}
	}
	g.channel.Block(func(_, to int, dst netip.Addr) bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return dst.IsMulticast() && g.deaf[m.users[to]]
	})
	g.packet = modems.NewAir(t, simair.Config{Seed: 1, Loss: .05, Level: func(from, to int) (int, bool) {
		return 0, g.hears(byPacket, m.users[to], m.users[from])
	}})
	gateways, fills := map[*user]bool{}, map[*user]bool{}
	for _, s := range sc {
		fills[m.users[s.who]] = fills[m.users[s.who]] || s.op == "fill"
		if s.op == "silent" {
			m.network.linkTimeout = 2 * time.Minute
		}
		if way(s.op) != byCore {
			continue
		}
		for _, u := range m.members(m.users[s.who], s.arg) {
			gateways[u] = true
		}
	}
	if len(gateways) > 0 {
		var err error
		if g.core, err = newCore(network, filepath.Join(dir, coreFolder), m.log.With("board", "core")); err != nil {
			t.Fatal(err)
		}
	}
	for i, u := range m.users {
		g.modems = append(g.modems, g.packet.KISS(packetBps))
		plain := u.adjustOptions
		u.adjustOptions = func(o *node.Options, l *nodeRun) {
			plain(o, l)
			g.equip(i, u, o)
			if gateways[u] {
				o.Config.Core = g.core.settings(u.name)
			}
			if fills[u] {
				o.Around.Disk = l.disk.fs()
			}
		}
	}
}

func (g *geography) equip(i int, u *user, o *node.Options) {
	o.Config.Mesh = config.Default().Mesh
	o.Around.Interfaces = func() []node.Interface {
		if g.accessOf(byChannel, u) == absent {
			return nil
		}
		open := func() (node.Socket, error) { return g.channel.Open(i), nil }
		return []node.Interface{{Name: "air", Addr: netip.PrefixFrom(exercise.Addr(i), 24), MTU: 1500, Open: open}}
	}
	o.Around.Radio = func(ctx context.Context, _ string) (io.ReadWriteCloser, error) { return g.modems[i].Open(ctx) }
	o.Around.DialCore = func(context.Context, string) (net.Conn, error) {
		if g.accessOf(byCore, u) != working { // a handshake needs both directions
			return nil, syscall.ENETUNREACH
		}
		return g.core.dial(u, satellite)
	}
	o.Around.StreamPair = func() (pipe.Conn, pipe.Conn, error) {
		a, b := newDuplex()
		return a, b, nil
	}
}

func (g *geography) accessOf(w way, u *user) access {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.access[w][u]
}

func (g *geography) hears(w way, receiver, sender *user) bool {
	return g.accessOf(w, receiver) == working && g.accessOf(w, sender) >= sendOnly
}

// joins tells whether a way works in both directions between two nodes.
func (g *geography) joins(w way, a, b *user) bool { return g.hears(w, a, b) && g.hears(w, b, a) }

func (m *model) setAccess(w way, u *user, a access) {
	g := m.geo
	g.mu.Lock()
	before := g.access[w][u]
	g.access[w][u] = a
	g.mu.Unlock()
	if w == byCore && a != before {
		g.core.interrupt(u, a == sendOnly)
	}
	g.channel.Tune(channelRadio, func(a, b int) bool { return g.hears(byChannel, m.users[a], m.users[b]) })
	m.connect()
}

func (m *model) join(w way, u *user, others string) error {
	for _, o := range m.members(u, others) {
		if w == byPacket && m.geo.accessOf(w, o) == absent {
			m.must(o.operate("POST /v1/radios", object{"kind": "kiss", "device": "/dev/simulated", "air_bps": packetBps}, nil))
		}
		m.setAccess(w, o, working)
	}
	return nil
}

func (m *model) impair(u *user, w way, a access) error {
	if m.geo.accessOf(w, u) != working {
		return errImpossible
	}
	m.setAccess(w, u, a)
	return nil
}

func (m *model) deafen(u *user, who string) error {
	m.geo.mu.Lock()
	defer m.geo.mu.Unlock()
	for _, o := range m.users {
		if o == u || who == "all" {
			m.geo.deaf[o] = true
		}
	}
	return nil
}

func (m *model) fillUp(u *user, what string) error {
	g := m.geo
	switch {
	case way(what) != byCore:
		u.free.Store(nearlyFull)
	case g.core == nil:
		return errImpossible
	default:
		if err := g.core.fill(); err != nil {
			return err
		}
		g.coreFull = true
	}
	g.everFull = true
	return nil
}

// mend ends the faults that last. What a fault has destroyed stays lost.
func (m *model) mend() {
	g := m.geo
	for _, u := range m.users {
		u.free.Store(-1)
		for _, w := range ways {
			if g.accessOf(w, u) != absent {
				m.setAccess(w, u, working)
			}
		}
	}
	g.mu.Lock()
	clear(g.deaf)
	g.mu.Unlock()
	if g.coreFull {
		m.must(errors.Join(g.core.stopService(), g.core.startService()))
		g.coreFull = false
	}
}

// visit is the courier's stop at a node. A node that only sends is always brought an empty drive.
func (m *model) visit(u *user) error {
	a := m.geo.accessOf(byUSB, u)
	if a < sendOnly || u.running() == nil {
		return errImpossible
	}
	if a == sendOnly {
		m.must(os.RemoveAll(m.driveDir))
	}
	_, err := m.syncDrive(u.running())
	if errors.Is(err, carry.ErrNotMedium) { // the command says to start afresh
		m.must(os.RemoveAll(m.driveDir))
	}
	return err
}

// tour takes the drive to each of its nodes once.
func (m *model) tour() {
	for _, u := range m.users {
		if err := m.visit(u); err != nil && !errors.Is(err, errImpossible) {
			m.trace("the drive at %s: %v", u.name, err)
		}
	}
}

// onDisk changes the directory of the core or the drive while nothing uses it.
func (m *model) onDisk(w way, change func(dir string) error) error {
	c := m.geo.core
	switch {
	case w == byUSB:
		return change(m.driveDir)
	case w != byCore || c == nil:
		return errImpossible
	}
	m.must(c.stop())
	err := change(c.data())
	m.must(c.start())
	m.geo.coreFull = false
	return err
}

func (m *model) snapshot(_ *user, w string) error {
	return m.onDisk(way(w), func(dir string) error {
		return errors.Join(os.MkdirAll(dir, 0o700), os.RemoveAll(dir+".snapshot"), copyFolder(dir, dir+".snapshot"))
	})
}

func (m *model) rollBack(_ *user, w string) error {
	return m.onDisk(way(w), func(dir string) error {
		if _, err := os.Stat(dir + ".snapshot"); err != nil {
			return errImpossible
		}
		return errors.Join(os.RemoveAll(dir), copyFolder(dir+".snapshot", dir))
	})
}

// wipe loses all that the drive or the core has acknowledged. Of the core, only the server restarts.
func (m *model) wipe(_ *user, w string) error {
	if c := m.geo.core; way(w) == byCore && c != nil {
		m.must(c.restartServer(func() error { return os.RemoveAll(c.data()) }))
		return nil
	}
	return m.onDisk(way(w), os.RemoveAll)
}

// corrupt flips a bit in each file that holds mail at the core or on the drive, or a message's file on a node.
func (m *model) corrupt(u *user, where string) error {
	m.geo.corrupted = true
	switch way(where) {
	case byCore:
		return m.onDisk(byCore, func(dir string) error { return corruptStreams(dir, m.geo.rand) })
	case byUSB:
		return m.onDisk(byUSB, func(dir string) error { return m.flipBits(dir, "") })
	}
	for _, l := range m.mail {
		if l.large() {
			l.damaged[u] = true
		}
	}
	return m.restart(u, func() error { return m.flipBits(filepath.Join(u.dir(), "db"), ".leaves") })
}

func (m *model) flipBits(dir, suffix string) error {
	err := filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || !strings.HasSuffix(path, suffix) {
			return err
		}
		what, err := corruptFile(path, false, m.geo.rand)
		m.trace("%s %s", strings.TrimPrefix(path, dir), what)
		return err
	})
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%w: it is empty", errImpossible)
	}
	return err
}
