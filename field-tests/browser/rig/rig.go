// Package rig sets up end-to-end tests: real, linked nodes, each with a user logged in on the
// command line, and their web apps in a real Chromium.
//
//	func TestMain(m *testing.M) { rig.Main(m) }
//
//	alice, bob := rig.Two(t)
//	phone := alice.Phone()
//	bob.Run("send", "alice", "hello")
//	phone.Shows("#chat-list", "hello")
package rig

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/scenario"
	"outrider/field-tests/tier"
	"outrider/node/api/wire"
)

// Options are those of the Chromium that the tests of a package share. Set them before Main.
// Installing the service worker costs more than loading the page, so only packages
// that test offline use or notifications, or the page as a whole, turn it on.
var Options = browser.Options{NoServiceWorker: true}

var chromium struct {
	once sync.Once
	*browser.Browser
	err error
}

// Main runs a package's tests, cleans up and exits.
func Main(m *testing.M) { os.Exit(Run(m)) }

// Run is like Main but returns the exit code, for a package that has more to clean up.
func Run(m *testing.M) int {
	if tier.SkipPackage() {
		return 0
	}
	sessions, err := os.MkdirTemp("", "outrider-rig-")
	if err != nil {
		panic(err)
	}
	os.Setenv("XDG_RUNTIME_DIR", sessions) // the command line stores its sessions here
	code := m.Run()
	if chromium.Browser != nil {
		chromium.Close()
	}
	scenario.Clean()
	os.RemoveAll(sessions)
	return code
}

// Must ends the test on an error.
func Must(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}

// A Person is a user who is logged in on the command line of their own node. Its methods fail
// the test on an error.
type Person struct {
	*scenario.Box
	User string
	TB   testing.TB
	Ctx  context.Context
}

const patience = 5 * time.Minute

// Two starts two nodes: alpha with alice, the network's admin, and bravo with bob. Each user
// has the other's keys.
func Two(tb testing.TB) (alice, bob Person) {
	tb.Helper()
	ctx, r := begin(tb)
	box := func(name string) *scenario.Box {
		b := r.Blank(name, scenario.Binary(tb), "127.0.0.1")
		r.Prepare(b, "")
		return b
	}
	alice, bob = Person{box("alpha"), "alice", tb, ctx}, Person{box("bravo"), "bob", tb, ctx}
	r.Found(alice.Box, "eagle", alice.User)
	r.Join(alice.Box, bob.Box, bob.User)
	startAndLogin(alice, bob)
	return alice, bob
}

// Three starts three nodes in a chain, with the users alice, bob and carol.
func Three(tb testing.TB) (alice, bob, carol Person) {
	tb.Helper()
	_, all := Trio(tb)
	return all[0], all[1], all[2]
}

// Trio is like Three, for tests that also need the nodes' IDs.
func Trio(tb testing.TB) (*scenario.Trio, []Person) {
	tb.Helper()
	ctx, r := begin(tb)
	trio := r.ThreeNodes([3]string{"alice", "bob", "carol"})
	all := []Person{{trio.Alpha, "alice", tb, ctx}, {trio.Bravo, "bob", tb, ctx}, {trio.Charlie, "carol", tb, ctx}}
	startAndLogin(all...)
	return trio, all
}

func begin(tb testing.TB) (context.Context, *scenario.Rig) {
	tb.Helper()
	scenario.Binary(tb) // build first, so that the build does not count against the deadline
	ctx, cancel := context.WithTimeout(tb.Context(), patience)
	tb.Cleanup(cancel)
	return ctx, scenario.NewRig(tb).Patient(patience)
}

// startAndLogin starts the nodes, logs the users in, and waits until each has everyone's keys.
func startAndLogin(all ...Person) {
	for _, p := range all {
		Must(p.TB, p.Up(p.Ctx))
	}
	for _, p := range all {
		p.Login()
	}
	for _, p := range all {
		p.Poll("all keys", func() (bool, error) {
			out, err := p.CLI(p.Ctx, "", "--json", "user", "list")
			return strings.Count(out, `"has_keys":true`) == len(all), cmp.Or(err, errors.New(out))
		})
	}
}

// Login logs the user in on the command line. Call it again after a restart of the node.
func (p Person) Login() {
	p.TB.Helper()
	p.Poll("a login", func() (bool, error) {
		_, err := p.CLI(p.Ctx, scenario.UserPassword+"\n", "login", p.User, "--password-file", "-")
		return err == nil, err
	})
}

// Poll calls done until it returns true, and fails the test at the deadline.
func (p Person) Poll(what string, done func() (bool, error)) {
	p.TB.Helper()
	Must(p.TB, scenario.Poll(p.Ctx, what+" at "+p.Name, done))
}

// Run runs a command and returns what it printed.
func (p Person) Run(args ...string) string {
	p.TB.Helper()
	out, err := p.CLI(p.Ctx, "", args...)
	Must(p.TB, err)
	return out
}

// Admin runs a command with the admin password. Only alice's node has the admin key.
func (p Person) Admin(args ...string) string {
	p.TB.Helper()
	out, err := p.CLI(p.Ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
	Must(p.TB, err)
	return out
}

// Until repeats a command until its output contains want, and returns that output.
func (p Person) Until(want string, args ...string) (out string) {
	p.TB.Helper()
	err := scenario.Poll(p.Ctx, want+" at "+p.Name, func() (_ bool, err error) {
		out, err = p.CLI(p.Ctx, "", args...)
		return strings.Contains(out, want), err
	})
	if err != nil {
		p.TB.Fatalf("%v\n%s", err, out)
	}
	return out
}

// Has waits until the conversation in has a message with the text, and returns the message's ID.
func (p Person) Has(in, text string) string {
	p.TB.Helper()
	var list wire.Messages
	at := -1
	p.Poll(text, func() (bool, error) {
		out, err := p.CLI(p.Ctx, "", "--json", "--rooms", "inbox", "list", in)
		if err != nil {
			return false, err
		}
		err = json.Unmarshal([]byte(out), &list)
		at = slices.IndexFunc(list.Messages, func(m wire.Message) bool { return m.Words() == text })
		return at >= 0, err
	})
	return list.Messages[at].ID
}

// Refused runs a command that must fail with an error that contains want.
func (p Person) Refused(want string, args ...string) {
	p.TB.Helper()
	if _, err := p.CLI(p.Ctx, "", args...); err == nil || !strings.Contains(err.Error(), want) {
		p.TB.Errorf("%v: %v, want %q", args, err, want)
	}
}
