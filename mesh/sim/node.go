package sim

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/memstore"
	"outrider/mesh/reconcile"
)

// A Node is a simulated machine with a disk, a clock and a mesh agent.
type Node struct {
	World   *World
	Index   int
	ID      identity.NodeID
	Store   *memstore.Store
	Machine *mesh.Machine // nil while the node is off

	Boots     int
	Drift     int64                // error of its clock, in parts per million
	Forgetful bool                 // its clock stops while it is off
	WriteTime func() time.Duration // latency of a disk write; nil means 0

	base         mesh.Time // node time at the last boot
	bootedAt     time.Duration
	radio        *radio // shared by all its links, or nil if each link has its own
	payloads     map[mesh.Token][]byte
	tokens       mesh.Token
	ends         []*End // by LinkID; nil for those that are down
	outs         []mesh.Output
	commits      []mesh.Commit // transactions waiting for the disk
	writing      bool
	blobOps      []mesh.Output
	writingBlobs bool
	alarm        mesh.Time     // when the agent wants to be woken
	armed        time.Duration // world time of the scheduled call of Node.wake; 0 if none
	wakeFunc     func()        // the method Node.wake, bound once to avoid allocations
	replies      map[uint64]func(error)
	reqs         uint64
}

var background = context.Background()

// AddNode adds a node that is switched off and has an empty disk.
func (w *World) AddNode() *Node {
	n := &Node{World: w, Index: len(w.Nodes), Store: memstore.New(w.Seed<<16 | uint64(len(w.Nodes)))}
	r := w.Rand("id", n.Index)
	for j := range n.ID {
		n.ID[j] = byte(r.Uint32())
	}
	n.Store.Share = w.shared.keep
	n.wakeFunc = n.wake
	w.Nodes = append(w.Nodes, n)
	return n
}

// OneRadio makes the node's links share one transmitter. By default each link sends independently.
func (n *Node) OneRadio() { n.radio = newRadio(n.World) }

// Config returns the node's default agent configuration.
func (n *Node) Config() mesh.Config {
	return mesh.Config{
		Self: n.ID, Salt: reconcile.Salt{1, 2, 3}, Generation: 1, Epoch: n.Store.Epoch(),
		Rand: rand.NewPCG(n.World.Seed, uint64(n.Index)<<32|uint64(n.Boots)),
	}
}

// Boot starts the agent from the node's stored state.
func (n *Node) Boot(c mesh.Config) {
	n.Boots++
	n.Machine = mesh.NewMachine(c)
	n.payloads = map[mesh.Token][]byte{}
	n.ends = make([]*End, 1)
	n.replies = map[uint64]func(error){}
	n.commits = nil
	n.blobOps = nil
	n.writing = false
	n.writingBlobs = false
	n.base = n.restoreTime()
	n.bootedAt = n.World.now
	n.alarm = noAlarm
	for r, err := range n.Store.Records() {
		n.must(err)
		n.carryOut(n.Machine.Step(0, mesh.RestoredBundle{Record: r}))
	}
	for t, err := range n.Store.Tombstones() {
		n.must(err)
		n.carryOut(n.Machine.Step(0, mesh.RestoredTombstone{Tombstone: t}))
	}
	n.Step(mesh.Started{})
}

func (n *Node) must(err error) {
	if err != nil {
		n.World.wrong("node %d: store: %v", n.Index, err)
	}
}

// restoreTime does as mesh.Shell does: node time resumes from the latest stored time, plus the
// downtime unless the clock is Forgetful.
func (n *Node) restoreTime() mesh.Time {
	var base mesh.Time
	for r := range n.Store.Records() {
		base = max(base, mesh.Time(r.Meta.Stored)*mesh.Time(time.Second))
	}
	for t := range n.Store.Tombstones() {
		base = max(base, mesh.Time(t.Stored)*mesh.Time(time.Second))
	}
	saved, err := n.Store.Value("elapsed")
	n.must(err)
	if len(saved) == 16 {
		base = max(base, mesh.Time(binary.BigEndian.Uint64(saved)))
		if !n.Forgetful {
			base = base.Add(n.World.now - time.Duration(binary.BigEndian.Uint64(saved[8:])))
		}
	}
	return base
}

// SaveTime stores the node time now and every minute. Use it for a node that will be restarted.
func (n *Node) SaveTime() {
	b := binary.BigEndian.AppendUint64(nil, uint64(n.Time()))
	b = binary.BigEndian.AppendUint64(b, uint64(n.World.now))
	n.commits = append(n.commits, mesh.Commit{Ops: []mesh.Op{mesh.PutValue{Key: "elapsed", Value: b}}})
	n.write()
	n.Later(time.Minute, n.SaveTime)
}

// Time returns the node's own time, which includes its drift.
func (n *Node) Time() mesh.Time {
	up := int64(n.World.now - n.bootedAt)
	return n.base + mesh.Time(up+up/1_000_000*n.Drift)
}

// Off cuts the node's power. Commits in progress are stored if keepCommits is true, and lost
// otherwise. The agent is not told the result in either case. The caller must cut the node's
// links.
func (n *Node) Off(keepCommits bool) {
	if n.writing && keepCommits {
		n.apply()
	}
	n.Machine = nil
	n.Store.Crash()
}

// Writing reports whether the disk is writing a commit, and whether it is writing file chunks.
func (n *Node) Writing() (commit, leaves bool) { return n.writing, n.writingBlobs }

// Step gives the agent an input and executes its outputs.
func (n *Node) Step(in mesh.Input) {
	if n.Machine == nil {
		return
	}
	n.World.Count.Steps++
	// Copy the outputs: executing one may cause a nested step, which reuses the machine's slice.
	outs := append(n.outs[:0], n.Machine.Step(n.Time(), in)...)
	n.outs = nil
	n.carryOut(outs)
	clear(outs)
	n.outs = outs
}

// Call gives the agent an input that it answers with a Reply.
func (n *Node) Call(in func(req uint64) mesh.Input, done func(error)) {
	n.reqs++
	n.replies[n.reqs] = done
	n.Step(in(n.reqs))
}

// Submit submits a local bundle to the agent. The descriptor names the blob to which the bundle
// refers, or is nil. The callback receives the result.
func (n *Node) Submit(b bundle.Bundle, file *blob.Descriptor, o mesh.SubmitOptions, done func(error)) bundle.ID {
	hash := n.World.shared.payload(b.Payload)
	id, want := b.ID(), n.World.Hooks.Want
	dialled := want != nil && !slices.ContainsFunc(o.Near, func(id identity.NodeID) bool { return id != n.ID && !want(n, id) })
	n.Call(func(req uint64) mesh.Input {
		return mesh.Submitted{
			Req: req, ID: id, Hop: b.Hop, Header: b.Header, PayloadHash: hash, Size: len(b.Payload), Blob: file, Token: n.Keep(b.Payload),
			Options: o, Dialled: dialled,
		}
	}, done)
	return id
}

// PutFile stores a file, as a sender's node does before it submits the bundle that refers to
// the file.
func (n *Node) PutFile(data []byte) blob.Descriptor {
	n.World.shared.leaves(data)
	return n.Store.PutBlob(data)
}

// Later calls the function after d, unless the node has been switched off by then.
func (n *Node) Later(d time.Duration, run func()) {
	boot := n.Boots
	n.World.After(d, func() {
		if n.Machine != nil && n.Boots == boot {
			run()
		}
	})
}

// Keep holds data for the agent, and returns the token by which the agent refers to it.
func (n *Node) Keep(data []byte) mesh.Token {
	if len(data) == 0 {
		return 0
	}
	n.tokens++
	n.payloads[n.tokens] = data
	return n.tokens
}

func (n *Node) release(t mesh.Token) {
	if _, ok := n.payloads[t]; !ok && t != 0 {
		n.World.wrong("node %d: token %d given back twice", n.Index, t)
	}
	delete(n.payloads, t)
}

func (n *Node) carryOut(outs []mesh.Output) {
	for _, out := range outs {
		switch o := out.(type) {
		case mesh.Send:
			if e := n.ends[o.Link]; e != nil {
				e.send(o)
			}
		case mesh.Commit:
			n.commits = append(n.commits, o)
			n.write()
		case mesh.JudgeControl:
			n.Later(time.Millisecond, func() { n.Step(mesh.Judged{Token: o.Token, Verdict: n.judge(n.payloads[o.Token])}) })
		case mesh.OpenBlob, mesh.WriteProof, mesh.WriteLeaf, mesh.DropBlob:
			n.blobOps = append(n.blobOps, out)
			n.writeBlobs()
		case mesh.Free:
			n.release(o.Token)
		case mesh.Join:
			n.payloads[o.Into] = n.World.shared.join(n.payloads[o.Into], n.payloads[o.From])
			n.release(o.From)
		case mesh.Alarm:
			n.setAlarm(o.At)
		case mesh.Reply:
			if done := n.replies[o.Req]; done != nil {
				delete(n.replies, o.Req)
				done(o.Err)
			}
		case mesh.Hangup:
			n.hangup(o)
		case mesh.Emit:
			if n.World.Hooks.Event != nil {
				n.World.Hooks.Event(n, o.Event)
			}
		}
	}
}

func (n *Node) judge(payload []byte) mesh.Judgement {
	if n.World.Hooks.Judge == nil {
		return mesh.Judgement{Code: mesh.VerdictForged}
	}
	return n.World.Hooks.Judge(n, payload)
}

// setAlarm records when to wake the agent. If an earlier call of Node.wake is already
// scheduled, that call schedules the later one.
func (n *Node) setAlarm(at mesh.Time) {
	n.alarm = at
	wait := time.Duration(max(0, at-n.Time()))
	if n.Drift != 0 {
		wait += wait/1000 + time.Microsecond // the node's clock may be slow
	}
	if due := n.World.now + wait; n.armed == 0 || due < n.armed {
		n.armed = due
		n.World.After(wait, n.wakeFunc)
	}
}

func (n *Node) wake() {
	if n.World.now != n.armed {
		return // superseded by an earlier alarm
	}
	n.armed = 0
	switch {
	case n.Machine == nil || n.alarm == noAlarm:
	case n.Time() < n.alarm:
		n.setAlarm(n.alarm)
	default:
		n.alarm = noAlarm
		n.Step(mesh.Wake{})
	}
}

const noAlarm = mesh.Time(-1)

func (n *Node) hangup(o mesh.Hangup) {
	e := n.ends[o.Link]
	if e == nil {
		return
	}
	if n.World.Hooks.Hangup != nil {
		n.World.Hooks.Hangup(e, o.Reason)
	}
	n.World.After(0, func() { e.Link.Cut(0, 0) })
}

// fill completes a frame from the store.
func (n *Node) fill(o mesh.Send) ([]byte, error) {
	return mesh.Fill(o, mesh.Reader{
		Bundle:    func(id bundle.ID) (mesh.Record, []byte, error) { return n.Store.Load(background, id) },
		Tombstone: func(id bundle.ID) (mesh.Tombstone, error) { return n.Store.Tombstone(background, id) },
		Proof:     func(r blob.Root, g int) ([]byte, error) { return n.Store.ReadProof(background, r, g) },
		Leaf:      func(r blob.Root, i int) ([]byte, error) { return n.Store.ReadLeaf(background, r, i) },
	})
}
