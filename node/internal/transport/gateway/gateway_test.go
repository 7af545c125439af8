package gateway

import (
	"bytes"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

func want[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func TestNothingIsSentWithoutAGateway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := newNode(t, false, someTags(1, 20)...), newNode(t, false)
		join(a, b)
		a.change(func() { a.secrets = []identity.NetworkSecret{secondSecret, firstSecret} })
		pass(2 * time.Hour)
		want(t, "bundles", b.arrivals(), 0)
	})
}

func TestSubscriptionsCrossHopsAndCostLittle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		many, room := someTags(1, 1000), someTags(2, 9)
		g, relay, far := newNode(t, true), newNode(t, false), newNode(t, false, many...)
		join(g, relay)
		join(relay, far)
		pass(5 * time.Second)
		want(t, "tags fetched", g.fetches(many), len(many))
		want(t, "unit tags fetched", g.fetches([]identity.Tag{unitTag(firstSecret)}), 0)

		before := g.arrivals()
		far.d.Agent.Watch(room, nil)
		pass(time.Second)
		want(t, "new tags fetched within a second", g.fetches(room), len(room))
		relay.d.Agent.Watch(room, nil)
		far.stop()
		far.start(far.d, false)
		pass(time.Hour)
		want(t, "notes for a room, a restart and an hour", g.arrivals()-before, 1+6)

		before = g.arrivals()
		for range 180 {
			g.change(func() { g.link.Up = !g.link.Up })
			pass(20 * time.Second)
		}
		if n := g.arrivals() - before; n > 30+changeBurst {
			t.Errorf("%d notes in an hour of a flapping link", n)
		}

		g.stop()
		g.start(g.d, true)
		want(t, "tags fetched right after a restart", g.fetches(many), len(many))
		g.stop()
		g.start(g.d, false)
		pass(time.Second)
		want(t, "gateways after the only one has retired", len(far.Plan().Gateways), 0)
	})
}

func TestACourierCarriesSubscriptionsAndLargeBundles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tags := someTags(1, 20)
		g, courier, post := newNode(t, true), newNode(t, false), newNode(t, false, tags...)
		large, err := bundle.New(bundle.Header{Version: 1, Tag: identity.Tag{9}, Lifetime: 24 * time.Hour}, make([]byte, 20_000), 0)
		want(t, "new", err, nil)
		want(t, "submit", post.d.Agent.Submit(t.Context(), large, mesh.SubmitOptions{Budget: 1}), nil)
		for _, stop := range []*testNode{g, post, g} {
			pass(time.Hour)
			leave := join(courier, stop)
			pass(10 * time.Second)
			leave()
		}
		want(t, "tags fetched", g.fetches(tags), len(tags))
		want(t, "the last replica at the gateway", g.holds(large.ID()), true)
		if seen := post.Plan().Gateways; len(seen) != 1 || !seen[0].Silent || seen[0].Up || time.Since(seen[0].Synced) < 2*time.Hour {
			t.Errorf("the outpost sees %+v", seen)
		}
	})
}

func TestAMovingNodeBringsOnlyItsOwnTags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		its, others := someTags(1, 20), someTags(2, 20)
		old, next, mover, stayer := newNode(t, true), newNode(t, true), newNode(t, false, its...), newNode(t, false, others...)
		join(old, stayer)
		leave := join(old, mover)
		pass(5 * time.Second)
		leave()
		join(next, mover)
		pass(5 * time.Second)
		want(t, "its tags in the new unit", next.fetches(its), len(its))
		want(t, "the old unit's tags there", next.fetches(others), 0)

		old.stop() // their ticks would only slow the test down
		next.stop()
		stayer.stop()
		pass(subscriptionLife + time.Hour)
		old.start(old.d, true)
		next.start(next.d, true)
		want(t, "its tags in the old unit, days later", old.fetches(its), 0)
		want(t, "its renewed tags", next.fetches(its), len(its))
	})
}

func TestGatewaysShareAndTakeOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tags := someTags(1, 400)
		a, b, m := newNode(t, true), newNode(t, true), newNode(t, false, tags...)
		join(a, m)
		cut := join(b, m)
		shared := func(after time.Duration) {
			t.Helper()
			pass(after)
			want(t, "a tag with two gateways or none", slices.ContainsFunc(tags, func(t identity.Tag) bool { return a.Plan().Handles(t) == b.Plan().Handles(t) }), false)
			if x, y := a.fetches(tags), b.fetches(tags); x+y != len(tags) || min(x, y) < len(tags)/4 {
				t.Fatalf("shares of %d and %d", x, y)
			}
		}
		shared(5 * time.Second)
		for what, link := range map[string]Link{"down": {}, "limited": {Up: true, Limited: true}, "at another core": {Up: true, Core: [16]byte{1}}} {
			b.change(func() { b.link = link })
			pass(2 * time.Second)
			want(t, "tags while the other is "+what, a.fetches(tags), len(tags))
			b.change(func() { b.link = Link{Up: true} })
			shared(5 * time.Minute)
		}
		cut()
		pass(time.Second)
		want(t, "tags of the one that has left", b.fetches(tags), len(tags))
		pass(heartbeatFor)
		want(t, "tags after a distant gateway fell silent", a.fetches(tags), len(tags))

		cut = join(a, b)
		shared(5 * time.Second)
		before := m.arrivals()
		shared(time.Hour)
		want(t, "notes of two neighbours in an hour", m.arrivals()-before, 12)
		cut()
		pass(time.Second)
		want(t, "tags after the contact ended", a.fetches(tags), len(tags))
	})
}

func TestARevokedNodeIsNotServedAndGetsNoSecret(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tags := someTags(1, 100)
		giver, taker, thief := newNode(t, true), newNode(t, true), newNode(t, true, tags...)
		join(giver, taker)
		join(giver, thief)
		pass(time.Minute)
		want(t, "served before", giver.fetches(tags) > 0, true)
		taker.change(func() { taker.revoked = thief.self })
		giver.change(func() { giver.revoked, giver.secrets = thief.self, []identity.NetworkSecret{secondSecret, firstSecret} })
		pass(10 * time.Minute)
		want(t, "its tags", giver.fetches(tags), 0)
		want(t, "gateways", len(giver.Plan().Gateways), 1)
		want(t, "the member has the secret", taker.d.Secrets()[0] == secondSecret, true)
		want(t, "the revoked node has it", thief.d.Secrets()[0] == secondSecret, false)
	})
}

func TestNotesAreEncryptedAndSigned(t *testing.T) {
	key, to, tag := newKey(t), address{unitTag(firstSecret), firstSecret}, []byte("mailbox!")
	full := &subscription{Gateways: make([]name, maxGateways), Tags: bytes.Repeat(tag, maxNoteTags)}
	payload, err := to.seal(key, note{Subscription: full})
	want(t, "seal", err, nil)
	want(t, "the largest subscription floods", len(payload) <= 4096, true)
	want(t, "a tag in the clear", bytes.Contains(payload, tag), false)
	signer, _, err := to.open(payload)
	want(t, "open", err, nil)
	want(t, "signer", signer, identity.NodeID(key.Public()))
	_, _, err = address{to.tag, secondSecret}.open(payload)
	want(t, "another secret", err, errMalformed)

	plain, _ := identity.Open(to.key(), payload, to.tag[:])
	plain[len(plain)-1]++
	_, _, err = to.open(identity.Seal(to.key(), plain, to.tag[:]))
	want(t, "altered by a member", err, identity.ErrSignature)
}

func TestOneSignerCannotFillTheTable(t *testing.T) {
	notes, member := newTable(), func(identity.NodeID) bool { return true }
	notes.add(&record{cost: 4000}, member)
	for i := range 1200 {
		notes.add(&record{id: bundle.ID{1, byte(i), byte(i >> 8)}, signer: identity.NodeID{1}, cost: 4000, made: time.Unix(int64(i), 0)}, member)
	}
	want(t, "bounded", notes.total <= tableBytes, true)
	want(t, "the other's note stays", notes.records[bundle.ID{}] != nil, true)
}

func FuzzNote(f *testing.F) {
	for _, n := range []note{
		{Status: &status{Number: 1, State: stateUp, Synced: 1, Hears: []name{{1}}}}, {Subscription: &subscription{[]name{{1}}, make([]byte, 16)}},
		{Offer: &offer{}}, {Request: &request{[]byte{1}, []byte{2}, []byte{3}}}, {Grant: []byte{1}}, {Recheck: make([]byte, idSize)}, {Nets: make([]byte, 8)},
	} {
		body, _ := identity.Marshal(n)
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		to := address{unitTag(firstSecret), firstSecret}
		if _, _, err := to.open(identity.Seal(to.key(), body, to.tag[:])); err == nil {
			t.Fatal("opened without a signature")
		}
		n, _ := parseNote(body)
		notes := []*record{{note: n, signer: identity.NodeID{1}}}
		want(t, "too many tags", len(subscribed(notes, []name{{1}})) > maxNoteTags, false)
		for _, g := range describe(otherGateways(notes, identity.NodeID{}), nil, time.Time{}, time.Time{}) {
			want(t, "a negative count", g.Waiting < 0, false)
		}
	})
}
