package chat

import (
	"context"
	"encoding/binary"
	"iter"
	"log/slog"
	"net/netip"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
	"outrider/node/chat/say"
	"outrider/node/internal/base/paths"
)

// An Agent is what chat needs of the bundle agent.
type Agent interface {
	// Submit takes custody of a bundle: it is durable when Submit returns
	// nil. A bundle that is already held, or was purged, is no error. The
	// error wraps ErrFull when there is no room. If its tag is watched, it is
	// delivered here too. Readers are the nodes of all who are to read it, nil
	// if they are not known: if all are in reach, it goes straight to them.
	Submit(ctx context.Context, b bundle.Bundle, readers []identity.NodeID) error
	// Purge removes a bundle here and tells everybody else. Durable when nil.
	Purge(ctx context.Context, r bundle.PurgeRecord) error
	// Watch changes which tags are delivered here. Bundles held under an added
	// tag that were not consumed are delivered (again) as Arrived events.
	Watch(add, remove []identity.Tag)
	// Consumed marks bundles as opened; they are not delivered again. Durable
	// when nil.
	Consumed(ctx context.Context, ids []bundle.ID) error
	// Load returns a held bundle; the error wraps ErrNotFound when it is gone.
	Load(ctx context.Context, id bundle.ID) (bundle.Bundle, error)
	// Unaged tells whether the age of a loaded bundle lacks time switched off
	// that CountOff may still tell.
	Unaged(id bundle.ID) bool
	// Explain tells what the agent knows about a bundle.
	Explain(ctx context.Context, id bundle.ID) Explanation
	// Contacts tells who is in contact now.
	Contacts() Contacts
}

// An Explanation is what the agent knows about one bundle.
type Explanation struct {
	Held     bool              // a copy is here
	Purged   bool              // its purge record is here
	Straight bool              // only its author's and its readers' nodes know it
	Age      time.Duration     // by the clocks that ran
	Carriers []identity.NodeID // neighbours that took a copy, oldest first, at most 16
	AtReader bool              // one of them serves the bundle's tag
	Note     say.Sentence      // what it waits for, may be zero
	Peer     identity.NodeID   // the node that Note speaks of, if any
	// DialsFail: it waits for a contact, and nodes are heard that cannot be dialled.
	DialsFail bool
	// Damaged: it was made here, and the disk has damaged it since.
	Damaged bool
}

// Contacts is who is in contact now.
type Contacts struct {
	Neighbours int
	Core       bool
	CoreLast   time.Time // zero = never
	Gateway    Gateway
	Silence    Silence
}

// A Silence is the radio silence of this node. It is zero if there is none.
type Silence struct {
	Ends time.Time // by the monotonic clock
	All  bool      // all links but for named exceptions
}

// A Gateway is the node whose backhaul serves this one, as of its last report. It is zero if
// there is none.
type Gateway struct {
	Node    identity.NodeID
	Name    string // set in a Banner only
	Up      bool
	Silent  bool      // its report is overdue
	Heard   time.Time // zero for this node itself
	Synced  time.Time // zero = never
	Waiting int

	ServiceFails bool // not Up, because the core's mailbox service fails although the backhaul works
	Limited      bool // Up, but the core is full or the backhaul is metered
}

// An Event is something the agent tells: one of the types below.
type Event interface{ event() }

// Arrived: a bundle with a watched tag is durable here.
type Arrived struct {
	ID   bundle.ID
	Tag  identity.Tag
	Kind bundle.Kind
	From identity.NodeID // the author's, if it came straight from there; else zero

	Precedence bundle.Precedence // decides the order in which bundles are opened
}

// Carried: a neighbour has taken a durable copy. AtReader is set when that
// neighbour serves the bundle's tag, AtCore when it is the core.
type Carried struct {
	ID       bundle.ID
	Peer     identity.NodeID
	AtReader bool
	AtCore   bool
}

// Purged: a purge record for a bundle is durable here.
type Purged struct {
	ID  bundle.ID
	Key bundle.PurgeKey
}

// Expired: the agent dropped a bundle for its age.
type Expired struct{ ID bundle.ID }

// Damaged: the disk has damaged a bundle that was made here.
type Damaged struct{ ID bundle.ID }

// BlobProgress: leaves of a blob have arrived. Have and Total count leaves.
type BlobProgress struct {
	Root        blob.Root
	Have, Total int
}

// BlobComplete: all leaves of a blob are here, each verified.
type BlobComplete struct{ Root blob.Root }

// ContactsChanged: a link came up or went down, or a packet radio was added or removed.
type ContactsChanged struct{}

func (Arrived) event()         {}
func (Carried) event()         {}
func (Purged) event()          {}
func (Damaged) event()         {}
func (Expired) event()         {}
func (BlobProgress) event()    {}
func (BlobComplete) event()    {}
func (ContactsChanged) event() {}

// A Store keeps opaque rows and values. Everything chat puts there is
// ciphertext or a random or keyed name.
type Store interface {
	// Commit makes all ops durable, or none of them. The error wraps ErrFull
	// when there is no room.
	Commit(ctx context.Context, ops ...Op) error
	// Row returns a row by its message; the error wraps ErrNotFound when there
	// is none.
	Row(user identity.UserID, msg MessageID) (Row, error)
	// Rows returns the newest n rows of a conversation with Order below
	// before, newest first.
	Rows(user identity.UserID, conv ConversationID, before uint64, n int) ([]Row, error)
	// Get returns a value; the error wraps ErrNotFound when there is none.
	Get(bucket, key string) ([]byte, error)
	// List yields all pairs of a bucket whose key begins with prefix, in
	// order of keys. An error ends the sequence.
	List(bucket, prefix string) iter.Seq2[Pair, error]
}

// A Row is one message in the store, as ciphertext.
type Row struct {
	User  identity.UserID
	Conv  ConversationID
	Msg   MessageID
	Order uint64 // place in the conversation
	Data  []byte
}

// A Pair is a key with its value.
type Pair struct {
	Key   string
	Value []byte
}

// An Op is one change in the store: PutRow, DeleteRow, PutKV or DeleteKV.
type Op interface{ op() }

// PutRow writes or replaces a row.
type PutRow struct{ Row Row }

// DeleteRow removes a row; removing one that is not there is no error.
type DeleteRow struct {
	User identity.UserID
	Msg  MessageID
}

// PutKV writes a value.
type PutKV struct {
	Bucket, Key string
	Value       []byte
}

// DeleteKV removes a value; removing one that is not there is no error.
type DeleteKV struct{ Bucket, Key string }

func (PutRow) op()    {}
func (DeleteRow) op() {}
func (PutKV) op()     {}
func (DeleteKV) op()  {}

// A Vault keeps small secrets so that shredding one is real (package store/vault).
// Get of an id that is not held wraps secret.ErrNone.
type Vault interface {
	secret.Vault
	Close() error
}

// Accounts keeps what a hosted user needs to unlock.
type Accounts interface {
	// Users returns the users hosted here.
	Users() ([]identity.UserID, error)
	// Keystore returns a user's password-sealed keystore.
	Keystore(user identity.UserID) ([]byte, error)
	// SaveKeystore replaces it, durably and all or nothing.
	SaveKeystore(user identity.UserID, sealed []byte) error
	// OpenVault opens the user's vault, making an empty one at first.
	OpenVault(user identity.UserID, kek [32]byte) (Vault, error)
}

// Blobs keeps the leaves of files. A blob for which there is a pin (BucketPin)
// must be kept whatever the mesh does; chat drops it when the last message
// that needs it is gone.
type Blobs interface {
	// NewWriter begins a blob of our own. The error wraps ErrFull when there
	// is no room.
	NewWriter(ctx context.Context) (BlobWriter, error)
	// ReadLeaf returns one leaf of ciphertext.
	ReadLeaf(ctx context.Context, root blob.Root, leaf int) ([]byte, error)
	// Progress tells how many leaves are here and durable; ErrNotFound when
	// nothing is known of the blob.
	Progress(root blob.Root) (have, total int, err error)
	// Drop deletes a blob; one that is not there is no error.
	Drop(ctx context.Context, root blob.Root) error
}

// A BlobWriter takes the leaves of a new blob in order. It is ended by Finish,
// which makes the blob durable, or by Abort.
type BlobWriter interface {
	WriteLeaf(leaf []byte) error
	Finish(ctx context.Context) (blob.Descriptor, error)
	Abort() error
}

// A Roster is what chat needs to know of people.
type Roster interface {
	// Users returns everybody with a valid certificate.
	Users() []User
	User(id identity.UserID) (User, bool)
	// Invited returns who can still enter with a join link, without a key.
	Invited() []User
	// Heard returns the name of somebody without a valid certificate, which may
	// be empty, and whether anything here names them at all.
	Heard(id identity.UserID) (name string, known bool)
	// Revoked tells whether a user's certificates were taken back.
	Revoked(id identity.UserID) bool
	// RevokedAt returns when that was, by the clock of who did it, as far as
	// it is known here; zero if they were not.
	RevokedAt(id identity.UserID) time.Time
	// Devices returns the valid devices of a user.
	Devices(id identity.UserID) []Device
	// Device finds a valid device.
	Device(id identity.DeviceID) (Device, bool)
	// Authentic tells whether the network has issued a chain, whatever its dates, and
	// whether it was revoked or not.
	Authentic(identity.Chain) bool
	// AdminChain returns the chain of an admin, nil if none was heard of, and whether the key is revoked.
	AdminChain(id identity.KeyID) (chain identity.Chain, revoked bool)
	// Understands tells whether a user has devices, and all understand a type of content.
	Understands(user identity.UserID, kind uint64) bool
	// NodesOf returns the nodes that were issued for a user.
	NodesOf(id identity.UserID) []identity.NodeID
	// NodeName returns a short name of a node for people.
	NodeName(id identity.NodeID) string
	// Changed returns a channel that is closed at the next change.
	Changed() <-chan struct{}
	// PublishPrekeys seals prekey bundles of a device as control objects and gives
	// them to the agent. Durable when nil.
	PublishPrekeys(ctx context.Context, device identity.DeviceID, prekeys []prekey.Publication) error
}

// A User is a person in the roster.
type User struct {
	ID     identity.UserID
	Name   string // from the profile, empty before it arrived
	Key    identity.PublicKey
	Frozen bool // has no Devices; what it sends must not be accepted
	Ended  bool // the certificate's time is over
	Guest  bool
}

// A Device is one user's device.
type Device struct {
	ID      identity.DeviceID
	User    identity.UserID
	Key     identity.PublicKey
	Prekeys []identity.PrekeyBundle // that are known, in any order, last resort included
	Ends    time.Time               // of its certificate; zero: not known
	Chain   identity.Chain

	PacketRadio bool            // it says that its node has one
	Kinds       identity.Kinds  // of content that it has announced with its prekeys; zero: not known
	Node        identity.NodeID // that it states as its host; zero: none
}

// DeviceUnderstands reports whether one device of a user understands a kind of content. Roster.Understands
// alone is false while any other device of that user has a certificate and no prekeys yet.
func DeviceUnderstands(r Roster, user identity.UserID, device identity.DeviceID, kind uint64) bool {
	if r.Understands(user, kind) {
		return true
	}
	d, _ := r.Device(device)
	return d.Kinds.Has(kind)
}

// LastResort is the known prekey with number 0, nil if there is none.
func (d Device) LastResort() *identity.PrekeyBundle {
	for i := range d.Prekeys {
		if d.Prekeys[i].Number == 0 {
			return &d.Prekeys[i]
		}
	}
	return nil
}

// A ClockSource says what vouches for a clock. Its values are kept in rows.
type ClockSource uint8

// The sources.
const (
	ClockUnsynced ClockSource = 0 // nothing does
	ClockPeer     ClockSource = 1 // a time that an admin signed, and a peer brought, agrees with it
	ClockTime     ClockSource = 2 // NTP, or a daemon that listens to GPS, disciplines it
)

// A Clock is the node's idea of time.
type Clock interface {
	// Now is the best estimate of UTC. It may be provisional, and step either way; see [CredentialTime].
	Now() time.Time
	// Trusted tells whether Now came from somewhere better than a battery.
	Trusted() bool
	// Source tells from where; ClockUnsynced if it is not trusted.
	Source() ClockSource
	// Elapsed is the time this node has lived through since its store was
	// made. It goes on across restarts and never jumps while the node runs:
	// time switched off that becomes known later is told by CountOff.
	Elapsed() time.Duration
}

// CredentialTime returns the time by which to judge certificates, prekeys and links. Unlike
// Clock.Now, no ordinary member can move it.
func CredentialTime(c Clock) time.Time {
	if strict, ok := c.(interface{ CredentialTime() time.Time }); ok {
		return strict.CredentialTime()
	}
	return c.Now()
}

// KeyTime returns the time by which a device dates its own keys: the later of the two. Others
// accept a prekey that is dated too late, but not one that seems to have expired.
func KeyTime(c Clock) time.Time {
	now, strict := c.Now(), CredentialTime(c)
	if now.After(strict) {
		return now
	}
	return strict
}

// Config is what a Service is made of.
type Config struct {
	Self     identity.NodeID
	Network  identity.NetworkID
	TagKeys  [][32]byte // of the network's generations, newest first
	MaxTTL   time.Duration
	MaxDelay time.Duration // D: how long secrets for late mail are kept
	// ReplyKeys hands out a key of 1.2 kB to each partner for every epoch that
	// they start, so that what burned is gone at once. For fat links.
	ReplyKeys bool
	// NoLastResort means that nothing is sealed to a long-lived key: mail for
	// somebody whose prekeys are past waits for new ones.
	NoLastResort bool

	Agent    Agent
	Store    Store
	Accounts Accounts
	Outgrown Outgrown // nil: nobody's keys are ever replaced
	// Aside lists the names under which content of replaced keys lies
	// (AsideID); nil: there is none.
	Aside   func() []identity.UserID
	Renewer Renewer // nil: devices end with their first certificate
	Blobs   Blobs
	Roster  Roster
	// Groups are kinds of conversation with more than two members, beside KindRoom.
	Groups map[identity.ConversationKind]Group
	// Policies tells what users may not do; nil: everything is allowed.
	Policies Policies
	Archive  Archive  // nil: nobody archives
	Partners Partners // nil: there are none
	Clock    Clock
	// ArchiveKeeper may be nil: the archive then gets only what reaches it before the purge.
	ArchiveKeeper ArchiveKeeper
	ArchiveKeys   ArchiveKeys // nil: nothing is sent while an archive user has no prekey
	// Notify tells a user's screens what changed. It must not block and must
	// not call back.
	Notify func(user identity.UserID, u Update)
	// Calls takes a step of a call that peer has told user. As Notify it must
	// not block and must not call back; nil: steps are dropped.
	Calls func(user, peer identity.UserID, c CallSignal)
	// Emergency returns the item that stands for a tracker's alarm, whose position may be nil.
	// Without it, such alarms stay unopened.
	Emergency func(number uint64, name string, l *Location, sent time.Time) (ItemDraft, error)
	// HidePosition returns a text without any position that a node has copied into it from a map
	// object. It is applied if the reader or the author may not share positions; nil: texts stay whole.
	HidePosition func(text string) string
	// CallAddress is where this node takes media, for the archive; may be nil.
	CallAddress func() netip.AddrPort
	// Restored is when the node's folder was put back from a copy; zero: never.
	Restored time.Time
	Log      *slog.Logger

	// ReceiptDelay is how long receipts are gathered; default 2 s.
	ReceiptDelay time.Duration
	// Paths finds the paths to readers. If it is nil, they are derived from Channel, SlowestHop,
	// PacketRadio, OverIP, AllOverIP and NodeOverIP. Otherwise only PacketRadio is used of these.
	Paths paths.Finder
	// Channel returns the radio channel that leaves the least to each node, as it is now. It must
	// not block; nil: there is none.
	Channel func() Channel
	// SlowestHop returns the slowest radio channel on the paths to some nodes that lead over a bridge:
	// a node on that channel, and its rate. The rate is 0 if no such path is known. It may be nil.
	SlowestHop func(to []identity.NodeID) (at identity.NodeID, rateBps uint64)
	// PacketRadio tells whether the node has a radio without IP, such as LoRa; nil: it has none.
	// OverIP tells whether another node is in contact by other means; nil: unknown.
	PacketRadio, OverIP func() bool
	// AllOverIP tells whether OverIP holds and no neighbour has only a packet radio. NodeOverIP
	// tells whether one node is in contact by other means. Nil: unknown.
	AllOverIP  func() bool
	NodeOverIP func(identity.NodeID) bool
	// Unmarked keeps from relays which bundles are live positions and which are receipts, and
	// which node hosts a device.
	Unmarked bool
	// KeyTime returns for how long keys have been arriving at this node, for whomever. It may be nil.
	KeyTime func() time.Duration
	// ServesTAK tells whether the node serves TAK clients, whose positions go to the built-in room. It may be nil.
	ServesTAK func() bool
}

// Outgrown tells of a user whose keys were replaced by those of a later
// generation, and whose content has not been set aside yet. number counts such
// replacements on this node; done is called when it is durable. A nil done
// means that there is nothing to do.
type Outgrown func(user identity.UserID) (number uint32, done func() error, err error)

// AsideID is the name under which a user's content of an earlier generation
// lies in the store.
func AsideID(user identity.UserID, number uint32) identity.UserID {
	h := identity.Hash(identity.LabelKeystoreVault, []byte("aside"), user[:], binary.BigEndian.AppendUint32(nil, number))
	return identity.UserID(h[:len(user)])
}

// A Renewer renews device certificates. It is asked whenever a password has
// opened a user's keys, the only time when the user's own key can sign.
type Renewer interface {
	// RenewDevice returns keys with a chain that lasts longer, kept and
	// published, or the same keys if there is nothing to renew.
	RenewDevice(ctx context.Context, user identity.UserID, password []byte, keys Keys) (Keys, error)
}

// A Numbered store has another number after each damage that may have cost
// rows.
type Numbered interface{ Epoch() [8]byte }

// BucketPin is the bucket of pins: the key is a blob's root and the message
// that needs it, in the clear, so that files are kept for locked users too. The node
// reads it before chat runs.
const BucketPin = "chat-pin"

// Never is the deadline, by Clock.Elapsed, of a component that has no timed work.
const Never = time.Duration(1 << 62)
