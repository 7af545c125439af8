package users

import (
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/secret"
	"outrider/node/chat/delivery"
	"outrider/node/chat/internal/chat"
)

// keptRecords are a keyring's records in memory.
type keptRecords map[string][]byte

func (r keptRecords) PutRecord(name string, value []byte) error {
	r[name] = value
	return nil
}

func (r keptRecords) Records(prefix string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for _, name := range slices.Sorted(maps.Keys(r)) {
			if strings.HasPrefix(name, prefix) && !yield(name, r[name]) {
				return
			}
		}
	}
}

// A recording is all bundles that were on the air.
type recording map[bundle.ID]bundle.Bundle

func (r recording) add(nodes ...*node) {
	for _, n := range nodes {
		n.change(func() {
			for id, h := range n.held {
				r[id] = h.b
			}
		})
	}
}

// openedBy returns the texts that somebody reads who has the device's disk, its
// password, and the recording.
func (r recording) openedBy(t *testing.T, d *device) (out []string) {
	t.Helper()
	s := d.session()
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := keptRecords{}
	for _, name := range []string{"prekeys", "lastresort", "age"} { // so that all epochs count as new
		if v := s.parts.Recs.Vals[name]; v != nil {
			kept[name] = v
		}
	}
	thief, err := envelope.NewKeyring(s.parts.Hist.Vault, kept, envelope.Self{
		Kinds:   content.Understood,
		Network: d.node.w.network, TagKeys: [][32]byte{{1}}, User: d.user.id, Device: d.id, Key: d.keys.Device,
		NotAfter: d.keys.Chain.Leaf().NotAfter, Lookup: envelope.LookupFunc(s.parts.Epochs.LookupDevice), Elapsed: s.Cfg.Clock.Elapsed,
	}, s.Cfg.Clock.Now)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range r {
		if b.Header.Kind == bundle.KindEpoch {
			_, _ = thief.OpenEpoch(b.Header.Tag, b.Header.Raw(), b.Payload)
		}
	}
	for _, b := range r {
		if m, err := thief.Open(b.Header.Tag, b.Header.Raw(), b.Payload); b.Header.Kind == bundle.KindMessage && err == nil && m.Inner.Type == content.TypeText {
			text, _ := content.ParseText(m.Inner.Body)
			out = append(out, text.Text)
		}
	}
	return out
}

// Two people write with each other, and some of it burns. From then on neither
// board opens a recording of what was said after the first words: the conversation
// has gone over to reply keys by itself.
func TestBurnedIsGoneAtOnce(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		air := recording{}
		say := func(from *device, to *user, text string) {
			if _, err := from.session().Send(t.Context(), chat.Draft{To: with(to.id), Text: text, Burn: time.Second}); err != nil {
				t.Fatal(err)
			}
			air.add(p.a, p.b)
			p.settle()
			air.add(p.a, p.b)
			p.settle()
		}
		say(p.da, p.bob, "the first word")
		for range 3 {
			say(p.db, p.alice, "burn this, Alice")
			say(p.da, p.bob, "burn this, Bob")
		}
		for _, d := range []*device{p.da, p.db} {
			for _, m := range d.with(map[*device]*user{p.da: p.bob, p.db: p.alice}[d]) {
				if !m.Out {
					if _, err := d.session().Read(t.Context(), m.ID); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
		p.settle()
		p.rest(2 * time.Minute)
		if got := air.openedBy(t, p.db); !slices.Contains(got, "the first word") {
			t.Errorf("with Bob's board: %q; the first word was sealed to a prekey, so this test finds nothing", got)
		} else if slices.Contains(got, "burn this, Bob") {
			t.Errorf("with Bob's board: %q", got)
		}
		if got := air.openedBy(t, p.da); len(got) > 0 {
			t.Errorf("with Alice's board: %q", got)
		}
		// Nor does memory have the keys, with which it could tell that a byte was changed.
		s, burned := p.db.session(), 0
		for _, m := range p.db.with(p.alice) {
			r := must(s.parts.Hist.Get(m.ID))
			b, ok := air[r.Sealed.ID]
			if !ok || r.Out || !r.Gone {
				continue
			}
			burned++
			changed := slices.Clone(b.Payload)
			changed[10]++
			if _, err := s.parts.Epochs.Ring.Open(b.Header.Tag, b.Header.Raw(), changed); !errors.As(err, new(*envelope.Repeated)) {
				t.Errorf("a burned message, changed: %v", err)
			}
		}
		if burned != 4 {
			t.Errorf("%d messages have burned", burned)
		}
	})
}

// Where links are thin, no epoch is started for the sake of reply keys; elsewhere
// one follows the first words.
func TestReplyKeysAreForFatLinks(t *testing.T) {
	for name, c := range map[string]struct{ thin, epochs int }{"both fat": {0, 2}, "one thin": {1, 1}, "both thin": {2, 1}} {
		t.Run(name, func(t *testing.T) {
			scene(t, func(t *testing.T, p *pair) {
				for _, n := range []*node{p.a, p.b}[:c.thin] {
					n.svc.cfg.ReplyKeys = false
				}
				for range 3 {
					p.da.text(p.bob, "x")
					p.settle()
					p.db.text(p.alice, "y")
					p.settle()
				}
				for d, to := range map[*device]*user{p.da: p.bob, p.db: p.alice} {
					if n := len(d.session().parts.Epochs.Ring.Epochs(d.session().parts.Epochs.SealedAs(with(to.id)))); n != c.epochs {
						t.Errorf("%s has %d epochs", d.user.name, n)
					}
				}
			})
		})
	}
}

// The positions of live shares cannot be read from remnants of the store once no
// share is left, not even with the user's vault.
func TestLiveSharesLeaveNoPositions(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		s := p.da.session()
		old, err := s.ShareLive(t.Context(), chat.LiveDraft{To: with(p.bob.id), Span: time.Hour, Every: time.Minute, Source: chat.LiveEntered, Place: &chat.Location{Lat: 48.1, Lon: 11.5}})
		if err != nil {
			t.Fatal(err)
		}
		remnant := slices.Clone(s.parts.Recs.Vals[delivery.RecLive+p.bob.id.String()])
		p.a.restart()
		s = p.da.session()
		if l, err := s.LiveShares(t.Context()); err != nil || len(l) != 1 || l[0].ID != old.ID || l[0].Place == nil || l[0].Place.Lat != 48.1 {
			t.Fatalf("after a restart: %+v, %v", l, err)
		}
		if _, err := s.StopLive(t.Context(), with(p.bob.id)); err != nil {
			t.Fatal(err)
		}
		p.rest(2 * time.Minute)
		if _, err := s.parts.Hist.Vault.Get([16]byte(delivery.LiveID[:16])); !errors.Is(err, secret.ErrNone) {
			t.Errorf("the key is still there: %v", err)
		}
		if r := s.parts.Shares.OpenShare(delivery.RecLive+p.bob.id.String(), remnant); r != nil {
			t.Errorf("a remnant reads %+v", r)
		}
	})
}
