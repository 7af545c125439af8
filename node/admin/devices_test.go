package admin

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/offline/roster"
)

// wrongClock stands below a time that is certain.
type wrongClock struct{ rightClock }

func (wrongClock) Suspect() bool { return true }

// A rightClock is always right.
type rightClock struct{ time.Time }

func (c rightClock) Now() time.Time { return c.Time }
func (rightClock) Trusted() bool    { return true }
func (rightClock) Suspect() bool    { return false }

// at returns the office of a node at a time.
func at(t *testing.T, h *home.Home, c Clock) *Office {
	t.Helper()
	root, err := identity.ParseRoot(h.Network().Root)
	if err != nil {
		t.Fatal(err)
	}
	r := roster.New(root, nil, c, slog.New(slog.DiscardHandler))
	for _, g := range h.Network().Generations() {
		r.AddGeneration(g)
	}
	for _, o := range h.Unpublished() {
		if err := r.Apply(o.Payload); err != nil {
			t.Fatal(err)
		}
	}
	return New(Deps{Home: h, Roster: r, Clock: c, Log: slog.New(slog.DiscardHandler), Published: func() {}})
}

// What is signed ahead of a device must count once it is published: of two
// certificates that begin alike chance decides.
func TestNextDeviceBeginsLater(t *testing.T) {
	h, alice, _ := founded(t)
	o := at(t, h, rightClock{time.Now().Add(80 * 24 * time.Hour)})
	keys, err := h.Accounts.OpenKeys(t.Context(), alice, []byte(alicePassword))
	if err != nil {
		t.Fatal(err)
	}
	before := keys.Chain.Leaf()
	if keys, err = o.Devices.RenewDevice(t.Context(), alice, []byte(alicePassword), keys); err != nil {
		t.Fatal(err)
	}
	last, next := keys.Chain.Leaf(), o.Devices.next[alice].certs[0]
	if !last.NotAfter.After(before.NotAfter) || !next.NotBefore.After(last.NotBefore) {
		t.Errorf("ended %v, now ends %v; began %v, the next one begins %v", before.NotAfter, last.NotAfter, last.NotBefore, next.NotBefore)
	}
}

// A clock below what an admin has signed issues nothing.
func TestWrongClockIssuesNothing(t *testing.T) {
	h, _, _ := founded(t)
	o := at(t, h, wrongClock{rightClock{time.Now()}})
	if _, err := o.confirm(home.Signer{}, roster.Enrolment{}, nil, nil); !errors.Is(err, ErrClockWrong) {
		t.Errorf("confirmed by a wrong clock: %v", err)
	}
	if _, err := o.Renew(t.Context(), []byte(adminPassword)); !errors.Is(err, ErrClockWrong) {
		t.Errorf("renewed by a wrong clock: %v", err)
	}
}

func TestNoLinkIsIssuedThatHasExpiredByTheNetworksTime(t *testing.T) {
	h, _, _ := founded(t)
	now := time.Now()
	d := at(t, h, stoppedClock{rightClock{now}}).Deps
	d.DeviceTime = func() time.Time { return now.Add(2 * linkTTL) }
	keys := New(d).keys
	q := UserRequest{Name: "Bob", AdminPassword: []byte(adminPassword), Addrs: []string{"192.0.2.1:7410"}}
	_, err := keys.InviteUser(t.Context(), q)
	wantError(t, err, errLinkExpired)
	q.TTL = MaxLinkTTL
	link, err := keys.InviteUser(t.Context(), q)
	if want := roundUpToMinute(now.Add(q.TTL)); err != nil || !link.Expires.Equal(want) {
		t.Errorf("a longer link expires %v, %v; want %v", link.Expires, err, want)
	}
}
