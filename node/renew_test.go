package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/clocks"
	"outrider/node/home"
	"outrider/offline/roster"
)

// later makes a node live so much later than it is, by a clock that something
// vouches for.
func later(d time.Duration) func(*Node) {
	return func(n *Node) {
		n.clock = clocks.New(roster.NewClock(func() time.Time { return time.Now().Add(d) }, time.Time{}), func() bool { return true }, clocks.Look)
	}
}

func (r *running) warnings() (codes []string, err error) {
	var out struct {
		Warnings []struct{ Code, Message, Hint string }
	}
	err = r.do("GET", "/v1/status", nil, &out)
	for _, w := range out.Warnings {
		if w.Message == "" || w.Hint == "" {
			err = fmt.Errorf("warning %s says nothing", w.Code)
		}
		codes = append(codes, w.Code)
	}
	return codes, err
}

func (r *running) awaitWarning(code string, want bool) {
	r.t.Helper()
	wait.NoError(r.t, fmt.Sprintf("warning %s: %v", code, want), func() error {
		codes, err := r.warnings()
		if err == nil && slices.Contains(codes, code) != want {
			err = fmt.Errorf("there are %v", codes)
		}
		return err
	})
}

// TestRenewal: eleven months on, the user's certificate is about to end and the
// device has ended. The user is renewed by itself, the device at the login.
func TestRenewal(t *testing.T) {
	t.Parallel()
	h, alice, _ := founded(t)
	const months = 340 * 24 * time.Hour
	var n *Node
	r := upWith(t, h, onLoopback(t), in(months, &n))
	leaf := func() identity.Certificate {
		sealed, err := h.Accounts.Keystore(alice)
		if err != nil {
			t.Fatal(err)
		}
		k, err := chat.OpenKeys(t.Context(), alice, []byte(alicePassword), sealed)
		if err != nil {
			t.Fatal(err)
		}
		return k.Chain.Leaf()
	}
	if got := time.Until(leaf().NotAfter); got > home.DeviceLease {
		t.Fatalf("a new device lasts %v", got)
	}
	wait.NoError(t, "a device that lasts as long as it may", func() error {
		r.login(alice, alicePassword)
		if got := time.Until(leaf().NotAfter) - months; got < 89*24*time.Hour || got > home.DeviceLease {
			return fmt.Errorf("it lasts %v", got)
		}
		return nil
	})
	r.awaitWarning("user_ends", false)
	r.awaitWarning("device_ends", false)
	var done struct{ Users, Nodes int }
	if err := r.do("POST", "/v1/network/renew", map[string]string{"admin_password": adminPassword}, &done); err != nil || done.Users != 0 {
		t.Errorf("renewed again: %+v, %v", done, err)
	}
	down(t, r)
}

// TestRenewalByAClockAhead: what a clock that stands 80 days ahead renews counts at
// once, and not in 80 days.
func TestRenewalByAClockAhead(t *testing.T) {
	t.Parallel()
	h, alice, _ := founded(t)
	const ahead = 80 * 24 * time.Hour
	var n *Node
	r := upWith(t, h, onLoopback(t), func(of *Node) {
		in(ahead, &n)(of)
		of.clock = clocks.New(of.clock.Clock, func() bool { return false }, clocks.Look)
	})
	wait.NoError(t, "a device that is renewed", func() error {
		r.login(alice, alicePassword)
		u, _ := n.member.roster.User(alice)
		for _, d := range n.member.roster.Devices(alice) {
			switch leaf := d.Chain.Leaf(); {
			case leaf.NotBefore.After(time.Now()):
				t.Fatalf("it begins on %v", leaf.NotBefore)
			case leaf.NotAfter.After(time.Now().Add(ahead)):
				return nil
			}
		}
		return fmt.Errorf("%s has none yet", u.Name)
	})
	down(t, r)
}

// TestNodeRenewal: two years on the nodes' own certificates are renewed by the
// admin's node while its key is open. Nothing was signed ahead, or the node would
// renew itself before anybody saw the warning.
func TestNodeRenewal(t *testing.T) {
	t.Parallel()
	h := foundedBefore(t)
	r := upWith(t, h, onLoopback(t), later(roster.NodeLease-20*24*time.Hour))
	r.awaitWarning("node_ends", true)
	if err := r.do("POST", "/v1/network/admin/unlock", map[string]string{"admin_password": adminPassword}, &struct{}{}); err != nil {
		t.Fatal(err)
	}
	r.awaitWarning("node_ends", false)
	down(t, r)
}

// A blindClock stands somewhere, and nobody vouches for it.
type blindClock time.Time

func (c blindClock) Now() time.Time { return time.Time(c) }
func (c blindClock) Trusted() bool  { return false }

func TestJoiningWithoutATimeSourceRaisesNoWarning(t *testing.T) {
	t.Parallel()
	s, link := newSquad(t)
	h := newHome(t)
	if _, _, err := h.Join(t.Context(), joinRequest(link), blindClock(time.Now())); err != nil {
		t.Fatal(err)
	}
	r := upWith(t, h, s.settings(), func(n *Node) {
		n.clock = clocks.New(n.clock.Clock, func() bool { return false }, 20*time.Millisecond)
	})
	r.awaitLink(s.admin.home.ID(), true)
	r.awaitWarning("join_unverified", true)
	codes, err := r.warnings()
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range wire.Warned(codes, 0) {
		if !w.Note {
			t.Errorf("a node that only lacks a time source warns of %s", w.Code)
		}
	}
}

// TestJoinJudgedAgain: a link that an unset clock has accepted after its end
// counts until the clock is right, then no more; a new link mends it.
func TestJoinJudgedAgain(t *testing.T) {
	t.Parallel()
	s, link := newSquad(t)
	h := newHome(t)
	if _, _, err := h.Join(t.Context(), joinRequest(link), blindClock(link.Expires.Add(time.Hour))); err != nil {
		t.Fatal(err)
	}
	if m := h.Network().Unverified; m == nil || m.Expiry != link.Expires.Unix() {
		t.Fatalf("the join is marked %+v", m)
	}
	var synced atomic.Bool
	r := upWith(t, h, s.settings(), func(n *Node) {
		later(7*24*time.Hour + 2*time.Hour)(n) // the link has ended
		n.clock = clocks.New(n.clock.Clock, synced.Load, 20*time.Millisecond)
	})
	r.awaitLink(s.admin.home.ID(), true)
	r.awaitWarning("join_unverified", true)
	synced.Store(true)
	r.awaitWarning("join_void", true)
	r.awaitLink(s.admin.home.ID(), false)
	if !h.Network().Void || h.Network().Unverified != nil {
		t.Errorf("the state says %+v", h.Network().Unverified)
	}
	newLink, password, _ := s.invite("Bob Again")
	body := map[string]string{"link": newLink, "password": password, "user_password": bobPassword}
	if err := r.do("POST", "/v1/network/join", body, &struct{}{}); err != nil {
		t.Fatal(err)
	}
	r.awaitWarning("join_void", false)
	r.awaitLink(s.admin.home.ID(), true)
	down(t, r, s.admin)
}

// TestTimeOffCountedLater: a clock that is confirmed after the start still
// makes the time switched off count.
func TestTimeOffCountedLater(t *testing.T) {
	t.Parallel()
	h, _, _ := founded(t)
	c := onLoopback(t)
	r := upWith(t, h, c, later(0))
	r.awaitWarning("clock_unconfirmed", false)
	down(t, r)
	var synced atomic.Bool
	var node *Node
	unsure := func(n *Node) {
		node = n
		ahead := roster.NewClock(func() time.Time { return time.Now().Add(2 * time.Hour) }, time.Time{})
		n.clock = clocks.New(ahead, synced.Load, 20*time.Millisecond)
	}
	r = upWith(t, h, c, unsure)
	r.awaitWarning("age_uncertain", true)
	r.awaitWarning("clock_unconfirmed", true)
	synced.Store(true)
	r.awaitWarning("age_uncertain", false)
	r.awaitWarning("clock_unconfirmed", false)
	wait.NoError(t, "messages learn of the time switched off", func() error {
		for p, err := range node.member.store.List("chat-naps", "") {
			if off := binary.BigEndian.Uint64(p.Value); err != nil || off/3600 != 2 {
				return fmt.Errorf("%d s: %v", off, err)
			}
			return nil
		}
		return errors.New("they have not")
	})
	down(t, r)
}

// A clock below what an admin has signed is told of.
func TestWrongClockIsToldOf(t *testing.T) {
	h, _, _ := founded(t)
	if err := h.RaiseFloor(time.Now().Add(72 * time.Hour)); err != nil {
		t.Fatal(err)
	}
	r := upWith(t, h, onLoopback(t), byBattery(0))
	r.awaitWarning("clock_behind", true)
	down(t, r)
}
