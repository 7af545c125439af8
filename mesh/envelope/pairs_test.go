package envelope

import (
	"bytes"
	"errors"
	"slices"
	"testing"
)

// warmCompany has an epoch whose tree the first does not hold, and direct conversations of the first with all.
func warmCompany(t *testing.T, n int) *company {
	c := newCompany(t, n)
	c.change(c.all[2], TransportCold, n-1)
	for _, n := range c.all[1:] {
		c.direct[n] = c.all[0].start(n)
	}
	return c
}

// opensPair tries every secret of a vault, as a message key and as a chain at the first places.
func opensPair(n *node, s sent, commit [32]byte) bool {
	body, _ := parseStartBody(s.Step)
	for _, v := range n.disk.durable {
		for at := 0; at+32 <= len(v); at += 4 {
			keys, last, _ := (&ratchet{key: key(v[at:])}).seek(4)
			for _, k := range append(keys, last, key(v[at:])) {
				for p := range slices.Chunk(body.Pairs, pairSize) {
					if commitment(k.masked(s.ID, p[8:])) == commit {
						return true
					}
				}
			}
		}
	}
	return false
}

func TestPairsOpenOnceAndNotForTheRemoved(t *testing.T) {
	c := warmCompany(t, 6)
	issuer, removed, inOrder, overtaken, told := c.all[0], c.all[5], c.all[1], c.all[2], c.all[3]
	before := issuer.send(c.direct[inOrder], "before")
	c.drop(removed)
	s := c.issue(issuer)
	if s.Transport != TransportPairs || len(s.Wraps)+len(s.Warm) > 0 || s.Opening != nil {
		t.Fatalf("%+v", s.Start)
	}
	commit := issuer.epochs.byID[s.ID].op.Commit
	overtaken.receive(issuer.send(c.direct[overtaken], "after"))
	overtaken.restart()
	if err := removed.take(s); !errors.Is(err, ErrNotForUs) || opensPair(removed, s, commit) || opensPair(issuer, s, commit) {
		t.Errorf("the removed, or who takes the issuer's device, opens it: %v", err)
	}
	for i, n := range []*node{inOrder, overtaken, told} {
		if !opensPair(n, s, commit) {
			t.Fatalf("reader %d has no key", i)
		}
		if n == told { // by a member who passes the epoch on
			body, _ := parseStartBody(s.Step)
			pairs, _ := openPairs(n.Keyring, issuer.self.Device, body)
			if _, err := joinByStep(n.Keyring, pairs[0].wrapped, body, n.epochs.byID[s.In]); err != nil {
				t.Fatal(err)
			}
		}
		if err := n.take(s); err != nil {
			t.Fatal(err)
		}
		if n.restart(); opensPair(n, s, commit) {
			t.Errorf("reader %d keeps the key", i)
		}
		n.receive(issuer.send(s.ID, "in the room"))
		n.receive(issuer.send(c.direct[n], "direct"))
	}
	inOrder.receive(before)
}

func TestPairWaitsForItsConversation(t *testing.T) {
	c := warmCompany(t, 5)
	issuer, reader := c.all[0], c.all[1]
	e, wraps := issuer.startOnly(reader)
	c.direct[reader] = e
	c.drop(c.all[4])
	s := c.issue(issuer)
	if err := reader.take(s); !errors.Is(err, ErrUnknownEpoch) {
		t.Fatal(err)
	}
	_, err := reader.OpenEpoch(wraps[0].Tag, wraps[0].Header, wraps[0].Payload)
	if err := errors.Join(err, reader.take(s)); err != nil {
		t.Fatal(err)
	}
	if got := reader.Issuers(s.ID); len(got) != 2 {
		t.Errorf("the step needs the starts of %d devices", len(got))
	}
}

func TestPairsVectors(t *testing.T) {
	var v openVectors
	loadVectors(t, "pairs.json", &v, func() { v = writePairs(t) })
	if len(v.Steps) < 12 {
		t.Fatal("vectors missing")
	}
	v.playLarge(t)
}

// cold has the reader join an epoch that the third starts.
func (v *largeWriter) cold(c *company) EpochID {
	s := c.change(c.all[2], TransportCold, len(c.in)-1)
	v.add("cold wrap before its opening", "epoch", "opening", v.mine(s.Wraps))
	v.add("opening", "epoch", "ok", bundleOf(*s.Opening))
	v.add("cold wrap again", "epoch", "ok", v.mine(s.Wraps))
	return s.ID
}

func writePairs(t *testing.T) openVectors {
	c := newCompany(t, 9)
	v, issuer := newLargeWriter(t, c), c.all[0]
	v.cold(c)
	var direct mail
	for _, n := range c.in[1:] {
		e, wraps := issuer.startOnly(n)
		if _, err := n.OpenEpoch(wraps[0].Tag, wraps[0].Header, wraps[0].Payload); err != nil {
			t.Fatal(err)
		}
		if c.direct[n] = e; n == v.own {
			direct = v.mine(wraps)
		}
	}
	overtaken := issuer.send(c.direct[v.own], "overtaken")
	c.drop(c.all[8])
	s := c.change(issuer, TransportPairs, 0)
	v.add("step before the direct conversation", "start", "unknown-epoch", *s.step)
	v.add("wrap of the direct conversation", "epoch", "ok", direct)
	v.add("pairs cut short", "start", "malformed", altered(issuer, s, func(b *startBody) { b.Pairs = b.Pairs[1:] }))
	v.add("pairs without an opening", "start", "malformed", altered(issuer, s, func(b *startBody) { b.Opening = nil }))
	v.add("pairs and a secret", "start", "malformed", altered(issuer, s, func(b *startBody) { b.Secret = make([]byte, 32) }))
	v.add("pairs with another secret", "start", "forged", altered(issuer, s, func(b *startBody) {
		b.Pairs = bytes.Clone(b.Pairs)
		for p := range slices.Chunk(b.Pairs, pairSize) {
			p[8]++
		}
	}))
	v.add("pairs sent by another member", "start", "unknown-epoch", c.all[1].sealStart(s.In, s.Step))
	v.add("step that removes one", "start", "ok", *s.step)
	v.add("message after it", "message", "ok", c.all[1].send(s.ID, "pairs"))
	v.add("direct message from before it", "message", "ok", overtaken)
	c.drop(v.own)
	s = c.change(issuer, TransportPairs, 0)
	v.add("step that removes the reader", "start", "not-for-us", *s.step)
	v.add("message after it", "message", "unknown-epoch", issuer.send(s.ID, "not for the reader"))
	return v.openVectors
}
