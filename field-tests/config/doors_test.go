package config

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/core"
	"outrider/field-tests/scenario"
	"outrider/field-tests/week/story"
	"outrider/node/api/wire"
)

// An act is something that a switch forbids, as somebody on Alpha does it to bob.
type act struct {
	name, value string
	by          string
	command     func(u *unit) []string
	api         func(u *unit) error
	shown       func(u *unit) bool // to bob
}

// rounds are policies, since files off would hide a limit of their size, and positions off the map.
var rounds = [][]act{{
	fileAct("files", "off", "order.txt", "short"),
	{"location", "off", "alice",
		func(*unit) []string { return []string{"location", "share", "bob", "48.1", "11.5"} },
		func(u *unit) error { _, err := u.alpha.API.SendLocation(u.ctx, "bob", 48.1, 11.5, ""); return err },
		func(u *unit) bool { return u.bobHas(func(m wire.Message) bool { return m.Location != nil }) }},
}, {
	fileAct("max-file", "9B", "large.txt", "ten bytes."),
	{"map", "off", "alice",
		func(*unit) []string {
			return []string{"object", "put", "t1", "48.1,11.5", "--label", "Tank", "--to", "bob"}
		},
		func(u *unit) error {
			return u.alpha.API.Do(u.ctx, "PUT", "/v1/objects/t2", json.RawMessage(`{"kind":"marker","to":"bob","points":[[48.1,11.5]]}`), nil)
		},
		func(u *unit) bool {
			var all json.RawMessage
			u.Must(u.bravo.API.Do(u.ctx, "GET", "/v1/objects", nil, &all))
			return strings.Contains(string(all), "Tank")
		}},
	{"guests", "off", "visitor",
		func(*unit) []string { return []string{"send", "bob", "of a guest"} },
		func(u *unit) error { _, err := u.alpha.API.Send(u.ctx, "bob", "of a guest"); return err },
		func(u *unit) bool { return u.bobHas(func(m wire.Message) bool { return m.Words() == "of a guest" }) }},
}}

func fileAct(name, value, file, content string) act {
	return act{name, value, "alice",
		func(u *unit) []string {
			u.Must(os.WriteFile(filepath.Join(u.Dir, file), []byte(content), 0o600))
			return []string{"file", "send", "bob", filepath.Join(u.Dir, file)}
		},
		func(u *unit) error {
			_, err := u.alpha.API.SendFile(u.ctx, "bob", file, strings.NewReader(content))
			return err
		},
		func(u *unit) bool {
			return u.bobHas(func(m wire.Message) bool { return m.File != nil && m.File.Name == file })
		}}
}

// patience limits a whole test. With real processes, build the program first.
func patience(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func (u *unit) bobHas(is func(wire.Message) bool) bool {
	var all wire.Conversations
	u.Must(u.bravo.API.Do(u.ctx, "GET", "/v1/conversations", nil, &all))
	return slices.ContainsFunc(all.Conversations, func(c wire.Conversation) bool {
		var page wire.Messages
		u.Must(u.bravo.API.Do(u.ctx, "GET", "/v1/conversations/"+c.ID+"/messages", nil, &page))
		return slices.ContainsFunc(page.Messages, is)
	})
}

func (u *unit) at(b *scenario.Box, stdin string, args ...string) string {
	u.t.Helper()
	out, err := b.CLI(u.ctx, stdin, args...)
	u.Must(err)
	return out
}

// as has Alpha's command line be a user's.
func (u *unit) as(user string) {
	u.t.Helper()
	if u.typing != user { // a login is dear
		u.at(u.alpha, scenario.UserPassword+"\n", "login", user, "--password-file", "-")
	}
	u.typing = user
}

// wholly has Alpha's API be the user's too.
func (u *unit) wholly(user string) {
	u.t.Helper()
	if u.typing != user {
		u.Must(core.Enter(u.ctx, u.alpha, user))
	}
	u.as(user)
}

// hostGuest has a guest live on Alpha.
func (u *unit) hostGuest(name string) {
	u.t.Helper()
	file := filepath.Join(u.Dir, "user-password")
	u.Must(os.WriteFile(file, []byte(scenario.UserPassword+"\n"), 0o600))
	_, err := u.admin("user", "add", name, "--guest", "--here", "--password-file", file)
	u.Must(err)
}

// links are a version of the default policy for each round, and a last one that allows all.
func (u *unit) links() (links []string) {
	var lift []string
	for _, round := range append(slices.Clone(rounds), nil) {
		args := append([]string{"new", "default", "--no-password", "--max-lifetime", "1h"}, lift...)
		lift = nil
		for _, a := range round {
			args, lift = append(args, "--"+a.name, a.value), append(lift, "--"+a.name, map[bool]string{true: "on", false: "off"}[a.value == "off"])
		}
		links = append(links, u.issue(args...).Link)
	}
	return links
}

func TestSendersNodeRefusesAtCommandAndAPI(t *testing.T) {
	story.Run(t, sendersNodeRefusesAtCommandAndAPI)
}

func sendersNodeRefusesAtCommandAndAPI(t *testing.T, r *scenario.Rig) {
	u := newUnit(t, r)
	ctx := u.ctx
	u.hostGuest("visitor")
	links := u.links()
	for i, round := range rounds {
		u.at(u.alpha, "", "config", "apply", links[i])
		for _, a := range round {
			u.wholly(a.by)
			if _, err := u.alpha.CLI(ctx, "", a.command(u)...); err == nil || !strings.Contains(err.Error(), "the policy of group default forbids") {
				t.Errorf("%s at the command line: %v", a.name, err)
			}
			if err := a.api(u); !refusedBy(err, "policy") {
				t.Errorf("%s at the API: %v", a.name, err)
			}
		}
	}
	u.wholly("alice")
	u.at(u.alpha, "", "config", "apply", u.issue("new", "default", "--no-password", "--audio", "off").Link)
	if err := u.ring("bob"); !refusedBy(err, "policy") {
		t.Errorf("audio at the API: %v", err)
	}
	var byCommand, byAPI wire.Message
	u.Must(json.Unmarshal([]byte(u.at(u.alpha, "", "--json", "send", "bob", "soon gone", "--ttl", "2d")), &byCommand))
	u.Must(u.alpha.API.Do(ctx, "POST", "/v1/messages", map[string]any{"to": "bob", "text": "soon gone"}, &byAPI))
	if !livesAnHour(byCommand) || !livesAnHour(byAPI) {
		t.Errorf("they end at %v and %v", byCommand.Expires, byAPI.Expires)
	}
}

// ring has Alpha's user call somebody.
func (u *unit) ring(to string) error {
	return u.alpha.API.Do(u.ctx, "POST", "/v1/calls", map[string]any{"to": to, "id": "aeaaaaaaaaaaaaaaaaaaaaaaaa", "commit": strings.Repeat("A", 43)}, nil)
}

func livesAnHour(m wire.Message) bool {
	return (time.Until(m.Expires.Time) - time.Hour).Abs() < 5*time.Minute
}

// Alpha has heard of no policy. What it sends reaches Bravo by a link, a stick or the core.
func TestReadersNodeWithholdsByEveryWay(t *testing.T) {
	t.Parallel()
	apart := func(t *testing.T, ctx context.Context, make func(context.Context, string, string) (*core.Units, error)) (*unit, *core.Units) {
		u := &unit{t: t, ctx: ctx, Rig: scenario.NewRig(t)}
		both, err := make(ctx, scenario.Binary(t), u.Dir)
		t.Cleanup(func() { u.Must(both.Close()) })
		u.Must(err)
		u.alpha, u.bravo = both.Alpha, both.Bravo
		return u, both
	}
	for name, begin := range map[string]func(*testing.T, context.Context) (u *unit, ferry func()){
		"core": func(t *testing.T, ctx context.Context) (*unit, func()) {
			u, both := apart(t, ctx, core.NewUnits)
			u.Must(both.Raise(ctx))
			return u, func() {}
		},
		"stick": func(t *testing.T, ctx context.Context) (*unit, func()) {
			u, _ := apart(t, ctx, core.Apart)
			u.Start(u.alpha, "alice")
			u.Start(u.bravo, "bob")
			return u, func() {
				for _, b := range []*scenario.Box{u.alpha, u.bravo} {
					u.at(b, "", "carry", filepath.Join(u.Dir, "stick"))
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario.Binary(t)
			u, ferry := begin(t, patience(t))
			u.withholds(ferry)
		})
	}
	t.Run("link", func(t *testing.T) {
		story.Run(t, func(t *testing.T, r *scenario.Rig) { newUnit(t, r).withholds(func() {}) })
	})
}

func (u *unit) withholds(ferry func()) {
	u.hostGuest("visitor")
	links := u.links()
	comes := func(what string, is func(wire.Message) bool) {
		u.Await(what, func() (bool, error) { ferry(); return u.bobHas(is), nil })
	}
	say := func(by, text string) {
		u.as(by)
		u.at(u.alpha, "", "send", "bob", text)
		comes(text, func(m wire.Message) bool { return m.Words() == text })
	}
	say("visitor", "all know the guest")
	u.at(u.bravo, "", "config", "apply", links[0])
	for i, round := range rounds {
		for _, a := range round {
			u.as(a.by)
			u.at(u.alpha, "", a.command(u)...)
		}
		last := "after " + round[0].name
		if say("alice", last); !u.bobHas(func(m wire.Message) bool { return m.Words() == last && livesAnHour(m) }) {
			u.t.Error("max-lifetime does not hold")
		}
		comes("the file, withheld", func(m wire.Message) bool { return m.Type == "file" && m.Withheld == "default" })
		for _, a := range round {
			if a.shown(u) {
				u.t.Errorf("%s: bob sees it", a.name)
			}
		}
		u.at(u.bravo, "", "config", "apply", links[i+1])
		for _, a := range round { // with no ferry: it was there all along
			u.Await(a.name+" to come free", func() (bool, error) { return a.shown(u), nil })
		}
	}
}

func TestA13GuestIsListedBlockedAndUnblocked(t *testing.T) {
	story.Run(t, guestIsListedBlockedAndUnblocked)
}

func guestIsListedBlockedAndUnblocked(t *testing.T, r *scenario.Rig) {
	u := newUnit(t, r)
	ctx := u.ctx
	u.hostGuest("visitor")
	u.Must(core.Enter(ctx, u.alpha, "visitor"))
	if _, err := u.admin("config", "guests", "block", "bob"); err == nil || !strings.Contains(err.Error(), `0 guests are called "bob"`) {
		t.Errorf("a member is blocked: %v", err)
	}
	for _, verb := range []string{"block", "unblock"} {
		_, err := u.admin("config", "guests", verb, "Visitor")
		u.Must(err)
		for _, b := range []*scenario.Box{u.alpha, u.bravo} {
			u.Await("the "+verb+" at "+b.Name, func() (bool, error) {
				list := u.at(b, "", "config", "guests")
				return strings.Contains(list, "visitor") && !strings.Contains(list, "alice") && strings.Contains(list, "blocked") == (verb == "block"), nil
			})
		}
		if verb == "block" {
			if err := u.ring("alice"); !refusedBy(err, "policy") || !strings.Contains(err.Error(), "calls and push-to-talk") {
				t.Errorf("a blocked guest calls: %v", err)
			}
		}
		_, there := u.alpha.API.Send(ctx, "bob", "hello")
		_, back := u.bravo.API.Send(ctx, "visitor", "hello")
		for _, err := range []error{there, back} {
			if verb == "block" && !refusedBy(err, "policy") || verb == "unblock" && err != nil {
				t.Errorf("after %s: %v", verb, err)
			}
		}
	}
}

func TestA12A28BotAnswersByTheAPI(t *testing.T) { story.Run(t, botAnswersByTheAPI) }

func botAnswersByTheAPI(t *testing.T, r *scenario.Rig) {
	u := newUnit(t, r)
	ctx := u.ctx
	u.Must(u.alpha.HostUser(ctx, "weatherbot"))
	for want, args := range map[string][]string{`"alice" does not`: {"bots", "--add", "alice"}, "a group of their own": {"default"}} {
		if _, err := u.admin(append([]string{"config", "push", "--bots", "on"}, args...)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: %v", args, err)
		}
	}
	u.issue("push", "bots", "--add", "weatherbot", "--bots", "on")
	u.Must(core.Enter(ctx, u.alpha, "weatherbot"))
	u.Await("bob to know the bot", func() (bool, error) {
		var all wire.Users
		err := u.bravo.API.Do(ctx, "GET", "/v1/users", nil, &all)
		return slices.ContainsFunc(all.Users, func(p wire.User) bool { return p.Name == "weatherbot" && p.Bot && p.HasKeys }), err
	})
	u.alpha.API.ShowRooms()
	u.bravo.API.ShowRooms()
	var room wire.Room
	u.Must(u.bravo.API.Do(ctx, "POST", "/v1/rooms", map[string]any{"group": true, "title": "Convoy", "members": []string{"alice", "weatherbot"}}, &room))
	for _, text := range []string{"among people", "@weatherbot tomorrow?"} {
		u.Must(u.bravo.API.Do(ctx, "POST", "/v1/messages", map[string]any{"in": room.In, "text": text}, nil))
	}
	u.Await("the question", func() (bool, error) {
		in, err := u.alpha.API.Inbox(ctx)
		if len(in) > 1 || len(in) == 1 && in[0].Words() != "@weatherbot tomorrow?" {
			t.Fatalf("the bot has %+v", in)
		}
		return len(in) == 1, err
	})
	u.Must(u.alpha.API.Do(ctx, "POST", "/v1/messages", map[string]any{"in": room.In, "text": "rain"}, nil))
	u.Await("the answer", func() (bool, error) { return u.bobHas(func(m wire.Message) bool { return m.Words() == "rain" }), nil })
}
