package index

import (
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/step"
)

// A State is the stage of a known bundle's life on this node.
type State uint8

// The states.
const (
	Free       State = iota // slot not in use
	Pending                 // being written; not offered yet
	Held                    // on disk
	Purging                 // on disk, its tombstone being written
	Purged                  // tombstone on disk
	Refused                 // no space, or corrupt on disk; to be requested again
	Superseded              // a newer control object or live position has come; not in the set
	Expired                 // lifetime ended; remembered for a while, not in the set
)

// The flags of an entry.
const (
	FlagOwn      = 1 << iota // submitted here
	FlagConsumed             // delivered locally
	FlagUrgent               // revocation or configuration
	FlagInSet                // its short id is in its scope's set
	FlagArchive              // from the header: kept at its origin when purged
	FlagKept                 // purged, yet still on disk
	FlagDemoted              // over its neighbour's rate: served as ROUTINE
)

// FlagDirect marks an entry in direct delivery: it is in no set, and only its recipients get it.
const FlagDirect = 1 << 7

// An Entry is the in-memory record of a known bundle. It takes 64 bytes.
type Entry struct {
	ID         bundle.ID
	Seq        uint64 // arrival order, 0 if never stored
	Has        uint64 // bit per link slot: that neighbour has it, or must not be sent it again
	Tag        identity.Tag
	Deadline   uint32 // node time in seconds
	Stored     uint32 // node time in seconds
	Life       uint32 // lifetime in seconds
	Size       uint32 // of the payload
	Ingress    uint16 // index of the peer that is charged; 0 is this node
	flags      uint8
	State      State
	Precedence bundle.Precedence // as in its header
	Kind       uint8             // bundle.Kind, 255 for those that do not fit
	Budget     uint8             // replicas this copy may still make
	Replicas   uint8             // neighbours that acknowledged custody
}

// Is reports whether any of the given flags is set.
func (e *Entry) Is(flag uint8) bool { return e.flags&flag != 0 }

// Set sets or clears a flag.
func (e *Entry) Set(flag uint8, on bool) {
	if on {
		e.flags |= flag
	} else {
		e.flags &^= flag
	}
}

// Served returns the precedence with which this node schedules the bundle.
func (e *Entry) Served() bundle.Precedence {
	if e.Is(FlagDemoted) {
		return bundle.Routine
	}
	return e.Precedence
}

// OnDisk reports whether the payload can be read.
func (e *Entry) OnDisk() bool {
	return e.State == Held || e.State == Purging || e.State == Purged && e.Is(FlagKept)
}

// Age returns the bundle's age in seconds.
func (e *Entry) Age(now step.Time) uint32 {
	left := int64(e.Deadline) - int64(now.Secs())
	return uint32(min(max(int64(e.Life)-left, 0), int64(e.Life)))
}

// Left returns the remaining lifetime in seconds, negative after expiry.
func (e *Entry) Left(now step.Time) int64 { return int64(e.Deadline) - int64(now.Secs()) }

// WorthSpare reports whether a new spare copy has time to meet a recipient. The number of holders
// grows exponentially, so the last copies would be the most numerous and the least useful.
func (e *Entry) WorthSpare(now step.Time) bool { return e.Left(now) > int64(e.Life/16) }

// LowerAge adopts a smaller age stated by a neighbour, and reports whether the deadline moved.
// It never extends a bundle beyond one lifetime from its arrival, and never this node's own.
func (e *Entry) LowerAge(now step.Time, age uint32) bool {
	if e.Is(FlagOwn) || e.State != Held || age >= e.Age(now) {
		return false
	}
	deadline := min(now.Secs()+e.Life-age, e.Stored+e.Life)
	if deadline <= e.Deadline+1 { // within rounding: not worth a write
		return false
	}
	e.Deadline = deadline
	return true
}

// Wanted reports whether a refused or evicted bundle should be requested again.
func (e *Entry) Wanted() bool { return e.State == Refused && !e.Is(FlagConsumed) }

// AddReplicas raises the replica budget, saturating at 255.
func (e *Entry) AddReplicas(n uint8) { e.Budget += min(n, ^e.Budget) }

// RecordCost is the overhead in bytes that is charged for each bundle and tombstone.
const RecordCost = 256

// Cost returns the bytes that the entry is charged in its current state.
func (e *Entry) Cost() int64 {
	switch e.State {
	case Pending, Held:
		return int64(e.Size) + RecordCost
	case Purging, Purged:
		if e.Is(FlagKept) {
			return int64(e.Size) + RecordCost
		}
		return RecordCost
	}
	return 0
}

// KindByte narrows a bundle kind to an entry's Kind field.
func KindByte(k bundle.Kind) uint8 { return uint8(min(k, 255)) }

// NewEntry returns an entry for a bundle of the given age, without adding it.
func (x *Index) NewEntry(id bundle.ID, h bundle.Header, size int, age uint32) Entry {
	life, now := x.env.Lifetime(h), x.env.Now.Secs()
	e := Entry{
		ID: id, Tag: h.Tag, Precedence: h.Precedence, Kind: KindByte(h.Kind), Size: uint32(size),
		Life: life, Stored: now, Deadline: now + life - min(age, life),
	}
	e.Set(FlagArchive, h.Flags&bundle.FlagArchive != 0)
	return e
}

// reportLifeSeconds tells a tracker's position from a key, which has the same kind of bundle and
// lives as long as the network permits.
const reportLifeSeconds = 24 * 60 * 60

// IsKey reports whether the bundle carries a conversation's key.
func (e *Entry) IsKey() bool { return e.Kind == uint8(bundle.KindEpoch) && e.Life > reportLifeSeconds }
