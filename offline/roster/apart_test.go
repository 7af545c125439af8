package roster

import (
	"bytes"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/tier"
	"outrider/mesh/identity"
	"outrider/offline/policy"
)

var apartSeeds = flag.Int("apart", 12, "how many seeds TestAdminsApartEndAlike runs")

// A station is a node as far as control objects go: it keeps what it accepts, asks again
// for what it could not judge, and for what it has refused only after a removal.
type station struct {
	*Roster
	as      *network // its admin; nil for none
	stored  [][]byte
	decided map[string]bool
}

func (s *station) offer(t *testing.T, payload []byte) (news bool) {
	if s.decided[string(payload)] {
		return false
	}
	switch v := s.Judge(payload); v.Code {
	case Later:
		return false
	case Forged:
		t.Fatalf("an honest object is taken for forged: %v", v.Err)
	case Accept:
		if err := s.Apply(payload); err != nil {
			t.Fatal(err)
		}
		if s.stored = append(s.stored, payload); v.Kind == KindRemoval {
			clear(s.decided)
			for _, p := range s.stored {
				s.decided[string(p)] = true
			}
		}
	}
	s.decided[string(payload)] = true
	return true
}

func (s *station) publish(t *testing.T, objects ...Object) {
	for _, o := range objects {
		s.offer(t, ok2(t)(s.Seal(o)))
	}
}

// tell gives another station up to most objects, and the secrets unless it is by stick.
func (s *station) tell(t *testing.T, to *station, seed uint64, most int, stick bool) (news bool) {
	if !stick {
		news = len(handOver(t, s.Roster, to.Roster)) > 0
	}
	for _, payload := range shuffled(seed, s.stored)[:min(most, len(s.stored))] {
		news = to.offer(t, payload) || news
	}
	return news
}

// turn starts the next network secret, after a revocation if that has a body.
func (s *station) turn(t *testing.T, revocation Object) {
	secret, err := s.NextSecret(0, revocation)
	v, err := ok(t, secret, err).Vouch(s.root.ID(), s.as.admin, max(revocation.Number, s.RevokedBy(s.as.aCert.Key)), epoch)
	if revocation.Body != nil {
		s.publish(t, revocation)
	}
	s.AddGeneration(Generation{Secret: secret, Voucher: ok(t, v, err).Raw(), Admin: s.as.aCert.Raw()})
}

func (s *station) policies(t *testing.T) policy.State {
	var versions []policy.Version
	for _, o := range s.Configs() {
		c, err := policy.Read(o.Config)
		versions = append(versions, policy.Version{Config: ok(t, c, err), Signed: o.Config, Source: policy.FromMesh})
	}
	return policy.Judge(versions)
}

// decide does one thing that an admin does, by what the station knows.
func (s *station) decide(t *testing.T, rnd *rand.Rand, step int) {
	users := s.Users()
	switch act := rnd.IntN(6); {
	case act < 2 || len(users) == 0: // the names are few, so that they are given twice
		p := s.as.person(fmt.Sprint("person ", step))
		s.publish(t, Certificate(p.chain), Certificate(p.devChain), s.as.profile(p.id, fmt.Sprint("name ", rnd.IntN(3)), 1, s.as.admin))
	case act == 2: // both renew one user
		u := users[rnd.IntN(len(users))]
		s.publish(t, alone(s.as.issue(s.as.admin, identity.Certificate{Class: identity.ClassUser, Subject: u.ID[:], Key: u.Key})))
	case act == 3 && len(s.Secrets()) < 6:
		s.turn(t, s.as.revokes(s.Roster, users[rnd.IntN(len(users))].Key))
	default:
		c := policy.Config{Group: "convoy", Sequence: 1, Pushed: true, NotBefore: epoch, Members: []identity.UserID{users[rnd.IntN(len(users))].ID}}
		c.Switches.Files, c.Switches.Location = rnd.IntN(2) == 0, rnd.IntN(2) == 0
		for _, g := range s.policies(t).Groups {
			c.Sequence = g.Seen + 1
		}
		signed, err := c.Sign(s.root.ID(), s.as.admin)
		s.publish(t, Config(ok(t, signed, err)))
	}
}

// view is all that people and neighbours see of what admins decided.
func (s *station) view(t *testing.T) string {
	var out strings.Builder
	for _, u := range s.Users() {
		fmt.Fprintln(&out, u.ID, u.Name, u.Key, u.Frozen, len(s.Devices(u.ID)))
	}
	for _, g := range s.policies(t).Groups {
		if len(g.Against) > 0 {
			t.Error("an alarm about the policy of honest admins")
		}
		fmt.Fprintln(&out, g.Sequence, g.Signed.Hash(), g.Switches, g.Members, g.Disputed)
	}
	for _, a := range s.Admins() {
		fmt.Fprintln(&out, a.Cert.Key, a.Removed)
	}
	fmt.Fprintln(&out, s.Secrets()[0].Hash(), s.Heads(), s.SecretStale())
	return out.String()
}

// Three admins and two plain nodes meet by chance, briefly and by stick. In every other
// run the founder is removed on the way, and goes on deciding until word of it arrives.
func TestAdminsApartEndAlike(t *testing.T) {
	tier.Slow(t)
	var rivals, stale, ties, namesakes int
	for seed := range uint64(*apartSeeds) {
		n, rnd := newNetwork(t, "eagle"), rand.New(rand.NewPCG(seed, 1))
		bo, _ := n.appoint("bo", identity.RoleAdmin)
		cy, _ := n.appoint("cy", identity.RoleAdmin)
		var log bytes.Buffer
		var all []*station
		for _, as := range []*network{n, bo, cy, nil, nil} {
			s := &station{Roster: n.roster(), as: as, decided: map[string]bool{}}
			if s.log = slog.New(slog.NewTextHandler(&log, nil)); as != nil {
				s.publish(t, alone(as.aCert))
			}
			all = append(all, s)
		}
		for step := range 30 {
			if s := all[rnd.IntN(3)]; !s.Removed(s.as.aCert) {
				s.decide(t, rnd, step)
			}
			if step%2 == 0 {
				all[rnd.IntN(5)].tell(t, all[rnd.IntN(5)], rnd.Uint64(), rnd.IntN(20), rnd.IntN(3) == 0)
			}
			if step == 20 && seed%2 == 1 {
				all[1].publish(t, n.removal(all[1].Roster, all[1].Estate(n.aCert)))
			}
		}
		settle := func() {
			for news := true; news; {
				news = false
				for i := range 25 {
					news = all[i/5].tell(t, all[i%5], rnd.Uint64(), 1000, false) || news
				}
			}
			for i, s := range all {
				if got, want := s.view(t), all[0].view(t); got != want {
					t.Fatalf("seed %d: node %d has\n%s\nnode 0 has\n%s", seed, i, got, want)
				}
			}
		}
		settle()
		s := all[1]
		count := func(n *int, is bool) {
			if is {
				*n++
			}
		}
		count(&rivals, len(slices.CompactFunc(s.Secrets(), func(a, b identity.NetworkSecret) bool { return a.Generation == b.Generation })) < len(s.Secrets()))
		count(&namesakes, len(s.ByName("name 0")) > 1)
		count(&ties, slices.ContainsFunc(s.policies(t).Groups, func(g policy.Group) bool { return len(g.Disputed) > 0 }))
		if count(&stale, s.SecretStale()); s.SecretStale() {
			s.turn(t, Object{})
			all[2].turn(t, Object{}) // both see to it, and that is the end of it
			settle()
		}
		if s.SecretStale() || log.Len() > 0 {
			t.Fatalf("seed %d: stale %v; alarms: %s", seed, s.SecretStale(), &log)
		}
	}
	if min(rivals, stale, ties, namesakes) == 0 {
		t.Errorf("runs with secrets of one number %d, a stale one %d, policies of one number %d, namesakes %d", rivals, stale, ties, namesakes)
	}
}
