package mesh

import (
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
	"outrider/mesh/steer"
)

// An Input is something that happened.
type Input interface{ input() }

// The inputs.
type (
	// PeerUp reports a new link to an admitted neighbour.
	PeerUp struct {
		Link LinkID
		Peer identity.NodeID
		Info cla.Info
		// Cursor is the store's value under CursorKey(Peer).
		Cursor []byte
	}
	// PeerDown reports that a link has ended.
	PeerDown struct{ Link LinkID }
	// Received is a frame from a neighbour. Token holds Body(Frame).
	Received struct {
		Link  LinkID
		Frame Frame
		Token Token
	}
	// Malformed reports a frame that did not parse.
	Malformed struct {
		Link LinkID
		Type byte
	}
	// Unsent reports that a frame could not be filled and was not sent. Gone
	// says that what it names is not in the store.
	Unsent struct {
		Link LinkID
		Head []byte // see UnsentHead
		Gone bool
	}
	// Damaged reports that the payload of a bundle could not be read as it was
	// stored.
	Damaged struct{ ID bundle.ID }
	// Wake reports that the time of the last Alarm has come.
	Wake struct{}
	// Submitted is a bundle made on this node. Token holds the payload.
	Submitted struct {
		Req         uint64
		ID          bundle.ID
		Hop         bundle.Hop
		Header      bundle.Header
		PayloadHash [32]byte
		Size        int
		Blob        *blob.Descriptor
		Token       Token
		Options     SubmitOptions
		Dialled     bool // who of Options.Near is not linked will be soon
	}
	// PurgeAsked is a purge record released on this node.
	PurgeAsked struct {
		Req    uint64
		Record bundle.PurgeRecord
	}
	// Watched changes what is delivered here.
	Watched struct {
		Add, Remove []identity.Tag
		Quiet       bool // not told to neighbours
		Archive     bool // of a compliance reader, to be watched besides: what was purged is kept there; Remove has no meaning
	}
	// ConsumedAsked marks bundles as handed over.
	ConsumedAsked struct {
		Req uint64
		IDs []bundle.ID
	}
	// Committed answers Commit outputs, in their order.
	Committed struct{ Results []CommitResult }
	// Judged answers JudgeControl.
	Judged struct {
		Token   Token
		Verdict Judgement
	}
	// Rejudge asks to judge again what was put off.
	Rejudge struct{}
	// Reconsider has control objects asked for again that the judge had refused for good.
	Reconsider struct{}
	// BlobOpened answers OpenBlob of the same descriptor. Have belongs to the
	// machine.
	BlobOpened struct {
		Blob blob.Descriptor
		Have *blob.Bitmap
		Err  error
	}
	// BlobsWritten answers WriteProof and WriteLeaf.
	BlobsWritten struct{ Results []BlobResult }
	// HeadsChanged changes the revocation heads told to neighbours.
	HeadsChanged struct{ Heads []byte }
	// GenerationChanged goes over to another generation of the network secret.
	GenerationChanged struct {
		Salt       reconcile.Salt
		Generation uint64
	}
	// RestoredBundle and RestoredTombstone are what the store held at
	// start; Started ends them.
	RestoredBundle    struct{ Record Record }
	RestoredTombstone struct{ Tombstone Tombstone }
	Started           struct{}
	// SwitchedOff tells for how long the node was off before this run, when
	// that was not known at start. Saved is node time for the next start.
	SwitchedOff struct {
		Req   uint64
		Off   time.Duration
		Saved PutValue
	}
)

// A CommitResult is the outcome of one Commit output.
type CommitResult struct {
	Commit uint64
	Err    error
}

func (PeerUp) input()            {}
func (PeerDown) input()          {}
func (Received) input()          {}
func (Malformed) input()         {}
func (Unsent) input()            {}
func (Damaged) input()           {}
func (Wake) input()              {}
func (Submitted) input()         {}
func (PurgeAsked) input()        {}
func (Watched) input()           {}
func (ConsumedAsked) input()     {}
func (Committed) input()         {}
func (Judged) input()            {}
func (Rejudge) input()           {}
func (Reconsider) input()        {}
func (BlobOpened) input()        {}
func (BlobsWritten) input()      {}
func (HeadsChanged) input()      {}
func (GenerationChanged) input() {}
func (RestoredBundle) input()    {}
func (RestoredTombstone) input() {}
func (Started) input()           {}
func (SwitchedOff) input()       {}

// The inputs that control transfer schedules.
type (
	// Steered changes the rule of a blob, which need not be known yet.
	Steered struct {
		Req    uint64
		Root   blob.Root
		Change steer.Change
	}
	// RestoredRules is what the store has under SteeringKey; it comes before any link.
	RestoredRules struct{ Book steer.Book }
	// Daytime tells the minute of the day in UTC.
	Daytime struct{ Minute int }
)

func (Steered) input()       {}
func (RestoredRules) input() {}
func (Daytime) input()       {}

// Hauled reports whether a link's transport now retransmits by itself and lets other frames
// overtake queued leaves.
type Hauled struct {
	Link LinkID
	On   bool
}

func (Hauled) input() {}

// Yield reports that a call crosses a link, and the rate that it leaves for files.
type Yield struct {
	Link    LinkID
	RateBps uint64
}

func (Yield) input() {}

// earlyWritten says how many leaves the source of a link's early transfer has.
type earlyWritten struct {
	link   LinkID
	leaves int
}

func (earlyWritten) input() {}
