package users

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

func (d *device) archives(t *testing.T, text string) bool {
	t.Helper()
	return slices.ContainsFunc(d.queue(t), func(e chat.ArchiveEntry) bool { return e.Text == text })
}

// tags is what a node serves.
func (n *node) tags() (out map[identity.Tag]bool) {
	n.change(func() { out = maps.Clone(n.watched) })
	return out
}

// TestReaderIsNotLeftOut: a changed program names the archive's reader in an epoch, as
// the others demand, and does not send the reader its start. The archive has what was
// said all the same: the recipient's device sees to it.
func TestReaderIsNotLeftOut(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		p.nameEverywhere(dk.user)
		p.da.text(p.bob, "between us")
		kept := 0
		synctest.Wait()
		served := dk.node.tags()
		p.a.change(func() {
			for id, h := range p.a.held {
				if h.b.Header.Kind == bundle.KindEpoch && served[h.b.Header.Tag] {
					delete(p.a.held, id)
					kept++
				}
			}
		})
		if kept != 1 {
			t.Fatalf("Alice's program kept %d starts to itself", kept)
		}
		p.settle()
		if got := texts(p.db.with(p.alice)); !slices.Contains(got, "between us") {
			t.Fatalf("Bob has %q", got)
		}
		p.settle()
		if !dk.archives(t, "between us") {
			t.Error("the archive does not have it")
		}
		p.db.text(p.alice, "and back")
		p.settle()
		if !dk.archives(t, "and back") {
			t.Error("the archive does not have the answer")
		}
	})
}

// accuse makes the proof that d gave another device the secret wrong, and signed for all
// the secret right, by ENVELOPE.md, sections 4 and 5.
func (d *device) accuse(to *device, right, wrong [32]byte) []byte {
	network, rosterHash, header, enc := d.node.w.network, history.NewKey(), []byte("header"), []byte("exchange")
	commit := identity.Hash(identity.LabelEpochCommit, right[:])
	op := must(identity.Marshal(map[uint64]any{
		1: 1, 2: 9, 3: make([]byte, 16), 4: d.id[:], 5: make([]byte, 16), 7: 1, 8: rosterHash[:], 9: 1, 11: commit[:],
	}))
	hash, opener := identity.Hash(identity.LabelEpochID, network[:], op), history.NewKey()
	aad := slices.Concat(identity.LabelWrapAAD.Prefix(), []byte{1}, hash[:], d.id[:], to.id[:], rosterHash[:])
	sealed := identity.Seal(opener, wrong[:], aad)
	leaf := identity.Hash(identity.LabelWrapTree, []byte{0}, to.id[:], []byte{0, 0, 0, 7, 0, byte(len(header))}, header, enc, sealed)
	sig := d.keys.Device.Sign(identity.DomainEpoch, slices.Concat(hash[:], leaf[:]))
	return must(identity.Marshal([]any{op, to.id[:], 7, header, enc, 0, 1, nil, sig[:], sealed, nil, opener[:]}))
}

// TestWrongSecretIsKept: what a device signed about a wrong secret outlives the session;
// people are told whose it was, and get what would convince others too.
func TestWrongSecretIsKept(t *testing.T) {
	archived(t, func(t *testing.T, p *pair, dk *device) {
		keep := func(from *device, proof []byte) {
			t.Helper()
			s := dk.session()
			s.mu.Lock()
			defer s.mu.Unlock()
			o := &delivery.Opening{T: s.parts.Hist.Begin()}
			s.parts.OneSecret.Keep(o.T, &envelope.WrongSecret{Issuer: from.id, Proof: proof})
			if err := s.parts.Inbox.Settle(t.Context(), o); err != nil {
				t.Fatal(err)
			}
		}
		proof := p.da.accuse(dk, history.NewKey(), history.NewKey())
		keep(p.da, []byte("did not open"))
		keep(p.da, proof)
		keep(p.da, []byte("did not open either"))
		same := history.NewKey()
		keep(p.db, p.db.accuse(dk, same, same))
		dk.node.restart()
		got, err := dk.session().Refused(t.Context())
		if err != nil || len(got) != 1 {
			t.Fatalf("%+v, %v", got, err)
		}
		r := got[0]
		if r.Code != chat.RefusedSecret || r.Count != 4 || len(r.From) != 2 {
			t.Errorf("%+v", r)
		}
		if len(r.Proofs) != 1 || !bytes.Equal(r.Proofs[0], proof) {
			t.Errorf("%d proofs would convince others, want Alice's alone", len(r.Proofs))
		}
	})
}
