package sim

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// A message is the simulation's record of one bundle (the mesh's unit of data) that a user
// submitted: a text, a file or a control object.
type message struct {
	id       bundle.ID
	from, to int           // node indexes; to is -1 for a control object
	at       time.Duration // when it was submitted
	lifetime time.Duration
	payload  []byte
	key      bundle.PurgeKey // releasing it lets all nodes delete the bundle
	header   bundle.Header
	accepted bool
	arrived  bool // at its recipient
	blob     *blob.Descriptor
	control  bool
	budget   int  // most replicas, as set by its sender's node
	passedOn bool // its recipient's node has forwarded it
	stuck    bool // a node reported it as stuck, so it is flooded

	understated time.Duration // by how much replayed frames may have lowered its age
	purgeAged   bool          // a flipped bit has raised the age of its purge record
}

var controlTag = identity.Tag{0xc0, 1}

func hashOf(b []byte) [32]byte { return sha256.Sum256(b) }

// planMessages schedules texts and files between random nodes, and the admin's control objects.
func (w *World) planMessages() {
	r := w.Rand("messages", 0)
	for i := range w.cfg.Messages {
		at := time.Duration(r.Int64N(int64(w.cfg.Faulty * 9 / 10)))
		m := &message{from: r.IntN(len(w.nodes)), to: r.IntN(len(w.nodes))}
		size := 200 + r.IntN(800)
		switch d := r.IntN(100); {
		case d < 10:
			size = 1000 + r.IntN(3000)
		case d < 25:
			size = 5000 + r.IntN(20_000)
		case d < 28:
			size = 30_000 + r.IntN(35_000)
		}
		m.lifetime = []time.Duration{20 * time.Minute, time.Hour, 6 * time.Hour, 24 * time.Hour}[r.IntN(4)]
		prec := []bundle.Precedence{0, 0, 0, 0, 1, 1, 2, 3}[r.IntN(8)]
		seed := r.Uint64()
		if m.from != m.to {
			w.After(at, func() { w.write(m, i, size, prec, seed) })
		}
	}
	for i := range w.cfg.Messages / 40 {
		m := &message{from: r.IntN(len(w.nodes)), to: r.IntN(len(w.nodes)), lifetime: 24 * time.Hour}
		at := time.Duration(r.Int64N(int64(w.cfg.Faulty / 2)))
		size := 20_000 + r.IntN(600_000)
		seed := r.Uint64()
		w.After(at, func() { w.writeFile(m, i, size, seed) })
	}
	w.planControl(r)
}

// planControl schedules control objects (signed records that every node must get) in pairs. The
// second of a pair cannot be accepted until the first is known. Each is issued in two versions.
func (w *World) planControl(r *rand.Rand) {
	for i := range w.cfg.Messages / 20 {
		at := time.Duration(r.Int64N(int64(w.cfg.Faulty / 2)))
		root, leaf := [16]byte{1, byte(i)}, [16]byte{2, byte(i)}
		from := r.IntN(len(w.nodes))
		for v := range 2 {
			w.After(at+time.Duration(v)*10*time.Minute, func() { w.writeControl(from, root, [16]byte{}, uint64(v+1)) })
			w.After(at+time.Duration(v)*10*time.Minute+5*time.Second, func() { w.writeControl(from, leaf, root, uint64(v+1)) })
		}
	}
}

func (w *World) newPayload(seed uint64, i, size int, key bundle.PurgeKey) []byte {
	p := make([]byte, size)
	r := rand.NewPCG(seed, uint64(i))
	for j := range p {
		p[j] = byte(r.Uint64() >> 32)
	}
	copy(p, key[:])
	sum := hashOf(p[:size-8])
	copy(p[size-8:], sum[:8]) // a checksum in place of encryption, so that a forgery is detectable
	return p
}

func (w *World) write(m *message, i, size int, prec bundle.Precedence, seed uint64) {
	binary.BigEndian.PutUint64(m.key[:], seed)
	w.submit(m, bundle.Header{
		Version: 1, Tag: w.nodes[m.to].tag, Precedence: prec, Lifetime: m.lifetime, Kind: bundle.KindMessage,
	}, w.newPayload(seed, i, size, m.key), 0)
}

func (w *World) writeFile(m *message, i, size int, seed uint64) {
	n := w.nodes[m.from]
	if n.Machine == nil || m.from == m.to {
		return
	}
	d := n.PutFile(w.newPayload(seed, i, size, m.key))
	m.blob = &d
	payload, err := d.MarshalBinary()
	if err != nil {
		w.fail("descriptor: %v", err)
		return
	}
	binary.BigEndian.PutUint64(m.key[:], seed)
	w.count.Blobs++
	w.submit(m, bundle.Header{Version: 1, Tag: w.nodes[m.to].tag, Lifetime: m.lifetime, Kind: bundle.KindBlob}, payload, 0)
}

func (w *World) writeControl(from int, key, parent [16]byte, number uint64) {
	m := &message{from: from, to: -1, lifetime: 300 * 24 * time.Hour, control: true}
	p := append(append([]byte(nil), key[:]...), parent[:]...)
	p = binary.BigEndian.AppendUint64(p, number)
	sum := hashOf(p)
	w.submit(m, bundle.Header{Version: 1, Tag: controlTag, Precedence: bundle.Priority, Lifetime: m.lifetime, Kind: bundle.KindControl}, append(p, sum[:8]...), 0)
}

// submit gives a bundle to the sender's mesh agent, unless that node is off. A refusal does not
// count as a loss, since the sender is told.
func (w *World) submit(m *message, h bundle.Header, payload []byte, budget uint8) {
	n := w.nodes[m.from]
	if n.Machine == nil {
		return
	}
	h.Commitment = m.key.Commit(h.Tag)
	b, err := bundle.New(h, payload, budget)
	if err != nil {
		w.fail("bundle: %v", err)
		return
	}
	m.id = b.ID()
	m.header = b.Header
	m.payload = payload
	m.at = w.Now()
	if w.sent[m.id] == nil {
		w.sent[m.id] = m
		if m.blob != nil {
			w.files = append(w.files, m)
		}
	}
	var o mesh.SubmitOptions
	if !m.control {
		o.Near = []identity.NodeID{w.nodes[m.to].ID}
	}
	n.Submit(b, m.blob, o, func(err error) { w.submitted(m, err) })
	m.budget = n.Machine.Explain(n.Time(), m.id).Budget
}

func (w *World) submitted(m *message, err error) {
	w.hashEvent(m.from, 'm', m.id[:])
	if err != nil {
		w.count.Refused++
		return
	}
	w.count.Accepted++
	m.accepted = true
	w.checkAccepted(m)
}

// judge validates a control object in place of the roster. A checksum replaces the signature,
// and a parent object replaces the certificate chain.
func (n *node) judge(payload []byte) mesh.Judgement {
	if len(payload) != 48 || !bytes.Equal(payload[40:], hash8(payload[:40])) {
		return mesh.Judgement{Code: mesh.VerdictForged}
	}
	j := mesh.Judgement{Code: mesh.VerdictAccept, Key: [16]byte(payload), Number: binary.BigEndian.Uint64(payload[32:])}
	if parent := [16]byte(payload[16:]); parent != ([16]byte{}) && n.applied[parent] == 0 {
		j.Code = mesh.VerdictLater
	}
	return j
}

func hash8(b []byte) []byte {
	sum := hashOf(b)
	return sum[:8]
}

func (n *node) apply(payload []byte) {
	if len(payload) == 48 {
		key := [16]byte(payload)
		n.applied[key] = max(n.applied[key], binary.BigEndian.Uint64(payload[32:]))
	}
}

// handleEvent plays the application on a node. It reads each bundle that arrives, marks it as
// read, and releases the receipt.
func (n *node) handleEvent(ev mesh.Event) {
	switch ev := ev.(type) {
	case mesh.Arrived:
		n.w.hashEvent(n.Index, 'a', ev.ID[:])
		n.w.checkArrived(n, ev)
		n.Later(time.Duration(1+n.rand.IntN(500))*time.Millisecond, func() { n.read(ev.ID) })
	case mesh.Stuck:
		if m := n.w.sent[ev.ID]; m != nil {
			m.stuck = true
		}
	case mesh.Purged:
		n.w.hashEvent(n.Index, 'p', ev.ID[:])
		n.w.checkPurged(n, ev)
	case mesh.BlobComplete:
		n.w.hashEvent(n.Index, 'b', ev.Root[:])
		n.w.checkBlob(n, ev.Root)
	case mesh.Expired:
		n.w.hashEvent(n.Index, 'e', ev.ID[:])
		n.w.count.Expired++
	}
}

func (n *node) read(id bundle.ID) {
	_, payload, err := n.Store.Load(background, id)
	if err != nil {
		return // purged or expired meanwhile
	}
	m := n.w.sent[id]
	switch n.judge(payload).Code { // regardless of the kind in its header
	case mesh.VerdictAccept:
		n.apply(payload)
	case mesh.VerdictLater: // after a crash its parent may be read later; the real roster also waits
		n.Later(30*time.Second, func() { n.read(id) })
		return
	}
	if m != nil && m.to == n.Index && m.blob == nil {
		n.w.delivered(m, payload)
	}
	n.Call(func(req uint64) mesh.Input { return mesh.ConsumedAsked{Req: req, IDs: []bundle.ID{id}} }, func(err error) {
		if err != nil {
			n.Later(30*time.Second, func() { n.read(id) })
			return
		}
		// A bundle that was evicted for one of higher precedence while it was read is fetched
		// and delivered again.
		x := n.Machine.Explain(n.Time(), id)
		n.consumed[id] = n.consumed[id] || x.Consumed || x.State != mesh.StateRefused
		if m != nil && m.to == n.Index && m.blob == nil && m.id[0]%4 != 0 {
			n.releasePurgeKey(m)
		}
	})
}

// releasePurgeKey publishes a message's purge key, which is the receipt of its only recipient.
// It retries on failure.
func (n *node) releasePurgeKey(m *message) {
	n.w.purged[m.id] = true
	rec := bundle.PurgeRecord{Header: m.header, PayloadHash: hashOf(m.payload), Key: m.key}
	rec.Hop.Age = uint32(max(0, n.w.Now()-m.at) / time.Second)
	n.Call(func(req uint64) mesh.Input { return mesh.PurgeAsked{Req: req, Record: rec} }, func(err error) {
		if err != nil {
			n.Later(time.Minute, func() { n.releasePurgeKey(m) })
		}
	})
}
