package envelope

import (
	"bytes"
	"encoding/json"
	"errors"
	"slices"
	"testing"

	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
)

// large.json is as open.json. A step of kind "start" is a message of TypeStart: its class
// is that of the epoch in it, and it is used up only if that is ok.

func (v openVectors) largeReader(t *testing.T) *node {
	n := v.reader(t)
	n.self.Group = func(identity.Conversation, identity.UserID, []identity.UserID) error { return nil }
	n.restart()
	return n
}

func (n *node) largeStep(t *testing.T, s openStep) (openStep, error) {
	if s.Kind != "start" {
		return n.step(t, s)
	}
	s.Epoch = nil
	o, err := n.Open(identity.Tag(s.Tag), s.Header, s.Payload)
	if err != nil {
		return s, err
	}
	info, err := n.OpenStart(o)
	if err != nil {
		n.Refuse(o)
		return s, err
	}
	s.Epoch = info.ID[:]
	return s, errors.Join(n.Accept(o), n.Commit())
}

func TestLargeVectors(t *testing.T) {
	var v openVectors
	loadVectors(t, "large.json", &v, func() { v = writeLarge(t) })
	if len(v.Steps) < 20 {
		t.Fatal("vectors missing")
	}
	v.playLarge(t)
}

// playLarge returns the reader after all steps.
func (v openVectors) playLarge(t *testing.T) *node {
	n := v.largeReader(t)
	for _, s := range v.Steps {
		got, err := n.largeStep(t, s)
		if !checkClass(t, s.Name, s.Class, err) {
			continue
		}
		a, _ := json.Marshal(got)
		if b, _ := json.Marshal(s); !bytes.Equal(a, b) {
			t.Errorf("%s:\n got %s\nwant %s", s.Name, a, b)
		}
	}
	return n
}

// A largeWriter writes what own reads, the fourth of a company. It knows the first three.
type largeWriter struct {
	openVectors
	t         *testing.T
	own, copy *node // copy has only what the vectors give
}

func newLargeWriter(t *testing.T, c *company) *largeWriter {
	own := c.all[3]
	v := &largeWriter{t: t, own: own}
	seed := own.self.Key.Seed()
	v.Network, v.TagKey, v.User, v.Seed = c.network[:], c.tagKey[:], own.self.User[:], seed[:]
	p := own.recipient().Prekey
	for s, err := range own.Keyring.prekeys.Seeds(p.Number) {
		if public, _ := prekey.Public(s); err != nil || !bytes.Equal(public, p.Public) {
			t.Fatal(err)
		}
		v.Prekeys = slices.Grow(v.Prekeys, 1)[:1]
		v.Prekeys[0].Number, v.Prekeys[0].Seed = p.Number, bytes.Clone(s[:])
	}
	v.Devices = slices.Grow(v.Devices, 3)[:3]
	for i, n := range c.all[:3] {
		public := n.self.Key.Public()
		v.Devices[i].User, v.Devices[i].Key = n.self.User[:], public[:]
	}
	v.copy = v.largeReader(t)
	return v
}

func (v *largeWriter) add(name, kind, class string, m mail) {
	s, err := v.copy.largeStep(v.t, openStep{Name: name, Kind: kind, Tag: bytes.Clone(m.tag[:]), Header: m.header, Payload: m.payload, Class: class})
	checkClass(v.t, name, class, err)
	v.Steps = append(v.Steps, s)
}

func bundleOf(w Wrap) mail { return mail{tag: w.Tag, header: w.Header, payload: w.Payload} }

func (v *largeWriter) mine(wraps []Wrap) mail {
	return bundleOf(wraps[slices.IndexFunc(wraps, func(w Wrap) bool { return w.Device == v.own.self.Device })])
}

func altered(by *node, s sent, change func(*startBody)) mail {
	body, _ := parseStartBody(s.Step)
	change(&body)
	raw, _ := identity.Marshal(body)
	return by.sealStart(s.In, raw)
}

func writeLarge(t *testing.T) openVectors {
	c := newCompany(t, 12)
	dealer, holder, member, late, own := c.all[0], c.all[1], c.all[2], c.all[11], c.all[3]
	v := newLargeWriter(t, c)
	add, mine := v.add, v.mine

	c.drop(late)
	s := c.change(dealer, TransportCold, 10)
	opening := bundleOf(*s.Opening)
	add("opening before its secret", "epoch", "not-for-us", opening)
	add("cold wrap before its opening", "epoch", "opening", mine(s.Wraps))
	add("opening with a flipped bit", "epoch", "forged", mail{tag: opening.tag, header: opening.header, payload: flip(opening.payload, 40)})
	add("opening; it has no purge key", "epoch", "ok", opening)
	add("cold wrap again, with the share", "epoch", "ok", mine(s.Wraps))
	add("message of a member", "message", "ok", member.send(s.ID, "cold"))

	c.in = append(c.in, late)
	s = c.change(member, TransportParent, 1)
	add("step with another secret", "start", "forged", altered(member, s, func(b *startBody) { b.Secret[0]++ }))
	add("step with a short secret", "start", "malformed", altered(member, s, func(b *startBody) { b.Secret = b.Secret[1:] }))
	add("step that adds one", "start", "ok", *s.step)
	add("message after it", "message", "ok", holder.send(s.ID, "parent"))

	c.drop(c.all[4], c.all[7])
	s = c.change(holder, TransportSubtree, 1)
	add("seals for another epoch", "start", "forged", altered(holder, s, func(b *startBody) { b.Epoch[0]++ }))
	add("seals cut short", "start", "malformed", altered(holder, s, func(b *startBody) { b.Seals = b.Seals[1:] }))
	add("step that removes two", "start", "ok", *s.step)
	add("message after it", "message", "ok", dealer.send(s.ID, "subtree"))

	c.drop(own)
	s = c.change(dealer, TransportSubtree, 1)
	add("step that removes the reader", "start", "not-for-us", *s.step)
	add("message after it", "message", "unknown-epoch", dealer.send(s.ID, "not for the reader"))

	c.in = append(c.in, own)
	c.drop(holder)
	for _, n := range c.in[1:] {
		e, wraps := dealer.startOnly(n)
		if _, err := n.OpenEpoch(wraps[0].Tag, wraps[0].Header, wraps[0].Payload); err != nil {
			t.Fatal(err)
		}
		if c.direct[n] = e; n == own {
			add("wrap of a direct conversation", "epoch", "ok", mine(wraps))
		}
	}
	s = c.change(dealer, TransportPairs, 0)
	add("warm start before its opening", "start", "opening", s.warm[own.self.Device])
	add("its opening", "epoch", "ok", bundleOf(*s.Opening))
	add("warm start again", "start", "ok", s.warm[own.self.Device])
	add("message after it", "message", "ok", member.send(s.ID, "warm"))
	return v.openVectors
}
