package sim

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/sim/trace"
)

const (
	// longestText is the longest text that users can send (chat.MaxText). A larger message is
	// sent as a file.
	longestText = 32 << 10
	// readTime is how long a node takes to decrypt a message.
	readTime = 10 * time.Millisecond
)

// Mail simulates the users of a World. They send each other messages, and confirm those that
// they have read.
type Mail struct {
	w      *World
	rand   *rand.Rand
	served map[identity.Tag]bool
	byID   map[bundle.ID]*Letter
	byRoot map[blob.Root]*Letter

	rooms    map[int]*room           // by the index of their first node
	receipts map[bundle.ID][]*Letter // the room letters that each receipt bundle confirms
}

// A Letter is a simulated message for one reader.
type Letter struct {
	trace.Message
	ID      bundle.ID     // set by Send
	Refused bool          // the sender's node refused it
	Arrived time.Duration // trace.Never until it arrives

	tag  identity.Tag
	seed uint64
	parcel

	// A message to a room has one Letter for each reader.
	room       *room
	first      *Letter   // the letter that is actually sent
	others     []*Letter // in the letter that is sent: the letters of the other readers
	unanswered int       // in the letter that is sent: the number of readers whose receipt the author lacks
	answered   bool      // the author has this reader's receipt
}

// A parcel is a bundle with the key that purges it, which deletes it from all nodes.
type parcel struct {
	bundle bundle.Bundle
	key    bundle.PurgeKey
	at     time.Duration // when it was made
}

func (p *parcel) wrap(h bundle.Header, payload []byte) {
	h.Version, h.Commitment = bundle.Version, p.key.Commit(h.Tag)
	var err error
	if p.bundle, err = bundle.New(h, payload, 0); err != nil {
		panic(err) // sizes and lifetimes were validated when the workload was read
	}
}

func (p *parcel) purge(n *Node) {
	rec := bundle.NewPurgeRecord(p.bundle, p.key)
	rec.Hop.Age = uint32((n.World.now - p.at) / time.Second)
	n.Call(func(req uint64) mesh.Input { return mesh.PurgeAsked{Req: req, Record: rec} }, func(error) {})
}

// NewMail adds users to a world. It sets w.Hooks.Event.
func NewMail(w *World) *Mail {
	m := &Mail{
		w: w, rand: w.Rand("mail", 0), served: map[identity.Tag]bool{}, byID: map[bundle.ID]*Letter{}, byRoot: map[blob.Root]*Letter{},
		rooms: map[int]*room{}, receipts: map[bundle.ID][]*Letter{},
	}
	w.Hooks.Event = m.event
	return m
}

// tagOf returns the tag (address) of the conversation between two users. Both their nodes serve it.
func tagOf(a, b int) (t identity.Tag) {
	binary.BigEndian.PutUint64(t[:], uint64(min(a, b)+1)<<32|uint64(max(a, b)+1))
	return t
}

// Letter prepares a message. For a conversation's first message, it makes both nodes serve its tag.
func (m *Mail) Letter(msg trace.Message) *Letter {
	tag := tagOf(msg.From, msg.To)
	if !m.served[tag] {
		m.served[tag] = true
		for _, i := range []int{msg.From, msg.To} {
			m.w.Nodes[i].Step(mesh.Watched{Add: []identity.Tag{tag}})
		}
	}
	return &Letter{Message: msg, Arrived: trace.Never, tag: tag, seed: m.rand.Uint64()}
}

// Send submits a letter to its sender's node as an application would: as one bundle, or as a
// file and the bundle that refers to it.
func (m *Mail) Send(l *Letter) {
	n := m.w.Nodes[l.From]
	r := rand.New(rand.NewPCG(l.seed, 0))
	binary.BigEndian.PutUint64(l.key[:], r.Uint64())
	payload := make([]byte, l.Size)
	for i := 0; i < len(payload); i += blob.LeafSize { // make the leaves differ
		for j := i; j < min(i+32, len(payload)); j++ {
			payload[j] = byte(r.Uint32())
		}
	}
	kind, file := bundle.KindMessage, (*blob.Descriptor)(nil)
	if l.Size > longestText {
		d := n.PutFile(payload)
		raw, err := d.MarshalBinary()
		if err != nil {
			panic(err) // sizes were validated when the workload was read
		}
		file = &d
		payload = raw
		kind = bundle.KindBlob
		m.byRoot[d.Root] = l
	}
	l.wrap(bundle.Header{Tag: l.tag, Kind: kind, Lifetime: (l.TTL + time.Minute - 1).Truncate(time.Minute)}, payload)
	l.ID, l.at = l.bundle.ID(), l.At
	if file == nil {
		m.byID[l.ID] = l
	}
	near := []identity.NodeID{m.w.Nodes[l.To].ID}
	for _, o := range l.others {
		o.ID = l.ID
		near = append(near, m.w.Nodes[o.To].ID)
	}
	n.Submit(l.bundle, file, mesh.SubmitOptions{Near: near}, func(err error) { l.Refused = err != nil })
}

// event handles an agent's event as the reading user would.
func (m *Mail) event(n *Node, ev mesh.Event) {
	var l *Letter
	switch ev := ev.(type) {
	case mesh.Arrived:
		if letters, ok := m.receipts[ev.ID]; ok {
			n.Later(readTime, func() { m.receivedReceipt(n, ev.ID, letters) })
		}
		l = m.byID[ev.ID]
	case mesh.BlobComplete:
		l = m.byRoot[ev.Root]
	}
	if l != nil {
		if i := slices.IndexFunc(l.others, func(o *Letter) bool { return o.To == n.Index }); i >= 0 {
			l = l.others[i]
		}
	}
	if l == nil || l.To != n.Index || l.Arrived != trace.Never {
		return
	}
	l.Arrived = m.w.now
	n.Later(readTime, func() { m.read(n, l) })
}

// read marks a message as read and confirms it. For a single reader, the purge record serves as
// the receipt.
func (m *Mail) read(n *Node, l *Letter) {
	consume(n, l.ID)
	if l.room != nil {
		m.queueReceipt(n, l)
		return
	}
	l.purge(n)
}

func consume(n *Node, id bundle.ID) {
	n.Call(func(req uint64) mesh.Input { return mesh.ConsumedAsked{Req: req, IDs: []bundle.ID{id}} }, func(error) {})
}
