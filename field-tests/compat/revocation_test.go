package compat

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"outrider/field-tests/scenario"
)

// TestRevocationAmongBoth: a network of nodes of this tree and one of the released
// version removes a node. It is out everywhere; nodes of this tree keep the links
// that they have; the released one, which makes all its links anew, gets the new
// secret with them and goes on exchanging mail.
func TestRevocationAmongBoth(t *testing.T) {
	t.Parallel()
	was, is := Old(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, is, was)
	carol, dave := newSide(t, ctx, "carol", is), newSide(t, ctx, "dave", is)
	for _, s := range []side{carol, dave} {
		p.alice.invites(t, ctx, s)
		must(t, s.Up(ctx))
	}
	carol.login(t, ctx)
	for _, s := range []side{p.bob, carol, dave} {
		p.alice.linked(t, ctx, s, true)
	}
	p.bob.linked(t, ctx, dave, true)
	before := p.alice.link(t, ctx, carol)
	_, err := p.alice.CLI(ctx, scenario.AdminPassword+"\n", "revoke", "node", dave.id, "--admin-password-file", "-")
	must(t, err)
	p.alice.linked(t, ctx, dave, false)
	carol.linked(t, ctx, dave, false)
	p.exchange(t, ctx, "after the revocation", func() {})
	carol.knows(t, ctx, "bob")
	text := carol.send(t, ctx, "bob", "under the new secret")
	p.bob.receive(t, ctx, text)
	carol.reaches(t, ctx, text, "read", func() {})
	if after := p.alice.link(t, ctx, carol); !after.Up || after.Since != before.Since {
		t.Errorf("the link of two nodes of this tree stands since %v, it stood since %v", after.Since, before.Since)
	}
	// The revocation travels apart from the secret, and release 1 does not show when it has arrived.
	p.bob.linked(t, ctx, dave, false)
	for _, s := range []side{p.alice, carol} {
		if s.link(t, ctx, dave).Up {
			t.Errorf("%s's node is linked to the one that was removed", s.user)
		}
	}
}

// link is how a node's link to another stands.
func (s side) link(t *testing.T, ctx context.Context, other side) (l scenario.Link) {
	t.Helper()
	list, err := s.API.Links(ctx)
	must(t, err)
	if i := slices.IndexFunc(list, func(l scenario.Link) bool { return l.Node == other.id }); i >= 0 {
		l = list[i]
	}
	return l
}

// linked waits until a link stands, or does not.
func (s side) linked(t *testing.T, ctx context.Context, other side, up bool) {
	t.Helper()
	must(t, scenario.Poll(ctx, fmt.Sprintf("the link between %s and %s to be up: %v", s.user, other.user, up), func() (bool, error) {
		return s.link(t, ctx, other).Up == up, nil
	}))
}
