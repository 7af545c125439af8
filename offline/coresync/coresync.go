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
// An Edge is the node's client. A MailboxService runs beside the core's
// servers. It lets each node read only the mailboxes that it names, in order of precedence
// (see Feed), and deletes what is purged or has expired.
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

// What the protocol fixes; a change breaks other nodes and cores.
const (
	streamBox   = "BOX"
	streamFiles = "FILES"

	chunkLeaves = blob.GroupLeaves // leaves of one FILES message
	maxChunk    = 2 + blob.MaxProof + chunkLeaves*blob.LeafSize
	maxParcel   = bundle.MaxPayload + bundle.MaxHeader + bundle.MaxHop + 16

	// MaxTags is how many tags of a kind a mailbox service takes from a node.
	MaxTags  = 4096
	tagBytes = 8
)

// MaxWatched is how many mailboxes a node has the core deliver from, of both kinds
// together. The servers compare each with each other. What is beyond can be
// listed.
const MaxWatched = 4096

// What we chose; other nodes may choose otherwise.
const (
	windowParcels = 256 // publishes under way
	pullWindow    = 256 // delivered and not acknowledged
	pingEvery     = 3 * time.Second
	pingsOut      = 2
	pingMax       = time.Minute // on a backhaul where a single message takes longer than two pings
	retryWait     = 500 * time.Millisecond
	retryJitter   = 500 * time.Millisecond
	dialTimeout   = 10 * time.Second // TCP, TLS and the server's greeting
	askTimeout    = 20 * time.Second // for an answer of the mailbox service, and again while bytes come in...
	askLeast      = 4 << 10          // ...at least so many...
	askMost       = 16 * maxChunk    // ...and together no more
	stallMost     = 30 * time.Second // for 16 KiB to leave, and so for a node to stop
	sendingMost   = 30 * time.Second // of silence allowed for what is being sent, beyond that of pings
	lostAfter     = 12 * time.Second // a publish that later ones have overtaken; a cut is noticed before
	quietAfter    = 12 * time.Second // without any answer, and without a cut
	quietRate     = 16 << 10         // bytes per second, below which an answer may take longer
	quietMax      = 10 * time.Minute
	fullFirst     = 10 * time.Second // before the first try at a core that has no room...
	fullLast      = 5 * time.Minute  // ...and at most
	fullRow       = 16               // stored one by one, after which there is room again
	fullTick      = time.Second
	fullWaiting   = 64                       // that wait for room...
	fullBytes     = 1 << 20                  // ...and their size; the others are given back
	flowFirst     = 32 << 10                 // bytes under way on a line of which nothing is known,
	flowLeast     = 2 * pieceSize            // on the thinnest,
	flowMost      = windowParcels * 64 << 10 // and on the widest
	flowQuick     = time.Second              // for an answer, after which no more goes at once...
	flowSlow      = 3 * time.Second          // ...and less
	askOverhead   = 400                      // bytes of subjects and TLS records around a request and its answer
	serviceGrace  = 5 * time.Second          // of failing requests before the status says so; an election is shorter
	askBefore     = 4 << 10                  // bytes from which on a question is cheaper than to send again
	surePause     = 100 * time.Millisecond   // between two looks for what is said to be present, doubled each time...
	sureLast      = 16 * surePause           // ...up to this; then it is sent again
)

// Errors that callers distinguish.
var (
	// ErrNoProxy: a policy forbids the direct way, and the node has no other.
	ErrNoProxy = errors.New("coresync: a policy allows the core only through a proxy: name one in core.via")
	// ErrPin: the server's key is none of those configured.
	ErrPin = errors.New("coresync: the server shows a key that is not pinned")
	// ErrCredentials: the seed or certificate files cannot be used.
	ErrCredentials = errors.New("coresync: credentials cannot be used")
	// ErrRefused: the core knows us and does not permit it.
	ErrRefused = errors.New("coresync: refused by the core")
	// ErrService: a server of the core answers, but the mailbox service behind it does not work.
	ErrService = errors.New("coresync: the core answers, but its mailbox service fails")
	// ErrFull: the core has no room for it.
	ErrFull = errors.New("coresync: the core is full")
	// ErrAbsent: the core has no such chunk that verifies.
	ErrAbsent = errors.New("coresync: not at the core")
	// ErrMalformed: what came from the core does not parse or is not what it
	// was filed as.
	ErrMalformed = errors.New("coresync: malformed")
	// ErrTooMany: more than 4,096 mailboxes.
	ErrTooMany = errors.New("coresync: too many tags")
	// ErrMetered: the item is below the link's minimum precedence, or the day's budget is spent.
	ErrMetered = errors.New("coresync: held back on a metered link")
	// ErrNoFeed: the mailbox service is of an earlier release.
	ErrNoFeed = errors.New("coresync: the core service has no feeds; upgrade it")
)

// A Core is a place far away where bundles are left and found. An Edge
// reaches it through NATS; a folder or another broker could be one.
type Core interface {
	// Put leaves something, and returns nil when it is durably there. It
	// waits through cuts, until ctx ends. ErrFull is for what need not wait:
	// the core has no room, and much that is more urgent waits for that.
	Put(ctx context.Context, it Item) (Fate, error)
	// Have tells which chunks of a file are there, by who put them.
	Have(ctx context.Context, d blob.Descriptor) ([]Holding, error)
	// Get returns one chunk that verifies, from any of the holders.
	Get(ctx context.Context, d blob.Descriptor, group int, from []Holding) (Chunk, error)
	// Pull calls take for whatever lies in the mailboxes of Watch, until ctx
	// or the connection ends.
	Pull(ctx context.Context, take func(Parcel) error) error
	// List names what lies in mailboxes, Fetch takes one thing of that: for
	// what lay there before this node read them, which Pull does not bring.
	List(ctx context.Context, m Mailboxes) ([]Name, error)
	Fetch(ctx context.Context, n Name) (Parcel, error)
	// Ack says that a parcel need not be delivered again. Until then it takes
	// one of few places, so what is not taken is acknowledged too, and found in
	// a list later.
	Ack(p Parcel)
	// Hold says that a parcel is still being taken; it is delivered again a
	// minute after the last word of it.
	Hold(p Parcel)
}

var _ Core = (*Edge)(nil)

// A Fate is what became of a Put.
type Fate uint8

// The fates.
const (
	Stored  Fate = iota + 1 // by this sending
	Present                 // it was there already
)

// An Item is one thing to put: exactly one of its fields.
type Item struct {
	Bundle *bundle.Bundle
	Purge  *bundle.PurgeRecord
	Chunk  *Chunk
	// Aged, unless nil, is asked for the age of bundle or purge record right
	// before each sending, in seconds.
	Aged func() uint32
	// Urgent makes a control object go as FLASH. Its header does not tell a revocation from a prekey.
	Urgent bool
}

// ID is that of the bundle, also of a purge record.
func (it Item) ID() (id bundle.ID) {
	switch {
	case it.Purge != nil:
		return it.Purge.ID()
	case it.Bundle != nil:
		return it.Bundle.ID()
	}
	return id
}

// Precedence is how urgent it is here. Files go when nothing else does. The start of
// an epoch goes as FLASH: without it no FLASH message of the epoch can be read.
func (it Item) Precedence() bundle.Precedence {
	h, _ := it.head()
	if h.Kind == bundle.KindEpoch || it.urgentControl() {
		return bundle.Flash
	}
	return h.Precedence
}

// A Chunk is a group of leaves with its proof. Index is the group.
type Chunk struct {
	Blob   blob.Descriptor
	Index  int
	Proof  []byte
	Leaves [][]byte
}

// A Holding is what one node has put of a file.
type Holding struct {
	Node   string
	Own    bool // by these credentials
	Chunks []int
}

// A Parcel is what came out of a mailbox: a bundle or a purge record, already
// verified to be what it was filed as, with its age now.
type Parcel struct {
	ID     bundle.ID
	Bundle *bundle.Bundle
	Purge  *bundle.PurgeRecord
	msg    *nats.Msg
}

// Tag is that of the mailbox.
func (p Parcel) Tag() identity.Tag {
	if p.Purge != nil {
		return p.Purge.Header.Tag
	}
	return p.Bundle.Header.Tag
}

// Mailboxes is what a node reads at the core.
type Mailboxes struct {
	Tags   []identity.Tag // whose bundles are for it
	Purges []identity.Tag // of bundles it has put, whose purge records it waits for
	Again  bool           // on a new connection: deliver now what the last one had not acknowledged
}

// A Name names a parcel at the core.
type Name struct {
	Tag   identity.Tag
	ID    bundle.ID
	Purge bool
	raw   string
}
