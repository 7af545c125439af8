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
	// Config configures a Machine.
	Config = step.Config
	// Limits bounds a node's storage and its neighbours' rates.
	Limits = step.Limits
	// Rate is a token bucket's allowance per minute.
	Rate = step.Rate
	// Time is monotonic node time in nanoseconds. It is not a date.
	Time = step.Time
	// LinkID identifies a link, and is never reused.
	LinkID = step.LinkID
	// Token identifies payload bytes that the driver holds for the machine.
	Token = step.Token
	// SubmitOptions holds the local choices for a submitted bundle.
	SubmitOptions = custody.SubmitOptions
	// VerdictCode is a Judge's answer about a control object.
	VerdictCode = custody.VerdictCode
	// Judgement is a Verdict with a duration in place of its date.
	Judgement = custody.Judgement
	// BlobResult is the outcome of a WriteProof or WriteLeaf.
	BlobResult = files.BlobResult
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
	VerdictForged     = custody.VerdictForged     // its certificate chain or signature is invalid
	VerdictAccept     = custody.VerdictAccept     // it is valid, and the newest for its key
	VerdictSuperseded = custody.VerdictSuperseded // a newer one is known
	VerdictLater      = custody.VerdictLater      // an object on which it depends has not arrived
)

// An Event reports what happened to a bundle, a file or a link.
type Event = step.Event

// The events.
type (
	// Arrived reports that a bundle with a watched tag is stored. It is repeated until the bundle
	// is consumed.
	Arrived = step.Arrived
	// Carried reports that a neighbour accepted custody of this node's bundle.
	Carried = step.Carried
	// Stuck reports that a bundle fails to reach a reachable recipient, and now goes to all nodes.
	Stuck = step.Stuck
	// Purged reports that a bundle was removed by its purge key.
	Purged = step.Purged
	// Expired reports that a bundle's lifetime ended.
	Expired = step.Expired
	// BlobProgress reports that more leaves (chunks) of a file are stored.
	BlobProgress = step.BlobProgress
	// BlobComplete reports that all leaves of a file are stored.
	BlobComplete = step.BlobComplete
	// FalsePart reports that a neighbour sent a corrupt leaf or proof.
	FalsePart = step.FalsePart
	// OwnDamaged reports that the disk has damaged a bundle submitted on this node.
	OwnDamaged = step.OwnDamaged
	// LinkUp reports that a link to a neighbour came up.
	LinkUp = step.LinkUp
	// LinkDown reports that a link to a neighbour ended.
	LinkDown = step.LinkDown
	// PeerHeads reports the newest revocations that a neighbour knows.
	PeerHeads = step.PeerHeads
	// Recheck reports that the acknowledgements of unconfirmed bundles must be verified.
	Recheck = step.Recheck
)

// The contents of a Recheck.
type (
	// OpenBundle is a message or file that its recipients have not confirmed.
	OpenBundle = step.OpenBundle
	// RecheckCause is the reason for a Recheck.
	RecheckCause = step.RecheckCause
)

// The causes.
const (
	RecheckDue         = step.RecheckDue         // the scheduled time has come
	RecheckReconnected = step.RecheckReconnected // a contact began, and only that route needs checking
	RecheckForced      = step.RecheckForced      // a user requested the check
)

// An Output is an action for the driver. Outputs for one link, commits and blob writes must
// each be carried out in order.
type Output = step.Output

// The outputs.
type (
	// Send asks the driver to send a frame. See Fill.
	Send = step.Send
	// Commit asks the driver to run a durable transaction, and to answer with Committed.
	Commit = step.Commit
	// JudgeControl asks the driver to verify a control object, and to answer with Judged.
	JudgeControl = step.JudgeControl
	// Free asks the driver to release a token.
	Free = step.Free
	// Join asks the driver to append one token's bytes to another's.
	Join = step.Join
	// Alarm asks the driver to send Wake at a given time. It replaces the previous alarm.
	Alarm = step.Alarm
	// Reply asks the driver to finish a request.
	Reply = step.Reply
	// Hangup asks the driver to close a link, and to answer with PeerDown.
	Hangup = step.Hangup
	// Emit asks the driver to publish an event.
	Emit = step.Emit
	// OpenBlob asks the driver which leaves of a file are stored. The answer is BlobOpened.
	OpenBlob = step.OpenBlob
	// WriteProof asks the driver to store the Merkle proof of a group of leaves. The answer is
	// BlobsWritten.
	WriteProof = step.WriteProof
	// WriteLeaf asks the driver to store one leaf of a file. The answer is BlobsWritten.
	WriteLeaf = step.WriteLeaf
	// DropBlob asks the driver to delete a file's leaves and proofs.
	DropBlob = step.DropBlob
)

// A Load names what a driver reads from the store to complete a frame.
type Load = step.Load

// The loads.
type (
	// LoadBundle reads a bundle's header and a range of its payload, for a BUNDLE or BEGIN frame.
	LoadBundle = step.LoadBundle
	// LoadPayload reads a range of a bundle's payload.
	LoadPayload = step.LoadPayload
	// LoadTombstone reads a purge record.
	LoadTombstone = step.LoadTombstone
	// LoadProof reads the Merkle proof of a group of leaves.
	LoadProof = step.LoadProof
	// LoadLeaf reads a range of one leaf of a file.
	LoadLeaf = step.LoadLeaf
)

// The records of a Store.
type (
	// Record is a stored bundle without its payload.
	Record = step.Record
	// Meta is the agent's stored state for a bundle.
	Meta = step.Meta
	// Tombstone is a purge record with the agent's state for it.
	Tombstone = step.Tombstone
)

// An Op is one operation of a commit.
type Op = step.Op

// The operations. The driver turns SetTombstone into PutTombstone, so a Store never sees it.
type (
	// PutBundle stores a bundle.
	PutBundle = step.PutBundle
	// SetMeta replaces a stored bundle's Meta.
	SetMeta = step.SetMeta
	// DeleteBundle deletes a stored bundle.
	DeleteBundle = step.DeleteBundle
	// PutTombstone stores a purge record.
	PutTombstone = step.PutTombstone
	// SetTombstone changes the times of a stored purge record.
	SetTombstone = step.SetTombstone
	// DropTomb deletes a purge record.
	DropTomb = step.DropTomb
	// PutValue stores a value under a key.
	PutValue = step.PutValue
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
	// Counters holds a machine's totals since it was created.
	Counters = step.Counters
	// Traffic counts accepted payload bytes.
	Traffic = step.Traffic
	// Delays is a histogram of bundles' ages on delivery.
	Delays = step.Delays
	// Reason is the reason why a bundle or frame was dropped.
	Reason = step.Reason
	// Transfer is the progress of a file on a node.
	Transfer = files.Transfer
	// Flow is the progress of a file towards one node.
	Flow = files.Flow
)

// DelayBounds are the upper bounds of the buckets of Delays, in seconds.
var DelayBounds = step.DelayBounds

// Reasons lists every Reason.
var Reasons = step.Reasons

// The reasons.
const (
	DropExpired    = step.DropExpired    // its lifetime ended in the store
	DropOld        = step.DropOld        // it was older than its lifetime on arrival
	DropPurged     = step.DropPurged     // it was removed by its purge key
	DropDuplicate  = step.DropDuplicate  // it was already known
	DropNoSpace    = step.DropNoSpace    // the store or the index is full
	DropShare      = step.DropShare      // the neighbour's share of the store is used up
	DropEvicted    = step.DropEvicted    // it made room for a higher precedence
	DropSuperseded = step.DropSuperseded // a newer control object or live position is stored
	DropForged     = step.DropForged     // a control object or purge key failed verification
	DropLater      = step.DropLater      // too many control objects are deferred
	DropCollision  = step.DropCollision  // another bundle has the same short ID
	DropHash       = step.DropHash       // the reassembled bytes do not match the announced hash
	DropPartial    = step.DropPartial    // an interrupted transfer was discarded for lack of space
	DropStore      = step.DropStore      // the store failed
	DropDamaged    = step.DropDamaged    // the disk corrupted its payload, which is requested again
	DropMalformed  = step.DropMalformed  // a frame could not be parsed
	DropUnknown    = step.DropUnknown    // a frame had an unknown type
	DropUnexpected = step.DropUnexpected // a frame answered no request
	DropLeaf       = step.DropLeaf       // a leaf failed verification
	DropBlobSpace  = step.DropBlobSpace  // there is no space for more leaves
	DropQuery      = step.DropQuery      // a path query exceeded the neighbour's rate limit
)

// The wire protocol, as far as drivers and tools need it.
type (
	// Frame is one parsed message between neighbours.
	Frame = frame.Frame
	// Description is a summary of a frame.
	Description = frame.Description
	// Code is the outcome of a transfer, as reported in an ACK frame.
	Code = frame.Code
)

// The codes. Only CodeDurable accepts custody.
const (
	CodeDurable    = frame.CodeDurable    // stored and synced
	CodeDuplicate  = frame.CodeDuplicate  // already held
	CodeLater      = frame.CodeLater      // not stored: a control object whose parents have not arrived
	CodeNoSpace    = frame.CodeNoSpace    // refused for lack of space; it is requested when there is some
	CodeExpired    = frame.CodeExpired    // older than its lifetime
	CodeBad        = frame.CodeBad        // its hash, key or signature is invalid
	CodeSuperseded = frame.CodeSuperseded // a newer control object or live position is stored
	CodePurged     = frame.CodePurged     // removed by a purge record
	CodeRestart    = frame.CodeRestart    // the offset does not continue the received part; send from 0
	CodeBusy       = frame.CodeBusy       // arriving from another neighbour, or too many transfers at once
	CodeFailed     = frame.CodeFailed     // the receiver could not store it; retry in a later contact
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
