package mesh

import (
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/routing"
)

// A broadcast channel decides by itself what goes on the air. The machine tells it what is
// on disk, and stores what it hears under the same rules as what comes over a link.

// The inputs from channels.
type (
	// channelsChanged counts a channel that opens or closes.
	channelsChanged struct{ by int }
	channelContact  struct {
		peer identity.NodeID
		up   bool
	}
	channelBundle struct {
		from  identity.NodeID
		head  transferHead
		token Token
		cheap bool // it names a file that takes little airtime
	}
	channelCustody struct {
		by  identity.NodeID
		key broadcast.Key
	}
)

func (channelsChanged) input() {}
func (channelContact) input()  {}
func (channelBundle) input()   {}
func (channelCustody) input()  {}

// channelNews tells the shared channels how the index changed in a step.
type channelNews struct {
	reset   bool // All replaces what the channels know
	all     []broadcast.Item
	changes []channelChange
	pieces  bool // other pieces of files or kept bundles may be wanted
}

func (channelNews) output() {}

// A channelChange is the new state of one bundle.
type channelChange struct {
	broadcast.Item
	offered, purged bool
}

func channelClass(idx *index, slot uint32, e *entry) broadcast.Class {
	control := e.kind == uint8(bundle.KindControl)
	switch {
	case e.state == purged:
		return broadcast.Kept
	case control && e.is(flagUrgent):
		return broadcast.Urgent
	case control:
		return broadcast.Control
	case idx.flagged(slot, bundle.FlagReceipt):
		return broadcast.Receipt
	case e.precedence >= bundle.Immediate:
		return broadcast.Urgent
	case idx.flagged(slot, bundle.FlagLive):
		return broadcast.Live
	case e.size > routing.FloodMax && e.kind != uint8(bundle.KindEpoch):
		return broadcast.Large
	}
	return broadcast.Mail
}

// channelItem describes an entry, and reports whether channels may offer it.
func channelItem(idx *index, slot uint32) (broadcast.Item, bool) {
	e := idx.entry(slot)
	it := broadcast.Item{
		Key: broadcast.Key(idx.short(e.id)), Size: e.size + frameGuess, Class: channelClass(idx, slot, e),
		Rank: 2 * uint8(e.served()), Own: idx.originates(e) && e.replicas == 0,
	}
	if it.Queue = it.Class; e.is(flagDemoted) {
		it.Queue = max(it.Queue, broadcast.Mail)
	}
	if it.Class == broadcast.Control && e.size < 1024 {
		it.Rank++ // reading takes certificates; the larger prekeys are for writing
	}
	if e.is(flagUrgent) {
		it.Rank = 2*uint8(bundle.Flash) - 1
	}
	return it, e.onDisk() && !e.is(flagBack) && (e.state != purged || e.is(flagOwn))
}

// channelUpdate sums up a step for the channels.
func channelUpdate(idx *index, in Input, resalted bool) (n channelNews, ok bool) {
	switch in := in.(type) {
	case channelsChanged:
		resalted = in.by > 0
	case BlobOpened, BlobsWritten, Watched, Steered, Daytime, PeerDown, channelDemand:
		n.pieces = true
	case Received:
		n.pieces = typeOf(in.Frame) == typeBlobAsk || typeOf(in.Frame) == typeCarry
	}
	if n.reset = resalted; n.reset {
		for slot := range idx.all() {
			if it, offered := channelItem(idx, slot); offered {
				n.all = append(n.all, it)
			}
		}
	}
	for _, id := range idx.changes() {
		c := channelChange{Item: broadcast.Item{Key: broadcast.Key(idx.short(id))}}
		if slot := idx.find(id); slot != 0 {
			e := idx.entry(slot)
			if e.state == purging {
				continue
			}
			c.Item, c.offered = channelItem(idx, slot)
			c.purged, n.pieces = e.state == purged, n.pieces || e.is(flagArchive) && e.state == purged
		}
		n.changes = append(n.changes, c)
	}
	return n, n.reset || n.pieces || len(n.changes) > 0
}

// byKey returns the entry that a channel's key names, nil if it is unknown.
func byKey(idx *index, key broadcast.Key) *entry {
	if slot := idx.lookup(uint64(key)); slot != 0 {
		return idx.entry(slot)
	}
	return nil
}

func (m *Machine) fromChannel(in Input) {
	switch in := in.(type) {
	case channelsChanged:
		m.channels += in.by
		m.idx.trackChanges(m.channels > 0)
	case channelContact:
		m.links.channelContact(in.peer, in.up)
	case channelBundle:
		m.heardBundle(in)
	case channelDemand:
		if in.beyond || m.channels != 1 || m.links.numReady() > 0 { // this node has sources that the neighbour lacks
			m.files.relay(in.key)
		}
	case channelPiece:
		m.files.storePiece(in.piece, in.from, in.sole, in.token)
	case channelCustody:
		if e := byKey(m.idx, in.key); e != nil && e.state == held && e.is(flagOwn) {
			if e.replicas = min(e.replicas, 254) + 1; e.replicas == 1 {
				m.env.count.Sent++
				m.env.count.Payload[cla.Radio].SentBytes += uint64(e.size)
			}
			m.env.event(Carried{ID: e.id, Peer: in.by, Replicas: int(e.replicas)})
		}
	}
}

// wantsBundle reports whether a bundle that a channel offers should be fetched.
func (m *Machine) wantsBundle(key broadcast.Key, class broadcast.Class) bool {
	e := byKey(m.idx, key)
	if e == nil {
		return class != broadcast.Kept || m.tags.hasArchive()
	}
	return m.tags.archiveLacks(e) || e.wanted() && m.idx.freeKiB() > uint64(e.size+RecordCost)>>10
}

// heardBundle stores a bundle from a channel, charged to its sender. Each copy counts as one
// replica at most: all hearers would multiply a larger budget.
func (m *Machine) heardBundle(in channelBundle) {
	m.env.count.Received++
	h := in.head
	a := &arrival{head: h, token: in.token, link: noLink, peer: m.links.peerOf(in.from)}
	a.head.Hop.Budget = 0
	gateway := m.links.numReady() > 0
	a.replica = !m.env.config.Opsec && (routing.ScopeOf(h.Header, h.Size, false) == routing.Spray || h.Blob != nil && (in.cheap && h.Hop.Budget > 0 || gateway))
	switch {
	case a.peer == nil:
		m.env.drop(DropShare)
	case h.Hop.Age >= m.env.lifetime(h.Header):
		m.env.drop(DropOld)
	case m.custody.verifying(h.ID) || !m.wantsBundle(broadcast.Key(m.idx.short(h.ID)), broadcast.Mail):
		m.env.drop(DropDuplicate)
	default:
		m.env.count.Payload[cla.Radio].ReceivedBytes += uint64(h.Size)
		m.reconciler.arrived(h.ID)
		m.custody.accept(a)
		return
	}
	m.env.free(in.token)
}
