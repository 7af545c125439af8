// Package fleet tests the list of nodes, pushed settings and updates. The last two need real
// processes, because a supervisor restarts the node.
package fleet

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/scenario"
	"outrider/field-tests/tier"
	"outrider/node/api/wire"
)

// The versions have one length, so that one program is linked and the others are copies
// with other bytes in that place.
const (
	older     = "0.1.0-fleet.test"
	installed = "0.2.0-fleet.test"
	newer     = "0.3.0-fleet.test"
	newest    = "0.4.0-fleet.test"
)

var programs string // folder

func TestMain(m *testing.M) {
	if tier.SkipPackage() {
		return
	}
	code := m.Run()
	if programs != "" {
		os.RemoveAll(programs)
	}
	os.Exit(code)
}

var built = sync.OnceValue(func() (err error) {
	if programs, err = os.MkdirTemp("", "fleet-"); err == nil {
		err = scenario.Stamped(filepath.Join(programs, installed), installed)
	}
	if err == nil {
		err = scenario.Program{Version: installed, RealCosts: true}.Build(filepath.Join(programs, shipped))
	}
	if err != nil {
		return err
	}
	raw, err := os.ReadFile(filepath.Join(programs, installed))
	for _, v := range []string{newer, newest} {
		if err == nil {
			err = os.WriteFile(filepath.Join(programs, v), bytes.ReplaceAll(raw, []byte(installed), []byte(v)), 0o700)
		}
	}
	return err
})

// A unit is a network with its founder's node.
type unit struct {
	*testing.T
	*scenario.Rig
	ctx   context.Context
	alpha *scenario.Box
	boxes []*scenario.Box
}

func found(t *testing.T) *unit { return foundWith(t, installed) }

// shipped names the installed version with the password cost of a release.
const shipped = "shipped"

func foundWith(t *testing.T, program string) *unit {
	t.Parallel()
	if err := built(); err != nil {
		t.Fatal(err)
	}
	return foundOn(t, scenario.NewRig(t), filepath.Join(programs, program))
}

// foundBeside returns a unit that a node of an earlier release can join, and that release's program.
// The program is built before the unit's deadline runs: on a cold cache that takes minutes.
func foundBeside(t *testing.T, release func(testing.TB) string) (*unit, string) {
	program := release(t)
	return foundWith(t, shipped), program
}

// foundOn starts the founder's node. In virtual time bin is not used.
func foundOn(t *testing.T, r *scenario.Rig, bin string) *unit {
	ctx, done := context.WithTimeout(context.Background(), 8*time.Minute)
	t.Cleanup(done)
	u := &unit{T: t, Rig: r, ctx: ctx}
	u.alpha = u.box("alice", bin)
	u.Found(u.alpha, "eagle", "alice")
	u.Must(u.alpha.Up(ctx))
	return u
}

func (u *unit) program(version string) string { return filepath.Join(programs, version) }

func (u *unit) box(name, bin string) *scenario.Box {
	u.Helper()
	b := u.Blank(name, bin, "127.0.0.1")
	u.boxes = append(u.boxes, b)
	_, err := b.Init(u.ctx)
	u.Must(err)
	u.Must(b.Configure("lan", ""))
	return b
}

// join makes the node of a new user, and returns when the founder lists it.
func (u *unit) join(name, bin string) *scenario.Box {
	u.Helper()
	b := u.box(name, bin)
	u.Join(u.alpha, b, name)
	u.Must(b.Up(u.ctx))
	u.until(name, "listed", func(wire.ListedNode) bool { return true })
	return b
}

// admin runs a verb that gives an order on the founder's node.
func (u *unit) admin(args ...string) string {
	u.Helper()
	out, err := u.try(args...)
	u.Must(err)
	return out
}

func (u *unit) try(args ...string) (string, error) {
	return u.alpha.CLI(u.ctx, scenario.AdminPassword+"\n", append(args, "--admin-password-file", "-")...)
}

// shows runs a verb there that takes no password.
func (u *unit) shows(args ...string) string {
	u.Helper()
	out, err := u.alpha.CLI(u.ctx, "", args...)
	u.Must(err)
	return out
}

func (u *unit) list(b *scenario.Box) (all wire.Nodes, err error) {
	err = b.API.Do(u.ctx, "GET", "/v1/nodes", nil, &all)
	return all, err
}

// until waits for something that the founder's list says of a node.
func (u *unit) until(name, what string, is func(wire.ListedNode) bool) (found wire.ListedNode) {
	u.Helper()
	u.Await(name+" "+what, func() (bool, error) {
		all, err := u.list(u.alpha)
		if err != nil {
			return false, err
		}
		for _, found = range all.Nodes {
			if (found.Name == name || found.Self && name == u.alpha.Name) && is(found) {
				return true, nil
			}
		}
		raw, _ := json.Marshal(all)
		return false, fmt.Errorf("%s", raw)
	})
	return found
}

func (u *unit) updated(name, state, why string) wire.ListedNode {
	u.Helper()
	return u.until(name, "update "+state+" "+why, func(n wire.ListedNode) bool {
		return n.Update != nil && *n.Update == wire.Progress{State: state, Why: why}
	})
}

func (u *unit) runs(b *scenario.Box, version string) {
	u.Helper()
	u.Await(b.Name+" to run "+version, func() (bool, error) {
		var h wire.Health
		err := b.API.Do(u.ctx, "GET", "/v1/health", nil, &h)
		return err == nil && h.Enrolled && h.Version == version, err
	})
}

// child is the process that the guard of a box has started.
func (u *unit) child(b *scenario.Box) int {
	u.Helper()
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range stats {
		raw, _ := os.ReadFile(path)
		if f := strings.Fields(string(raw[bytes.LastIndexByte(raw, ')')+1:])); len(f) > 1 && f[1] == strconv.Itoa(b.Pid()) {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
			return pid
		}
	}
	u.Fatalf("%s has no second process", b.Name)
	return 0
}

func (u *unit) login(b *scenario.Box) {
	u.Helper()
	u.Await("the login of "+b.Name, func() (bool, error) {
		_, err := b.API.Login(u.ctx, b.Name, scenario.UserPassword)
		return err == nil, err
	})
}

func (u *unit) send(from, to *scenario.Box, text string) {
	u.Helper()
	u.login(from)
	u.Await("sending", func() (bool, error) {
		_, err := from.API.Send(u.ctx, to.Name, text)
		return err == nil, err
	})
}

func (u *unit) reads(b *scenario.Box, text string) {
	u.Helper()
	u.login(b)
	u.Await(b.Name+" to read "+text, func() (bool, error) {
		inbox, err := b.API.Inbox(u.ctx)
		raw, _ := json.Marshal(inbox)
		return bytes.Contains(raw, []byte(text)), err
	})
}

func (u *unit) id(b *scenario.Box) string {
	u.Helper()
	all, err := u.list(b)
	u.Must(err)
	for _, n := range all.Nodes {
		if n.Self {
			return n.ID
		}
	}
	u.Fatal("a node is missing from its own list")
	return ""
}

// part shuts the gates between two nodes.
func (u *unit) part(a, b *scenario.Box) {
	u.Helper()
	u.Must(a.API.SetLink(u.ctx, u.id(b), false))
	u.Must(b.API.SetLink(u.ctx, u.id(a), false))
}
