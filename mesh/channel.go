package mesh

import (
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/custody"
	"outrider/mesh/internal/files"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/watch"
	"outrider/mesh/routing"
)

// A broadcast channel decides by itself what goes on the air. The machine tells it what is
// on disk, and stores what it hears under the same rules as what comes over a link.

// cheapFile is the airtime, in seconds, up to which every node on a channel carries a file.
// Further hearers cost almost nothing, and each may be the one that meets the recipient.
const cheapFile = 120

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
		head  frame.Head
		token Token
		on    files.Channel
		spare bool // its file has no reader behind the channel
	}
	channelCustody struct {
		by    identity.NodeID
		key   broadcast.Key
		store bool // so that a restart does not cost the airtime again
	}
)

func (channelsChanged) input() {}
func (channelContact) input()  {}
func (channelBundle) input()   {}
func (channelCustody) input()  {}

func channelClass(idx *index.Index, slot uint32, e *index.Entry) broadcast.Class {
	control := e.Kind == uint8(bundle.KindControl)
	switch {
	case e.State == index.Purged:
		return broadcast.Kept
	case control && e.Is(index.FlagUrgent):
		return broadcast.Urgent
	case control:
		return broadcast.Control
	case idx.Flagged(slot, bundle.FlagReceipt):
		return broadcast.Receipt
	case e.Precedence >= bundle.Immediate:
		return broadcast.Urgent
	case idx.Flagged(slot, bundle.FlagLive):
		return broadcast.Live
	case e.Size > routing.FloodMax && e.Kind != uint8(bundle.KindEpoch):
		return broadcast.Large
	}
	return broadcast.Mail
}

// channelItem describes an entry, and reports whether channels may offer it.
func channelItem(idx *index.Index, tags *watch.List, slot uint32) (broadcast.Item, bool) {
	e := idx.Entry(slot)
	it := broadcast.Item{
		Key: broadcast.Key(idx.Short(e.ID)), Size: e.Size + link.FrameOverhead, Class: channelClass(idx, slot, e),
		Rank: 2 * uint8(e.Served()), Own: idx.Originates(e) && e.Replicas == 0, Order: e.Seq,
	}
	it.Queue = it.Class
	if e.Is(index.FlagDemoted) {
		it.Queue = max(it.Queue, broadcast.Mail)
	}
	if e.IsKey() && e.Precedence == bundle.Routine {
		it.Queue = broadcast.Large // a key that is made ahead, or forwarded to an archive: no reader waits for it
	}
	it.Confirm = it.Class == broadcast.Urgent && e.Kind != uint8(bundle.KindControl) && !idx.Flagged(slot, bundle.FlagLive)
	// Repair notes have the flag of receipts too, but a reader is waiting for them. They go to another device's tag.
	it.Reply = it.Class == broadcast.Receipt && e.Is(index.FlagOwn) && tags.Watched(e.Tag)
	it.Awaited = it.Confirm && (e.Is(index.FlagOwn) || e.Served() == bundle.Flash)
	if it.Class == broadcast.Control && e.Size < 1024 {
		it.Rank++ // reading takes certificates; the larger prekeys are for writing
	}
	if e.Is(index.FlagUrgent) {
		it.Rank = 2*uint8(bundle.Flash) - 1
	}
	return it, e.OnDisk() && !e.Is(index.FlagDirect) && (e.State != index.Purged || e.Is(index.FlagOwn))
}

// channelUpdate sums up a step for the channels.
func channelUpdate(idx *index.Index, tags *watch.List, in Input, resalted bool) (n step.ChannelUpdate, ok bool) {
	switch in := in.(type) {
	case channelsChanged:
		resalted = in.by > 0
	case BlobOpened, BlobsWritten, leavesLost, spaceMeasured, Watched, Steered, Daytime, PeerDown, channelDemand:
		n.Pieces = true
	case Received:
		n.Pieces = frame.TypeOf(in.Frame) == frame.TypeBlobAsk || frame.TypeOf(in.Frame) == frame.TypeCarry
	}
	n.Reset = resalted
	if n.Reset {
		for slot := range idx.All() {
			if it, offered := channelItem(idx, tags, slot); offered {
				n.All = append(n.All, it)
			}
		}
	}
	for _, id := range idx.Changes() {
		c := step.ChannelChange{Item: broadcast.Item{Key: broadcast.Key(idx.Short(id))}}
		if slot := idx.Find(id); slot != 0 {
			e := idx.Entry(slot)
			if e.State == index.Purging {
				continue
			}
			c.Item, c.Offered = channelItem(idx, tags, slot)
			c.Purged, n.Pieces = e.State == index.Purged, n.Pieces || e.Is(index.FlagArchive) && e.State == index.Purged
		}
		n.Changes = append(n.Changes, c)
	}
	return n, n.Reset || n.Pieces || len(n.Changes) > 0
}

// byKey returns the entry that a channel's key names, nil if it is unknown.
func byKey(idx *index.Index, key broadcast.Key) *index.Entry {
	if slot := idx.Lookup(uint64(key)); slot != 0 {
		return idx.Entry(slot)
	}
	return nil
}

func (m *Machine) fromChannel(in Input) {
	switch in := in.(type) {
	case channelsChanged:
		m.channels += in.by
		m.idx.TrackChanges(m.channels > 0)
	case channelContact:
		m.links.ChannelContact(in.peer, in.up)
		m.custody.DropSpare() // or they would be broadcast
		if in.up {
			m.reconnected(in.peer)
		}
	case channelBundle:
		m.heardBundle(in)
	case channelDemand:
		if in.beyond || m.channels != 1 || m.links.NumReady() > 0 { // this node has sources that the neighbour lacks
			m.files.Relay(in.key)
		}
	case channelPiece:
		m.files.HeardOnChannel(in.Root, in.on)
		m.files.StorePiece(in.Piece, in.from, in.sole, in.token)
	case channelCustody:
		if e := byKey(m.idx, in.key); e != nil && e.State == index.Held && e.Is(index.FlagOwn) {
			e.Replicas = min(e.Replicas, 254) + 1
			if e.Replicas == 1 {
				m.env.Count.Sent++
				m.env.Count.Payload[cla.Radio].SentBytes += uint64(e.Size)
			}
			if in.store && e.Replicas == 1 && e.Kind == uint8(bundle.KindMessage) {
				m.idx.CommitLazy(func(error) {}, step.SetMeta{ID: e.ID, Meta: m.idx.Meta(m.idx.Find(e.ID))})
			}
			m.env.Event(Carried{ID: e.ID, Peer: in.by, Replicas: int(e.Replicas)})
		}
	}
}

// wantsBundle reports whether a bundle that a channel offers should be fetched.
func (m *Machine) wantsBundle(key broadcast.Key, class broadcast.Class) bool {
	e := byKey(m.idx, key)
	if e == nil {
		return class != broadcast.Kept || m.tags.HasArchive()
	}
	return m.tags.ArchiveLacks(e) || e.Wanted() && m.idx.FreeKiB() > uint64(e.Size+RecordCost)>>10
}

// heardBundle stores a bundle from a channel, charged to its sender. Each copy counts as one
// replica at most: all hearers would multiply a larger budget.
func (m *Machine) heardBundle(in channelBundle) {
	m.env.Count.Received++
	h := in.head
	a := &custody.Arrival{Head: h, Token: in.token, Link: custody.NoLink, Peer: m.links.PeerOf(in.from)}
	a.Head.Hop.Budget = 0
	linked := m.links.NumReady() > 0
	replica := routing.ScopeOf(h.Header, h.Size, false) == routing.Spray
	if h.Blob != nil { // its replicas download the file
		m.files.HeardOnChannel(h.Blob.Root, in.on)
		cheap := h.Blob.Length <= uint64(in.on.Rate)*cheapFile
		replica = !in.spare && (cheap && h.Hop.Budget > 0 || linked)
	}
	a.Replica = replica && !m.env.Config.Opsec
	switch {
	case a.Peer == nil:
		m.env.Drop(DropShare)
	case h.Hop.Age >= m.env.Lifetime(h.Header):
		m.env.Drop(DropOld)
	case m.custody.Verifying(h.ID) || !m.wantsBundle(broadcast.Key(m.idx.Short(h.ID)), broadcast.Mail):
		m.env.Drop(DropDuplicate)
	default:
		m.env.Count.Payload[cla.Radio].ReceivedBytes += uint64(h.Size)
		m.reconciler.Arrived(h.ID)
		m.custody.Accept(a)
		return
	}
	m.env.Free(in.token)
}

// channelPiece is a piece heard on a channel. If sole, its sender answers for it.
type channelPiece struct {
	files.Piece
	from  identity.NodeID
	sole  bool
	on    files.Channel
	token Token
}

// channelDemand is a neighbour's request for a piece that is not here. Beyond says that we
// hear nodes that it does not.
type channelDemand struct {
	key    broadcast.Key
	beyond bool
}

func (channelPiece) input()  {}
func (channelDemand) input() {}

// missingKept lists purged bundles that the compliance archive of this node lacks.
func (m *Machine) missingKept() (keys []broadcast.Key) {
	if !m.tags.HasArchive() {
		return nil
	}
	for _, e := range m.idx.AllRouted() {
		if m.tags.ArchiveLacks(e) {
			keys = append(keys, broadcast.Key(m.idx.Short(e.ID)))
		}
	}
	return keys
}
