// Package frame encodes and parses the frames of mesh/PROTOCOL.md. It has no state.
package frame

import (
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// What the protocol fixes. Changing one of these breaks other nodes; see
// PROTOCOL.md.
const (
	ProtocolMin = 1
	ProtocolMax = 1

	MaxHeads     = 64    // bytes of revocation heads in STATE
	MaxBatch     = 2048  // symbols in one SYMBOLS, ids in one OFFER
	MaxShorts    = 4096  // short ids in one WANT or GONE
	MaxRuns      = 1024  // runs in one ACK
	MaxPartials  = 64    // bundles in one PARTIAL
	MaxRoots     = 64    // roots in one BLOBASK
	MaxStretch   = 4096  // bytes of bitmap in one BLOBHAVE
	maxData      = 65536 // payload bytes in one frame
	MaxQueryHops = 16    // links a QUERY may cross
	FirstCounted = 0x40  // types from here on use up the sender's window
)

// The features that STATE tells. Bits that are not known here are ignored.
const (
	FeatureDirect     = 1 << 0  // withholds directly delivered bundles from other neighbours
	FeatureGather     = 1 << 1  // compares by sums, spreads along useful links, takes several frames in one
	FeatureGeneration = 1 << 2  // switches to another generation of the network secret without reconnecting
	FeatureRoute      = 1 << 3  // carries the leaves of a blob only when it reads them or was invited
	FeatureRecall     = 1 << 4  // remembers a neighbour's tags from one link to the next
	FeatureSwarm      = 1 << 5  // redirects downloads, cancels runs, sends transfer schedules
	FeatureLive       = 1 << 6  // takes LIVE
	FeatureSeries     = 1 << 7  // lets a live position replace the earlier ones of its series
	FeatureSpare      = 1 << 8  // knows spare copies
	FeatureSpareRoom  = 1 << 9  // has room for them as the link begins
	FeatureEarly      = 1 << 10 // takes the leaves of a blob before its root is known
	FeatureFull       = 1 << 13 // takes BLOBFULL
	FeatureTimedAck   = 1 << 14 // takes an ACK with a time
)

// The frame types.
const (
	TypeState    = 0x01
	TypeSync     = 0x02
	TypeTags     = 0x03
	TypeScopes   = 0x04
	TypeAsk      = 0x05
	TypeWant     = 0x06
	TypeList     = 0x07
	TypePick     = 0x08
	TypeGone     = 0x09
	TypeAck      = 0x0a
	TypeAbort    = 0x0b
	TypePartial  = 0x0c
	TypeQuery    = 0x0d
	TypePath     = 0x0e
	TypeDiffer   = 0x0f
	TypeBlobAsk  = 0x10
	TypeBlobHave = 0x11
	TypeBlobWant = 0x12
	TypeBlobEnd  = 0x13
	TypeLeads    = 0x14
	TypeCarry    = 0x19
	TypeSymbols  = 0x40
	TypeOffer    = 0x41
	TypeBundle   = 0x42
	TypeBegin    = 0x43
	TypeData     = 0x44
	TypePurge    = 0x45
	TypeProof    = 0x46
	TypeLeaf     = 0x47

	TypeGeneration = 0x15
	TypeTimedAck   = 0x25
	TypeLive       = 0x1d // the shell takes it off before the machine
)

// A Code answers a transfer in an ACK.
type Code uint8

// The codes. Only CodeDurable moves custody.
const (
	CodeDurable    Code = 0  // stored and synced: custody accepted
	CodeDuplicate  Code = 1  // held already
	CodeLater      Code = 2  // a control object whose parents are not here yet; not stored
	CodeNoSpace    Code = 3  // refused for space or share; will be asked for when there is some
	CodeExpired    Code = 4  // older than its lifetime
	CodeBad        Code = 5  // hash, key or signature does not fit
	CodeSuperseded Code = 6  // a newer control object or live position is here
	CodePurged     Code = 7  // removed here by a purge record
	CodeRestart    Code = 8  // the offset does not continue what is here; send from 0
	CodeBusy       Code = 9  // arriving from another neighbour, or too much at once
	CodeFailed     Code = 10 // the receiver could not store it; try again in a later contact
	NumCodes            = 11
)

// A Frame is one parsed message between neighbours.
type Frame interface{ kind() byte }

type (
	State struct {
		Min, Max   uint8
		Features   uint64
		Heads      []byte
		Generation uint64
		Epoch      [8]byte
		Seq        uint64
		KnownEpoch [8]byte // of the receiver's store
		KnownSeq   uint64
		KnownSpray uint64
		Root       [16]byte
		FreeKiB    uint64
		AckEvery   uint64
		Mark       uint32 // of the salt, with FeatureGeneration
		KnownTags  uint32 // digest of the receiver's, with FeatureRecall
	}
	Sync struct {
		Seq     uint64
		Root    [16]byte
		FreeKiB uint64
	}
	Tags struct {
		Replace, All bool
		Archive      bool // some of the sender's tags are an archive user's
		Add, Remove  []uint32
	}
	Scopes struct {
		Prints [routing.Scopes]reconcile.Fingerprint
	}
	Differ struct{ Mask uint8 } // a bit for each scope that differs
	Ask    struct {
		Scope routing.Scope
		Start int
		Count int
	}
	Want struct {
		Scope  routing.Scope
		Last   bool
		Shorts []uint64
	}
	List struct{ Scope routing.Scope }
	Pick struct {
		Num  uint64
		Bits []byte
	}
	Gone   struct{ Shorts []uint64 }
	AckRun struct {
		First, Count uint64
		Code         Code
	}
	Ack struct {
		Got  uint64 // counted frames received so far
		Runs []AckRun
		At   uint64 // milliseconds since the link began, counted from 1; 0 if not stated
	}
	Abort       struct{ Num uint64 }
	PartialItem struct {
		ID   bundle.ID
		Have int
	}
	Partial struct{ Items []PartialItem }
	Query   struct {
		Query uint64
		Tag   identity.Tag
		Hops  uint8
	}
	Path struct {
		Query uint64
		Tag   identity.Tag
		Hops  uint8
	}
	BlobAsk struct {
		Roots []blob.Root
		Spare bool // for spare copies, which nobody is to fetch on the sender's behalf
	}
	BlobHave struct {
		Root    blob.Root
		Length  uint64
		Stretch []byte
	}
	BlobWant struct {
		Pull         uint64
		Root         blob.Root
		First, Count int
		Offset       int
		Proof        bool
		Else         bool // the answer may be who else was given the group
	}
	BlobEnd struct{ Pull uint64 }
	Symbols struct {
		Scope   routing.Scope
		Start   int
		Total   uint64
		Symbols []reconcile.Symbol
	}
	Offer struct {
		Num               uint64
		List, Last, Spray bool // List: of all of the scope; Last: nothing follows
		Scope             routing.Scope
		Upto              uint64
		Shorts            []uint64    // either these
		IDs               []bundle.ID // or, between key generations, these
	}
	// Head is the description of a bundle in BUNDLE and BEGIN.
	Head struct {
		Num         uint64
		ID          bundle.ID
		Hop         bundle.Hop
		Header      bundle.Header
		PayloadHash [32]byte
		Size        int // of the payload
		Blob        *blob.Descriptor
	}
	Bundle struct {
		Head
		Body []byte
	}
	Begin struct {
		Head
		Offset int
		Body   []byte
	}
	Data struct {
		Num    uint64
		Offset int
		Body   []byte
	}
	Purge struct {
		Num    uint64
		ID     bundle.ID
		Record bundle.PurgeRecord
		Valid  bool
	}
	Proof struct {
		Pull  uint64
		Group int
		Body  []byte
	}
	Leaf struct {
		Pull   uint64
		Leaf   int
		Offset int
		Body   []byte
	}
	// Unknown is of a type this version does not know.
	Unknown struct{ Type byte }
)

func (State) kind() byte     { return TypeState }
func (Sync) kind() byte      { return TypeSync }
func (Tags) kind() byte      { return TypeTags }
func (Scopes) kind() byte    { return TypeScopes }
func (Differ) kind() byte    { return TypeDiffer }
func (Ask) kind() byte       { return TypeAsk }
func (Want) kind() byte      { return TypeWant }
func (List) kind() byte      { return TypeList }
func (Pick) kind() byte      { return TypePick }
func (Gone) kind() byte      { return TypeGone }
func (Abort) kind() byte     { return TypeAbort }
func (Partial) kind() byte   { return TypePartial }
func (Query) kind() byte     { return TypeQuery }
func (Path) kind() byte      { return TypePath }
func (BlobAsk) kind() byte   { return TypeBlobAsk }
func (BlobHave) kind() byte  { return TypeBlobHave }
func (BlobWant) kind() byte  { return TypeBlobWant }
func (BlobEnd) kind() byte   { return TypeBlobEnd }
func (Symbols) kind() byte   { return TypeSymbols }
func (Offer) kind() byte     { return TypeOffer }
func (Bundle) kind() byte    { return TypeBundle }
func (Begin) kind() byte     { return TypeBegin }
func (Data) kind() byte      { return TypeData }
func (Purge) kind() byte     { return TypePurge }
func (Proof) kind() byte     { return TypeProof }
func (Leaf) kind() byte      { return TypeLeaf }
func (f Unknown) kind() byte { return f.Type }

func (f Ack) kind() byte {
	if f.At != 0 {
		return TypeTimedAck
	}
	return TypeAck
}

// Body returns the payload bytes that a frame carries, if it is one of those
// that do. Drivers of the machine keep them under a Token.
func Body(f Frame) []byte {
	switch f := f.(type) {
	case Bundle:
		return f.Body
	case Begin:
		return f.Body
	case Data:
		return f.Body
	case Proof:
		return f.Body
	case Leaf:
		return f.Body
	}
	return nil
}

// PayloadLen returns how many bytes of a bundle or file a frame carries.
func PayloadLen(f Frame) int {
	if early, ok := f.(Early); ok {
		return len(early.Body)
	}
	return len(Body(f))
}

// TypeOf returns a frame's type byte.
func TypeOf(f Frame) byte { return f.kind() }

// Name returns a frame type's name as PROTOCOL.md has it.
func Name(kind byte) string {
	if n, ok := names[kind]; ok {
		return n
	}
	return "unknown"
}

var names = map[byte]string{
	TypeState: "STATE", TypeSync: "SYNC", TypeTags: "TAGS", TypeScopes: "SCOPES", TypeAsk: "ASK", TypeWant: "WANT",
	TypeList: "LIST", TypePick: "PICK", TypeGone: "GONE", TypeAck: "ACK", TypeTimedAck: "ACK", TypeAbort: "ABORT", TypePartial: "PARTIAL",
	TypeQuery: "QUERY", TypePath: "PATH", TypeDiffer: "DIFFER", TypeBlobAsk: "BLOBASK", TypeBlobHave: "BLOBHAVE", TypeBlobWant: "BLOBWANT",
	TypeBlobEnd: "BLOBEND", TypeLeads: "LEADS", TypeCarry: "CARRY", TypeLevel: "LEVEL", TypeSums: "SUMS", TypeSeveral: "SEVERAL", TypeSymbols: "SYMBOLS", TypeOffer: "OFFER", TypeBundle: "BUNDLE", TypeBegin: "BEGIN",
	TypeData: "DATA", TypePurge: "PURGE", TypeProof: "PROOF", TypeLeaf: "LEAF",
	TypeGeneration: "GENERATION", TypeBlobElse: "BLOBELSE", TypeBlobStop: "BLOBSTOP", TypeBlobRule: "BLOBRULE", TypeBlobFull: "BLOBFULL",
	TypeEarly: "EARLY", TypeEarlyWant: "EARLYWANT", TypeEarlyEnd: "EARLYEND",
}

// Generation announces that the sender has switched to another generation of the network secret.
type Generation struct {
	Generation uint64
	Mark       uint32 // of the salt
	Seq        uint64
	Root       [16]byte
	FreeKiB    uint64
	Coming     []uint64 // short ids of what is on its way to the receiver
}

func (Generation) kind() byte { return TypeGeneration }

// Unkeyed returns the bundle's purge record without its key.
func (h Head) Unkeyed() bundle.PurgeRecord {
	return bundle.PurgeRecord{Hop: h.Hop, Header: h.Header, PayloadHash: h.PayloadHash}
}
