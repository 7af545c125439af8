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

// Passwords of the unit. Everybody has the same: this is no test of passwords.
const (
	adminPassword = "the unit's admin password"
	userPassword  = "the password of a user"
)

// names of the unit's people; each has a board of that name. The first is the
// admin.
var names = []string{"Alfa", "Bravo", "Charlie", "Delta", "Echo", "Foxtrot", "Golf", "Hotel"}

// A unit is some nodes that have joined and never ran, in folders to be copied.
type unit struct {
	dir   string
	users []identity.UserID // in the order of names
	nodes []identity.NodeID
}

// began is when every week begins. Virtual time starts at the same moment each
// time, which is long ago.
var began = time.Date(2026, 12, 7, 5, 0, 0, 0, time.UTC)

// newUnit founds the network at the first node and lets the others join by link.
func newUnit(ctx context.Context, dir string, names []string) (*unit, error) {
	u := &unit{dir: dir}
	first, err := node.Init(filepath.Join(dir, names[0]))
	if err != nil {
		return nil, err
	}
	defer first.Close()
	keys := admin.Keys{Home: first}
	if _, err := keys.CreateNetwork(ctx, "unit", identity.PresetStandard, []byte(adminPassword)); err != nil {
		return nil, err
	}
	id, err := keys.HostUser(ctx, admin.UserRequest{Name: names[0] + " " + surname, AdminPassword: []byte(adminPassword)}, []byte(userPassword))
	if err != nil {
		return nil, err
	}
	u.users, u.nodes = append(u.users, id), append(u.nodes, first.ID())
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
	_, _, err = h.Join(ctx, home.JoinRequest{Link: deeplink.Link(link.Frame), LinkPassword: []byte(link.Password), Password: []byte(userPassword)}, setClock{})
	u.users, u.nodes = append(u.users, link.User), append(u.nodes, h.ID())
	return err
}

// setClock is right.
type setClock struct{}

func (setClock) Now() time.Time { return time.Now() }
func (setClock) Trusted() bool  { return true }
