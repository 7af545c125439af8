package adminweek

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/offline/deeplink"
)

func monday(w *week) {
	w.alice, w.bob, w.carol, w.dave = w.box("alice"), w.box("bob"), w.box("carol"), w.box("dave")
	w.Must(w.alice.CreateNetwork(w.Step(), "eagle"))
	w.Must(w.alice.HostUser(w.Step(), "alice"))
	w.Start(w.alice, w.alice.Name)
	for _, b := range []*scenario.Box{w.bob, w.carol, w.dave} {
		w.joins(b)
	}
	w.Await("doctor's advice to a sole admin", func() (bool, error) { // her node is listed as an admin's once it has issued certificates
		got := w.advice(w.alice)
		return slices.Equal(got, []string{"no-sheet", "one-admin"}), fmt.Errorf("it advises %q", got)
	})

	w.sheet = filepath.Join(w.Dir, "sheet.txt")
	w.refused(w.alice, "not that of this network", "admin", "sheet", "--words-file", w.file("other.txt", deeplink.SheetFrom([32]byte{1})))
	w.does(w.alice, "admin", "sheet", "--out", w.sheet)
	w.refused(w.alice, "only on the network's recovery sheet", "admin", "sheet")
	w.appoint(w.bob, "full")
	w.admins(w.alice, "founder full", "bob full")
	if got := w.advice(w.alice); len(got) > 0 {
		w.Errorf("doctor still advises %q", got)
	}
	w.refused(w.alice, "needs the network's recovery phrase", "revoke", "node", w.ids[w.bob])

	w.does(w.alice, "config", "push", "convoy", "--member", "carol,dave", "--files", "off")
	w.does(w.alice, "user", "add", "spy", "--address", w.bob.GossipAddr())
	w.until("bob to hear of spy", func() bool { return w.state(w.bob, "spy") != "" })
	w.does(w.alice, "revoke", "user", "spy")
	w.until("bob to hear that spy is revoked", func() bool { return w.state(w.bob, "spy") == "" })
	w.convoy(w.bob, 1, false, true)
	w.convoy(w.dave, 1, false, true)
	w.talks(w.carol, w.dave, "Monday")
}

// The board is taken with its password. Dave's board is near it and far from the others,
// and takes in all that the thief decides before it hears of the removal.
func tuesday(w *week) {
	w.Must(w.bob.Stop())
	w.Must(w.carol.Stop())
	w.does(w.alice, "user", "add", "mallory", "--address", w.alice.GossipAddr())
	w.does(w.alice, "config", "push", "convoy", "--files", "on", "--location", "off")
	w.does(w.alice, "revoke", "user", "carol")
	w.convoy(w.dave, 2, true, false)
	w.until("dave to go by the thief", func() bool { return w.state(w.dave, "mallory") != "" && w.state(w.dave, "carol") == "" })
	w.Must(w.dave.Stop())
	w.Must(w.alice.Stop())

	w.Start(w.bob, w.bob.Name)
	w.Start(w.carol, w.carol.Name)
	out := w.does(w.bob, "admin", "remove", "founder", "--words-file", w.sheet)
	for _, want := range []string{"kept users: alice, bob, carol, dave", "kept groups: convoy", "kept revocations: spy"} {
		if !strings.Contains(out, want) {
			w.Errorf("admin remove does not say %q:\n%s", want, out)
		}
	}
	w.does(w.bob, "revoke", "user", "alice")
	w.admins(w.carol, "bob full")
	w.send(w.carol, w.dave, "Tuesday")

	w.Start(w.dave, w.dave.Name)
	w.admins(w.dave, "bob full")
	w.has(w.dave, "Tuesday")
	w.convoy(w.dave, 1, false, true)
	if w.state(w.dave, "mallory") != "" || w.state(w.dave, "spy") != "" {
		w.Error("dave lists the thief's user, or one who was revoked")
	}

	w.Must(w.alice.Up(w.Step()))
	w.does(w.alice, "config", "push", "convoy", "--files", "on")
	w.talks(w.dave, w.bob, "the thief is back")
	for _, b := range []*scenario.Box{w.bob, w.carol, w.dave} {
		w.convoy(b, 1, false, true)
		links, err := b.API.Links(w.Step())
		if w.Must(err); slices.ContainsFunc(links, func(l scenario.Link) bool { return l.Up && l.Node == w.ids[w.alice] }) {
			w.Errorf("%s is linked to the captured board", b.Name)
		}
	}
	w.Must(w.alice.Stop())
}

func wednesday(w *week) {
	w.does(w.bob, "config", "push", "convoy", "--add", "bob")
	w.convoy(w.dave, 2, false, true)
	w.does(w.bob, "config", "push", "convoy", "--location", "off") // files on was meant
	w.convoy(w.dave, 3, false, false)
	if _, err := w.dave.API.SendLocation(w.Step(), "carol", 46.9, 7.4, ""); err == nil {
		w.Error("the policy does not hold")
	}
	w.does(w.bob, "config", "back", "convoy")
	w.convoy(w.dave, 4, false, true)
	_, err := w.dave.API.SendLocation(w.Step(), "carol", 46.9, 7.4, "")
	w.Must(err)
}

// Carol may invite and no more. Four newcomers get a sheet each and 26 one link; two
// of those come today.
func thursday(w *week) {
	w.appoint(w.carol, "invite")
	w.admins(w.dave, "bob full", "carol invite")
	w.refused(w.carol, `the role "invite"`, "config", "push", "convoy", "--files", "on")
	w.refused(w.carol, `the role "invite"`, "revoke", "user", "dave")

	w.does(w.bob, "user", "invite", w.file("names.csv", "Name,Groups\nErin,convoy\nFinn,convoy\nGita,\nHugo,\n"), "--out", filepath.Join(w.Dir, "sheets.html"), "--address", w.bob.GossipAddr())
	var team wire.TeamLink
	w.Must(json.Unmarshal([]byte(w.does(w.carol, "--json", "user", "team", "scout", "--uses", "26", "--address", w.carol.GossipAddr())), &team))
	mail := w.file("team.txt", fmt.Sprintf("%s\n\npassword %s\n", team.Link, team.Password))
	var scouts []*scenario.Box
	for _, name := range []string{"scout-1", "scout-26"} {
		b := w.box(name)
		join := func(as string) error {
			_, err := b.CLI(w.Step(), scenario.UserPassword+"\n", "join", "--file", mail, "--as", as, "--user-password-file", "-")
			return err
		}
		if name == "scout-26" && join("scout-27") == nil {
			w.Fatal("the link has more uses than were asked for")
		}
		w.Must(join(name))
		w.Start(b, b.Name)
		scouts = append(scouts, b)
	}
	w.talks(scouts[0], scouts[1], "Thursday")
	w.until("dave to list 5 who have joined and 28 who have not", func() bool {
		count := map[string]int{}
		for _, p := range get[wire.Roll](w, w.dave, "/v1/network/people").People {
			count[p.State]++
		}
		return count[wire.ListedJoined] == 5 && count[wire.ListedInvited] == 28
	})
	w.does(w.bob, "revoke", "user", "scout-1")
	w.talks(scouts[1], w.dave, "each has a ticket of their own")
	for _, b := range scouts {
		w.Must(b.Stop())
	}
}
