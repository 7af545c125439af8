package nettime

import (
	"math/rand/v2"
	"testing"
	"time"

	"outrider/mesh/identity"
)

const day = 24 * time.Hour

var right = time.Date(2027, 3, 1, 0, 0, 0, 0, time.UTC)

// at returns the reading of a node's source that is off by so much. Node 0 is the one under test.
func at(node byte, from source, off time.Duration) reading {
	id := identity.NodeID{node}
	return reading{source: from, origin: originOf(id), signer: id, zero: right.Add(off), local: node == 0}
}

func (r reading) ofAdmin() reading {
	r.admin = true
	return r
}

func (r reading) through(node byte) reading {
	r.signer, r.relayed = identity.NodeID{node}, true
	return r
}

func TestVote(t *testing.T) {
	stopped, admin := at(0, sourceStopped, -3*day), at(1, sourceNTP, 0).ofAdmin()
	slow := admin
	slow.slow = true
	for name, c := range map[string]struct {
		own       reading
		others    []reading
		off       time.Duration
		confirmed bool
		dissent   source
	}{
		"the latest stopped clock":     {own: stopped, others: []reading{at(1, sourceStopped, -day), at(2, sourceStopped, -3*day)}, off: -day},
		"a running clock":              {own: stopped, others: []reading{at(1, sourceStopped, day), at(2, sourceClock, 0)}},
		"the own running clock":        {own: at(0, sourceClock, 0), others: []reading{at(1, sourceClock, day)}},
		"the own phone":                {own: stopped, others: []reading{at(1, sourcePhone, day), at(0, sourcePhone, 0)}},
		"members alone":                {own: stopped, others: []reading{at(1, sourceNTP, 0), at(2, sourceNTP, 0), at(0, sourcePhone, 0)}},
		"an admin alone":               {own: stopped, others: []reading{admin}},
		"an admin and copies":          {own: stopped, others: []reading{admin, admin.through(2), at(3, sourceAdmin, 0)}},
		"a copy and a phone":           {own: stopped, others: []reading{admin.through(2), at(0, sourcePhone, 0)}},
		"an admin and a phone":         {own: stopped, others: []reading{admin, at(2, sourcePhone, time.Minute)}, confirmed: true},
		"an admin and the own clock":   {own: at(0, sourceClock, time.Minute), others: []reading{admin}, confirmed: true},
		"an admin and its signed date": {own: at(0, sourceNone, 0), others: []reading{admin}},
		"a delayed admin":              {own: stopped, others: []reading{slow, at(0, sourcePhone, 0)}},
		"GPS twice":                    {own: stopped, others: []reading{at(1, sourceGPS, 0).ofAdmin(), at(2, sourceGPS, 0)}},
		"two admins disagree":          {own: stopped, others: []reading{admin, at(0, sourcePhone, 0), at(2, sourceOperator, day).ofAdmin()}, dissent: sourceOperator},
		"an admin is outvoted":         {own: stopped, others: []reading{at(1, sourceOperator, day).ofAdmin(), at(2, sourceNTP, 0), at(3, sourceGPS, 0)}, dissent: sourceOperator},
		"copies count once":            {own: stopped, others: []reading{admin, at(2, sourceNTP, day).through(3), at(2, sourceNTP, day).through(4)}},
		"a corrected source":           {own: stopped, others: []reading{at(1, sourcePhone, day).through(2), at(1, sourcePhone, 0)}},
		"the own NTP":                  {own: at(0, sourceNTP, 0), others: []reading{at(1, sourceGPS, day).ofAdmin(), at(2, sourcePhone, day)}, dissent: sourceGPS},
		"below the floor":              {own: stopped, others: []reading{at(1, sourceNTP, -9*day), at(2, sourceGPS, -9*day)}, off: -3 * day, dissent: sourceNTP},
		"a correction below the floor": {own: stopped, others: []reading{at(1, sourceNTP, -9*day).ofAdmin(), at(2, sourcePhone, -9*day)}, off: -9 * day, confirmed: true},
		"a phone years ahead":          {own: stopped, others: []reading{at(0, sourcePhone, 900*day)}, off: -3 * day, dissent: sourcePhone},
	} {
		v := ballot{own: c.own, others: c.others, floor: right.Add(-4 * day)}.decide()
		if off := v.lead.zero.Sub(right); off != c.off || v.confirmed != c.confirmed || v.dissent.source != c.dissent {
			t.Errorf("%s: off by %v, confirmed %v, dissent %d; want %v, %v, %d", name, off, v.confirmed, v.dissent.source, c.off, c.confirmed, c.dissent)
		}
	}
}

// A wrong time is never confirmed while either all admins' nodes, or all other clocks, are honest.
func TestWrongTimeNeedsAnAdminAndAnother(t *testing.T) {
	confirmed := 0
	for seed := range uint64(5000) {
		r := rand.New(rand.NewPCG(seed, 0))
		wrong := time.Duration(r.IntN(2)*2-1) * time.Duration(1+r.IntN(9000)) * time.Hour
		adminLies := seed%2 == 0
		b := ballot{own: at(0, sourceStopped, -time.Duration(r.IntN(3))*17*time.Minute)}
		for node := byte(1); node < 8; node++ {
			x := at(node, source(r.IntN(len(sources))), 0)
			x.admin = node == 1
			if x.admin == adminLies && r.IntN(3) > 0 {
				x.zero = right.Add(wrong)
			}
			if node > 1 && r.IntN(4) == 0 {
				x = b.others[r.IntN(len(b.others))].through(node)
				x.admin = false
			}
			b.others = append(b.others, x)
		}
		v := b.decide()
		confirmed += count(v.confirmed)
		if v.confirmed && !v.lead.zero.Equal(right) {
			t.Fatalf("seed %d: a time that is off by %v is confirmed by %+v", seed, v.lead.zero.Sub(right), b)
		}
	}
	if confirmed < 100 {
		t.Errorf("%d ballots confirmed the right time, want at least 100", confirmed)
	}
}

func TestAJumpDoesNotSpreadUnconfirmed(t *testing.T) {
	for _, from := range []source{sourceNTP, sourceGPS, sourceReceiver} {
		e := newEvidence()
		e.update(at(0, from, 0), time.Time{}, 0)
		e.nodes[identity.NodeID{1}] = at(1, from, 9*day).through(2)
		e.update(at(0, from, 9*day), time.Time{}, 0)
		if got := e.statement(); got.local && got.source != sourceNone {
			t.Errorf("source %d has jumped, and the node states %+v; want nothing of its own", from, got)
		}
		e.phones[identity.UserID{1}] = at(0, sourcePhone, 9*day)
		e.update(at(0, from, 9*day), time.Time{}, 0)
		if got := e.statement().source; got != from {
			t.Errorf("a phone confirms the jump, and the node states source %d, want %d", got, from)
		}
	}
}
