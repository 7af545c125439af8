package step

import (
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// An Event tells what happened to a bundle, a blob or a link.
type Event interface{ event() }

// The events.
type (
	// Arrived: a bundle of a watched tag is durably here and was not yet
	// consumed. It is repeated after a restart and when its tag is watched
	// anew, until Consumed.
	Arrived struct {
		ID   bundle.ID
		Tag  identity.Tag
		Kind bundle.Kind
		From identity.NodeID // the author's, if it came straight from there; else zero
		// Precedence is the one that it is served with, and FLASH for a revocation or configuration.
		Precedence bundle.Precedence
	}
	// Carried: a neighbour has accepted custody of a bundle of ours.
	Carried struct {
		ID       bundle.ID
		Peer     identity.NodeID
		Replicas int  // neighbours that did so
		AtReader bool // the neighbour serves the bundle's tag
	}
	// Stuck: a reachable recipient has lacked a bundle for so long that it now goes to
	// everybody, whatever its replica budget.
	Stuck struct{ ID bundle.ID }
	// Purged: a bundle was removed by its purge key, which is the
	// delivery receipt where there is one recipient.
	Purged struct {
		ID  bundle.ID
		Key bundle.PurgeKey
	}
	// Expired: the lifetime of a bundle ended here.
	Expired struct {
		ID  bundle.ID
		Own bool
	}
	// BlobProgress: so many leaves of a blob are durably here.
	BlobProgress struct {
		Root        blob.Root
		Have, Total int
	}
	// BlobComplete: all of them are.
	BlobComplete struct{ Root blob.Root }
	// LinkUp and LinkDown frame a contact.
	LinkUp struct {
		Peer  identity.NodeID
		Class cla.Class
	}
	LinkDown struct {
		Peer  identity.NodeID
		Class cla.Class
	}
	// PeerHeads: a neighbour told its revocation heads.
	PeerHeads struct {
		Peer  identity.NodeID
		Heads []byte
	}
)

func (Arrived) event()      {}
func (Carried) event()      {}
func (Stuck) event()        {}
func (Purged) event()       {}
func (Expired) event()      {}
func (BlobProgress) event() {}
func (BlobComplete) event() {}
func (LinkUp) event()       {}
func (LinkDown) event()     {}
func (PeerHeads) event()    {}

// A FalsePart reports that a neighbour sent a leaf or proof that failed verification.
type FalsePart struct {
	Root blob.Root
	Peer identity.NodeID
}

func (FalsePart) event() {}

// An OwnDamaged reports that the disk has damaged a bundle that was made here. Unless a
// neighbour has a copy, it arrives only if its author makes it again.
type OwnDamaged struct{ ID bundle.ID }

func (OwnDamaged) event() {}
