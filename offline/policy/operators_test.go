package policy

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
)

// decide returns the list that an admin signs who knows the given versions, and whose clock is off by skew.
func decide(t testing.TB, admin identity.PrivateKey, known []Version, skew time.Duration, who identity.UserID, reach Reach) Version {
	t.Helper()
	base := Base(known)
	c := Config{Group: OperatorList, Sequence: base.Seen + 1, NotBefore: epoch.Add(skew), Withdrawn: true, Switches: Allowed, Operators: base.Operators}
	c.SetReach(who, reach)
	c.Follow(known, admin.Public().ID(), time.Time{})
	return version(t, FromMesh, admin, c)
}

func TestWhoMayOperate(t *testing.T) {
	invited, member, other := user(1), user(2), user(3)
	leaders := group(1, Allowed, member)
	leaders.Switches.MayOperate = true
	for reach, want := range map[Reach][3]bool{InvitedNode: {true, true, false}, AnyNode: {true, true, true}, NoNode: {}, 9: {}} {
		var list []Version
		for _, who := range []identity.UserID{invited, member, other} {
			list = []Version{decide(t, adminA, list, 0, who, reach)}
		}
		s := Judge(append(list, version(t, FromMesh, adminA, leaders)))
		s.InvitedOperator = invited
		if got := [3]bool{s.MayOperate(invited), s.MayOperate(member), s.MayOperate(other)}; got != want {
			t.Errorf("reach %d: the invited user, a group's member and another may operate: %v, want %v", reach, got, want)
		}
		if len(s.Groups) != 1 {
			t.Errorf("reach %d: got %d security groups, want 1", reach, len(s.Groups))
		}
		s.Lost = true
		if s.MayOperate(invited) || s.MayOperate(other) {
			t.Errorf("reach %d: got an operator while policies are lost, want none", reach)
		}
	}
}

func TestALimitedAdminChoosesNoOperator(t *testing.T) {
	full := decide(t, adminA, nil, 0, user(1), AnyNode)
	limited := decide(t, adminB, []Version{full}, time.Hour, user(1), NoNode)
	limited = decide(t, adminB, []Version{limited}, time.Hour, user(2), AnyNode)
	limited.Limited = true
	if s := Judge([]Version{full, limited}); !s.MayOperate(user(1)) || s.MayOperate(user(2)) {
		t.Errorf("got %+v, want only the full admin's operator", s.Operators)
	}
}

// Two admins who cannot reach each other decide about one person. The second one's clock is a day fast.
func TestOfConcurrentDecisionsTheStricterWins(t *testing.T) {
	for _, c := range []struct {
		common, first, second []Reach
		want                  Reach
	}{
		{nil, []Reach{NoNode}, []Reach{AnyNode}, NoNode},
		{nil, []Reach{InvitedNode}, []Reach{AnyNode}, InvitedNode},
		{nil, []Reach{NoNode}, []Reach{AnyNode, InvitedNode, AnyNode}, NoNode},
		{[]Reach{AnyNode}, []Reach{NoNode}, []Reach{AnyNode, AnyNode}, NoNode},
		{[]Reach{NoNode}, []Reach{NoNode}, []Reach{AnyNode}, NoNode},
		{[]Reach{NoNode}, nil, []Reach{AnyNode}, AnyNode},
	} {
		series := func(admin identity.PrivateKey, known []Version, skew time.Duration, reaches []Reach) []Version {
			for _, reach := range reaches {
				known = []Version{decide(t, admin, known, skew, user(1), reach)}
			}
			return known
		}
		common := series(adminA, nil, 0, c.common)
		merged := slices.Concat(series(adminA, common, 0, c.first), series(adminB, common, 24*time.Hour, c.second))
		if got := Judge(merged).Reach(user(1)); got != c.want {
			t.Errorf("after %v, one admin decides %v and the other %v: reach = %d, want %d", c.common, c.first, c.second, got, c.want)
		}
	}
}

// Two admins with wrong clocks decide, and sometimes hear of each other. Nodes keep only the newest version of each.
func TestOperatorDecisionsMerge(t *testing.T) {
	for seed := range uint64(30) {
		r := rand.New(rand.NewPCG(seed, 0))
		var newest [2]Version
		var known [2][]Version
		decided := map[identity.UserID]bool{}
		for step := range 12 {
			i := step % 2
			if step > 1 && r.IntN(3) == 0 {
				known[i] = slices.Clone(newest[:])
			}
			who, reach := user(byte(1+r.IntN(4))), Reach(1+r.IntN(3))
			newest[i] = decide(t, []identity.PrivateKey{adminA, adminB}[i], known[i], time.Duration(r.IntN(2000)-1000)*time.Hour, who, reach)
			known[i] = append(known[i], newest[i])
			decided[who] = true
			if got := Judge(known[i]).Reach(who); got != reach {
				t.Fatalf("seed %d, step %d: reach = %d, want %d, which replaces all that its admin knew", seed, step, got, reach)
			}
		}
		got, reversed := Judge(newest[:]).Operators, Judge([]Version{newest[1], newest[0]}).Operators
		if len(got) != len(decided) || !slices.Equal(got, reversed) {
			t.Errorf("seed %d: got %v and, in the other order, %v; want the same %d people", seed, got, reversed, len(decided))
		}
	}
}

func TestNoSecurityGroupCarriesOperators(t *testing.T) {
	c := convoy()
	c.SetReach(user(1), AnyNode)
	if _, err := c.Sign(network, adminA); !errors.Is(err, ErrMalformed) {
		t.Errorf("got %v, want %v", err, ErrMalformed)
	}
}
