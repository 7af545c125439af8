// Package rooms tests groups and rooms between real nodes: on the command line, in the web
// app, and as recorded in the archive.
package rooms

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/offline/compliance"
)

func TestMain(m *testing.M) { rig.Main(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A unit is alice, bob and carol on three nodes in a row, logged in by the command.
type unit struct {
	*scenario.Trio
	t   *testing.T
	ctx context.Context
}

func newUnit(t *testing.T) unit {
	t.Helper()
	trio, all := rig.Trio(t)
	return unit{trio, t, all[0].Ctx}
}

func (u unit) login(b *scenario.Box, name string) {
	u.t.Helper()
	must(u.t, scenario.Poll(u.ctx, name+" to log in", func() (bool, error) {
		_, err := b.CLI(u.ctx, scenario.UserPassword+"\n", "login", name, "--password-file", "-")
		return err == nil, err
	}))
}

func (u unit) run(b *scenario.Box, args ...string) string {
	u.t.Helper()
	out, err := b.CLI(u.ctx, "", args...)
	must(u.t, err)
	return out
}

// admin runs a command that needs the admin's key.
func (u unit) admin(args ...string) string {
	u.t.Helper()
	out, err := u.Alpha.CLI(u.ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
	must(u.t, err)
	return out
}

func linkIn(t *testing.T, out string) string {
	t.Helper()
	link := regexp.MustCompile(`outrider://r/#\w+`).FindString(out)
	if link == "" {
		t.Fatalf("no link in %s", out)
	}
	return link
}

// until repeats a command until it prints something.
func (u unit) until(b *scenario.Box, want string, args ...string) (out string) {
	u.t.Helper()
	err := scenario.Poll(u.ctx, want+" at "+b.Name, func() (_ bool, err error) {
		out, err = b.CLI(u.ctx, "", args...)
		return strings.Contains(out, want), err
	})
	if err != nil {
		u.t.Fatalf("%v\n%s", err, out)
	}
	return out
}

func (u unit) refused(b *scenario.Box, want string, args ...string) {
	u.t.Helper()
	if _, err := b.CLI(u.ctx, "", args...); err == nil || !strings.Contains(err.Error(), want) {
		u.t.Errorf("%v: %v, want %q", args, err, want)
	}
}

func TestGroupByCommand(t *testing.T) {
	t.Parallel()
	u := newUnit(t)
	alice, bob, carol := u.Alpha, u.Bravo, u.Charlie
	t.Log(u.run(alice, "group", "create", "Convoy", "bob", "carol"))
	u.run(alice, "send", "group:Convoy", "we leave at six")
	u.until(carol, "alice > room:Convoy  we leave at six", "inbox", "list", "group:convoy", "--read")
	u.until(alice, "delivered to 2 of 2, read by 1", "inbox", "list", "group:Convoy")

	u.run(bob, "send", "carol", "between us")
	u.until(carol, "between us", "inbox", "list", "bob")
	if out := u.run(carol, "--json", "inbox", "list"); strings.Contains(out, "Convoy") || !strings.Contains(out, "between us") {
		t.Errorf("a script that knows no rooms is shown %s", out)
	}
	u.until(carol, `"kind":"room"`, "--json", "--rooms", "inbox", "list")

	// Carol is removed while she is cut off, and Bob's node loses its power.
	u.run(bob, "link", "down", u.CharlieID)
	u.run(alice, "group", "remove", "Convoy", "carol")
	u.run(alice, "send", "group:Convoy", "the other road")
	u.until(bob, "the other road", "inbox", "list", "group:Convoy")
	bob.Kill()
	must(t, bob.Up(u.ctx))
	u.login(bob, "bob")
	t.Log(u.until(bob, "alice removed carol", "group", "show", "Convoy"))
	u.run(bob, "send", "group:Convoy", "understood")
	u.until(bob, "understood  [delivered to 1 of 1", "inbox", "list", "group:Convoy")
	u.until(bob, "of carol: known to 2 of 2", "group", "show", "Convoy")
	u.run(bob, "link", "up", u.CharlieID)
	u.until(carol, "are no longer a member", "group", "show", "Convoy")
	u.refused(carol, "exit status 5: outrider: you have left it or were removed", "send", "group:Convoy", "hello?")

	u.run(bob, "group", "add", "Convoy", "carol")
	u.run(bob, "send", "group:Convoy", "welcome back")
	if out := u.until(carol, "welcome back", "inbox", "list", "group:Convoy"); strings.Count(out, "\n") != 2 {
		t.Errorf("Carol has more than she was there for:\n%s", out)
	}
	u.refused(alice, "exit status 6: outrider: person 2 of 2: nobody known here has that name", "group", "add", "Convoy", "bob", "nobody")
	u.run(alice, "room", "create", "convoy", "--ttl", "1h")
	u.refused(alice, "exit status 7: outrider: 2 groups and rooms have that title", "send", "room:CONVOY", "which?")

	u.byPolicy()
	u.byLink()
}

func (u unit) byPolicy() {
	alice, bob, carol := u.Alpha, u.Bravo, u.Charlie
	u.t.Log(u.admin("config", "push", "medics", "--member", "bob,carol", "--room", "Aid, forward", "--network-room", "All", "--read-receipts", "off"))
	u.until(carol, "read receipts are off in group medics", "config", "list")
	u.t.Log(u.until(carol, "for the security group medics", "room", "show", "Aid, forward"))
	u.run(carol, "send", "room:Aid, forward", "stretcher")
	u.run(carol, "send", "room:All", "to everybody")
	u.until(bob, "stretcher", "inbox", "list", "room:Aid, forward")
	u.until(alice, "to everybody", "inbox", "list", "room:All")
	u.refused(alice, "no group or room of that title", "room", "show", "Aid, forward")
	u.refused(bob, "a policy says who is in this room", "room", "add", "Aid, forward", "alice")
	u.refused(alice, "no security group of that name", "room", "create", "Ward", "--security-group", "nobody")
	if out := u.run(alice, "room", "create", "Ward", "--security-group", "medics"); !strings.Contains(out, "bob") || !strings.Contains(out, "carol") {
		u.t.Errorf("the room of the medics:\n%s", out)
	}
	u.admin("config", "push", "medics", "--member", "alice,carol")
	u.until(bob, "are no longer a member", "room", "show", "Aid, forward")
	u.until(alice, "carol", "room", "show", "Aid, forward")
	u.admin("config", "expire", "medics")
	u.until(carol, "frozen", "room", "show", "All")
	u.refused(carol, "it is frozen", "send", "room:All", "hello?")
}

func (u unit) byLink() {
	alice, bob, carol := u.Alpha, u.Bravo, u.Charlie
	u.run(bob, "room", "create", "Post", "alice")
	u.until(alice, "Post", "room", "list")
	code := filepath.Join(u.t.TempDir(), "post.png")
	revoked := linkIn(u.t, u.run(alice, "room", "link", "Post"))
	u.run(alice, "room", "revoke", "Post")
	u.t.Log(u.run(alice, "room", "link", "Post", "--ttl", "1h", "--qr-file", code))
	u.run(carol, "room", "join", revoked)
	u.until(carol, "link ended", "room", "list")
	u.t.Log(u.run(carol, "room", "join", code))
	u.t.Log(u.until(bob, "carol, by a link of alice", "room", "show", "Post"))
	u.run(bob, "room", "approve", "Post", "carol")
	u.until(carol, "bob added carol", "room", "show", "Post")

	petition := linkIn(u.t, u.run(carol, "room", "petition", "Post", "carol"))
	u.refused(bob, "admin", "room", "sign", petition, "--dry-run")
	u.refused(carol, "for an admin to sign", "room", "accept", petition)
	answer := u.admin("room", "sign", petition)
	u.t.Log(answer)
	u.run(carol, "room", "accept", linkIn(u.t, answer))
	u.until(bob, "an admin of the network gave carol the role owner", "room", "show", "Post")
	u.refused(bob, "only its owner deletes it", "room", "delete", "Post")
	u.run(carol, "room", "delete", "Post")
	u.t.Log(u.until(alice, "carol deleted it", "room", "show", "Post"), u.run(alice, "room", "list"))
}

// The members of a room at each moment follow from the archive's records alone.
func TestRoomInTheArchive(t *testing.T) {
	t.Parallel()
	u := newUnit(t)
	alice, keeper, carol := u.Alpha, u.Bravo, u.Charlie
	_, err := alice.CLI(u.ctx, scenario.AdminPassword+"\n", "config", "push", "default", "--compliance", "bob", "--admin-password-file", "-")
	must(t, err)
	for _, b := range []*scenario.Box{alice, keeper, carol} {
		_, err := b.API.Login(u.ctx, u.People[slices.Index([]*scenario.Box{alice, keeper, carol}, b)], scenario.UserPassword)
		must(t, err)
		must(t, scenario.Poll(u.ctx, "the archive to be known at "+b.Name, func() (bool, error) {
			var v struct{ Readers []any }
			err := b.API.Do(u.ctx, "GET", "/v1/archive", nil, &v)
			return len(v.Readers) == 1, err
		}))
	}
	out := t.TempDir()
	// archived waits for the next records, and returns them.
	seen, room := 0, 0 // records so far, and the first of the room at hand
	archived := func(want ...compliance.MsgType) (all []*compliance.Record) {
		t.Helper()
		must(t, scenario.Poll(u.ctx, "the records", func() (bool, error) {
			if _, err := keeper.CLI(u.ctx, scenario.UserPassword+"\n", "compliance", "run", "bob", "--out", out, "--password-file", "-", "--once"); err != nil {
				return false, err
			}
			text, _ := os.ReadFile(filepath.Join(out, "receivedMessages.log")) // none before the first record
			all = nil
			for line := range strings.Lines(string(text)) {
				r, err := compliance.Parse([]byte(strings.TrimSpace(line)))
				if err != nil {
					return false, err
				}
				all = append(all, r)
			}
			return len(all) >= seen+len(want), nil
		}))
		slices.SortStableFunc(all[seen:], func(a, b *compliance.Record) int { return int(b.MsgType) - int(a.MsgType) }) // bundles overtake each other
		for i, r := range all[seen:] {
			if i >= len(want) || r.MsgType != want[i] || r.VGroupID != all[room].VGroupID {
				t.Fatalf("record %d is %+v, want %v", seen+i, r, want)
			}
		}
		all, seen = all[seen:], len(all)
		return all
	}
	u.run(alice, "room", "create", "Orders", "carol", "--burn", "10m")
	if c := archived(compliance.TypeCreateRoom)[0].Control; *c.Title != "Orders" || *c.BOR != 600 || strings.Join(c.Members, " ") != "alice carol" || strings.Join(c.Masters, " ") != "alice" {
		t.Errorf("4001: %+v", c)
	}
	u.until(carol, "Orders", "room", "list")
	u.refused(carol, "only moderators change a room", "room", "set", "Orders", "--title", "Mine")
	u.run(carol, "send", "room:Orders", "for the record")
	if r := archived(compliance.TypeText)[0]; r.Sender != "carol" || r.Message != "for the record" {
		t.Errorf("1000: %+v", r)
	}
	u.run(alice, "room", "set", "Orders", "--title", "Orders 2")
	if c := archived(compliance.TypeRoomSettings)[0].Control; *c.Title != "Orders 2" || *c.ChangeMask != compliance.ChangeTitle {
		t.Errorf("4004: %+v", c)
	}
	u.run(carol, "room", "leave", strings.Fields(u.until(carol, "Orders 2", "room", "show", "Orders 2"))[4])
	if r := archived(compliance.TypeLeaveRoom)[0]; r.Sender != "carol" {
		t.Errorf("4003: %+v", r)
	}
	u.until(alice, "carol left", "room", "show", "Orders 2")
	u.run(alice, "room", "add", "Orders 2", "carol")
	if c := archived(compliance.TypeMembers)[0].Control; strings.Join(c.AddedUsers, " ") != "carol" || c.DeletedUsers != nil {
		t.Errorf("4002: %+v", c)
	}
	u.run(alice, "room", "remove", "Orders 2", "carol")
	if c := archived(compliance.TypeMembers)[0].Control; strings.Join(c.DeletedUsers, " ") != "carol" || c.AddedUsers != nil {
		t.Errorf("4002: %+v", c)
	}
	u.run(alice, "room", "delete", "Orders 2")
	if r := archived(compliance.TypeDeleteRoom)[0]; r.Sender != "alice" || r.Control != nil {
		t.Errorf("4005: %+v", r)
	}

	u.admin("config", "push", "default", "--network-room", "All")
	for _, b := range []*scenario.Box{keeper, carol} {
		u.until(b, "All, for everybody", "config", "list")
	}
	u.run(carol, "send", "room:All", "by policy")
	room = seen
	if r := archived(compliance.TypeCreateRoom, compliance.TypeText)[0]; r.Sender != "(policy)" || strings.Join(r.Control.Members, " ") != "alice carol" {
		t.Errorf("4001 of a default room: %+v", r)
	}
	u.run(keeper, "compliance", "verify", out)
}
