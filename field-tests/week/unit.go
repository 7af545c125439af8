package week

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/admin"
	"outrider/node/home"
	"outrider/offline/deeplink"
)

// The test's passwords. All users share one, since passwords are not under test.
const (
	adminPassword = "the unit's admin password"
	userPassword  = "the password of a user"
)

// names are the names of the users and of their nodes. The first user is the admin.
var names = []string{"Alfa", "Bravo", "Charlie", "Delta", "Echo", "Foxtrot", "Golf", "Hotel"}

// A unit is a template of a network: the data directories of nodes that have joined it but
// never run. Each test works on a copy.
type unit struct {
	dir   string
	users []identity.UserID // in the order of names
	nodes []identity.NodeID
}

// began is the date at which every week starts. The virtual clock of synctest always starts at
// the same time, long before this date.
var began = time.Date(2026, 12, 7, 5, 0, 0, 0, time.UTC)

// newUnit creates a network on the first node and adds the other nodes with join links.
func newUnit(ctx context.Context, dir string, names []string) (*unit, error) {
	return newUnitWithPreset(ctx, dir, names, identity.PresetStandard)
}

func newUnitWithPreset(ctx context.Context, dir string, names []string, preset identity.Preset) (*unit, error) {
	u := &unit{dir: dir}
	first, err := node.Init(filepath.Join(dir, names[0]))
	if err != nil {
		return nil, err
	}
	defer first.Close()
	keys := admin.Keys{Home: first}
	if _, err := keys.CreateNetwork(ctx, "unit", preset, []byte(adminPassword)); err != nil {
		return nil, err
	}
	id, err := keys.HostUser(ctx, admin.UserRequest{Name: names[0] + " " + surname, AdminPassword: []byte(adminPassword)}, []byte(userPassword))
	if err != nil {
		return nil, err
	}
	u.users = append(u.users, id)
	u.nodes = append(u.nodes, first.ID())
	for _, name := range names[1:] {
		if err := u.join(ctx, keys, name); err != nil {
			return nil, fmt.Errorf("%s joins: %w", name, err)
		}
	}
	return u, nil
}

func (u *unit) join(ctx context.Context, keys admin.Keys, name string) error {
	link, err := keys.InviteUser(ctx, admin.UserRequest{Name: name + " " + surname, AdminPassword: []byte(adminPassword), Addrs: []string{address + ":7410"}})
	if err != nil {
		return err
	}
	h, err := node.Init(filepath.Join(u.dir, name))
	if err != nil {
		return err
	}
	defer h.Close()
	_, _, err = h.Join(ctx, home.JoinRequest{Link: deeplink.Link(link.Frame), LinkPassword: []byte(link.Password), Password: []byte(userPassword)}, trustedClock{})
	u.users = append(u.users, link.User)
	u.nodes = append(u.nodes, h.ID())
	return err
}

// trustedClock reports the current time and declares it correct.
type trustedClock struct{}

func (trustedClock) Now() time.Time { return time.Now() }
func (trustedClock) Trusted() bool  { return true }
