package users

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/mesh/overlay"
	"outrider/mesh/sim"
	"outrider/node/chat/internal/chat"
)

// A parcel is a bundle that the first of a battalion has made, and whose nodes it is for.
type parcel struct {
	bundle.Bundle
	to []int
}

// made returns what the first makes while something is done.
func (b *battalion) made(do func()) (out []parcel) {
	n, before := b.nodes[0], 0
	n.change(func() { before = n.seq })
	do()
	var own []bundle.Bundle
	n.change(func() {
		for _, id := range bySeq(n.held) {
			if h := n.held[id]; h.own && h.seq > before {
				own = append(own, h.b)
			}
		}
	})
	at := map[identity.Tag]int{}
	for i, d := range b.all {
		for _, p := range b.prekeys[d.id] {
			at[identity.InboxTag([32]byte{1}, d.id, p.Number)] = i % len(b.nodes)
		}
	}
	for _, made := range own {
		p := parcel{Bundle: made}
		if i, ok := at[made.Header.Tag]; ok {
			p.to = []int{i}
		}
		locked(b.t, b.all[0].session(), func(s *Session) error {
			if e, ok := s.parts.Epochs.EpochOf(made.Header.Tag); ok && s.parts.Epochs.OfEpoch(e).Kind == identity.Direct {
				p.to = []int{slices.Index(b.nodes, b.users[s.parts.Epochs.OfEpoch(e).ID].devices[0].node)}
			}
			return nil
		})
		out = append(out, p)
	}
	return out
}

// onAir carries bundles of the same sizes with the product's agents, on one wire and linked as
// nodes link themselves, and returns the bytes of all frames. A sole reader purges.
func onAir(t testing.TB, nodes int, parcels []parcel) int64 {
	w := sim.NewWorld(1)
	w.Hooks.Wrong = t.Errorf
	index, linked := map[identity.NodeID]int{}, map[[2]int]bool{}
	var peers []overlay.Peer
	for i := range nodes {
		n := w.AddNode()
		n.Boot(n.Config())
		index[n.ID], peers = i, append(peers, overlay.Peer{ID: n.ID, On: []overlay.Place{1}})
	}
	w.Hooks.Want = func(n *sim.Node, peer identity.NodeID) bool {
		if pair := [2]int{min(n.Index, index[peer]), max(n.Index, index[peer])}; !linked[pair] && peer != n.ID {
			linked[pair] = true
			w.Connect(n, w.Nodes[index[peer]], sim.Medium{Class: cla.LAN, Rate: 12_500_000, Delay: time.Millisecond})
		}
		return true
	}
	for i, n := range w.Nodes {
		for _, id := range overlay.Choose(n.ID, slices.Delete(slices.Clone(peers), i, i+1), overlay.Rings).Ask {
			w.Hooks.Want(n, id)
		}
	}
	pass := func() {
		for end := w.Now() + time.Minute; w.Next(end); {
		}
	}
	purges, missing := map[bundle.ID]bundle.PurgeRecord{}, 0
	w.Hooks.Event = func(n *sim.Node, ev mesh.Event) {
		if ev, ok := ev.(mesh.Arrived); ok && n.Index > 0 {
			missing--
			if rec, sole := purges[ev.ID]; sole {
				n.Later(10*time.Millisecond, func() {
					n.Call(func(req uint64) mesh.Input { return mesh.PurgeAsked{Req: req, Record: rec} }, func(error) {})
				})
			}
		}
	}
	for _, p := range parcels {
		for _, n := range w.Nodes {
			if p.to == nil || n.Index == p.to[0] {
				n.Step(mesh.Watched{Add: []identity.Tag{p.Header.Tag}})
				missing += min(n.Index, 1)
			}
		}
	}
	pass()
	for i := range byte(3) { // by which the nodes find their tree
		h := bundle.Header{Version: bundle.Version, Tag: identity.Tag{i}, Lifetime: time.Hour, Kind: bundle.KindMessage}
		w.Nodes[i].Submit(must(bundle.New(h, make([]byte, 300), 0)), nil, mesh.SubmitOptions{}, func(error) {})
		pass()
	}
	before := w.Count.Bytes
	for _, p := range parcels {
		h := p.Header
		h.Commitment = bundle.PurgeKey{1}.Commit(h.Tag)
		b := must(bundle.New(must(h.Encode()), p.Payload, 0))
		var near []identity.NodeID
		if p.to != nil {
			near, purges[b.ID()] = []identity.NodeID{w.Nodes[p.to[0]].ID}, bundle.NewPurgeRecord(b, bundle.PurgeKey{1})
		}
		if p.to == nil || p.to[0] > 0 {
			w.Nodes[0].Submit(b, nil, mesh.SubmitOptions{Near: near}, func(error) {})
		}
	}
	if pass(); missing != 0 {
		t.Fatalf("%d arrivals are missing", missing)
	}
	return w.Count.Bytes - before
}

func reportChange(b *testing.B, of *battalion, c room.Change) {
	parcels := of.made(func() { must(of.all[0].session().ChangeRoom(b.Context(), of.in, c)) })
	size := 0
	for _, p := range parcels {
		size += len(p.Header.Raw()) + len(p.Hop.Append(nil)) + len(p.Payload)
	}
	b.ReportMetric(float64(size), "issuer-B")
	b.ReportMetric(float64(onAir(b, len(of.nodes), parcels)), "air-B")
}

// BenchmarkRemove is all that the owner of a room on 50 nodes sends to remove one: keys, the
// news for the room and for who is removed, and the keys of their direct conversation.
func BenchmarkRemove(b *testing.B) {
	for _, transport := range []string{"cold", "warm", "subtree"} {
		b.Run("members=500/transport="+transport, func(b *testing.B) {
			for range b.N {
				of := newBattalion(b, 500, 50)
				owner := of.all[0]
				if owner.text(of.all[499].user, "hello"); transport == "warm" {
					for _, d := range of.all[1:] {
						owner.text(d.user, "hello")
					}
				}
				of.found(of.all[1:])
				if transport == "cold" {
					locked(b, owner.session(), func(s *Session) error { return s.parts.Epochs.Ring.Refresh(s.parts.Epochs.SealedAs(of.in)) })
				}
				reportChange(b, of, room.Change{Kind: envelope.OpRemove, Users: idsOf(of.all[499])})
				of.close()
			}
		})
	}
}

// BenchmarkAdd is the same for the 500th member, who gets the room's past operations too.
func BenchmarkAdd(b *testing.B) {
	b.Run("members=500", func(b *testing.B) {
		for range b.N {
			of := newBattalion(b, 500, 50)
			of.found(of.all[1:499])
			reportChange(b, of, room.Change{Kind: envelope.OpAdd, Users: idsOf(of.all[499]), Role: room.Member})
			of.close()
		}
	})
}

// BenchmarkRoomBacklog is how fast a member of a room of 500 takes in 900 texts that have
// waited, from the bundle to the row. Its store is in memory.
func BenchmarkRoomBacklog(b *testing.B) {
	const texts = 900
	var took time.Duration
	for range b.N {
		of := newBattalion(b, 500, 50)
		reader := of.all[49]
		of.found(of.all[1:])
		for range texts {
			must(of.all[0].session().Send(b.Context(), chat.Draft{To: of.in, Text: textOf200()}))
		}
		for _, d := range of.all {
			if d != reader {
				d.node.svc.Lock(d.user.id)
			}
		}
		began := time.Now()
		give(of.nodes[0], reader.node)
		for n := 0; n < texts; time.Sleep(time.Millisecond) { // polls: benchmarks have no bubble to wait in
			if cs := must(reader.session().Conversations(b.Context())); len(cs) > 0 {
				n = cs[0].Unread
			}
		}
		took += time.Since(began)
		of.close()
	}
	b.ReportMetric(float64(b.N*texts)/took.Seconds(), "msgs/s")
}
