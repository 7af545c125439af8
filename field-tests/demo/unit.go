package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"outrider/field-tests/gpsd"
	"outrider/field-tests/scenario"
)

// A unit is the visitor's network: Alpha, Bravo and Charlie in a row.
type unit struct {
	members []*member // in that order
}

// A member is one node of the unit. Its user is logged in on its API client.
type member struct {
	*scenario.Box
	node     string // the node's ID
	user     string
	gps      *gpsd.Server
	slowLink *slowLink // through which neighbours connect to the node
}

// start creates and starts the nodes, and logs their users in. Call close even if it fails.
func (u *unit) start(ctx context.Context, dir, bin string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return err
	}
	t, err := newTrio(ctx, dir, bin)
	if err != nil {
		return err
	}
	u.members = []*member{
		{Box: t.Alpha, node: t.AlphaID, user: t.People[0]},
		{Box: t.Bravo, node: t.BravoID, user: t.People[1]},
		{Box: t.Charlie, node: t.CharlieID, user: t.People[2]},
	}
	// One after another, because each makes its first contact with the one before.
	for _, m := range u.members {
		if err := m.start(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *member) start(ctx context.Context) error {
	if err := m.configure(ctx); err != nil {
		return err
	}
	if err := m.Up(ctx); err != nil {
		return err
	}
	m.API.ShowRooms()
	return scenario.Poll(ctx, m.user+" to log in", func() (bool, error) {
		_, err := m.API.Login(ctx, m.user, scenario.UserPassword)
		return err == nil, err
	})
}

// Neighbours dial a node at its gossip address and the port of its mesh listener. That
// listener is therefore on another loopback address, and the slow proxy has the one they dial.
const memberSettings = `profile = "wifi"

[gossip]
listen = %q
announce = false

[mesh]
listen = [%q]

[page]
listen = ["127.0.0.1:%d"]

[position]
source = %q
`

// configure gives the node a simulated GPS receiver and a slow link.
func (m *member) configure(ctx context.Context) (err error) {
	m.gps, err = gpsd.Listen()
	if err != nil {
		return err
	}
	mesh := fmt.Sprintf("127.0.0.2:%d", m.Mesh)
	m.slowLink, err = listenSlowLink(ctx, fmt.Sprintf("%s:%d", m.IP, m.Mesh), mesh)
	if err != nil {
		return err
	}
	settings := fmt.Appendf(nil, memberSettings, m.GossipAddr(), mesh, m.Page, m.gps.Source())
	return os.WriteFile(filepath.Join(m.Dir, "outrider.toml"), settings, 0o640)
}

// relay returns Bravo, which is one end of both links.
func (u *unit) relay() *member { return u.members[1] }

// ends returns the other ends of Bravo's links, by the name of their node.
func (u *unit) ends() map[string]*member {
	return map[string]*member{"alpha": u.members[0], "charlie": u.members[2]}
}

// links returns "up", "cut" or "connecting" for each of ends, as Bravo reports it.
func (u *unit) links(ctx context.Context) (map[string]string, error) {
	links, err := u.relay().API.Links(ctx)
	if err != nil {
		return nil, err
	}
	states := map[string]string{}
	for name, end := range u.ends() {
		states[name] = "connecting"
		for _, l := range links {
			switch {
			case l.Node != end.node:
			case l.Up:
				states[name] = "up"
			case l.Blocked:
				states[name] = "cut"
			}
		}
	}
	return states, nil
}

// openLinks restores both links and removes their rate limit.
func (u *unit) openLinks(ctx context.Context) error {
	for _, m := range u.members {
		m.slowLink.unlimited.Store(true)
	}
	for _, end := range u.ends() {
		if err := u.relay().API.SetLink(ctx, end.node, true); err != nil {
			return err
		}
	}
	return nil
}

func (u *unit) close() error { return forAll(u.members, (*member).close) }

func (m *member) close() error {
	err := m.Stop()
	if m.slowLink != nil {
		err = errors.Join(err, m.slowLink.listener.Close())
	}
	if m.gps != nil {
		err = errors.Join(err, m.gps.Close())
	}
	return err
}

// forAll calls f for all members at once, and joins the errors.
func forAll(members []*member, f func(*member) error) error {
	errs := make([]error, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() { errs[i] = f(m) })
	}
	calls.Wait()
	return errors.Join(errs...)
}

// capital capitalises the name of a node or user of the demo.
func capital(name string) string { return strings.ToUpper(name[:1]) + name[1:] }
