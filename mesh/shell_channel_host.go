package mesh

import (
	"bytes"
	"context"
	"crypto/sha256"
	"maps"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/files"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
)

// A channelHost is the agent as a broadcast engine sees it. It runs on the channel's
// goroutine, so that reading from disk never holds up the machine.
type channelHost struct {
	ctx    context.Context
	shell  *Shell
	nodeOf func(name uint32) (identity.NodeID, bool)
	notify func(identity.NodeID, bool)
	on     files.Channel

	contacts   map[identity.NodeID]broadcast.Name
	neighbours []identity.NodeID // the same, sorted; replaced, never changed
	replaced   []broadcast.Name  // earlier runs of nodes that have restarted
	unproven   []earlyLeaf
	bridge     bridge
}

// An earlyLeaf has arrived before its proof.
type earlyLeaf struct {
	channelPiece
	key  broadcast.Key
	data []byte
}

func (h *channelHost) node(name broadcast.Name) identity.NodeID {
	id, _ := h.nodeOf(uint32(name))
	return id
}

func (h *channelHost) nodes(names []broadcast.Name) (ids []identity.NodeID) {
	for _, name := range names {
		ids = append(ids, h.node(name))
	}
	return ids
}

func (h *channelHost) Contact(name broadcast.Name, up bool) {
	id := h.node(name)
	old, known := h.contacts[id]
	switch {
	case up && known:
		h.contacts[id] = name
		h.replaced = append(h.replaced, old)
		return
	case up:
		h.contacts[id] = name
	case old == name:
		delete(h.contacts, id)
	default:
		return
	}
	h.neighbours = slices.SortedFunc(maps.Keys(h.contacts), identity.NodeID.Compare)
	if h.notify != nil {
		h.notify(id, up)
	}
	h.shell.post(channelContact{id, up})
}

func (h *channelHost) Carried(key broadcast.Key, by broadcast.Name) {
	h.shell.post(channelCustody{by: h.node(by), key: key})
}

func (h *channelHost) isEarly(key broadcast.Key) bool {
	return slices.ContainsFunc(h.unproven, func(l earlyLeaf) bool { return l.key == key })
}

func (h *channelHost) Wants(key broadcast.Key, class broadcast.Class) (wanted bool) {
	if h.bridge.queue.Named(key) {
		h.shell.onChannels((*channelDriver).cross) // a host must not call its engine
		return false
	}
	h.shell.look(func(m *Machine, now Time) {
		if class != broadcast.File {
			wanted = m.wantsBundle(key, class)
		} else {
			wanted = m.files.WantsPiece(key, h.on, now)
		}
	})
	return wanted && !h.isEarly(key)
}

// missing stores the leaves whose proof has arrived, and lists what is still to fetch.
func (h *channelHost) missing(only map[broadcast.Key]bool) (pieces, kept []broadcast.Key, archive bool) {
	early := h.unproven
	h.unproven = nil
	for _, l := range early {
		h.deliverPiece(l)
	}
	h.shell.look(func(m *Machine, now Time) {
		pieces = m.files.MissingPieces(now, h.on, only)
		kept = m.missingKept()
		archive = m.tags.HasArchive()
	})
	return slices.DeleteFunc(pieces, h.isEarly), kept, archive
}

func (h *channelHost) Piece(key broadcast.Key, by broadcast.Name) (it broadcast.Item, ok bool) {
	h.shell.look(func(m *Machine, _ Time) { it, ok = m.files.PieceRequested(key, h.node(by)) })
	return it, ok
}

func (h *channelHost) Relay(key broadcast.Key, beyond bool) { h.shell.post(channelDemand{key, beyond}) }

// entry returns a copy of what the index has under a key.
func (h *channelHost) entry(key broadcast.Key) (e index.Entry) {
	h.shell.look(func(m *Machine, _ Time) {
		if found := byKey(m.idx, key); found != nil {
			e = *found
		}
	})
	return e
}

// Load puts a bundle's hop part into the note, since it differs between holders.
func (h *channelHost) Load(key broadcast.Key, class broadcast.Class) (broadcast.Content, bool) {
	if class == broadcast.File {
		return h.loadPiece(key)
	}
	b, ok := h.bundle(key)
	if !ok {
		return broadcast.Content{}, false
	}
	b.Hop = b.Hop.Next(0)
	if b.Header.Kind == bundle.KindBlob && h.asksForCarriers(key, b) {
		b.Hop.Budget = 1
	}
	raw := b.Append(nil)
	return broadcast.Content{Note: raw[1 : 1+raw[0]], Body: raw[1+raw[0]:]}, true
}

// asksForCarriers reports whether all hearers should carry the file of a bundle. A latecomer would
// have the file sent again for itself alone. A node that does not carry the file itself asks nobody:
// it would have to fetch the file over a channel that was judged too slow.
func (h *channelHost) asksForCarriers(key broadcast.Key, b bundle.Bundle) bool {
	var fetched bool
	h.shell.look(func(m *Machine, _ Time) { fetched = m.files.Fetches(m.idx.Lookup(uint64(key))) })
	e := h.entry(key)
	fresh := b.Hop.Age < 20 || e.Is(index.FlagOwn) && e.Replicas < 2
	return fresh && fetched && !h.unneeded(b)
}

func (h *channelHost) bundle(key broadcast.Key) (bundle.Bundle, bool) {
	e := h.entry(key)
	if !e.OnDisk() {
		return bundle.Bundle{}, false
	}
	r, payload, err := h.shell.load(h.ctx, e.ID)
	r.Hop.Age = e.Age(h.shell.now())
	return bundle.Bundle{Hop: r.Hop, Header: r.Header, Payload: payload}, err == nil
}

func (h *channelHost) loadPiece(key broadcast.Key) (c broadcast.Content, ok bool) {
	var p files.Piece
	h.shell.look(func(m *Machine, now Time) { p, ok = m.files.SendPiece(key, now) })
	if !ok {
		return c, false
	}
	body, err := h.shell.readPiece(h.ctx, p)
	return broadcast.Content{Body: body}, err == nil
}

func (h *channelHost) Deliver(from broadcast.Name, sole bool, key broadcast.Key, class broadcast.Class, c broadcast.Content) bool {
	if class == broadcast.File {
		return h.deliverPiece(earlyLeaf{channelPiece{from: h.node(from), sole: sole, on: h.on}, key, bytes.Clone(c.Body)})
	}
	b, err := bundle.Parse(slices.Concat([]byte{byte(len(c.Note))}, c.Note, c.Body))
	return err == nil && h.deliverBundle(from, key, b)
}

func (h *channelHost) deliverBundle(from broadcast.Name, key broadcast.Key, b bundle.Bundle) bool {
	head := frame.Head{Hop: b.Hop, Header: b.Header, PayloadHash: sha256.Sum256(b.Payload), Size: len(b.Payload), Blob: frame.Descriptor(b.Header, b.Payload)}
	head.ID = bundle.HashOf(b.Header.Raw(), head.PayloadHash).ID()
	var matches bool
	h.shell.look(func(m *Machine, _ Time) { matches = m.idx.Short(head.ID) == uint64(key) })
	if !matches {
		return false
	}
	in := channelBundle{from: h.node(from), head: head, on: h.on, spare: head.Blob != nil && h.unneeded(b)}
	h.bridge.received(key)
	var err error
	if in.token, err = h.intake(b.Payload); err == nil {
		h.shell.post(in)
	}
	return true
}

// intake waits while the disk or a subscriber lags behind.
func (h *channelHost) intake(data []byte) (Token, error) {
	if err := h.shell.events.wait(h.ctx, h.shell.done); err != nil {
		return 0, err
	}
	return h.shell.payloads.add(h.ctx, data)
}

// deliverPiece leaves verification to the store. It fails for a sender whose pieces of the
// file have failed there before.
func (h *channelHost) deliverPiece(l earlyLeaf) (ok bool) {
	var early bool
	h.shell.look(func(m *Machine, now Time) { l.Piece, early, ok = m.files.ScreenPiece(l.key, l.from, now) })
	var err error
	if early {
		h.unproven = append(h.unproven[max(0, len(h.unproven)+1-2*files.PieceWindow):], l)
	} else if ok {
		if l.token, err = h.intake(l.data); err == nil {
			h.shell.post(l.channelPiece)
		}
	}
	return ok
}

// Purge rebuilds the purge record from the bundle. The machine checks the key.
func (h *channelHost) Purge(key broadcast.Key, secret broadcast.Secret) {
	if b, ok := h.bundle(key); ok {
		h.shell.post(PurgeAsked{Record: bundle.NewPurgeRecord(b, secret)})
	}
}

func (h *channelHost) PurgeKey(key broadcast.Key) (broadcast.Secret, bool) {
	e := h.entry(key)
	if e.State != index.Purged {
		var released bundle.PurgeKey
		var ok bool
		h.shell.look(func(m *Machine, _ Time) { released, ok = m.custody.ReleasedKey(m.idx.Lookup(uint64(key))) })
		return released, ok
	}
	t, err := h.shell.cfg.Store.Tombstone(h.ctx, e.ID)
	return t.Record.Key, err == nil
}
