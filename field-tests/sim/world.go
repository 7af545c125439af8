package sim

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"hash"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/sim"
)

// A Config holds the parameters of one run.
type Config struct {
	Seed     uint64
	Nodes    int
	Faulty   time.Duration // length of the phase with faults and changing contacts
	Heal     time.Duration // time allowed for delivery after the network heals
	Messages int
	Small    bool                 // use small stores, whichever faults the seed selects
	NoHash   bool                 // skip hashing the event log, if no caller compares it
	Verbose  func(string, ...any) // receives a trace; may be nil
}

// A World is the state of one simulation run.
type World struct {
	*sim.World
	cfg        Config
	nodes      []*node
	pairs      map[[2]int]*contact // open contacts, by node indexes
	contacts   map[*sim.Link]*contact
	faults     faults
	sent       map[bundle.ID]*message
	files      []*message         // the messages in sent that carry a file
	purged     map[bundle.ID]bool // purge keys that were released
	log        hash.Hash          // hash of the event log
	count      Stats
	violations []string
	healed     bool
	enlarged   bool // the small stores have their usual size

	generation uint64 // newest generation of the network secret
}

// Stats sum up a run.
type Stats struct {
	sim.Count
	Kills                                int
	Accepted, Refused, Delivered, Purged int
	Expired                              int
	Waited                               int // undelivered until the small stores were enlarged
	Blobs, BlobsDone                     int
	Faults                               string
	Struck                               [numFaultPoints]int // how often each kind of fault took effect
}

// faults says which kinds of faults are on in a run. The seed selects them.
type faults struct {
	Kills, Partition, Drift, Forgetful, DiskFull, Replay, Flip, Small, Secrets bool
}

func (f faults) String() string {
	s := ""
	for _, x := range []struct {
		on   bool
		name string
	}{{f.Kills, "kills"}, {f.Partition, "partition"}, {f.Drift, "drift"}, {f.Forgetful, "forgetful"},
		{f.DiskFull, "disk-full"}, {f.Replay, "replay"}, {f.Flip, "flip"}, {f.Small, "small-store"}, {f.Secrets, "new-secrets"}} {
		if x.on {
			s += " " + x.name
		}
	}
	return s
}

func (w *World) until(end time.Duration) {
	for len(w.violations) == 0 && w.Next(end) {
	}
}

// fail records a violation, which ends the run.
func (w *World) fail(format string, args ...any) {
	w.violations = append(w.violations, fmt.Sprintf("at %v: ", w.Now())+fmt.Sprintf(format, args...))
}

func (w *World) trace(format string, args ...any) {
	if w.cfg.Verbose != nil {
		w.cfg.Verbose("%12v  %s", w.Now(), fmt.Sprintf(format, args...))
	}
}

// hashEvent adds an event to the hash of the event log.
func (w *World) hashEvent(node int, what byte, data []byte) {
	if w.cfg.NoHash {
		return
	}
	var b [17]byte
	binary.BigEndian.PutUint64(b[:], uint64(w.Now()))
	binary.BigEndian.PutUint32(b[8:], uint32(node))
	binary.BigEndian.PutUint32(b[12:], uint32(len(data)))
	b[16] = what
	w.log.Write(b[:])
	w.log.Write(data)
}

// Run simulates one seed. It returns the hash of the event log, the run's statistics and the
// violated invariants.
func Run(c Config) (logHash string, stats Stats, violations []string) {
	w := &World{
		World: sim.NewWorld(c.Seed), cfg: c, pairs: map[[2]int]*contact{}, contacts: map[*sim.Link]*contact{}, generation: 1, sent: map[bundle.ID]*message{}, purged: map[bundle.ID]bool{}, log: sha256.New(),
	}
	w.Hooks = sim.Hooks{
		Event:     func(n *sim.Node, ev mesh.Event) { w.nodes[n.Index].handleEvent(ev) },
		Judge:     func(n *sim.Node, payload []byte) mesh.Judgement { return w.nodes[n.Index].judge(payload) },
		Committed: w.committed, Deciding: w.checkAck, Sent: w.onSent, Heard: w.onReceived, Parsed: w.onParsed, Hangup: w.hangup, Wrong: w.fail,
	}
	w.drawFaults()
	for i := range c.Nodes {
		w.nodes = append(w.nodes, w.newNode(i))
	}
	for _, n := range w.nodes {
		n.boot()
	}
	w.planContacts()
	w.planFaults()
	w.planSecrets()
	w.planMessages()
	w.everyMinute()
	w.until(c.Faulty)
	if len(w.violations) == 0 {
		w.heal()
		w.until(c.Faulty + c.Heal)
	}
	if len(w.violations) == 0 && w.faults.Small {
		w.checkWaiting()
		w.enlargeStores()
		w.until(c.Faulty + 2*c.Heal)
	}
	if len(w.violations) == 0 {
		w.checkEnd()
		w.checkSecrets()
	}
	w.count.Faults = w.faults.String()
	w.count.Count = w.World.Count
	return hex.EncodeToString(w.log.Sum(nil)[:16]), w.count, w.violations
}

func (w *World) drawFaults() {
	r := w.Rand("faults", 0)
	coin := func() bool { return r.IntN(2) == 0 }
	w.faults = faults{coin(), coin(), coin(), coin(), r.IntN(4) == 0, coin(), r.IntN(3) == 0, r.IntN(4) == 0 || w.cfg.Small, coin()}
}

// planContacts schedules contacts over all kinds of links, each lasting from seconds to
// minutes. Most are within a unit of about six nodes.
func (w *World) planContacts() {
	r := w.Rand("contacts", 0)
	units := max(1, len(w.nodes)/6)
	for at := time.Duration(0); at < w.cfg.Faulty; {
		at += time.Duration(1+r.IntN(12_000)) * time.Millisecond
		a := r.IntN(len(w.nodes))
		b := r.IntN(len(w.nodes))
		if r.IntN(4) > 0 { // the same unit
			b = (a%units + units*r.IntN(len(w.nodes)/units)) % len(w.nodes)
		}
		if a == b {
			continue
		}
		length := time.Duration(2000+r.IntN(240_000)) * time.Millisecond
		k := linkKinds[r.IntN(len(linkKinds))]
		seed := r.Uint64()
		w.After(at, func() { w.meet(a, b, k, length, seed) })
	}
}

// planFaults schedules crashes and full disks.
func (w *World) planFaults() {
	if w.faults.Kills {
		r := w.Rand("kills", 0)
		for range len(w.nodes) * 2 {
			at := time.Duration(r.Int64N(int64(w.cfg.Faulty)))
			n, off := w.nodes[r.IntN(len(w.nodes))], time.Duration(1+r.IntN(900))*time.Second
			w.After(at, func() { n.kill(off) })
		}
		for range len(w.nodes) / 2 { // crashes at random times seldom hit a write
			at := time.Duration(r.Int64N(int64(w.cfg.Faulty)))
			n, off := w.nodes[r.IntN(len(w.nodes))], time.Duration(1+r.IntN(900))*time.Second
			w.After(at, func() { n.pendingCrash = off })
		}
	}
	if w.faults.DiskFull {
		r := w.Rand("disk", 0)
		for range len(w.nodes) / 2 {
			at := time.Duration(r.Int64N(int64(w.cfg.Faulty)))
			n, off := w.nodes[r.IntN(len(w.nodes))], time.Duration(1+r.IntN(600))*time.Second
			w.After(at, func() { n.diskFull = true })
			w.After(at+off, func() { n.diskFull = false })
		}
	}
}

// apart reports whether the partition separates nodes a and b now. It splits odd from even
// nodes for the middle half of the faulty phase.
func (w *World) apart(a, b int) bool {
	return w.faults.Partition && !w.healed && w.Now() > w.cfg.Faulty/4 && w.Now() < w.cfg.Faulty*3/4 && a%2 != b%2
}

// heal ends all faults, boots every node, and connects them permanently by a random tree and
// some extra links.
func (w *World) heal() {
	w.healed = true
	w.trace("heal")
	for _, c := range sortedContacts(w.pairs) {
		c.cut(0)
	}
	for _, n := range w.nodes {
		n.diskFull = false
		if n.Machine == nil {
			n.boot()
		}
	}
	r := w.Rand("heal", 0)
	order := r.Perm(len(w.nodes))
	stay := func(a, b int) {
		k, seed := linkKinds[r.IntN(2)], r.Uint64()
		w.After(time.Duration(r.IntN(5000))*time.Millisecond, func() { w.meet(a, b, k, 0, seed) })
	}
	for i := 1; i < len(order); i++ {
		stay(order[i], order[r.IntN(i)])
	}
	for range len(order) / 4 {
		if a, b := r.IntN(len(order)), r.IntN(len(order)); a != b {
			stay(a, b)
		}
	}
}

// enlargeStores restarts the nodes with small stores without that limit, so that
// everything that waited for space must now be delivered.
func (w *World) enlargeStores() {
	w.enlarged = true
	for _, n := range w.nodes {
		if n.small() {
			n.Off(true)
		}
	}
	w.heal()
}

func sortedContacts(m map[[2]int]*contact) []*contact {
	keys := make([][2]int, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b [2]int) int { return slices.Compare(a[:], b[:]) })
	list := make([]*contact, 0, len(keys))
	for _, k := range keys {
		list = append(list, m[k])
	}
	return list
}

func (w *World) everyMinute() {
	w.checkNow()
	w.After(time.Minute, w.everyMinute)
}
