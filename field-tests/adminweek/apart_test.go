package adminweek

import (
	"path/filepath"
	"slices"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/week/story"
	"outrider/node/api/wire"
)

// pair founds a network on alice's board, with its sheet, and has bob join.
func pair(t *testing.T, r *scenario.Rig) *week {
	w := newWeek(t, r)
	w.alice, w.bob, w.sheet = w.box("alice"), w.box("bob"), filepath.Join(w.Dir, "sheet.txt")
	_, err := w.alice.CLI(w.Step(), scenario.AdminPassword+"\n", "network", "create", "eagle", "--sheet", w.sheet, "--password-file", "-")
	w.Must(err)
	w.Must(w.alice.HostUser(w.Step(), "alice"))
	w.Start(w.alice, w.alice.Name)
	w.joins(w.bob)
	w.talks(w.alice, w.bob, "welcome")
	return w
}

// joins brings a board in by alice's link.
func (w *week) joins(b *scenario.Box) {
	w.Helper()
	inv, err := w.alice.Invite(w.Step(), b.Name, w.alice.GossipAddr(), w.bob.GossipAddr())
	w.Must(err)
	w.Must(b.Join(w.Step(), inv))
	w.Start(b, b.Name)
}

// Each makes the second network secret, the first version of a policy and a user eve.
func TestTwoAdminsApart(t *testing.T) { story.Run(t, twoAdminsApart) }

func twoAdminsApart(t *testing.T, r *scenario.Rig) {
	w := pair(t, r)
	w.Must(w.alice.Stop())
	w.appoint(w.bob, "full")
	decide := func(b *scenario.Box, forbidden string) {
		w.does(b, "user", "add", "spy of "+b.Name, "--address", b.GossipAddr())
		w.does(b, "revoke", "user", "spy of "+b.Name)
		w.does(b, "user", "add", "eve", "--address", b.GossipAddr())
		w.does(b, "config", "push", "convoy", "--member", "eve", forbidden, "off")
	}
	decide(w.bob, "--files")
	w.Must(w.bob.Stop())
	w.Start(w.alice, w.alice.Name)
	decide(w.alice, "--location")
	w.Start(w.bob, w.bob.Name)

	for _, b := range []*scenario.Box{w.alice, w.bob} {
		w.convoy(b, 1, false, false)
		w.until(b.Name+" to list two who are called eve, and to ask for a new secret", func() bool {
			eves := slices.DeleteFunc(get[wire.Roll](w, b, "/v1/network/people").People, func(p wire.Listed) bool { return p.Name != "eve" })
			return len(eves) == 2 && get[wire.Admins](w, b, "/v1/network/admins").SecretStale
		})
	}
	if got := w.advice(w.alice); !slices.Equal(got, []string{"secret-stale"}) {
		w.Errorf("doctor advises %q", got)
	}
	merged := func(b *scenario.Box) bool {
		return slices.ContainsFunc(get[wire.Status](w, b, "/v1/status").Warnings, func(x wire.Warning) bool { return x.Code == "config_merged" })
	}
	if !merged(w.alice) || !merged(w.bob) {
		w.Error("an admin is not told that the policies were merged")
	}
	w.talks(w.bob, w.alice, "under two secrets of one number")
	w.does(w.bob, "config", "push", "convoy", "--add", "bob")
	w.convoy(w.alice, 2, false, false)
	if merged(w.alice) {
		w.Error("the next version does not end the warning")
	}
	w.until("the next secret", func() bool { return !get[wire.Admins](w, w.alice, "/v1/network/admins").SecretStale })
	w.talks(w.alice, w.bob, "under the next one")
}

// The thief has revoked the very board that the sheet then makes an admin's.
func TestTheOnlyAdminIsCaptured(t *testing.T) { story.Run(t, theOnlyAdminIsCaptured) }

func theOnlyAdminIsCaptured(t *testing.T, r *scenario.Rig) {
	w := pair(t, r)
	w.carol = w.box("carol")
	w.joins(w.carol)
	w.talks(w.carol, w.bob, "before")
	w.Must(w.bob.Stop())
	w.does(w.alice, "revoke", "node", w.ids[w.bob])
	w.does(w.alice, "revoke", "user", "bob")
	w.until("carol to go by the thief", func() bool { return w.state(w.carol, "bob") == "" })
	w.Must(w.alice.Stop())

	w.Must(w.carol.Stop())
	w.Start(w.bob, w.bob.Name)
	w.appoint(w.bob, "full")
	w.does(w.bob, "admin", "remove", "founder", "--words-file", w.sheet)
	w.Start(w.carol, w.carol.Name)
	w.admins(w.carol, "bob full")
	w.talks(w.bob, w.carol, "back")
	w.talks(w.carol, w.bob, "welcome back")

	// A forgotten password: the same board gets another key.
	_, err := w.bob.CLI(w.Step(), scenario.AdminPassword+"\n", "admin", "add", "--replace", "--words-file", w.sheet, "--password-file", "-")
	w.Must(err)
	for _, a := range get[wire.Admins](w, w.bob, "/v1/network/admins").Admins {
		if !a.Removed && !a.Here {
			w.does(w.bob, "admin", "remove", a.ID, "--words-file", w.sheet)
		}
	}
	w.admins(w.carol, "bob full")
	w.talks(w.carol, w.bob, "under the third admin")
}
