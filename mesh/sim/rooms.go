package sim

import (
	"encoding/binary"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/sim/trace"
)

// Simulated rooms generate the same traffic as node/chat. A message is one bundle, addressed to
// a tag that all members' nodes serve. Each reader sends the room a cumulative receipt, and
// purges (deletes from all nodes) its previous one. The author purges the message once all
// readers have confirmed it.
const (
	roomTags     = 9 // one for each day of a key epoch; the last serves all later days
	receiptDelay = 2 * time.Second
	receiptLife  = 7 * 24 * time.Hour
	receiptBytes = 150 // size of an encrypted receipt
	receiptChain = 14  // additional bytes for each author that it names
)

// A room is a set of nodes that read each other's messages.
type room struct {
	near    []identity.NodeID // the members' IDs
	tags    []identity.Tag
	readers map[int]*[2]readerState // by node index: one for texts and one for files
}

// A readerState holds the letters that one member has read in a room.
type readerState struct { // the letters read so far
	read             []*Letter
	authors          map[int]bool
	receiptScheduled bool    // a receipt is scheduled
	last             *parcel // the previous receipt
}

// LetterToRoom prepares a message to the other members of a room. It returns one letter for
// each reader. Sending the first letter sends all of them.
func (m *Mail) LetterToRoom(msg trace.Message, nodes []int) (each []*Letter) {
	r := m.roomOf(nodes)
	for _, msg.To = range nodes {
		if msg.To != msg.From {
			each = append(each, &Letter{Message: msg, Arrived: trace.Never, tag: r.tagAt(msg.At), room: r})
		}
	}
	for _, l := range each {
		l.first = each[0]
	}
	each[0].others = each[1:]
	each[0].unanswered = len(each)
	each[0].seed = m.rand.Uint64()
	return each
}

func (m *Mail) roomOf(nodes []int) *room {
	if r := m.rooms[nodes[0]]; r != nil {
		return r
	}
	r := &room{readers: map[int]*[2]readerState{}}
	for day := range roomTags {
		tag := tagOf(-1, nodes[0])
		tag[0] = byte(0x80 + day)
		r.tags = append(r.tags, tag)
	}
	for _, i := range nodes {
		n := m.w.Nodes[i]
		r.near = append(r.near, n.ID)
		r.readers[i] = &[2]readerState{{authors: map[int]bool{}}, {authors: map[int]bool{}}}
		n.Step(mesh.Watched{Add: r.tags})
	}
	m.rooms[nodes[0]] = r
	return r
}

func (r *room) tagAt(at time.Duration) identity.Tag {
	return r.tags[min(max(at/(24*time.Hour), 0), roomTags-1)]
}

// others returns the IDs of all members except n.
func (r *room) others(n *Node) []identity.NodeID {
	return slices.DeleteFunc(slices.Clone(r.near), func(id identity.NodeID) bool { return id == n.ID })
}

// queueReceipt adds a letter to its reader's next receipt.
func (m *Mail) queueReceipt(n *Node, l *Letter) {
	rd := &l.room.readers[n.Index][0]
	if l.Size > longestText {
		rd = &l.room.readers[n.Index][1]
	}
	rd.read = append(rd.read, l)
	rd.authors[l.From] = true
	if !rd.receiptScheduled {
		rd.receiptScheduled = true
		n.Later(receiptDelay, func() { m.sendReceipt(n, l.room, rd) })
	}
}

// sendReceipt sends a receipt and purges the previous one.
func (m *Mail) sendReceipt(n *Node, r *room, rd *readerState) {
	p := &parcel{at: m.w.now}
	binary.BigEndian.PutUint64(p.key[:], m.rand.Uint64())
	payload := make([]byte, receiptBytes+receiptChain*len(rd.authors))
	copy(payload, p.key[:])
	p.wrap(bundle.Header{Tag: r.tagAt(m.w.now), Kind: bundle.KindMessage, Precedence: bundle.Priority, Lifetime: receiptLife}, payload)
	m.receipts[p.bundle.ID()] = rd.read
	n.Submit(p.bundle, nil, mesh.SubmitOptions{Near: r.others(n)}, func(error) {})
	if rd.last != nil {
		rd.last.purge(n)
	}
	rd.receiptScheduled, rd.last = false, p
}

// receivedReceipt processes a receipt at node n, and purges n's messages that all readers have
// now confirmed.
func (m *Mail) receivedReceipt(n *Node, id bundle.ID, letters []*Letter) {
	consume(n, id)
	for _, l := range letters {
		if l.From != n.Index || l.answered {
			continue
		}
		l.answered = true
		l.first.unanswered--
		if l.first.unanswered == 0 {
			l.first.purge(n)
		}
	}
}
