package mesh

import (
	"maps"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/routing"
)

// A broadcast channel decides by itself what goes on the air. The machine tells it what is
// on disk, and stores what it hears under the same rules as what comes over a link.

// channelTable is what the machine keeps for broadcast channels.
type channelTable struct {
	open    int
	heard   map[identity.NodeID]int // on how many channels a node is in contact
	flags   []uint8                 // of each slot's header, which an entry has no room for
	changed []bundle.ID             // in this step
}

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

// channelNews is the output to all channels.
type channelNews struct {
	reset   bool // all replaces what they know
	all     []broadcast.Item
	changes []channelChange
	pieces  bool // other pieces of files or kept bundles may be wanted
}

func (channelNews) output() {}

type channelChange struct {
	broadcast.Item
	offered, purged bool
}

func (t *channelTable) setFlags(slot uint32, f bundle.Flags) {
	t.flags = append(t.flags, make([]uint8, max(0, int(slot)+1-len(t.flags)))...)
	t.flags[slot] = uint8(f)
}

func (t *channelTable) touch(e *entry) {
	if t.open > 0 {
		t.changed = append(t.changed, e.id)
	}
}

func (t *channelTable) neighbours() []identity.NodeID {
	return slices.SortedFunc(maps.Keys(t.heard), identity.NodeID.Compare)
}

func (t *channelTable) flagged(slot uint32, f bundle.Flags) bool {
	return int(slot) < len(t.flags) && bundle.Flags(t.flags[slot])&f != 0
}

func (t *channelTable) class(slot uint32, e *entry) broadcast.Class {
	control := e.kind == uint8(bundle.KindControl)
	switch {
	case e.state == purged:
		return broadcast.Kept
	case control && e.is(flagUrgent):
		return broadcast.Urgent
	case control:
		return broadcast.Control
	case t.flagged(slot, bundle.FlagReceipt):
		return broadcast.Receipt
	case e.header >= bundle.Immediate:
		return broadcast.Urgent
	case t.flagged(slot, bundle.FlagLive):
		return broadcast.Live
	case e.size > routing.FloodMax && e.kind != uint8(bundle.KindEpoch):
		return broadcast.Large
	}
	return broadcast.Mail
}

// item describes an entry, and reports whether channels may offer it.
func (t *channelTable) item(idx *index, slot uint32) (broadcast.Item, bool) {
	e := &idx.entries[slot]
	it := broadcast.Item{
		Key: broadcast.Key(idx.short(e.id)), Size: e.size + frameGuess, Class: t.class(slot, e),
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

// news sums up a step for the channels.
func (t *channelTable) news(idx *index, in Input, resalted bool) (n channelNews, ok bool) {
	switch in := in.(type) {
	case channelsChanged:
		resalted = in.by > 0
	case BlobOpened, BlobsWritten, Watched, Steered, Daytime, PeerDown, channelDemand:
		n.pieces = true
	case Received:
		n.pieces = in.Frame.kind() == typeBlobAsk || in.Frame.kind() == typeCarry
	}
	if n.reset = resalted; n.reset {
		for slot := range idx.all() {
			if it, offered := t.item(idx, slot); offered {
				n.all = append(n.all, it)
			}
		}
	}
	for _, id := range t.changed {
		c := channelChange{Item: broadcast.Item{Key: broadcast.Key(idx.short(id))}}
		if slot := idx.find(id); slot != 0 {
			e := &idx.entries[slot]
			if e.state == purging {
				continue
			}
			c.Item, c.offered = t.item(idx, slot)
			c.purged, n.pieces = e.state == purged, n.pieces || e.is(flagArchive) && e.state == purged
		}
		n.changes = append(n.changes, c)
	}
	t.changed = t.changed[:0]
	return n, n.reset || n.pieces || len(n.changes) > 0
}

// byKey returns the entry that a channel's key names, nil if it is unknown.
func (x *index) byKey(key broadcast.Key) *entry {
	if slot := x.byShort[uint64(key)]; slot != 0 {
		return &x.entries[slot]
	}
	return nil
}

func (m *Machine) fromChannel(in Input) {
	switch in := in.(type) {
	case channelsChanged:
		m.channels.open += in.by
	case channelContact:
		if in.up {
			m.channels.heard[in.peer]++
			m.event(LinkUp{Peer: in.peer, Class: cla.Radio})
			return
		}
		if m.channels.heard[in.peer]--; m.channels.heard[in.peer] == 0 {
			delete(m.channels.heard, in.peer)
		}
		m.event(LinkDown{Peer: in.peer, Class: cla.Radio})
	case channelBundle:
		m.heardBundle(in)
	case channelDemand:
		m.demanded(in)
	case channelPiece:
		m.heardPiece(in)
	case channelCustody:
		if e := m.idx.byKey(in.key); e != nil && e.state == held && e.is(flagOwn) {
			if e.replicas = min(e.replicas, 254) + 1; e.replicas == 1 {
				m.count.Sent++
				m.count.Payload[cla.Radio].SentBytes += uint64(e.size)
			}
			m.event(Carried{ID: e.id, Peer: in.by, Replicas: int(e.replicas)})
		}
	}
}

// wantsBundle reports whether a bundle that a channel offers should be fetched.
func (m *Machine) wantsBundle(key broadcast.Key, class broadcast.Class) bool {
	e := m.idx.byKey(key)
	if e == nil {
		return class != broadcast.Kept || m.tags.archive
	}
	return m.lacksKept(e) || e.wanted() && m.freeKiB() > uint64(e.size+RecordCost)>>10
}

// heardBundle stores a bundle from a channel, charged to its sender. Each copy counts as one
// replica at most: all hearers would multiply a larger budget.
func (m *Machine) heardBundle(in channelBundle) {
	m.count.Received++
	h := in.head
	a := &arrival{head: h, token: in.token, link: noLink, peer: m.peerOf(in.from)}
	a.head.Hop.Budget = 0
	gateway := m.readyLinks() > 0
	a.replica = !m.cfg.Opsec && (routing.ScopeOf(h.Header, h.Size, false) == routing.Spray || h.Blob != nil && (in.cheap && h.Hop.Budget > 0 || gateway))
	switch {
	case a.peer == nil:
		m.drop(DropShare)
	case h.Hop.Age >= m.life(h.Header):
		m.drop(DropOld)
	case m.waiting(h.ID) || !m.wantsBundle(broadcast.Key(m.idx.short(h.ID)), broadcast.Mail):
		m.drop(DropDuplicate)
	default:
		m.count.Payload[cla.Radio].ReceivedBytes += uint64(h.Size)
		m.answered(h.ID)
		m.proceed(a)
		return
	}
	m.free(in.token)
}
