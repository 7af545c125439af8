package node

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/clocks"
)

const twoYears = 2 * 365 * 24 * time.Hour

// byBattery gives a node a clock that is so much ahead and has no NTP. The node keeps
// its floor.
func byBattery(d time.Duration) func(*Node) {
	return func(n *Node) {
		n.clock = clocks.New(n.home.Clock(func() time.Time { return time.Now().Add(d) }), func() bool { return false }, 20*time.Millisecond)
		n.adminInterval = 20 * time.Millisecond
	}
}

func (r *running) mustPost(path string, body any) {
	r.t.Helper()
	if err := r.do("POST", path, body, new(any)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *running) confirmClock(ahead time.Duration) {
	r.t.Helper()
	r.mustPost("/v1/clock/confirm", wire.ClockConfirmation{Now: time.Now().Add(ahead)})
}

// A couple is the admin's node and Bob's, who is confirmed.
type couple struct {
	*squad
	bob  *running
	user identity.UserID
}

func newCouple(t *testing.T) *couple {
	t.Helper()
	h, alice, link := founded(t)
	s := &squad{t: t, alice: alice, cfg: onLoopback(t)}
	var n *Node
	s.admin = upWith(t, h, s.cfg, func(of *Node) { n = of; byBattery(0)(of) })
	c := &couple{squad: s, user: link.User}
	c.bob = up(t, s.join(joinRequest(link).Link, link.Password), s.settings())
	s.admin.awaitEnrolment(bobName, 1, 1)
	s.admin.mustPost("/v1/network/renew", wire.AdminCall{AdminPassword: adminPassword})
	c.talk("on the first day")
	wait.NoError(t, "the key that renews", func() error {
		if len(n.member.roster.Renewers()) == 0 {
			return errors.New("it is not published")
		}
		return nil
	})
	return c
}

func (c *couple) restart(admin, bob func(*Node)) {
	c.t.Helper()
	down(c.t, c.admin, c.bob)
	c.admin = upWith(c.t, c.admin.home, c.cfg, admin)
	c.bob = upWith(c.t, c.bob.home, c.settings(), bob)
}

// talk logs both in and delivers a message each way.
func (c *couple) talk(text string) {
	c.t.Helper()
	c.admin.login(c.alice, alicePassword)
	c.bob.login(c.user, bobPassword)
	c.admin.awaitState(c.admin.send(c.user, text).ID, "delivered")
	c.bob.awaitState(c.bob.send(c.alice, text).ID, "delivered")
}

// An admin pushes a policy by a clock that is two years ahead, and the admin's node
// renews all certificates by that date.
func TestOneFastClockMovesNoOther(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := newCouple(t)
	c.admin.confirmClock(0) // downtime counts only from a trusted date
	var n *Node
	c.restart(func(of *Node) { n = of; byBattery(twoYears)(of) }, byBattery(0))
	c.admin.mustPost("/v1/configs", wire.NewConfig{Group: "convoy", Members: []string{aliceName}, Push: true, AdminPassword: adminPassword})
	c.bob.awaitWarning("clock_disputed", true)
	wait.NoError(t, "a renewal by the wrong date", func() error {
		if u, _ := n.member.roster.User(c.user); u.Until.Before(time.Now().Add(twoYears)) {
			return identity.ErrExpired
		}
		return nil
	})

	c.restart(byBattery(0), byBattery(0))
	var h wire.Health
	if err := c.bob.do("GET", "/v1/health", nil, &h); err != nil || h.Clock.BelowFloor || h.Clock.DisputedBy == "" || time.Until(h.Clock.Disputed) < twoYears-time.Hour {
		t.Errorf("Bob's clock: %+v, %v", h.Clock, err)
	}
	c.admin.awaitWarning("clock_behind", true)
	c.admin.awaitLink(c.bob.home.ID(), true) // which brings keys that seem expired
	wantError(t, c.admin.do("POST", "/v1/clock/confirm", wire.ClockConfirmation{Now: time.Now().Add(24 * time.Hour)}, new(any)), nil, "409")
	c.admin.confirmClock(0)
	c.talk("after the confirmation")
	if got := c.admin.texts(); !slices.Contains(got, "on the first day") {
		t.Errorf("the admin's own date has expired messages: %q", got)
	}

	c.bob.confirmClock(0)
	c.restart(byBattery(0), byBattery(0))
	c.admin.mustPost("/v1/network/renew", wire.AdminCall{AdminPassword: adminPassword})
	c.bob.awaitWarning("clock_disputed", false)
	c.talk("after a restart")
	down(t, c.admin, c.bob)
}

// Both nodes have believed a wrong date, and have expired every device and prekey by it.
func TestAWronglyConfirmedDateIsTakenBack(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := newCouple(t)
	c.admin.confirmClock(0) // downtime counts only from a trusted date
	c.bob.confirmClock(0)
	for _, ahead := range []time.Duration{2 * twoYears, 0} {
		c.restart(byBattery(ahead), byBattery(ahead))
		for _, r := range []*running{c.admin, c.bob} {
			r.confirmClock(ahead)
			if ahead > 0 {
				r.awaitWarning("age_uncertain", false)
			}
		}
		c.admin.awaitLink(c.bob.home.ID(), true)
	}
	c.talk("by the right date")
	down(t, c.admin, c.bob)
}

// Earlier releases wrote a wrong date into every node's floor.
func TestANetworkWithAWrongFloorRecovers(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := newCouple(t)
	hit := func(n *Node) {
		if err := n.home.RaiseFloor(time.Now().Add(twoYears + 60*24*time.Hour)); err != nil {
			t.Error(err)
		}
		byBattery(0)(n)
	}
	c.restart(hit, hit)
	for _, r := range []*running{c.admin, c.bob} {
		r.awaitWarning("clock_behind", true)
		r.confirmClock(0)
	}
	c.talk("after the confirmation")
	c.restart(byBattery(0), byBattery(0))
	c.talk("after a restart")
	down(t, c.admin, c.bob)
}

// An admin's board without a battery starts far behind its floor.
func TestTheReceiverSetsTheClock(t *testing.T) {
	t.Parallel()
	h, _, _ := founded(t)
	c := onLoopback(t)
	gpsd, _ := gpsdAt(t)
	c.Position.Source = "gpsd://" + gpsd
	r := upWith(t, h, c, byBattery(-10*twoYears))
	r.awaitWarning("clock_behind", false)
	r.mustPost("/v1/network/renew", wire.AdminCall{AdminPassword: adminPassword})
	down(t, r)
}

func TestTheRecoveryPhraseNeedsNoClock(t *testing.T) {
	t.Parallel()
	c := newCouple(t)
	words, err := admin.Of(c.admin.home).Sheet(t.Context(), []byte(adminPassword))
	if err != nil {
		t.Fatal(err)
	}
	behind := func(n *Node) {
		if err := n.home.RaiseFloor(time.Now().Add(72 * time.Hour)); err != nil {
			t.Error(err)
		}
		byBattery(0)(n)
	}
	c.restart(behind, behind)
	c.admin.awaitWarning("clock_behind", true)
	c.bob.awaitWarning("clock_behind", true)
	c.bob.mustPost("/v1/network/admins", wire.NewAdmin{Words: words, Role: "policy", AdminPassword: adminPassword})
	wait.NoError(t, "the removal", func() error {
		return c.admin.do("POST", "/v1/network/admins/remove", wire.AdminRemoval{Who: c.bob.home.ID().String(), Words: words, AdminPassword: adminPassword}, new(any))
	})
	down(t, c.admin, c.bob)
}

func TestOutOfStorage(t *testing.T) {
	t.Parallel()
	c := newCouple(t)
	for _, days := range []time.Duration{500, 1500} { // users have expired; then nodes too
		off := days * 24 * time.Hour
		c.restart(byBattery(off), byBattery(off))
		var out wire.Enrolments
		if err := c.admin.do("GET", "/v1/network/enrolments", nil, &out); err != nil || len(out.Endings) == 0 {
			t.Fatalf("%d certificates have expired: %v", len(out.Endings), err)
		}
		if !slices.ContainsFunc(out.Endings, func(e wire.Ending) bool { return strings.Contains(e.Hint, "outrider clock confirm") }) {
			t.Errorf("the cure is not named: %+v", out.Endings)
		}
		c.admin.confirmClock(off)
		c.talk("out of storage")
	}
	down(t, c.admin, c.bob)
}
