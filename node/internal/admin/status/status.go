// Package status reports the state of a node: its store, warnings, peers, links and contacts.
// [Routes] serves it from a [Node].
package status

import (
	"context"
	"time"

	"outrider/mesh/crowd"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// Node is what the API needs of the node itself.
type Node interface {
	Status(ctx context.Context) Status
	Peers(ctx context.Context) []Peer
	Links(ctx context.Context) []Link
	// Contacts returns who was near in the last 24 h, the newest first.
	Contacts(ctx context.Context) ([]Contact, error)
	// SetLink opens or shuts this node's own gate towards another node. The
	// change is durable and closes an open link at once.
	SetLink(ctx context.Context, node identity.NodeID, up bool) error
}

// Status is what a node says about itself.
type Status struct {
	Node        identity.NodeID
	Name        string // the node's short name for people, may be empty
	Network     identity.NetworkID
	NetworkName string // empty before a network was created or joined
	Version     string
	Uptime      time.Duration
	Bundles     int
	Bytes       int64
	LimitBytes  int64
	Syncs       uint64 // of the disk by the store, since the start
	Contacts    int
	HasAdmin    bool     // this node holds an admin's key
	Locked      bool     // no user of this node is unlocked
	Warnings    []string // codes of warnings.go: what the operator must know
	Missing     uint64   // bytes that must be freed on the disk before new mail is taken
	// LacksDisk and LacksQuota are the bytes for want of which files wait on this node.
	LacksDisk, LacksQuota uint64
	RemoteShortages       []chat.RemoteShortage
	// OutOfContact names the users whose nodes may soon refuse messages for lack of the archive's keys.
	OutOfContact []string
	// Refused is who was turned away at the listeners, each kind apart.
	Refused []crowd.Report

	Channels     []wire.Channel
	Radios       []wire.Radio
	Silences     []wire.Silence
	FailingDials []wire.NamedNode // heard, but no link comes up
}

// A Peer is a node this one knows of.
type Peer struct {
	ID        identity.NodeID
	Name      string
	Addrs     []string
	Up        bool
	InReach   bool   // found lately, linked or not
	Radio     string // the packet radio on which it is heard
	Blocked   bool   // by the operator's gate
	LastHeard time.Time
}

// A Link is one contact, open or the last one with that peer.
type Link struct {
	Peer      identity.NodeID
	Name      string
	Addr      string
	Class     string // radio, wifi, lan
	Up        bool
	Since     time.Time
	TxBytes   uint64
	RxBytes   uint64
	RateBps   uint64 // achieved by traffic, 0 if unknown
	LastHeard time.Time
	Blocked   bool
}

// ContactsKept is how far back the list of contacts goes.
const ContactsKept = 24 * time.Hour

// A Contact is a time when another node was near.
type Contact struct {
	Peer    identity.NodeID
	Name    string
	Class   string // radio, wifi, lan
	Start   time.Time
	End     time.Time // zero while it lasts
	TxBytes uint64
	RxBytes uint64
	Times   int  // short interruptions are one contact: how often it began
	Packet  bool // it lasts, and is by packet radio only
}
