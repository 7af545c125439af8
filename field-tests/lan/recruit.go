package lan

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

// The test's passwords. They protect only temporary directories.
const (
	adminPassword = "admin password of the crowd"
	userPassword  = "correct horse battery"
)

// An enrolledNode describes a node that has joined the network with one user, but has not run yet.
type enrolledNode struct {
	dir  string
	name string // of the user
	user identity.UserID
	node identity.NodeID
}

// enrolNodes creates a network of n nodes below top, as `outrider init`, `user add` and `join`
// do. It calls the product's packages directly, because for a hundred nodes the commands would
// spend minutes on password hashing. The first node has the admin key, and its address, seed,
// is in every join link.
func enrolNodes(ctx context.Context, top string, n int, seed string) ([]enrolledNode, error) {
	home.SealAtFloor()
	first := enrolledNode{dir: filepath.Join(top, "0"), name: person(0)}
	h, err := node.Init(first.dir)
	if err != nil {
		return nil, err
	}
	defer h.Close()
	first.node = h.ID()
	keys := admin.Of(h)
	if _, err := keys.CreateNetwork(ctx, "crowd", identity.PresetStandard, []byte(adminPassword)); err != nil {
		return nil, err
	}
	if first.user, err = keys.HostUser(ctx, admin.UserRequest{Name: first.name, AdminPassword: []byte(adminPassword)}, []byte(userPassword)); err != nil {
		return nil, err
	}
	all := []enrolledNode{first}
	for i := 1; i < n; i++ {
		r, err := enrolNode(ctx, keys, filepath.Join(top, fmt.Sprint(i)), person(i), seed)
		if err != nil {
			return nil, fmt.Errorf("%s joins: %w", person(i), err)
		}
		all = append(all, r)
	}
	return all, nil
}

func person(i int) string { return fmt.Sprintf("soldier %d", i) }

// enrolNode issues a join link and applies it on a new node.
func enrolNode(ctx context.Context, keys admin.Keys, dir, name, seed string) (enrolledNode, error) {
	link, err := keys.InviteUser(ctx, admin.UserRequest{Name: name, AdminPassword: []byte(adminPassword), Addrs: []string{seed}})
	if err != nil {
		return enrolledNode{}, err
	}
	h, err := node.Init(dir)
	if err != nil {
		return enrolledNode{}, err
	}
	defer h.Close()
	_, _, err = h.Join(ctx, home.JoinRequest{Link: deeplink.Link(link.Frame), LinkPassword: []byte(link.Password), Password: []byte(userPassword)}, clock{})
	return enrolledNode{dir, name, link.User, h.ID()}, err
}

// clock reports the current time and declares it correct.
type clock struct{}

func (clock) Now() time.Time { return time.Now() }
func (clock) Trusted() bool  { return true }
