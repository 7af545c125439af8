package scenario

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The passwords of a scenario's admin and users. They protect only temporary directories.
const (
	AdminPassword = "admin password of the scenario"
	UserPassword  = "correct horse battery"
)

// Init creates the node's data directory and keys, and returns the node's ID.
func (b *Box) Init(ctx context.Context) (string, error) {
	out, err := b.CLI(ctx, "", "--json", "init")
	if err != nil {
		return "", err
	}
	var info struct{ Node string }
	if err := json.Unmarshal([]byte(out), &info); err != nil {
		return "", fmt.Errorf("scenario: %s: init printed %q: %w", b.Name, out, err)
	}
	return info.Node, nil
}

// CreateNetwork creates a network whose admin key is on this node.
func (b *Box) CreateNetwork(ctx context.Context, name string) error {
	_, err := b.CLI(ctx, AdminPassword+"\n", "network", "create", name, "--password-file", "-")
	return err
}

// HostUser adds a user whose keys are stored on this node. The node must hold the admin key.
func (b *Box) HostUser(ctx context.Context, name string) error {
	_, err := b.CLI(ctx, AdminPassword+"\n"+UserPassword+"\n", "user", "add", name, "--here", "--admin-password-file", "-", "--password-file", "-")
	return err
}

// An Invitation is a join link with its password.
type Invitation struct {
	User     string `json:"user_id"`
	Link     string `json:"link"`
	Password string `json:"password"`
}

// Invite adds a user and returns a join link that contains the given discovery addresses.
func (b *Box) Invite(ctx context.Context, name string, addrs ...string) (inv Invitation, err error) {
	out, err := b.CLI(ctx, AdminPassword+"\n", "--json", "user", "add", name, "--admin-password-file", "-", "--address", strings.Join(addrs, ","))
	if err != nil {
		return inv, err
	}
	return inv, json.Unmarshal([]byte(out), &inv)
}

// Join makes this node join the network with an invitation.
func (b *Box) Join(ctx context.Context, inv Invitation) error {
	// The password is passed in a file, because all local users can read the arguments.
	file := filepath.Join(filepath.Dir(b.Dir), b.Name+".linkpw")
	if err := os.WriteFile(file, []byte(inv.Password+"\n"), 0o600); err != nil {
		return err
	}
	defer os.Remove(file)
	_, err := b.CLI(ctx, inv.Link+"\n"+UserPassword+"\n", "join", "-", "--password-file", file, "--user-password-file", "-")
	return err
}

// People are the names of the users of Alpha, Bravo and Charlie, in that order.
var People = [3]string{"alice", "bob", "carol"}

// A Trio is the demo's network: the nodes Alpha, Bravo and Charlie, with one user each. Alpha
// and Charlie never connect directly, because each blocks the link to the other before its
// first start.
type Trio struct {
	Alpha, Bravo, Charlie       *Box
	AlphaID, BravoID, CharlieID string
	People                      [3]string
	Carol                       string // ID of Charlie's user
}

// NewTrio creates three nodes and joins them into a network. It starts none of them.
func NewTrio(ctx context.Context, newBox func(name string) (*Box, error), people [3]string) (*Trio, error) {
	t := &Trio{People: people}
	for _, x := range []struct {
		box  **Box
		id   *string
		name string
	}{{&t.Alpha, &t.AlphaID, "alpha"}, {&t.Bravo, &t.BravoID, "bravo"}, {&t.Charlie, &t.CharlieID, "charlie"}} {
		b, err := newBox(x.name)
		if err != nil {
			return nil, err
		}
		*x.box = b
		if *x.id, err = b.Init(ctx); err != nil {
			return nil, err
		}
		if err := b.Configure("lan", ""); err != nil {
			return nil, err
		}
	}
	return t, t.provision(ctx)
}

func (t *Trio) provision(ctx context.Context) error {
	if err := t.Alpha.CreateNetwork(ctx, "eagle"); err != nil {
		return err
	}
	if err := t.Alpha.HostUser(ctx, t.People[0]); err != nil {
		return err
	}
	bob, err := t.Alpha.Invite(ctx, t.People[1], t.Alpha.GossipAddr())
	if err != nil {
		return err
	}
	// Charlie's first contact is Bravo, which does not know Charlie yet.
	carol, err := t.Alpha.Invite(ctx, t.People[2], t.Bravo.GossipAddr())
	if err != nil {
		return err
	}
	t.Carol = carol.User
	if err := t.Bravo.Join(ctx, bob); err != nil {
		return err
	}
	if err := t.Charlie.Join(ctx, carol); err != nil {
		return err
	}
	if _, err := t.Alpha.CLI(ctx, "", "link", "down", t.CharlieID); err != nil {
		return err
	}
	_, err = t.Charlie.CLI(ctx, "", "link", "down", t.AlphaID)
	return err
}

// BravoHears allows Bravo's link to the node with the given ID, Alpha's or Charlie's, and
// blocks the other. An empty ID blocks both.
func (t *Trio) BravoHears(ctx context.Context, node string) error {
	for _, id := range []string{t.AlphaID, t.CharlieID} { // block first, so that both links are never up together
		if id != node {
			if err := t.Bravo.API.SetLink(ctx, id, false); err != nil {
				return err
			}
		}
	}
	if node == "" {
		return nil
	}
	return t.Bravo.API.SetLink(ctx, node, true)
}

// Stop stops all three nodes cleanly and returns the first error.
func (t *Trio) Stop() error {
	var first error
	for _, b := range []*Box{t.Bravo, t.Charlie, t.Alpha} {
		if err := b.Stop(); err != nil && first == nil {
			first = err
		}
	}
	return first
}
