// Package figures collects a node's health data and metrics. New returns a Figures, whose
// Health method answers GET /v1/health and whose Serve method serves the Prometheus metrics of
// package node/metrics.
package figures

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	gometrics "runtime/metrics"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/egress"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/internal/admin/status"
	"outrider/node/metrics"
	"outrider/store"
)

// Deps are the sources that exist from the node's start, even before it has met its network.
type Deps struct {
	Version  string
	Started  time.Time
	Settings config.Config
	Clock    Clock
	Synced   func() bool    // reports whether NTP or GPS disciplines the kernel's clock
	Guests   *listen.Guests // connection limits of the metrics listener
	Log      *slog.Logger
	// Ask calls its argument with the components of an enrolled node, which stay valid during
	// the call. It does nothing before enrolment and after shutdown.
	Ask func(func(Member))
}

// A Clock reports how reliable the clock is that certificates are checked against.
type Clock interface {
	Suspect() bool
	Trusted() bool
}

// Member holds the sources that exist only once the node is enrolled in its network.
type Member struct {
	Status     func() mesh.Status
	Neighbours func() []mesh.Neighbour
	Reach      Reach
	Hosted     func() []chat.Hosted // the users of this node
	Store      *store.Store
	Cloned     func() bool           // reports a duplicate of this node's identity; may be nil
	Failing    func() string         // why the disk rejects writes, or ""
	Endings    func() map[string]int // expiring certificates that were not renewed, by kind
	// Rest fills in the health of the other components: core, TAK, calls, archives and USB drives.
	Rest func(*wire.Health)
}

// Reach supplies the statistics of links and neighbour discovery.
type Reach interface {
	Peers(context.Context) []status.Peer
	Carried(cla.Class) (tx, rx uint64)
	TurnedAway() (crowded, refused uint64)
	Foreign() (n uint64, last time.Time)
}

// Figures collects the health data and metrics of one node.
type Figures struct{ d Deps }

// New returns the figures of a node.
func New(d Deps) *Figures { return &Figures{d} }

// linkClasses are the labels of links, by cla.Class.
var linkClasses = [...]string{cla.Radio: "radio", cla.WiFi: "wifi", cla.LAN: "lan"}

// Health returns the node's health report (GET /v1/health). It may be called at any time.
// Before enrolment and after shutdown, it omits the data from Member.
func (f *Figures) Health(ctx context.Context) wire.Health {
	h := wire.Health{Version: f.d.Version, UptimeS: int64(time.Since(f.d.Started) / time.Second), Clock: f.clock(), Memory: memory()}
	h.Store.FloorBytes = uint64(f.d.Settings.FreeFloor())
	for p := mesh.Precedences - 1; p >= 0; p-- {
		h.Queue = append(h.Queue, wire.HealthQueue{Precedence: strings.ToLower(bundle.Precedence(p).String())})
	}
	for c := cla.LAN; c >= cla.Radio; c-- {
		h.Links = append(h.Links, wire.HealthLinks{Class: linkClasses[c]})
	}
	h.Counters.DelayBound = mesh.DelayBounds[:]
	h.Counters.Delay = make([]uint64, len(mesh.DelayBounds)+1)
	f.d.Ask(func(m Member) {
		h.Enrolled = true
		m.fillMesh(&h)
		m.fillPeersAndUsers(ctx, &h)
		h.Store.Failing = m.Failing()
		st, err := m.Store.Stats()
		if err != nil {
			f.d.Log.Warn("cannot read the store's size", "err", err)
		}
		h.Store.IndexBytes = st.IndexBytes
		h.Store.FreeBytes = st.FreeBytes
		h.Store.Syncs = st.Syncs
		Shares(m.Status(), m.Store, f.d.Settings, &h.Store)
		m.Rest(&h)
	})
	return h
}

// fillMesh fills in the data of the mesh agent and its links.
func (m Member) fillMesh(h *wire.Health) {
	st := m.Status()
	for i := range h.Queue {
		q := st.Queue[mesh.Precedences-1-i]
		h.Queue[i].Bundles = q.Bundles
		h.Queue[i].Bytes = q.Bytes
		h.Queue[i].OldestS = int64(q.Oldest)
	}
	for i := range h.Links {
		c := int(cla.LAN) - i
		l, p := &h.Links[i], st.Counters.Payload[c]
		l.PayloadSent, l.PayloadReceived = p.SentBytes, p.ReceivedBytes
		l.Sent, l.Received = m.Reach.Carried(cla.Class(c))
	}
	for _, nb := range m.Neighbours() {
		l := &h.Links[int(cla.LAN)-min(max(int(nb.Class), int(cla.Radio)), int(cla.LAN))]
		l.Contacts++
		l.Waiting += nb.Queued
	}
	h.Counters = counts(st.Counters)
	h.Crowded, h.Refused = m.Reach.TurnedAway()
	h.Cloned = m.Cloned != nil && m.Cloned()
	h.Foreign, h.ForeignLast = m.Reach.Foreign()
}

func counts(c mesh.Counters) wire.HealthCounts {
	out := wire.HealthCounts{
		Submitted: c.Submitted, Received: c.Received, Sent: c.Sent, Delivered: c.Delivered, Demoted: c.Demoted, Stalls: c.Stalls,
		Duplicates: c.Dropped[mesh.DropDuplicate], Dropped: map[string]uint64{},
		Delay: c.Delay.Buckets[:], DelayBound: mesh.DelayBounds[:], DelaySum: c.Delay.Seconds,
	}
	for r, v := range c.Dropped {
		out.Dropped[string(r)] = v
	}
	return out
}

// fillPeersAndUsers fills in the counts of known peers and local users.
func (m Member) fillPeersAndUsers(ctx context.Context, h *wire.Health) {
	for _, p := range m.Reach.Peers(ctx) {
		h.PeersKnown++
		if p.LastHeard.After(h.LastHeard) {
			h.LastHeard = p.LastHeard
		}
	}
	for _, u := range m.Hosted() {
		if u.Unlocked {
			h.UsersUnlocked++
		} else {
			h.UsersLocked++
		}
		h.UsersWaiting += u.Waiting
	}
}

// Shares fills in the store's usage and the limits at which it refuses data. It does not access
// the disk.
func Shares(st mesh.Status, s *store.Store, c config.Config, h *wire.HealthStore) {
	h.Bytes, h.LimitBytes = uint64(st.Bytes), uint64(st.MaxByte)
	h.RelayedBytes, h.RelayedLimit = uint64(st.Bytes-st.OwnBytes), uint64(st.MaxRelayed)
	h.FileBytes, h.FileLimit = s.Blobs().Bytes(), uint64(c.FilesLimit())
}

// Full reports whether the store has reached one of its limits.
func Full(st mesh.Status, s *store.Store, c config.Config) bool {
	var h wire.HealthStore
	Shares(st, s, c, &h)
	return slices.ContainsFunc(h.Shares(), wire.StoreShare.Full)
}

// clockSources are the possible reasons for trusting the clock.
var clockSources = []string{"kernel", "network", "none"}

func (f *Figures) clock() wire.HealthClock {
	offset, err := kernelOffset()
	c := wire.HealthClock{Source: "none", Hidden: err != nil, BelowFloor: f.d.Clock.Suspect(), OffsetS: offset.Seconds()}
	switch {
	case f.d.Synced():
		c.Source = "kernel"
	case f.d.Clock.Trusted():
		c.Source = "network"
	}
	return c
}

// kernelOffset returns the clock error that the kernel has yet to correct (adjtimex(2)). A
// systemd unit or a container may forbid the call.
func kernelOffset() (time.Duration, error) {
	var t unix.Timex
	if _, err := unix.Adjtimex(&t); err != nil {
		return 0, err
	}
	if t.Status&unix.STA_NANO != 0 {
		return time.Duration(t.Offset), nil
	}
	return time.Duration(t.Offset) * time.Microsecond, nil
}

func memory() wire.HealthMemory {
	heap := []gometrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}} // ReadMemStats would stop the world
	gometrics.Read(heap)
	limit := debug.SetMemoryLimit(-1)
	if limit == 1<<63-1 {
		limit = 0
	}
	return wire.HealthMemory{HeapBytes: heap[0].Value.Uint64(), ResidentBytes: resident(), LimitBytes: limit, Goroutines: runtime.NumGoroutine()}
}

// resident returns the process's resident memory in bytes (proc_pid_statm(5)), or 0 if that is
// unavailable.
func resident() uint64 {
	raw, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		return 0
	}
	f := strings.Fields(string(raw))
	if len(f) < 2 {
		return 0
	}
	pages, err := strconv.ParseUint(f[1], 10, 64)
	if err != nil {
		return 0
	}
	return pages * uint64(os.Getpagesize())
}

// maxScrapers limits the connections to the metrics listener. The listener is reachable only
// over loopback, and a scrape is a few kilobytes.
const maxScrapers = 16 // connections, at most 4 for each local account

var scrapeTimes = listen.Timeouts{Header: 5 * time.Second, Body: 5 * time.Second, Progress: 10 * time.Second, Drain: time.Second}

// Serve serves the metrics on l until ctx ends. If l is nil, it returns at once.
func (f *Figures) Serve(ctx context.Context, l net.Listener) error {
	if l == nil {
		return nil
	}
	return listen.Listeners{Pages: []listen.Page{{Listener: l}}, Guests: f.d.Guests, Most: maxScrapers, Timeouts: scrapeTimes, Log: f.d.Log}.
		Serve(ctx, metrics.Server{Collect: f.collect})
}

// Listen opens the metrics listener. It returns nil if the settings disable it.
func Listen(c config.Config) (net.Listener, error) {
	a, on := c.MetricsAddr()
	if !on {
		return nil, nil
	}
	l, err := egress.Listen(context.Background(), net.ListenConfig{}, a.String())
	if err != nil {
		return nil, fmt.Errorf("node: up: metrics: %w", err)
	}
	return l, nil
}
