package config

import (
	"encoding/json"
	"fmt"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/field-tests/week/story"
	"outrider/node/api/wire"
)

// admin runs a verb on Alpha with the admin password.
func (u *unit) admin(args ...string) (string, error) {
	return u.alpha.CLI(u.ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
}

func (u *unit) wantChanges(got wire.IssuedConfig, want ...string) {
	u.t.Helper()
	if !slices.Equal(got.Changes, want) {
		u.t.Errorf("version %d changes %q, want %q", got.Sequence, got.Changes, want)
	}
}

func (u *unit) bobMaySendFiles(want bool, sequence uint64) {
	u.t.Helper()
	u.Await(fmt.Sprintf("bob's files to be %v by version %d", want, sequence), func() (bool, error) {
		p := u.policyAt(u.bravo)
		return p.Switches.Files.Allowed == want && (want || p.Configs[0].Sequence == sequence), nil
	})
}

func TestPolicyIsChangedAndBroughtBack(t *testing.T) { story.Run(t, policyIsChangedAndBroughtBack) }

func policyIsChangedAndBroughtBack(t *testing.T, r *scenario.Rig) {
	u := newUnit(t, r)
	u.wantChanges(u.issue("push", "convoy", "--add", "alice", "--files", "off"),
		"group convoy is new", "into group convoy: alice", "may no longer send or open files (group convoy): alice")
	for _, args := range [][]string{{"--dry-run"}, nil} {
		got := u.issue(append([]string{"push", "convoy", "--add", "BOB"}, args...)...)
		u.wantChanges(got, "into group convoy: bob", "may no longer send or open files (group convoy): bob")
		if got.Sequence != 2 || len(got.Members) != 2 {
			t.Fatalf("with %v: %+v", args, got)
		}
	}
	u.bobMaySendFiles(false, 2)
	u.wantChanges(u.issue("back", "convoy"), "out of group convoy: bob", "may send or open files again: bob")
	u.bobMaySendFiles(true, 3)
	u.wantChanges(u.issue("expire", "convoy"), "out of group convoy: alice", "may send or open files again: alice")
	u.issue("back", "convoy", "2")
	u.bobMaySendFiles(false, 5)
	u.wantChanges(u.issue("push", "convoy", "--remove", "alice"), "out of group convoy: alice", "may send or open files again: alice")
	if slip := u.issue("push", "convyo", "--files", "on", "--dry-run"); !slip.New || slip.Like != "convoy" {
		t.Errorf("a slip: %+v", slip)
	}
	for want, args := range map[string][]string{
		"not a member of group convoy": {"push", "convoy", "--remove", "alice"},
		"it has 1, 2, 3, 5, 6":         {"back", "convoy", "4"},
		"no version of group":          {"back", "convyo"},
		"added and removed":            {"push", "convoy", "--add", "bob", "--remove", "bob"},
		"all who are in no other":      {"push", "default", "--add", "bob"},
	} {
		if _, err := u.admin(append([]string{"config"}, args...)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v, want %q", args, err, want)
		}
	}
}

// roll is what user invited says, by name.
func (u *unit) roll() map[string]string {
	u.t.Helper()
	text, err := u.alpha.CLI(u.ctx, "", "--json", "user", "invited")
	u.Must(err)
	var all wire.Roll
	u.Must(json.Unmarshal([]byte(text), &all))
	out := map[string]string{}
	for _, p := range all.People {
		out[p.Name] += fmt.Sprint(p.State, " ", p.Guest, " ", p.Groups)
	}
	return out
}

func TestA11PeopleFromAList(t *testing.T) { story.Run(t, peopleFromAList) }

func peopleFromAList(t *testing.T, r *scenario.Rig) {
	u := newUnit(t, r)
	ctx := u.ctx
	list, sheets := filepath.Join(u.Dir, "names.csv"), filepath.Join(u.Dir, "sheets.html")
	invite := func(text string) error {
		u.Must(os.WriteFile(list, []byte(text), 0o600))
		_, err := u.admin("user", "invite", list, "--out", sheets, "--address", u.alpha.GossipAddr())
		return err
	}
	const names = "Name;Gruppe;Rolle\r\nBob;Convoy;\r\nJörg O'Neil;convoy, medics;\r\n"
	if err := invite(names + "a/b;;\r\n"); err == nil || !strings.Contains(err.Error(), "line 4") || len(u.roll()) != 2 {
		t.Fatalf("a list with a mistake: %v; the network has %v", err, u.roll())
	}
	u.Must(os.WriteFile(list, []byte("Name;Zug;Gast;Tel\nHaas, Anna;Sanit\xe4ter;ja;5\nSumme;1\n"), 0o600))
	preview, err := u.admin("--json", "user", "invite", list, "--dry-run")
	for _, want := range []string{`"Anna Haas"`, `["sanitater"]`, `"guest":true`, `"heading":"Tel","use":"ignored"`, "skipped as a total"} {
		if !strings.Contains(preview, want) {
			t.Errorf("the preview lacks %s: %s, %v", want, preview, err)
		}
	}
	u.Must(invite(names))
	u.Must(u.alpha.Stop()) // the second run needs no node, and leaves the first one's people alone
	u.Must(invite(names + "dora;medics;Gast\r\n"))
	want := map[string]string{"alice": "joined false []", "bob": "joined false [convoy]", "Jörg O'Neil": "invited false [convoy medics]", "dora": "invited true [medics]"}
	if got := u.roll(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Fatalf("%v, want %v", got, want)
	}
	u.Must(u.alpha.Up(ctx))

	raw, err := os.ReadFile(sheets)
	u.Must(err)
	pages := regexp.MustCompile(`(?s)class="link">(.*?)<.*?</section>.*?class="words">(.*?)<`).FindAllStringSubmatch(string(raw), -1)
	if len(pages) != 2 {
		t.Fatalf("%d sheets for two people", len(pages))
	}
	third, _ := u.Node("third", "127.0.0.3")
	u.Must(third.Join(ctx, scenario.Invitation{Link: html.UnescapeString(pages[0][1]), Password: pages[0][2]}))
	u.Start(third, "Jörg O'Neil")
	u.Await("the newcomer to be known, and to know his groups", func() (bool, error) {
		return u.roll()["Jörg O'Neil"] == "joined false [convoy medics]" && len(u.policyAt(third).Groups) == 2, nil
	})
}
