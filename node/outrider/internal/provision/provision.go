// Package provision changes a data directory directly, rather than through a running node's
// socket, and starts the node in it. Start with [Provisioner] and [WithHome].
package provision

import (
	"context"
	"log/slog"
	"time"

	"outrider/node"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/fleet"
)

// Provisioner creates, changes and runs the node in a data directory.
type Provisioner interface {
	// Init makes a node in dir.
	Init(ctx context.Context, dir string) (NodeInfo, error)
	// CreateNetwork founds a network whose admin keys lie on this node, sealed
	// under the password.
	CreateNetwork(ctx context.Context, dir, name, preset string, adminPassword []byte) (NetworkInfo, error)
	// CanCreate says why CreateNetwork would be refused whatever the password.
	CanCreate(dir string) error
	// AddUser issues a user while no node runs on dir; a running one is asked
	// through its socket.
	AddUser(ctx context.Context, dir string, u wire.NewUser) (Invitation, error)
	// CanInvite says why AddUser would be refused whatever the password.
	CanInvite(dir string) error
	// Join applies a join link while no node runs on dir. It succeeds without
	// any peer in reach.
	Join(ctx context.Context, dir string, j wire.Join) (Joined, error)
	// SetLink opens or shuts the gate towards a node while none runs on dir.
	SetLink(ctx context.Context, dir, node string, up bool) error
	// Up runs the node until ctx ends. It calls ready once, when the node
	// takes requests.
	Up(ctx context.Context, o UpOptions, ready func(UpInfo)) error
}

// Node is the provisioner in use. Script tests replace it.
var Node Provisioner = local{}

type NodeInfo struct {
	Node string `json:"node"` // identifier
	Dir  string `json:"dir"`
}

type NetworkInfo struct {
	Network     string `json:"network"` // identifier
	Name        string `json:"name"`
	Preset      string `json:"preset"`
	Fingerprint string `json:"fingerprint"` // words to compare by voice
}

type Invitation struct {
	User     string    `json:"user_id,omitempty"`
	Name     string    `json:"name"`
	Link     string    `json:"link,omitempty"`
	PageLink string    `json:"page_link,omitempty"`
	Password string    `json:"password,omitempty"` // of the link
	Expires  time.Time `json:"expires,omitzero"`
	Addrs    []string  `json:"addrs,omitempty"`
	Operates bool      `json:"operates,omitempty"` // the user may operate the node that is set up with the link
}

type Joined struct {
	Network wire.NetworkName `json:"network"`
	User    string           `json:"user_id"`
	Name    string           `json:"name"`
	Reached bool             `json:"reached"` // a node of the network has answered already
	Hint    string           `json:"hint,omitempty"`
}

// UpOptions is what a node is started with.
type UpOptions struct {
	Dir     string
	Config  config.Config
	Version string
	Log     *slog.Logger
	Box     fleet.Box
	Erase   func()
	Around  node.Around // zero except in tests
}

// UpInfo is what a node says when it takes requests.
type UpInfo struct {
	Node    string   `json:"node"`
	Network string   `json:"network,omitempty"`
	Socket  string   `json:"socket"`
	Pages   []string `json:"pages"` // URLs
}
