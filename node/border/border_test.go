package border

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"slices"
	"testing"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/mail"
	"outrider/offline/federation"
	ft "outrider/offline/federation/federationtest"
	"outrider/store"
)

// noRules is a network without policies and archive.
type noRules struct{ chat.Policies }

func (noRules) Policy(identity.UserID) chat.Policy { return chat.Policy{} }
func (noRules) Groups() []chat.SecurityGroup       { return nil }
func (noRules) Readers() []chat.ArchiveReader      { return nil }
func (noRules) Lost() bool                         { return false }
func (noRules) Changed() <-chan struct{}           { return nil }

func borderOf(n *ft.Network) *Border {
	return New(Deps{Key: n.Border, Roster: n.Roster, Book: n.Book, Rules: noRules{}, Settings: config.Default(), Now: n.Clock.Now, Log: slog.New(slog.DiscardHandler)})
}

var alice, erin = identity.UserID{1}, identity.UserID{2}

func joined(t *testing.T) (eagle, hawk *ft.Network, a federation.Agreement) {
	eagle, hawk = ft.New(t, "eagle"), ft.New(t, "hawk")
	eagle.Enrol("alice", alice)
	hawk.Enrol("erin", erin)
	a = ft.Agree(eagle, hawk)
	eagle.Hear(hawk.Words(a))
	return eagle, hawk, a
}

func TestAnAgreementEndsWithItsTimeItsSignerOrItsBorder(t *testing.T) {
	revoke := func(n *ft.Network, key identity.PrivateKey) {
		n.Accept(ft.Must(n.Roster.Revoke(n.NewAdmin(identity.RoleAdmin).Key, ft.Start, key.Public())))
	}
	for want, end := range map[string]func(*ft.Network){
		ended:    func(n *ft.Network) { n.Clock.Pass(24 * time.Hour) },
		void:     func(n *ft.Network) { n.Remove(n.Admin) },
		noBorder: func(n *ft.Network) { revoke(n, n.Border) },
	} {
		eagle, hawk, _ := joined(t)
		b, device := borderOf(eagle), hawk.Roster.Devices(erin)[0].ID
		if _, counts := b.Device(device); !counts || !b.Of(erin).Lets(alice) {
			t.Fatalf("%s: not in force at first", want)
		}
		end(eagle)
		if _, counts := b.Device(device); counts || b.Of(erin).Lets(alice) || b.currentView().links[0].state != want {
			t.Errorf("%s: it is %s, and their device counts: %v", want, b.currentView().links[0].state, counts)
		}
	}
}

func TestTheRemovalOfTheirAdminCrosses(t *testing.T) {
	eagle, hawk, a := joined(t)
	device := hawk.Roster.Devices(erin)[0].ID
	hawk.Remove(hawk.Admin)
	for _, w := range hawk.Words(a) {
		eagle.Give(w.Object())
	}
	if _, counts := borderOf(eagle).Device(device); counts {
		t.Error("somebody counts whom only a removed admin vouches for")
	}
}

func TestNoNetworkTakesTheIDOfSomebodyElsewhere(t *testing.T) {
	eagle, _, _ := joined(t)
	owl := ft.New(t, "owl")
	owl.Enrol("alice", alice)
	owl.Enrol("erin", erin)
	owl.Enrol("olga", identity.UserID{3})
	eagle.Hear(owl.Words(ft.Agree(eagle, owl)))
	b := borderOf(eagle)
	for _, id := range []identity.UserID{alice, erin} {
		if _, counts := b.Device(owl.Roster.Devices(id)[0].ID); counts || b.Of(id) != nil {
			t.Errorf("owl's device counts for %v", id)
		}
	}
	if b.Of(identity.UserID{3}) == nil {
		t.Error("owl's own person is not known")
	}
}

// run starts a border with a store and an agent, and returns where it listens.
func run(t *testing.T, n *ft.Network, storeMB int) (*Border, string) {
	b := borderOf(n)
	b.Store = ft.Must(store.Open(t.TempDir(), store.Options{}))
	b.Agent = mesh.NewShell(mesh.ShellConfig{Self: n.Border.Public().NodeID(), Store: ft.Must(mail.ForAgent(b.Store, time.Time{})), Log: b.Log})
	b.Settings.Federation.Listen, b.Settings.Store.LimitMB = "127.0.0.1:0", storeMB
	b.Objects = func() ([][]byte, error) { return n.Objects, nil }
	b.Watch, b.Wake = b.Agent.Watch, func() {}
	ctx, done := context.WithCancel(context.Background())
	ended := make(chan error)
	go func() { ended <- b.Agent.Run(ctx) }()
	t.Cleanup(func() {
		done()
		b.gateway.close()
		if err := errors.Join(<-ended, b.Store.Close()); err != nil {
			t.Error(err)
		}
	})
	if err := b.gateway.follow(ctx, b.currentView()); err != nil || b.gateway.listener == nil {
		t.Fatal(err, b.gateway.listenErr)
	}
	return b, b.gateway.listener.Addr().String()
}

// call greets a border with a key, and returns what came of it.
func call(t *testing.T, addr string, key identity.PrivateKey, agreement federation.Sum) (*tls.Conn, error) {
	conn := tls.Client(ft.Must(net.Dial("tcp", addr)), ft.Must(tlsConfig(key, func(identity.NodeID) bool { return true })))
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	frame{Kind: frameHello, Data: agreement[:]}.writeTo(conn)
	for range 2 { // its hello, and its first offer
		if _, _, err := readFrame(conn); err != nil {
			return nil, err
		}
	}
	return conn, nil
}

func mailOf(tag identity.Tag, kind bundle.Kind, p bundle.Precedence, size int, n byte) bundle.Bundle {
	return ft.Must(bundle.New(bundle.Header{
		Version: bundle.Version, Tag: tag, Precedence: p, Lifetime: time.Hour, Commitment: bundle.PurgeKey{n}.Commit(tag), Kind: kind,
	}, make([]byte, size), 0))
}

// give hands bundles over, and returns how many were taken; err is set if the border hung up.
func give(conn *tls.Conn, units ...bundle.Bundle) (taken int, err error) {
	last := bundle.ID{0xff}
	go func() {
		for _, u := range units {
			frame{Kind: frameBundle, Data: u.Append(nil)}.writeTo(conn)
		}
		withIDs(frameHolds, last).writeTo(conn)
	}()
	for {
		f, _, err := readFrame(conn)
		if err != nil || f.Kind == frameGot && f.ids()[0] == last {
			return taken, err
		}
		if f.Kind == frameGot {
			taken++
		}
	}
}

func TestOnlyTheNamedBorderGetsIn(t *testing.T) {
	eagle, hawk, a := joined(t)
	_, addr := run(t, eagle, 64)
	if _, err := call(t, addr, hawk.Admin.Key, a.Sum()); err == nil {
		t.Error("another key gets in")
	}
	if _, err := call(t, addr, hawk.Border, a.Offer.Sum()); err == nil {
		t.Error("it gets in under another agreement")
	}
	for range 2 * maxUnauthenticated {
		defer ft.Must(net.Dial("tcp", addr)).Close()
	}
	if _, err := call(t, addr, hawk.Border, a.Sum()); err != nil {
		t.Errorf("behind callers that say nothing: %v", err)
	}
}

func TestTheOtherBorderGetsNothingUnasked(t *testing.T) {
	eagle, hawk, a := joined(t)
	b, addr := run(t, eagle, 64)
	home, abroad := mailOf(identity.Tag{1}, bundle.KindMessage, bundle.Routine, 100, 1), mailOf(identity.Tag{2}, bundle.KindMessage, bundle.Routine, 100, 2)
	note := mailOf(b.currentView().links[0].notes[0], bundle.KindMessage, bundle.Priority, 8, 3)
	note.Payload = home.Header.Tag[:]
	for name, unit := range map[string]bundle.Bundle{"a note": note, "a control object": mailOf(identity.Tag{3}, bundle.KindControl, bundle.Priority, 100, 4)} {
		if n, err := give(ft.Must(call(t, addr, hawk.Border, a.Sum())), unit); n != 0 || err == nil {
			t.Errorf("%s is taken", name)
		}
	}
	if err := errors.Join(b.Agent.Submit(t.Context(), home, mesh.SubmitOptions{}), b.Cross(t.Context(), b.All()[0], abroad.Header.Tag), b.Agent.Submit(t.Context(), abroad, mesh.SubmitOptions{})); err != nil {
		t.Fatal(err)
	}
	conn := ft.Must(call(t, addr, hawk.Border, a.Sum()))
	for {
		f, _, err := readFrame(conn)
		switch {
		case err != nil:
			t.Fatal(err)
		case f.Kind == frameMail && !slices.Equal(f.ids(), []bundle.ID{abroad.ID()}):
			t.Fatalf("it offers %v", f.ids())
		case f.Kind == frameMail:
			withIDs(frameWant, home.ID(), abroad.ID()).writeTo(conn)
		case f.Kind == frameBundle:
			if ft.Must(bundle.Parse(f.Data)).ID() != abroad.ID() {
				t.Error("mail that stays at home is given")
			}
			return
		}
	}
}

func TestAnotherNetworkHasAShare(t *testing.T) {
	eagle, hawk, a := joined(t)
	_, addr := run(t, eagle, 16)
	conn := ft.Must(call(t, addr, hawk.Border, a.Sum()))
	var flash, bulk []bundle.Bundle
	for i := range byte(40) {
		flash, bulk = append(flash, mailOf(identity.Tag{1}, bundle.KindMessage, bundle.Flash, 10, i)), append(bulk, mailOf(identity.Tag{1}, bundle.KindMessage, bundle.Routine, 60_000, i))
	}
	began := time.Now()
	if n := ft.Must(give(conn, flash...)); n < flashPerMinute || n > flashPerMinute+int(time.Since(began)*flashPerMinute/time.Minute) {
		t.Errorf("%d of 40 FLASH are taken at once", n)
	}
	if n := ft.Must(give(conn, bulk...)); n < 16 || n > 17 {
		t.Errorf("%d of 60 kB are taken into a share of 1 MiB", n)
	}
}

func FuzzFrame(f *testing.F) {
	for _, seed := range []frame{withIDs(frameMail, bundle.ID{1}), {Kind: frameLeaf, Root: make([]byte, 32), Place: 7, Data: []byte("leaf")}} {
		var buf bytes.Buffer
		seed.writeTo(&buf)
		f.Add(buf.Bytes())
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if got, n, err := readFrame(bytes.NewReader(raw)); err == nil && (n > len(raw) || len(got.ids()) > maxIDs) {
			t.Fatalf("%d bytes of %d, %d ids", n, len(raw), len(got.ids()))
		}
	})
}
