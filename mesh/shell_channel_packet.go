package mesh

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/frameauth"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/shortform"
)

const (
	maxOfferedFiles = 64  // of other nodes that a packet radio remembers
	maxLargeOffers  = 256 // bundles
	shortItem       = 700 // bytes, up to which an item overtakes others of its precedence
)

// A packetHost is a channelHost that sends bundles in their short form, and only the files
// that their senders have confirmed.
type packetHost struct {
	*channelHost
	radio     *PacketRadio
	offered   []broadcast.Key        // files that neighbours have offered, the latest last
	confirmed map[broadcast.Key]bool // those of them that are known here, and our own
}

func fileOf(piece broadcast.Key) broadcast.Key {
	return piece >> broadcast.PieceBits << broadcast.PieceBits
}

func (h *packetHost) engineConfig() *broadcast.Packet {
	p, r := &broadcast.Packet{KeyOf: h.keyOf, Age: ageIn, Offered: h.onOffer, Duty: h.radio.DutyPerMille}, h.radio
	if r.Airtime != nil {
		p.Airtime = func(size int) time.Duration { return r.Airtime(size + frameauth.PacketOverhead) }
	}
	for class := range broadcast.Classes {
		if r.Kinds != nil && !slices.Contains(r.Kinds, airtimeKinds[class]) {
			p.Barred |= 1 << class
		}
	}
	return p
}

// ageIn reads the age of a bundle from its note. Deliver refuses a malformed one.
func ageIn(note []byte) time.Duration {
	hop, _ := shortform.ParseHop(note)
	return time.Duration(hop.Age) * time.Second
}

// shortFirst lets a text overtake the keys of another conversation, which take minutes.
func shortFirst(it broadcast.Item) broadcast.Item {
	it.Rank *= 2
	if it.Size <= shortItem {
		it.Rank++
	}
	return it
}

func (h *packetHost) keyOf(body []byte) (key broadcast.Key, ok bool) {
	b, err := shortform.ParseBody(body)
	if err != nil {
		return 0, false
	}
	id := b.ID()
	ok = h.shell.look(func(m *Machine, _ Time) { key = broadcast.Key(m.idx.Short(id)) })
	return key, ok
}

func (h *packetHost) Load(key broadcast.Key, class broadcast.Class) (broadcast.Content, bool) {
	if class == broadcast.File {
		if !h.confirmed[fileOf(key)] {
			return broadcast.Content{}, false
		}
		return h.loadPiece(key)
	}
	b, ok := h.bundle(key)
	if !ok {
		return broadcast.Content{}, false
	}
	return broadcast.Content{Note: shortform.Hop(b.Hop.Next(0).WithHint(nil)), Body: shortform.Body(b)}, true
}

func (h *packetHost) Deliver(from broadcast.Name, sole bool, key broadcast.Key, class broadcast.Class, c broadcast.Content) bool {
	if class == broadcast.File {
		return h.channelHost.Deliver(from, sole, key, class, c)
	}
	b, err := shortform.ParseBody(slices.Clone(c.Body))
	if err == nil {
		b.Hop, err = shortform.ParseHop(c.Note)
	}
	return err == nil && h.deliverBundle(from, key, b)
}

func (h *packetHost) Carried(key broadcast.Key, by broadcast.Name) {
	h.shell.post(channelCustody{by: h.node(by), key: key, store: true})
}

func (h *packetHost) Wants(key broadcast.Key, class broadcast.Class) bool {
	return (class != broadcast.File || h.confirmed[fileOf(key)]) && h.channelHost.Wants(key, class)
}

func (h *packetHost) Piece(key broadcast.Key, by broadcast.Name) (broadcast.Item, bool) {
	if !h.confirmed[fileOf(key)] {
		return broadcast.Item{}, false
	}
	return h.channelHost.Piece(key, by)
}

func (h *packetHost) Relay(key broadcast.Key, beyond bool) {
	if h.confirmed[fileOf(key)] {
		h.channelHost.Relay(key, beyond)
	}
}

// onOffer notes a file, or reports whether a large bundle may have a reader here or behind this node.
func (h *packetHost) onOffer(o broadcast.Offer) (needed bool) {
	if o.Class == broadcast.File {
		if !slices.Contains(h.offered, o.Key) {
			h.offered = append(h.offered[max(0, len(h.offered)+1-maxOfferedFiles):], o.Key)
		}
		return false
	}
	offRadio := func(id identity.NodeID) bool { return h.contacts[id] == 0 }
	h.shell.look(func(m *Machine, _ Time) {
		needed = slices.ContainsFunc(m.tags.Tags(), func(t identity.Tag) bool { return m.tags.Hash(t) == o.Hint }) ||
			m.links.Any(func(l *link.Link) bool { return l.Peer.Serves(o.Hint) || offRadio(l.Peer.ID) }) ||
			m.links.IsGateway() || slices.ContainsFunc(m.links.ChannelNeighbours(), offRadio)
	})
	return needed
}

// offers brings the confirmed files up to date, and lists them with the large bundles. The
// preview of a file waits for the file's confirmation.
func (h *packetHost) offers(large []broadcast.Key) (list []broadcast.Offer) {
	var roots []blob.Root
	if h.radio.Files != nil {
		roots = h.radio.Files()
	}
	h.shell.look(func(m *Machine, _ Time) {
		h.confirmed = m.files.Confirmed(roots, h.offered)
		for _, key := range slices.Sorted(maps.Keys(h.confirmed)) {
			list = append(list, broadcast.Offer{Key: key, Class: broadcast.File})
		}
		for _, key := range large {
			slot := m.idx.Lookup(uint64(key))
			if e := m.idx.Entry(slot); slot != 0 && len(list) < maxLargeOffers && (e.Kind != uint8(bundle.KindBlob) || h.confirmed[m.files.ChannelKey(slot)]) {
				list = append(list, broadcast.Offer{Key: key, Class: broadcast.Large, Hint: m.tags.Hash(e.Tag)})
			}
		}
	})
	return list
}

// covered returns a test for the neighbours that a link or an IP channel reaches. A path on
// which an answer is overdue does not count.
func (h *packetHost) covered(grace time.Duration) func(broadcast.Name) bool {
	faster := h.shell.answeringOverIP()
	h.shell.look(func(m *Machine, now Time) {
		for l := range m.links.Ready() {
			if !l.Overdue(now, grace) {
				faster = append(faster, l.Peer.ID)
			}
		}
	})
	return func(name broadcast.Name) bool { return slices.Contains(faster, h.node(name)) }
}

// sealPacket signs a frame in the room that the engine has left, if it has.
func sealPacket(auth *frameauth.Endpoint, frame []byte) []byte {
	if broadcast.Signed(frame) {
		return auth.Seal(frame[:len(frame)-broadcast.SignatureSize])
	}
	return auth.SealUnsigned(frame)
}

// openedPacket reverses sealPacket. It returns nil for a frame that only claims to be signed.
func openedPacket(p frameauth.Payload) []byte {
	switch {
	case broadcast.Signed(p.Data) == p.Unsigned:
		return nil
	case p.Unsigned:
		return p.Data
	}
	return slices.Concat(p.Data, make([]byte, broadcast.SignatureSize))
}
