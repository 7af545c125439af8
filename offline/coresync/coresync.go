// Package coresync exchanges bundles and files with the core over an unreliable backhaul.
// The core is a remote NATS JetStream cluster, and only this package depends on NATS.
// CORE.md specifies the protocol, and DESIGN.md has the rationale.
//
// Guarantees:
//
//   - When Put returns nil, a majority of the core's servers has stored the data. If the
//     connection, a server or the node fails earlier, at most one window is sent again.
//     Nothing is stored twice: the core rejects a second message on a subject, and that
//     counts as success.
//   - Nothing from the core is trusted: a bundle must have the id that it is stored
//     under, a chunk must match its Merkle tree, and a bundle's age only grows.
//   - The core sees tags and ciphertext. It can lose and delay, not read.
//   - A server that does not show a pinned key gets nothing, ever.
//
// An [Edge] is the node's client: start with [New], [Edge.Run] and [Edge.Put]. A
// [MailboxService] runs beside the core's servers. It lets each node read only the mailboxes
// that the node names, in order of precedence (see [Feed]), and deletes purged and expired
// items. [Provision] writes the files of a production core, and [MakeDev] those of a core on
// one machine.
//
// A bundle is the encrypted unit that nodes store and forward, and a purge record proves that a
// bundle may be deleted. A mailbox holds both for one tag, an opaque 8-byte address. Files are
// stored as chunks.
package coresync

import (
	"context"
	"errors"
	"time"

	"github.com/nats-io/nats.go"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// Constants of the protocol. Changing one breaks compatibility with other nodes and cores.
const (
	streamBox   = "BOX"   // JetStream stream of bundles and purge records
	streamFiles = "FILES" // JetStream stream of file chunks

	chunkLeaves = blob.GroupLeaves // leaves of one FILES message
	maxChunk    = 2 + blob.MaxProof + chunkLeaves*blob.LeafSize
	maxParcel   = bundle.MaxPayload + bundle.MaxHeader + bundle.MaxHop + 16

	// MaxTags is the most tags that a mailbox service accepts from a node in each of the two
	// lists of [Mailboxes].
	MaxTags  = 4096
	tagBytes = 8
)

// MaxWatched is the most mailboxes that [Edge.Watch] accepts, Tags and Purges together. The
// limit exists because the servers compare every filter with every other. Further mailboxes can
// be read with [Edge.List].
const MaxWatched = 4096

// Tuning of this implementation. Other nodes may use other values.
const (
	maxItemsInFlight = 256 // most items in flight in one direction
	pullWindow       = 256 // most items delivered and not yet acknowledged

	// Connection and keepalive.
	pingEvery      = 3 * time.Second
	pingsOut       = 2           // unanswered pings that a connection survives
	pingMax        = time.Minute // longest ping interval, for links on which one message outlasts two pings
	retryWait      = 500 * time.Millisecond
	retryJitter    = 500 * time.Millisecond
	dialTimeout    = 10 * time.Second // for TCP, TLS and the server's greeting
	maxWriteStall  = 30 * time.Second // longest write of 16 KiB; also bounds the node's shutdown
	maxSendingTime = 30 * time.Second // most extra silence allowed while messages are being sent

	// A request to the mailbox service times out after askTimeout. It gets another period
	// whenever minProgressBytes arrived in the last one, up to maxProgressBytes in total.
	askTimeout       = 20 * time.Second
	minProgressBytes = 4 << 10
	maxProgressBytes = 16 * maxChunk

	// Detection of publishes that are lost although the connection is alive.
	lostAfter  = 12 * time.Second // wait after a later publish was answered; a disconnect is noticed sooner
	quietAfter = 12 * time.Second // wait while no publish is answered
	quietRate  = 16 << 10         // bytes per second assumed when extending timeouts for large messages
	quietMax   = 10 * time.Minute // longest wait to which backoff raises quietAfter

	// Uploads to a full stream; see spaceGate.
	fullRetryMin   = 10 * time.Second // first pause between attempts
	fullRetryMax   = 5 * time.Minute  // longest pause
	fullClearAfter = 16               // consecutive successes after which the stream counts as not full
	fullTick       = time.Second      // shortest timer of a waiting upload
	fullMaxWaiters = 64               // most uploads of mail that wait; the others fail with ErrFull
	fullMaxBytes   = 1 << 20          // their total size

	windowMax = maxItemsInFlight * 64 << 10 // most bytes in flight in one direction; see flowWindow

	askOverhead       = 400             // bytes of subjects and TLS records around a request and its answer
	serviceGrace      = 5 * time.Second // how long requests fail before Status reports it; an election is shorter
	checkBeforeResend = 4 << 10         // from this size, asking whether a message arrived is cheaper than resending

	// A message that the servers reject as a duplicate is looked up, with pauses that double
	// from confirmPauseMin to confirmPauseMax. If it is not found, it is sent again.
	confirmPauseMin = 100 * time.Millisecond
	confirmPauseMax = 16 * confirmPauseMin
)

// Errors that callers distinguish.
var (
	// ErrNoProxy means that a policy forbids direct connections and no proxy is configured.
	ErrNoProxy = errors.New("coresync: a policy allows the core only through a proxy: name one in core.via")
	// ErrPin means that the server's public key matches no configured pin.
	ErrPin = errors.New("coresync: the server shows a key that is not pinned")
	// ErrCredentials means that the seed or certificate files cannot be used.
	ErrCredentials = errors.New("coresync: credentials cannot be used")
	// ErrRefused means that the core rejects this node's key or request.
	ErrRefused = errors.New("coresync: refused by the core")
	// ErrService means that a server of the core answers, but its mailbox service does not work.
	ErrService = errors.New("coresync: the core answers, but its mailbox service fails")
	// ErrFull means that the core has no space for the item.
	ErrFull = errors.New("coresync: the core is full")
	// ErrAbsent means that the core does not have the item, or no copy of the chunk that verifies.
	ErrAbsent = errors.New("coresync: not at the core")
	// ErrMalformed means that data from the core does not parse, or does not match the subject
	// under which it was stored.
	ErrMalformed = errors.New("coresync: malformed")
	// ErrTooMany means that the number of mailboxes exceeds the limit, such as MaxWatched.
	ErrTooMany = errors.New("coresync: too many tags")
	// ErrMetered means that the item is below the link's minimum precedence, or that the day's
	// byte budget is spent.
	ErrMetered = errors.New("coresync: held back on a metered link")
	// ErrNoFeed means that the mailbox service is of an earlier release, which has no feeds.
	ErrNoFeed = errors.New("coresync: the core service has no feeds; upgrade it")
)

// A Core is a remote store through which nodes exchange bundles and files. [Edge] implements it
// over NATS; a directory or another broker could implement it too.
type Core interface {
	// Put uploads an item and returns nil once it is durably stored. It retries across
	// disconnects until ctx ends. It returns ErrFull only if the core has no space and many
	// uploads of higher priority are already waiting.
	Put(ctx context.Context, it Item) (Fate, error)
	// Have returns the chunks of a file that the core has, grouped by uploading node.
	Have(ctx context.Context, d blob.Descriptor) ([]Holding, error)
	// Get returns one chunk that verifies, from any of the holders.
	Get(ctx context.Context, d blob.Descriptor, group int, from []Holding) (Chunk, error)
	// Pull calls take for each item that arrives in the mailboxes given to [Edge.Watch], until
	// ctx or the connection ends.
	Pull(ctx context.Context, take func(Parcel) error) error
	// List returns the names of the items in mailboxes. It finds those that were stored before
	// this node watched the mailboxes, which Pull does not deliver.
	List(ctx context.Context, m Mailboxes) ([]Name, error)
	// Fetch downloads one item that List has named.
	Fetch(ctx context.Context, n Name) (Parcel, error)
	// Ack tells the core not to deliver a parcel again. Only a few parcels may be
	// unacknowledged at a time, so the caller also acknowledges those that it cannot accept,
	// and finds them later with List.
	Ack(p Parcel)
	// Hold tells the core that a parcel is still being processed. An unacknowledged parcel is
	// redelivered a minute after its delivery or last Hold.
	Hold(p Parcel)
}

var _ Core = (*Edge)(nil)

// A Fate is the outcome of a successful Put.
type Fate uint8

// The outcomes of Put.
const (
	Stored  Fate = iota + 1 // this call stored the item
	Present                 // the core already had the item
)

// An Item is one unit of upload. Exactly one of Bundle, Purge and Chunk is set.
type Item struct {
	Bundle *bundle.Bundle
	Purge  *bundle.PurgeRecord
	Chunk  *Chunk
	// Aged, unless nil, returns the current age of the bundle or purge record in seconds. It is
	// called just before each transmission.
	Aged func() uint32
	// Urgent gives FLASH, the highest precedence, to a control object (a signed certificate,
	// revocation, prekey or policy). The caller must decide, because the header does not
	// distinguish a revocation from a prekey.
	Urgent bool
}

// ID returns the id of the bundle, or of the bundle that the purge record deletes. It is zero
// for a chunk.
func (it Item) ID() (id bundle.ID) {
	switch {
	case it.Purge != nil:
		return it.Purge.ID()
	case it.Bundle != nil:
		return it.Bundle.ID()
	}
	return id
}

// Precedence returns the item's upload priority. Chunks have the lowest. A bundle that starts
// an epoch (a sender's new key) counts as FLASH, because no FLASH message of that epoch can be
// read without it.
func (it Item) Precedence() bundle.Precedence {
	h, _ := it.head()
	if h.Kind == bundle.KindEpoch || it.urgentControl() {
		return bundle.Flash
	}
	return h.Precedence
}

// A Chunk is a part of a file: one group of leaves of its Merkle tree, with the proof that
// verifies them. Index is the number of the group.
type Chunk struct {
	Blob   blob.Descriptor
	Index  int
	Proof  []byte
	Leaves [][]byte
}

// A Holding lists the chunks of a file that one node has uploaded.
type Holding struct {
	Node   string // the uploader's public nkey
	Own    bool   // the uploader is this node
	Chunks []int  // indexes, ascending
}

// A Parcel is an item downloaded from a mailbox: a bundle or a purge record. It has been
// verified against its subject, and its age includes the time spent at the core.
type Parcel struct {
	ID     bundle.ID
	Bundle *bundle.Bundle
	Purge  *bundle.PurgeRecord
	msg    *nats.Msg // to acknowledge; nil unless Pull delivered the parcel
}

// Tag returns the tag of the parcel's mailbox.
func (p Parcel) Tag() identity.Tag {
	if p.Purge != nil {
		return p.Purge.Header.Tag
	}
	return p.Bundle.Header.Tag
}

// Mailboxes lists the mailboxes that a node reads at the core.
type Mailboxes struct {
	Tags   []identity.Tag // mailboxes of which it wants bundles and purge records
	Purges []identity.Tag // mailboxes to which it has uploaded, of which it wants only purge records
	Again  bool           // the connection is new: redeliver unacknowledged items now

	// Urgent are mailboxes of which it wants only FLASH, IMMEDIATE and the keys for them. Only a
	// Feed reads these, and only from a core of protocol version 3.
	Urgent []identity.Tag
}

// A Name identifies a parcel at the core. List returns it, and Fetch takes it.
type Name struct {
	Tag   identity.Tag
	ID    bundle.ID
	Purge bool
	raw   string // wire form; see boxName.pack
}
