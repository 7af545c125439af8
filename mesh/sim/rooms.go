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

// A room hands the agent what node/chat does. A message is one bundle under a tag that
// all members' nodes serve. Each reader answers with a receipt to the room, which says
// all that its last one did, and purges that one. The author purges the message when all
// have answered.
const (
	roomTags     = 9 // one for each day of an epoch, the last for all days after
	receiptDelay = 2 * time.Second
	receiptLife  = 7 * 24 * time.Hour
	receiptBytes = 150 // sealed, and
	receiptChain = 14  // for each author that it names
)

// A room is nodes that read each other's messages.
type room struct {
	near    []identity.NodeID
	tags    []identity.Tag
	readers map[int]*[2]reading // of each node: texts and files
}

// A reading is what one member has of a room, and has told.
type reading struct {
	has     []*Letter
	authors map[int]bool
	owes    bool
	last    *parcel
}

// LetterToRoom prepares a message to all others of a room of the sender. It returns a
// letter for each; to send the first is to send all.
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
	each[0].others, each[0].unanswered, each[0].seed = each[1:], len(each), m.rand.Uint64()
	return each
}

func (m *Mail) roomOf(nodes []int) *room {
	if r := m.rooms[nodes[0]]; r != nil {
		return r
	}
	r := &room{readers: map[int]*[2]reading{}}
	for day := range roomTags {
		tag := tagOf(-1, nodes[0])
		tag[0] = byte(0x80 + day)
		r.tags = append(r.tags, tag)
	}
	for _, i := range nodes {
		n := m.w.Nodes[i]
		r.near, r.readers[i] = append(r.near, n.ID), &[2]reading{{authors: map[int]bool{}}, {authors: map[int]bool{}}}
		n.Step(mesh.Watched{Add: r.tags})
	}
	m.rooms[nodes[0]] = r
	return r
}

func (r *room) tagAt(at time.Duration) identity.Tag {
	return r.tags[min(max(at/(24*time.Hour), 0), roomTags-1)]
}

// others are the nodes of all members but one.
func (r *room) others(n *Node) []identity.NodeID {
	return slices.DeleteFunc(slices.Clone(r.near), func(id identity.NodeID) bool { return id == n.ID })
}

// owe notes a letter for its reader's next receipt.
func (m *Mail) owe(n *Node, l *Letter) {
	rd := &l.room.readers[n.Index][0]
	if l.Size > longestText {
		rd = &l.room.readers[n.Index][1]
	}
	rd.has, rd.authors[l.From] = append(rd.has, l), true
	if !rd.owes {
		rd.owes = true
		n.Later(receiptDelay, func() { m.answer(n, l.room, rd) })
	}
}

// answer sends a receipt and withdraws the one before.
func (m *Mail) answer(n *Node, r *room, rd *reading) {
	p := &parcel{at: m.w.now}
	binary.BigEndian.PutUint64(p.key[:], m.rand.Uint64())
	payload := make([]byte, receiptBytes+receiptChain*len(rd.authors))
	copy(payload, p.key[:])
	p.wrap(bundle.Header{Tag: r.tagAt(m.w.now), Kind: bundle.KindMessage, Precedence: bundle.Priority, Lifetime: receiptLife}, payload)
	m.receipts[p.bundle.ID()] = rd.has
	n.Submit(p.bundle, nil, mesh.SubmitOptions{Near: r.others(n)}, func(error) {})
	if rd.last != nil {
		rd.last.purge(n)
	}
	rd.owes, rd.last = false, p
}

// answered takes a receipt: a member purges those of its messages that all have now.
func (m *Mail) answered(n *Node, id bundle.ID, letters []*Letter) {
	consume(n, id)
	for _, l := range letters {
		if l.From != n.Index || l.answered {
			continue
		}
		l.answered = true
		if l.first.unanswered--; l.first.unanswered == 0 {
			l.first.purge(n)
		}
	}
}
