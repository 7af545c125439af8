package compat

import (
	"path/filepath"
	"testing"

	"outrider/field-tests/scenario"
)

// TestFounderIsRemovedAmongBoth: a network that the released version founded gets its
// sheet by one command after the update. A node of that version takes a second admin's
// word, stays when the founder is removed, and refuses the founder's node.
func TestFounderIsRemovedAmongBoth(t *testing.T) {
	t.Parallel()
	was, is := Old(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, was, was)
	carol := newSide(t, ctx, "carol", is)
	p.alice.invites(t, ctx, carol)
	must(t, carol.Up(ctx))
	carol.login(t, ctx)
	carol.knows(t, ctx, "bob")
	carol.linked(t, ctx, p.bob, true)

	sheet, password := filepath.Join(t.TempDir(), "sheet.txt"), scenario.AdminPassword+"\n"
	admin := func(s side, args ...string) {
		t.Helper()
		_, err := s.CLI(ctx, password, args...)
		must(t, err)
	}
	must(t, p.alice.Stop())
	p.alice.Bin = is
	admin(p.alice, "admin", "sheet", "--out", sheet, "--admin-password-file", "-")
	must(t, p.alice.Up(ctx))
	p.bob.linked(t, ctx, p.alice, true)
	admin(carol, "admin", "add", "--words-file", sheet, "--password-file", "-")
	must(t, scenario.Poll(ctx, "carol to hear of the founder's board", func() (bool, error) {
		var list struct{ Admins []struct{ Node string } }
		err := carol.API.Do(ctx, "GET", "/v1/network/admins", nil, &list)
		return err == nil && list.Admins[0].Node == p.alice.id, err
	}))
	admin(carol, "admin", "remove", "founder", "--words-file", sheet, "--admin-password-file", "-")

	p.bob.linked(t, ctx, p.alice, false)
	p.bob.knows(t, ctx, "carol")
	p.bob.receive(t, ctx, carol.send(t, ctx, "bob", "from the second admin"))
	carol.receive(t, ctx, p.bob.send(t, ctx, "carol", "from the released version"))
}
