package mesh

import (
	"outrider/mesh/identity"
	"outrider/mesh/internal/custody"
	"outrider/mesh/internal/files"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// The machine's components cannot import this package, so the types that they share with
// callers are declared in internal packages. Their fields are documented there.

// Configuration and basic types.
type (
	Config        = step.Config           // of a Machine
	Limits        = step.Limits           // on storage and on neighbours' rates
	Rate          = step.Rate             // of a token bucket, per minute
	Time          = step.Time             // monotonic node time in nanoseconds; not a date
	LinkID        = step.LinkID           // identifies a link, and is never reused
	Token         = step.Token            // identifies payload bytes that the driver holds for the machine
	SubmitOptions = custody.SubmitOptions // local choices for a submitted bundle
	VerdictCode   = custody.VerdictCode   // a Judge's answer
	Judgement     = custody.Judgement     // a Verdict with a duration in place of its date
	BlobResult    = files.BlobResult      // the outcome of WriteProof or WriteLeaf
)

// Errors of the agent.
var (
	ErrFull     = step.ErrFull     // the node is full of bundles that it must keep
	ErrUnknown  = step.ErrUnknown  // no such bundle is here
	ErrExists   = step.ErrExists   // the bundle is here already, or was purged
	ErrLifetime = step.ErrLifetime // the lifetime exceeds the network's ceiling, or has ended
	ErrPurgeKey = step.ErrPurgeKey // the key does not match the bundle's commitment
	ErrRefused  = step.ErrRefused  // the control object is forged or superseded
	ErrLater    = step.ErrLater    // the control object depends on one that must be submitted first
	ErrClosed   = step.ErrClosed   // the agent is not running
)

// The verdicts on a control object.
const (
	VerdictForged     = custody.VerdictForged
	VerdictAccept     = custody.VerdictAccept
	VerdictSuperseded = custody.VerdictSuperseded
	VerdictLater      = custody.VerdictLater
)

// An Event reports what happened to a bundle, a file or a link.
type Event = step.Event

// The events.
type (
	Arrived      = step.Arrived      // a bundle of a watched tag is on disk; repeated until it is consumed
	Carried      = step.Carried      // a neighbour accepted custody of this node's bundle
	Stuck        = step.Stuck        // a bundle fails to reach a reachable recipient, and now goes to all nodes
	Purged       = step.Purged       // a bundle was removed by its purge key
	Expired      = step.Expired      // a bundle's lifetime ended
	BlobProgress = step.BlobProgress // more leaves of a file are on disk
	BlobComplete = step.BlobComplete // all of them are
	FalsePart    = step.FalsePart    // a neighbour sent a corrupt leaf or proof
	OwnDamaged   = step.OwnDamaged   // the disk has damaged a bundle of this node
	LinkUp       = step.LinkUp       // a contact began
	LinkDown     = step.LinkDown     // a contact ended
	PeerHeads    = step.PeerHeads    // a neighbour sent its revocation heads
	Recheck      = step.Recheck      // acknowledgements of unconfirmed bundles must be verified
)

// The contents of a Recheck.
type (
	OpenBundle   = step.OpenBundle   // a message or file that its recipients have not confirmed
	RecheckCause = step.RecheckCause // why it is checked
)

// The causes.
const (
	RecheckDue         = step.RecheckDue
	RecheckReconnected = step.RecheckReconnected
	RecheckForced      = step.RecheckForced
)

// An Output is an action for the driver. Outputs for one link, commits and blob writes must
// each be carried out in order.
type Output = step.Output

// The outputs.
type (
	Send         = step.Send         // send a frame; see Fill
	Commit       = step.Commit       // run a durable transaction, and answer with Committed
	JudgeControl = step.JudgeControl // verify a control object, and answer with Judged
	Free         = step.Free         // release a token
	Join         = step.Join         // append one token's bytes to another's
	Alarm        = step.Alarm        // send Wake at a time; replaces the previous alarm
	Reply        = step.Reply        // finish a request
	Hangup       = step.Hangup       // close a link, and answer with PeerDown
	Emit         = step.Emit         // publish an event
	OpenBlob     = step.OpenBlob     // answer with BlobOpened
	WriteProof   = step.WriteProof   // answer with BlobsWritten
	WriteLeaf    = step.WriteLeaf    // answer with BlobsWritten
	DropBlob     = step.DropBlob     // delete a file's leaves and proofs
)

// A Load names what a driver reads from the store to complete a frame.
type Load = step.Load

// The loads.
type (
	LoadBundle    = step.LoadBundle
	LoadPayload   = step.LoadPayload
	LoadTombstone = step.LoadTombstone
	LoadProof     = step.LoadProof
	LoadLeaf      = step.LoadLeaf
)

// What a Store keeps.
type (
	Record    = step.Record    // a bundle without its payload
	Meta      = step.Meta      // the agent's state of a bundle
	Tombstone = step.Tombstone // a purge record with the agent's state of it
)

// An Op is one operation of a commit.
type Op = step.Op

// The operations. The driver turns SetTombstone into PutTombstone, so a Store never sees it.
type (
	PutBundle    = step.PutBundle
	SetMeta      = step.SetMeta
	DeleteBundle = step.DeleteBundle
	PutTombstone = step.PutTombstone
	SetTombstone = step.SetTombstone
	DropTomb     = step.DropTomb
	PutValue     = step.PutValue
)

// Errors that a Store returns or wraps.
var (
	ErrStoreFull = step.ErrStoreFull // no space, by quota or on disk
	ErrNotStored = step.ErrNotStored // no such bundle, leaf or proof
	ErrVerify    = step.ErrVerify    // a leaf or proof does not match its root
	ErrDamaged   = step.ErrDamaged   // stored data is corrupt
	ErrExtra     = step.ErrExtra     // Meta.SetExtra was given an unknown encoding
)

// Constants for stores and drivers.
const (
	MaxCommitOps = step.MaxCommitOps // operations in one transaction
	RecordCost   = index.RecordCost  // bytes charged for each bundle and tombstone, besides the payload
	SteeringKey  = files.SteeringKey // the store's key of the transfer schedules
	StickAddr    = files.StickAddr   // the address in the Info of a link to a USB drive
)

// CursorKey returns the store's key of a peer's cursor. Its value goes into PeerUp.
func CursorKey(id identity.NodeID) string { return link.CursorKey(id) }

// Statistics.
type (
	Counters = step.Counters  // totals since the machine was made
	Traffic  = step.Traffic   // accepted payload bytes
	Delays   = step.Delays    // a histogram of bundles' ages on delivery
	Reason   = step.Reason    // why a bundle or frame was dropped
	Transfer = files.Transfer // the progress of a file on a node
	Flow     = files.Flow     // the progress of a file towards one node
)

// DelayBounds are the upper bounds of the buckets of Delays, in seconds.
var DelayBounds = step.DelayBounds

// Reasons lists every Reason.
var Reasons = step.Reasons

// The reasons.
const (
	DropExpired    = step.DropExpired
	DropOld        = step.DropOld
	DropPurged     = step.DropPurged
	DropDuplicate  = step.DropDuplicate
	DropNoSpace    = step.DropNoSpace
	DropShare      = step.DropShare
	DropEvicted    = step.DropEvicted
	DropSuperseded = step.DropSuperseded
	DropForged     = step.DropForged
	DropLater      = step.DropLater
	DropCollision  = step.DropCollision
	DropHash       = step.DropHash
	DropPartial    = step.DropPartial
	DropStore      = step.DropStore
	DropDamaged    = step.DropDamaged
	DropMalformed  = step.DropMalformed
	DropUnknown    = step.DropUnknown
	DropUnexpected = step.DropUnexpected
	DropLeaf       = step.DropLeaf
	DropBlobSpace  = step.DropBlobSpace
	DropQuery      = step.DropQuery
)

// The wire protocol, as far as drivers and tools need it.
type (
	Frame       = frame.Frame       // one parsed message between neighbours
	Description = frame.Description // a summary of a frame
	Code        = frame.Code        // the outcome of a transfer, in an ACK
)

// The codes. Only CodeDurable accepts custody.
const (
	CodeDurable    = frame.CodeDurable
	CodeDuplicate  = frame.CodeDuplicate
	CodeLater      = frame.CodeLater
	CodeNoSpace    = frame.CodeNoSpace
	CodeExpired    = frame.CodeExpired
	CodeBad        = frame.CodeBad
	CodeSuperseded = frame.CodeSuperseded
	CodePurged     = frame.CodePurged
	CodeRestart    = frame.CodeRestart
	CodeBusy       = frame.CodeBusy
	CodeFailed     = frame.CodeFailed
)

// ErrMalformed is wrapped by every error of ParseFrame.
var ErrMalformed = frame.ErrMalformed

// ParseFrame decodes a frame. The result aliases raw. An unknown type is not an error.
func ParseFrame(raw []byte) (Frame, error) { return frame.Parse(raw) }

// Body returns the payload of a frame, if it has one. Drivers keep it under a Token.
func Body(f Frame) []byte { return frame.Body(f) }

// FrameName returns the name of a frame type in PROTOCOL.md.
func FrameName(kind byte) string { return frame.Name(kind) }

// Describe summarises a frame.
func Describe(f Frame) Description { return frame.Describe(f) }
