package roster

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

func TestClock(t *testing.T) {
	wall := epoch
	now := func() time.Time { return wall }
	c := NewClock(now, epoch.Add(-time.Hour))
	if !c.Now().Equal(epoch) || c.Trusted() || c.Suspect() {
		t.Errorf("%v %v %v", c.Now(), c.Trusted(), c.Suspect())
	}
	wall = time.Unix(0, 0) // the battery is out
	c = NewClock(now, epoch)
	if !c.Now().Equal(epoch) || !c.Suspect() || c.Trusted() {
		t.Errorf("below the floor: %v", c.Now())
	}
	wall = wall.Add(time.Hour)
	if want := epoch.Add(time.Hour); !c.Now().Equal(want) || !c.Floor().Equal(want) {
		t.Errorf("the floor stands still: %v", c.Now())
	}
	c.Observe(epoch.AddDate(0, 1, 0))
	if !c.Now().Equal(epoch.AddDate(0, 1, 0)) || c.Trusted() {
		t.Errorf("an admin's time: %v %v", c.Now(), c.Trusted())
	}
	c.Observe(epoch)
	if !c.Now().Equal(epoch.AddDate(0, 1, 0)) {
		t.Errorf("an old time turned the clock back: %v", c.Now())
	}
	gps := epoch.AddDate(0, 2, 0)
	if c.Confirm(gps) || !c.Trusted() || !c.Now().Equal(gps) {
		t.Errorf("GPS, ahead of the local clock: %v %v", c.Now(), c.Trusted())
	}
}

// TestClockFarAhead: a clock ten years ahead must not expire the world, nor
// leave a trace.
func TestClockFarAhead(t *testing.T) {
	wall := epoch.AddDate(10, 0, 0)
	c := NewClock(func() time.Time { return wall }, epoch)
	c.Observe(epoch.AddDate(0, 0, 3))
	if c.Trusted() {
		t.Error("a clock ten years off is trusted")
	}
	if !c.Floor().Equal(epoch.AddDate(0, 0, 3)) {
		t.Errorf("the wrong time is kept: %v", c.Floor())
	}
	if c.Confirm(epoch.AddDate(0, 0, 4)) || c.Trusted() {
		t.Error("GPS says otherwise and the clock is trusted")
	}
	wall = epoch.AddDate(0, 0, 4)
	if !c.Confirm(epoch.AddDate(0, 0, 4)) || !c.Trusted() || !c.Now().Equal(wall) {
		t.Errorf("set right: %v", c.Now())
	}
}

// TestClockSetAhead: a clock that was right and is then set ahead leaves no
// trace either, and is trusted again when it is right or somebody says so.
func TestClockSetAhead(t *testing.T) {
	now, off := epoch, time.Duration(0)
	c := NewClock(func() time.Time { return meshtest.SetWrong(now, epoch, off) }, epoch)
	c.Vouch()
	now, off = now.Add(time.Hour), 3*24*time.Hour
	if c.Trusted() || c.VouchedBy() != VouchedNot {
		t.Error("a clock that was set three days ahead is trusted")
	}
	if !c.Floor().Equal(now) {
		t.Errorf("the wrong time is kept: %v", c.Floor())
	}
	off = 0
	if !c.Trusted() || !c.Now().Equal(now) || c.Suspect() {
		t.Errorf("set right again: %v", c.Now())
	}
	off = 2 * time.Hour // as after a sleep that the elapsed time does not count
	if c.Vouch(); !c.Trusted() || !c.Floor().Equal(now.Add(off)) {
		t.Errorf("vouched for anew: %v", c.Floor())
	}
}

func TestClockAgreement(t *testing.T) {
	for off, want := range map[time.Duration]bool{-agreement - time.Second: false, -agreement: true, 0: true, agreement: true, agreement + time.Second: false} {
		wall := epoch.Add(off)
		c := NewClock(func() time.Time { return wall }, time.Time{})
		c.Observe(epoch)
		if c.Trusted() != want {
			t.Errorf("local clock %v off: trusted %v", off, !want)
		}
	}
}

// TestClockRemembersWhoVouched for what it shows: the best of them, and none
// that it did not agree with.
func TestClockRemembersWhoVouched(t *testing.T) {
	wall := epoch
	c := NewClock(func() time.Time { return wall }, epoch.AddDate(0, 0, -1))
	want := func(after string, by Voucher, trusted bool) {
		t.Helper()
		if c.VouchedBy() != by || c.Trusted() != trusted {
			t.Errorf("after %s: vouched for by %d, trusted %v", after, c.VouchedBy(), c.Trusted())
		}
	}
	want("its making", VouchedNot, false)
	c.Observe(epoch.Add(-2 * agreement))
	want("an admin's time of long ago", VouchedNot, false)
	c.Confirm(epoch.Add(-2 * agreement))
	want("a GPS time far behind", VouchedNot, false)
	c.Observe(epoch.Add(-time.Second))
	want("an admin's time", VouchedAdmin, true)
	c.Vouch()
	want("NTP", VouchedTime, true)
	c.Observe(epoch)
	want("another time of an admin", VouchedTime, true)
	c.Observe(epoch.Add(agreement))
	want("an admin's time an hour ahead", VouchedTime, true)
	c.Observe(epoch.Add(agreement + time.Second))
	want("an admin's time that NTP refutes", VouchedTime, true)
	c.Confirm(epoch.Add(2 * agreement))
	want("a GPS time ahead of all", VouchedTime, true)
}

// TestClockIsMonotonic: with the real clock of the bubble, elapsed time moves
// the floor.
func TestClockIsMonotonic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		floor := time.Now().AddDate(1, 0, 0)
		c := NewClock(time.Now, floor)
		time.Sleep(90 * time.Minute)
		if got := c.Now().Sub(floor); got != 90*time.Minute {
			t.Errorf("moved by %v", got)
		}
	})
}

// TestRosterFeedsClock: times that admins signed reach the clock, times that
// users signed do not.
func TestRosterFeedsClock(t *testing.T) {
	n := newNetwork(t, "eagle")
	wall := time.Unix(0, 0)
	c := NewClock(func() time.Time { return wall }, time.Time{})
	r := New(n.root, []identity.NetworkSecret{n.secret}, c, slog.New(slog.DiscardHandler))
	if err := r.SetOwn(n.node(seeded("own node"), nil)); err != nil {
		t.Fatal(err)
	}
	if !c.Now().Equal(epoch) || c.Trusted() {
		t.Errorf("our own certificate: %v", c.Now())
	}
	alice := n.person("alice")
	n.accept(r, Certificate(alice.chain))
	cert, err := identity.IssueDevice(n.root.ID(), alice.user, alice.device, identity.Certificate{Subject: alice.id[:], Generation: 1, NotBefore: epoch.AddDate(0, 2, 0), NotAfter: epoch.AddDate(0, 3, 0)})
	if err := r.Apply(ok2(t)(r.Seal(Certificate(append(identity.Chain{ok(t, cert, err)}, alice.chain...))))); err != nil {
		t.Fatal(err)
	}
	if !c.Now().Equal(epoch) {
		t.Errorf("a user moved the clock to %v", c.Now())
	}
	n.accept(r, n.revoke(r, n.admin, seeded("x").Public()))
	if !c.Now().Equal(epoch.AddDate(0, 0, 1)) {
		t.Errorf("a revocation: %v", c.Now())
	}
}

// A timed node is a roster with a real Clock, which can be restarted.
type timed struct {
	*Roster
	n     *network
	c     *Clock
	wall  time.Time // what its local clock shows
	signs bool
	held  []Object
}

func (n *network) timed(wall time.Time) *timed {
	b := &timed{n: n, wall: wall}
	b.start(time.Time{}, ClockEvidence{})
	return b
}

func (b *timed) start(floor time.Time, e ClockEvidence) {
	b.c = NewClock(func() time.Time { return meshtest.SetWrong(epoch, epoch, b.wall.Sub(epoch)) }, floor)
	b.c.Restore(e, func() bool { return b.signs })
	b.Roster = New(b.n.root, []identity.NetworkSecret{b.n.secret}, b.c, slog.New(slog.DiscardHandler))
	if err := b.SetOwn(b.n.node(seeded("own node"), nil)); err != nil {
		b.n.t.Fatal(err)
	}
	held := b.held
	b.held = nil
	b.hear(held...)
}

func (b *timed) restart() { b.start(b.c.Floor(), b.c.Evidence()) }

func (b *timed) hear(objects ...Object) {
	b.n.t.Helper()
	for _, o := range objects {
		payload, err := b.Seal(o)
		if err := errors.Join(err, b.Apply(payload)); err != nil {
			b.n.t.Fatal(err)
		}
	}
	b.held = append(b.held, objects...)
}

// shows checks the time now and after a restart.
func (b *timed) shows(when string, want time.Time) {
	b.n.t.Helper()
	for _, run := range []string{"", ", after a restart"} {
		if got := b.c.Now(); !got.Equal(want) {
			b.n.t.Fatalf("%s%s: it is %v, want %v", when, run, got, want)
		}
		if run == "" {
			b.restart()
		}
	}
}

// dated is a policy that the network's admin pushes at a time.
func (n *network) dated(at time.Time) Object {
	n.t.Helper()
	c, err := identity.SignedConfig{Scope: "default", Sequence: uint64(at.Unix()), Handout: identity.Pushed, NotBefore: at, Body: []byte{0xa0}}.Sign(n.root.ID(), n.admin)
	return Config(ok(n.t, c, err))
}

var (
	today    = epoch.AddDate(0, 0, 10)
	nextYear = epoch.AddDate(1, 6, 0)
)

func TestOneSignerCannotMoveTheClock(t *testing.T) {
	n := newNetwork(t, "eagle")
	bo, _ := n.appoint("bo", identity.RoleConfig)
	for _, ahead := range []time.Time{today.Add(10 * time.Minute), nextYear} {
		b := n.timed(today)
		b.hear(alone(bo.aCert), n.dated(today), bo.dated(ahead))
		b.shows("one admin's date", today)
		signer, date := b.c.Disputed()
		if named := signer == bo.aCert.Key.ID() && date.Equal(ahead); b.c.Suspect() || named != ahead.Equal(nextYear) {
			t.Errorf("signed %v: suspect %v, disputed %v", ahead, b.c.Suspect(), date)
		}
		if ahead.Equal(nextYear) && !b.c.Lowest().Equal(ahead) {
			t.Errorf("a policy's maximum age is counted to %v", b.c.Lowest())
		}
	}
}

// A board that starts with the time at which it was switched off catches up.
func TestASecondedDateIsFollowed(t *testing.T) {
	n := newNetwork(t, "eagle")
	bo, _ := n.appoint("bo", identity.RoleConfig)
	date := today.AddDate(0, 0, 100)

	b := n.timed(today)
	b.hear(alone(bo.aCert), n.dated(date), bo.dated(date.Add(-day)))
	b.shows("two admins", date)

	b = n.timed(today)
	var people []person
	for _, name := range []string{"al", "bea", "cy", "dee"} {
		p := n.person(name)
		people = append(people, p)
		b.hear(Certificate(p.chain), Certificate(p.devChain), n.prekey(p.device, 17)) // next week's
	}
	b.hear(n.dated(date), n.prekey(people[0].device, 110), n.prekey(people[1].device, 110))
	b.shows("an admin and half of the users", today)
	b.hear(n.prekey(people[2].device, 300))
	b.shows("an admin and most users, who may have that admin's time", today)
}

// A clock that was never set has nothing better than one admin's word, until that is
// contradicted.
func TestAFollowedDateIsTakenBack(t *testing.T) {
	n := newNetwork(t, "eagle")
	bo, _ := n.appoint("bo", identity.RoleConfig)
	for name, cure := range map[string]func(b *timed){
		"removal":  func(b *timed) { b.hear(n.removal(b.Roster, Estate{Admin: bo.aCert})) },
		"NTP":      func(b *timed) { b.wall = today; b.c.Vouch() },
		"operator": func(b *timed) { b.wall = today; b.c.Overrule(today) },
	} {
		for _, restarted := range []bool{false, true} {
			b := n.timed(time.Unix(0, 0))
			b.hear(alone(bo.aCert), n.dated(today), bo.dated(nextYear))
			if !b.c.Now().Equal(nextYear) {
				t.Fatalf("a clock that is not set shows %v", b.c.Now())
			}
			if restarted {
				b.restart()
			}
			cure(b)
			b.wall = time.Unix(0, 0)
			b.shows(name, today)
		}
	}
}

// Earlier releases kept a wrong date as the floor, and nothing beside it.
func TestAFloorOfAnEarlierReleaseIsTakenBack(t *testing.T) {
	n := newNetwork(t, "eagle")
	for name, cure := range map[string]func(*Clock){"NTP": (*Clock).Vouch, "operator": func(c *Clock) { c.Overrule(today) }} {
		b := n.timed(today)
		b.start(nextYear, ClockEvidence{})
		b.shows("before "+name, nextYear)
		cure(b.c)
		if !b.c.Trusted() || b.c.Suspect() {
			t.Errorf("%s: trusted %v, suspect %v", name, b.c.Trusted(), b.c.Suspect())
		}
		b.shows(name, today)

		// What was issued by the wrong date has replaced what was right.
		b.c.Vouch()
		for begin, want := range map[time.Time]error{nextYear: nil, nextYear.Add(day): identity.ErrNotYetValid} {
			c := n.issue(n.admin, identity.Certificate{Class: identity.ClassNode, Key: seeded("x").Public(), NotBefore: begin, NotAfter: begin.Add(day)})
			if err := c.CheckTime(b.c); !errors.Is(err, want) {
				t.Errorf("%s: a certificate from %v: %v", name, begin, err)
			}
		}
	}
}

// An admin's date that agrees with that admin's own clock proves nothing.
func TestAnAdminsOwnClockIsTakenBack(t *testing.T) {
	n := newNetwork(t, "eagle")
	b := n.timed(nextYear)
	b.signs = true
	b.hear(n.dated(nextYear))
	b.restart()
	b.wall = today
	b.c.Vouch()
	b.shows("NTP", today)
}

func TestAClockSetBackRevivesNothing(t *testing.T) {
	n := newNetwork(t, "eagle")
	ended := n.node(seeded("ended"), nil)
	for name, learn := range map[string]func(b *timed){
		"NTP":             func(b *timed) { b.c.Vouch() },
		"the operator":    func(b *timed) { b.c.Overrule(nextYear) },
		"an admin's date": func(b *timed) { b.hear(n.dated(nextYear)) },
	} {
		b := n.timed(nextYear)
		learn(b)
		b.wall = today
		for range 2 {
			b.c.Vouch() // a forged NTP server
			b.c.Overrule(nextYear)
			if _, err := b.AdmitNode(ended.Leaf().NodeID(), ended.Marshal()); !errors.Is(err, identity.ErrExpired) || !b.c.Suspect() {
				t.Errorf("confirmed by %s, then set back: %v", name, err)
			}
			b.restart()
		}
		b.wall = nextYear
		for range 5 { // nor in small steps
			b.wall = b.wall.Add(-agreement + time.Minute)
			b.c.Vouch()
		}
		b.shows(name, nextYear)
	}
}

func TestGPSSetsTheClock(t *testing.T) {
	n := newNetwork(t, "eagle")
	for name, wall := range map[string]time.Time{"not set": time.Unix(0, 0), "behind": epoch.Add(day), "right": today, "ahead": nextYear} {
		b := n.timed(wall)
		b.hear(n.dated(nextYear.Add(day))) // followed by the clock that is not set
		b.c.Receive(today)
		if _, date := b.c.Disputed(); !b.c.Now().Equal(today) || b.c.Suspect() || !date.IsZero() || b.c.Trusted() != (name == "right") {
			t.Errorf("a clock that is %s: %v, suspect %v, trusted %v, disputed %v", name, b.c.Now(), b.c.Suspect(), b.c.Trusted(), date)
		}
		if b.hear(n.dated(today)); !b.c.Trusted() {
			t.Errorf("a clock that is %s: GPS and an admin agree, and it is not trusted", name)
		}
		if b.wall = today; !b.c.Now().Equal(today) {
			t.Errorf("a clock that was %s and is set: %v", name, b.c.Now())
		}
	}
}

func TestAForgedGPSSignalLeavesNoTrace(t *testing.T) {
	n := newNetwork(t, "eagle")
	b := n.timed(today)
	b.hear(n.dated(today))
	if b.c.Receive(nextYear); b.c.Trusted() {
		t.Error("a signal that contradicts the clock is trusted")
	}
	b.restart()
	b.shows("a signal from the future", today)
	b.c.Receive(epoch)
	b.shows("a signal from the past", today)
	b.c.Receive(today)
	b.c.Receive(nextYear)
	b.shows("a signal that jumps", today)
}

// A certificate from a fast clock has replaced the right one wherever it was issued, and
// nobody renews it for years. A confirmed clock must not shut its holder out meanwhile.
func TestACertificateFromAFastClockCounts(t *testing.T) {
	n := newNetwork(t, "eagle")
	bo, _ := n.appoint("bo", identity.RoleAdmin)
	early := identity.Certificate{Class: identity.ClassNode, Key: seeded("early").Public(), NotBefore: nextYear, NotAfter: nextYear.Add(day)}
	chain := identity.Chain{bo.issue(bo.admin, early), bo.aCert}
	for name, meet := range map[string]func(b *timed) error{
		"object": func(b *timed) error { return n.give(b.Roster, Certificate(chain)).Err },
		"hello":  func(b *timed) error { _, err := b.AdmitNode(early.Key.NodeID(), chain.Marshal()); return err },
	} {
		b := n.timed(today)
		b.hear(alone(bo.aCert), n.dated(today))
		if err := meet(b); err != nil || !b.c.Trusted() || !b.c.Now().Equal(today) {
			t.Errorf("%s: %v; it is %v, trusted %v", name, err, b.c.Now(), b.c.Trusted())
		}
		if signer, _ := b.c.Disputed(); signer != bo.aCert.Key.ID() {
			t.Errorf("%s: the signer is not named", name)
		}

		b = n.timed(today)
		b.hear(alone(bo.aCert), n.dated(today))
		b.hear(n.removal(b.Roster, Estate{Admin: bo.aCert}))
		if err := meet(b); !errors.Is(err, ErrRevoked) || b.c.Highest().After(today) {
			t.Errorf("%s of a removed admin: %v, dates up to %v", name, err, b.c.Highest())
		}
	}
}

// A node that joins later has heard no admin sign the date of such a renewal.
func TestARenewalFromAFastClockCounts(t *testing.T) {
	n := newNetwork(t, "eagle")
	_, board := n.appoint("bo", identity.RoleAdmin)
	first := n.node(seeded("renewed"), nil)
	next := first[0]
	next.NotBefore, next.NotAfter = nextYear, nextYear.Add(day)
	next = n.issue(seeded("bo board"), next)
	b := n.timed(today)
	b.c.Vouch()
	n.accept(b.Roster, alone(board), Renewal(next, board, first[:1]))
	if _, err := b.AdmitNode(next.NodeID(), identity.Chain{next, board}.Marshal()); err != nil || b.c.Highest().After(today) {
		t.Errorf("%v; dates up to %v count as signed", err, b.c.Highest())
	}
}
