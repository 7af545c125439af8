package node

import (
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/carry"
	"outrider/offline/deeplink"
)

// A program of release 1 founds a network, hosts a user, and has a second node join.
func TestRelease1Provisioning(t *testing.T) {
	want := func(err, is error) {
		t.Helper()
		if !errors.Is(err, is) {
			t.Fatalf("%v, want %v", err, is)
		}
	}
	ctx, dir, password := t.Context(), t.TempDir(), []byte("seven herons cross the ford")
	want(LookHome(dir), ErrNotInitialised)
	h, err := Init(dir)
	want(err, nil)
	defer h.Close()
	want(CanInvite(h), ErrNoNetwork)
	_, err = h.CreateNetwork(ctx, "eagle", identity.PresetStandard, password)
	want(err, nil)
	want(CanCreate(h), ErrHasNetwork)
	if !Locked(dir) || !Look(dir).Network {
		t.Errorf("locked %v, %+v", Locked(dir), Look(dir))
	}

	_, err = h.HostUser(ctx, UserRequest{Name: "alice", AdminPassword: []byte("wrong")}, password)
	want(err, ErrAdminPassword)
	alice, err := h.HostUser(ctx, UserRequest{Name: "alice", AdminPassword: password}, password)
	want(err, nil)
	if users, err := h.Users(); err != nil || !slices.Equal(users, []identity.UserID{alice}) {
		t.Errorf("%v, %v", users, err)
	}
	sealed, err := h.Keystore(alice)
	want(err, nil)
	want(h.SaveKeystore(alice, sealed), nil)
	_, err = chat.OpenKeys(ctx, alice, password, sealed)
	want(err, nil)
	_, err = chat.New(chat.Config{Accounts: h}).Unlock(ctx, alice, []byte("wrong"))
	want(err, chat.ErrPassword)

	link, err := h.InviteUser(ctx, UserRequest{Name: "bob", AdminPassword: password, Addrs: []string{"127.0.0.1:7410"}})
	want(err, nil)
	other, err := Init(t.TempDir())
	want(err, nil)
	defer other.Close()
	bob, _, err := other.Join(ctx, JoinRequest{Link: deeplink.Link(link.Frame), LinkPassword: []byte(link.Password), Password: password}, other.Clock(time.Now))
	if err != nil || bob != link.User {
		t.Errorf("joined as %v, invited as %v: %v", bob, link.User, err)
	}
}

func TestRelease1CarryContact(t *testing.T) {
	t.Parallel()
	h, _, _ := founded(t)
	var n *Node
	upWith(t, h, onLoopback(t), in(0, &n))
	terms := n.member.drives.CarryTerms()
	terms.Node = h.ID()
	m, err := carry.Open(t.TempDir(), terms.Network)
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the node to publish its certificates", func() bool { return len(h.Unpublished()) == 0 })
	ours, theirs := socketPair(t)
	served := make(chan error, 1)
	go func() { served <- n.member.drives.Carry(t.Context(), ours, m.ID()) }()
	r, err := CarryContact(t.Context(), m, terms, theirs, nil, slog.New(slog.DiscardHandler), nil)
	theirs.Close()
	if err := errors.Join(err, <-served, m.Close()); err != nil || r.Took == 0 || r.Held == 0 || r.Bytes == 0 || r.Full {
		t.Errorf("%+v, %v", r, err)
	}
}
