package users

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/identity/kdf"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
)

func testKeys(w *world) (*device, chat.Keys) {
	d := w.device(w.user("Alice"), w.node("alpha"))
	return d, d.keys
}

func TestKeystore(t *testing.T) {
	d, k := testKeys(newWorld(t))
	ctx := t.Context()
	sealed, err := chat.SealKeys(ctx, d.user.id, []byte("correct horse"), k, kdf.Floor())
	if err != nil {
		t.Fatal(err)
	}
	got, err := chat.OpenKeys(ctx, d.user.id, []byte("correct horse"), sealed)
	if err != nil || got.KEK != k.KEK || got.Device.Seed() != k.Device.Seed() || got.User.Seed() != k.User.Seed() || !bytes.Equal(got.Chain.Marshal(), k.Chain.Marshal()) {
		t.Errorf("%v", err)
	}
	if _, err := chat.OpenKeys(ctx, d.user.id, []byte("wrong"), sealed); !errors.Is(err, chat.ErrPassword) {
		t.Errorf("wrong password: %v", err)
	}
	if _, err := chat.OpenKeys(ctx, identity.UserID{1}, []byte("correct horse"), sealed); !errors.Is(err, chat.ErrPassword) {
		t.Errorf("another user's keystore: %v", err)
	}
	if _, err := chat.SealKeys(ctx, d.user.id, nil, k, kdf.Floor()); !errors.Is(err, chat.ErrInvalid) {
		t.Errorf("empty password: %v", err)
	}
	k.KEK = [32]byte{}
	sealed, err = chat.SealKeys(ctx, d.user.id, []byte("x"), k, kdf.Floor())
	if err != nil {
		t.Fatal(err)
	}
	if got, err := chat.OpenKeys(ctx, d.user.id, []byte("x"), sealed); err != nil || got.KEK == ([32]byte{}) {
		t.Errorf("no KEK was chosen: %v", err)
	}
	if bytes.Contains(sealed, d.user.id[:]) {
		t.Error("the keystore names its user")
	}
}

func TestLogin(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		p.a.svc.Lock(p.alice.id)
		sealed, err := chat.SealKeys(t.Context(), p.alice.id, []byte("correct horse"), p.da.keys, kdf.Floor())
		if err != nil {
			t.Fatal(err)
		}
		if err := (accounts{p.a}).SaveKeystore(p.alice.id, sealed); err != nil {
			t.Fatal(err)
		}
		login := func(name, password string) (*Session, error) {
			return p.a.svc.Login(t.Context(), name, []byte(password))
		}
		for _, c := range [][2]string{{"Alice", "wrong"}, {"Bob", "correct horse"}, {"", "x"}, {"Alice", ""}, {p.bob.id.String(), "correct horse"}} {
			if _, err := login(c[0], c[1]); !errors.Is(err, chat.ErrPassword) {
				t.Errorf("%v: %v", c, err)
			}
		}
		s, err := login("Alice", "correct horse")
		if err != nil || s.Self().ID != p.alice.id || s.Self().Name != "Alice" {
			t.Fatalf("%v", err)
		}
		again, err := login(p.alice.id.String(), "correct horse")
		if err != nil || again != s {
			t.Errorf("a second login opens a second session: %v", err)
		}
		if _, err := login("Alice", "wrong"); !errors.Is(err, chat.ErrPassword) {
			t.Errorf("an open session lets a wrong password in: %v", err)
		}
		namesake := p.user("Alice")
		d := p.device(namesake, p.a) // on the same node
		for password, want := range map[string]error{"another horse": nil, "correct horse": chat.ErrAmbiguous} {
			sealed, err := chat.SealKeys(t.Context(), namesake.id, []byte(password), d.keys, kdf.Floor())
			if err != nil {
				t.Fatal(err)
			}
			if err := (accounts{p.a}).SaveKeystore(namesake.id, sealed); err != nil {
				t.Fatal(err)
			}
			if s, err := login("Alice", "correct horse"); !errors.Is(err, want) || want == nil && s.Self().ID != p.alice.id {
				t.Errorf("a namesake whose password is %q: %v", password, err)
			}
			if _, err := login("Alice", "wrong"); !errors.Is(err, chat.ErrPassword) {
				t.Errorf("a wrong password tells of namesakes: %v", err)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, err := p.a.svc.Login(ctx, p.alice.id.String(), []byte("correct horse")); err == nil {
			t.Error("a cancelled login goes on")
		}
	})
}

func TestResolve(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		s := p.da.session()
		if id, err := s.Resolve(t.Context(), "Bob"); err != nil || id != p.bob.id {
			t.Errorf("%v, %v", id, err)
		}
		for _, typed := range []string{"bob", "BOB", "\uff22ob"} {
			if id, err := s.Resolve(t.Context(), typed); err != nil || id != p.bob.id {
				t.Errorf("%q: %v %v", typed, id, err)
			}
		}
		if _, err := s.Resolve(t.Context(), "Mallory"); !errors.Is(err, chat.ErrNotFound) {
			t.Errorf("unknown name: %v", err)
		}
		p.user("Bob")
		if _, err := s.Resolve(t.Context(), "Bob"); !errors.Is(err, chat.ErrAmbiguous) {
			t.Errorf("ambiguous name: %v", err)
		}
		frank := identity.UserID{0xfa}
		p.change(func() { p.invited = map[identity.UserID]string{frank: "Frank", {0xfb}: "Bob"} })
		if id, err := s.Resolve(t.Context(), "Frank"); err != nil || id != frank {
			t.Errorf("somebody invited: %v, %v", id, err)
		}
		people, err := s.People(t.Context())
		if err != nil || len(people) != 3 {
			t.Fatalf("%v, %v", people, err)
		}
		for _, q := range people {
			want := chat.Person{ID: q.ID, Name: q.Name, Fingerprint: q.Fingerprint}
			switch q.ID {
			case p.alice.id:
				want.Self, want.Here, want.HasKeys, want.Devices = true, true, true, 1
			case p.bob.id:
				want.HasKeys, want.Devices = true, 1
			}
			if q != want {
				t.Errorf("%+v, want %+v", q, want)
			}
		}
	})
}

func TestPages(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		var ids []chat.MessageID
		for range 7 {
			ids = append(ids, p.da.text(p.bob, "x").ID)
		}
		s := p.da.session()
		conv := s.parts.Hist.ConvOf(with(p.bob.id))
		page := func(before chat.MessageID, n int) (out []chat.MessageID) {
			t.Helper()
			ms, err := s.Messages(t.Context(), conv, before, n)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range ms {
				out = append(out, m.ID)
			}
			return out
		}
		if got := page(chat.MessageID{}, 3); !slices.Equal(got, ids[4:]) {
			t.Error("first page")
		}
		if got := page(ids[4], 3); !slices.Equal(got, ids[1:4]) {
			t.Error("second page")
		}
		if got := page(ids[1], 3); !slices.Equal(got, ids[:1]) {
			t.Error("last page")
		}
		for _, n := range []int{0, -1, chat.MaxPage + 1} {
			if _, err := s.Messages(t.Context(), conv, chat.MessageID{}, n); !errors.Is(err, chat.ErrInvalid) {
				t.Errorf("a page of %d: %v", n, err)
			}
		}
		if _, err := s.Messages(t.Context(), conv, chat.MessageID{1}, 1); !errors.Is(err, chat.ErrNotFound) {
			t.Errorf("before an unknown message: %v", err)
		}
		if _, err := s.Messages(t.Context(), chat.ConversationID{1}, chat.MessageID{}, 1); !errors.Is(err, chat.ErrNotFound) {
			t.Errorf("unknown conversation: %v", err)
		}
	})
}

// A member of an epoch that sends absurd receipts costs bounded work.
func TestAbsurdReceipts(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		m := p.da.text(p.bob, "x")
		p.settle()
		s := p.db.session()
		r, err := s.parts.Hist.Get(p.db.with(p.alice)[0].ID)
		if err != nil {
			t.Fatal(err)
		}
		chain := func(from, to uint32) envelope.ChainRanges {
			return envelope.ChainRanges{Epoch: r.Sealed.Epoch, Slot: r.Sealed.Slot, Ranges: []envelope.Range{{From: from, To: to}}}
		}
		for _, chains := range [][]envelope.ChainRanges{
			{chain(5, 1<<32-2)}, {chain(1000, 1<<31)}, {{Epoch: envelope.EpochID{9}, Ranges: []envelope.Range{{From: 0, To: 9}}}}, {{Epoch: r.Sealed.Epoch, Slot: 900}},
		} {
			body, err := content.Receipt{Chains: chains}.Encode()
			if err != nil {
				t.Fatal(err)
			}
			s.mu.Lock()
			_, err = s.parts.Epochs.SendControl(t.Context(), r.Sealed.Epoch, content.TypeRead, body, bundle.Routine, time.Hour)
			s.mu.Unlock()
			if err != nil {
				t.Fatal(err)
			}
			p.settle()
		}
		p.da.wantState(m.ID, chat.StateDelivered)
		count := 0
		for range epochs.News([]envelope.Range{{From: 0, To: 1<<32 - 1}}, nil) {
			count++
		}
		if count != epochs.MaxNews {
			t.Errorf("%d indexes looked at, want %d", count, epochs.MaxNews)
		}
	})
}

func TestRunLeavesNothingBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.da.text(p.bob, "x")
		p.close() // the bubble fails when a goroutine is left
		if p.a.svc != nil {
			t.Error("still there")
		}
	})
}
