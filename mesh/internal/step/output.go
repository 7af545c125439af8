package step

import (
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/internal/broadcast"
)

// A LinkID names a link between Up and Down; it is not used twice.
type LinkID uint64

// A Token names payload bytes that the driver keeps for the machine: those of
// a received frame, or several joined. The machine gives each back exactly
// once, by Free, Join (From), PutBundle or WriteLeaf.
type Token uint64

// An Output is an action for the driver. Outputs for one link, commits and blob writes must
// each be carried out in order.
type Output interface{ output() }

// The outputs.
type (
	// Send puts a frame on a link: Head, then what Load names.
	Send struct {
		Link LinkID
		Head []byte
		Load Load
	}
	// Commit asks for a durable transaction; Committed answers.
	Commit struct {
		Commit uint64
		Ops    []Op
		// Lazy allows an answer before the transaction is durable, because its loss does no harm.
		Lazy bool
	}
	// JudgeControl asks for the verdict on a control object; Judged answers.
	JudgeControl struct{ Token Token }
	// Free gives a token back.
	Free struct{ Token Token }
	// Join appends the bytes of From to those of Into; From is gone.
	Join struct{ Into, From Token }
	// Alarm asks for a Wake at a time; the last one counts.
	Alarm struct{ At Time }
	// Reply ends a call.
	Reply struct {
		Req uint64
		Err error
	}
	// Hangup closes a link; PeerDown must follow.
	Hangup struct {
		Link   LinkID
		Reason string
	}
	// Emit passes an event on.
	Emit struct{ Event Event }
	// OpenBlob, WriteProof, WriteLeaf and DropBlob go to the store.
	OpenBlob   struct{ Blob blob.Descriptor }
	WriteProof struct {
		Root  blob.Root
		Group int
		Token Token
	}
	WriteLeaf struct {
		Root  blob.Root
		Leaf  int
		Token Token
	}
	DropBlob struct{ Root blob.Root }
)

func (Send) output()         {}
func (Commit) output()       {}
func (JudgeControl) output() {}
func (Free) output()         {}
func (Join) output()         {}
func (Alarm) output()        {}
func (Reply) output()        {}
func (Hangup) output()       {}
func (Emit) output()         {}
func (OpenBlob) output()     {}
func (WriteProof) output()   {}
func (WriteLeaf) output()    {}
func (DropBlob) output()     {}

// ChannelUpdate tells the shared channels how the index changed in a step.
type ChannelUpdate struct {
	Reset   bool // All replaces what the channels know
	All     []broadcast.Item
	Changes []ChannelChange
	Pieces  bool // other pieces of files or kept bundles may be wanted

	Rechecks []ChannelRecheck
}

func (ChannelUpdate) output() {}

// A ChannelChange is the new state of one bundle.
type ChannelChange struct {
	broadcast.Item
	Offered, Purged bool
}

// A ChannelRecheck is an open bundle of this node that a channel must not take for delivered.
type ChannelRecheck struct {
	Key   broadcast.Key
	Cause RecheckCause
	OpenBundle
}

// A Load is what a driver reads from the store to complete a frame.
type Load interface{ load() }

// The loads.
type (
	// LoadBundle makes a whole BUNDLE, or a BEGIN when it has an End: the
	// head is empty, the record's hop part is sent with this age and
	// budget, one link further, and payload bytes [Offset, End) follow.
	LoadBundle struct {
		ID     bundle.ID
		Num    uint64
		Age    uint32
		Budget uint8
		Begin  bool
		Offset int
		End    int
	}
	// LoadPayload is bytes [Offset, End) of a payload.
	LoadPayload struct {
		ID          bundle.ID
		Offset, End int
	}
	// LoadTombstone is a purge record with this age.
	LoadTombstone struct {
		ID  bundle.ID
		Age uint32
	}
	// LoadProof is a group's proof.
	LoadProof struct {
		Root  blob.Root
		Group int
	}
	// LoadEarly is a whole leaf of a blob that has no root yet.
	LoadEarly struct {
		Source LeafSource
		Leaf   int
	}
	// LoadLeaf is bytes [Offset, End) of a leaf.
	LoadLeaf struct {
		Root        blob.Root
		Leaf        int
		Offset, End int
	}
)

func (LoadBundle) load()    {}
func (LoadPayload) load()   {}
func (LoadTombstone) load() {}
func (LoadProof) load()     {}
func (LoadLeaf) load()      {}
func (LoadEarly) load()     {}

// A LeafSource reads the leaves of one blob. Only the driver calls it.
type LeafSource interface {
	AppendLeaf(dst []byte, leaf int) ([]byte, error)
}
