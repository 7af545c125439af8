package compat

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

func (s side) administers(t *testing.T, ctx context.Context, args ...string) string {
	t.Helper()
	out, err := s.CLI(ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
	must(t, err)
	return out
}

// operates waits until the node's user has, or lacks, the screen This node.
func (s side) operates(t *testing.T, ctx context.Context, want bool) {
	t.Helper()
	must(t, scenario.Poll(ctx, "a change of "+s.user+"'s right to operate", func() (bool, error) {
		err := s.API.Do(ctx, "GET", "/v1/this-node", nil, new(any))
		return want && err == nil || !want && err != nil && strings.Contains(err.Error(), "policy"), err
	}))
}

// Every release joins by an invitation that grants operation, carries the list of operators to a
// node that has no other contact, and takes it for no security group.
func TestReleasesCarryTheListOfOperators(t *testing.T) {
	withEachRelease(t, func(t *testing.T, was, is string) {
		ctx, cancel := withLimit(t)
		defer cancel()
		p := newPair(t, ctx, is, was)
		carol := newSide(t, ctx, "carol", is)
		p.alice.invites(t, ctx, carol)
		must(t, carol.Up(ctx))
		carol.login(t, ctx)
		carol.linked(t, ctx, p.bob, true)
		carol.operates(t, ctx, true)
		must(t, carol.Stop())

		p.alice.administers(t, ctx, "node", "operator", "remove", "carol")
		p.alice.administers(t, ctx, "policy", "set", "default", "--keep-days", "9")
		p.exchange(t, ctx, "beside the list", func() {})
		var got wire.Policy
		must(t, scenario.Poll(ctx, "the policy at the old node", func() (bool, error) {
			err := p.bob.API.Do(ctx, "GET", "/v1/policy", nil, &got)
			return len(got.Configs) > 0, err
		}))
		must(t, p.alice.Stop())

		must(t, carol.Up(ctx))
		carol.login(t, ctx)
		carol.operates(t, ctx, false)
		list, err := p.bob.CLI(ctx, "", "config", "list")
		must(t, err)
		if strings.Contains(list, "operators") || strings.Contains(p.bob.Tail(), "cannot read") {
			t.Errorf("the old node lists %s and logs %s, want nothing about operators", list, p.bob.Tail())
		}
	})
}

// A network of release 4 keeps its group of operators after the update, until the admin converts it.
func TestOperatorsOfRelease4AreConverted(t *testing.T) {
	t.Parallel()
	was, is := release4.program(t), scenario.Shipped(t)
	ctx, cancel := withLimit(t)
	defer cancel()
	p := newPair(t, ctx, was, was)
	update := func(s side) {
		t.Helper()
		must(t, s.Stop())
		s.Bin = is
		must(t, s.Up(ctx))
		s.login(t, ctx)
	}
	p.alice.administers(t, ctx, "policy", "set", "node-operators", "--new", "--member", "alice,bob", "--may-operate", "on")
	p.bob.operates(t, ctx, true)
	update(p.alice)
	p.alice.operates(t, ctx, true)

	p.alice.administers(t, ctx, "node", "operator", "convert")
	p.bob.operates(t, ctx, false)
	p.alice.operates(t, ctx, true)
	p.exchange(t, ctx, "after the conversion", func() {})
	update(p.bob)
	p.bob.operates(t, ctx, true)
}

// An admin's invitations and decisions about operators outlast the admin's removal, unless it leaves them out.
func TestOperatorsAfterTheirAdminIsRemoved(t *testing.T) {
	t.Parallel()
	for name, kept := range map[string]bool{"kept": true, "left out": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			is := scenario.Shipped(t)
			ctx, cancel := withLimit(t)
			defer cancel()
			p := newPair(t, ctx, is, is)
			p.alice.administers(t, ctx, "node", "operator", "remove", "bob")
			p.bob.operates(t, ctx, false)
			sheet := filepath.Join(t.TempDir(), "sheet.txt")
			p.alice.administers(t, ctx, "admin", "sheet", "--out", sheet)
			_, err := p.bob.CLI(ctx, scenario.AdminPassword+"\n", "admin", "add", "--words-file", sheet, "--password-file", "-")
			must(t, err)

			removal := []string{"admin", "remove", "founder", "--words-file", sheet}
			if !kept {
				removal = append(removal, "--without", "operators")
			}
			p.bob.administers(t, ctx, removal...)
			must(t, p.bob.Stop())
			must(t, p.bob.Up(ctx))
			p.bob.login(t, ctx)
			p.bob.operates(t, ctx, !kept)
			p.bob.administers(t, ctx, "node", "operator", "reset", "bob")
			p.bob.operates(t, ctx, true)
		})
	}
}
