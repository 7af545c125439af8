package step

import "outrider/mesh/cla"

// A Reason says why a bundle or frame was dropped or refused. Each is a label
// of outrider_mesh_dropped_total.
type Reason string

// The reasons.
const (
	DropExpired    Reason = "expired"          // lifetime ended in the store
	DropOld        Reason = "expired_arrival"  // older than its lifetime when it came
	DropPurged     Reason = "purged"           // removed by its purge key
	DropDuplicate  Reason = "duplicate"        // came although it was known
	DropNoSpace    Reason = "no_space"         // store or index full
	DropShare      Reason = "share"            // the neighbour's share is used up
	DropEvicted    Reason = "evicted"          // made room for higher precedence
	DropSuperseded Reason = "superseded"       // a newer control object or live position is here
	DropForged     Reason = "forged"           // control object or purge key does not verify
	DropLater      Reason = "later_full"       // too many control objects are deferred
	DropCollision  Reason = "short_collision"  // another bundle has this short id
	DropHash       Reason = "bad_hash"         // assembled bytes are not those announced
	DropPartial    Reason = "partial_evicted"  // a cut transfer was forgotten for lack of room
	DropStore      Reason = "store_error"      // the store failed
	DropDamaged    Reason = "damaged"          // the disk changed its payload; wanted from neighbours
	DropMalformed  Reason = "malformed"        // frame does not parse
	DropUnknown    Reason = "unknown_frame"    // frame of a type not known here
	DropUnexpected Reason = "unexpected_frame" // frame that answers nothing
	DropLeaf       Reason = "bad_leaf"         // leaf does not verify
	DropBlobSpace  Reason = "blob_space"       // no room for more leaves
	DropQuery      Reason = "query_limit"      // tag query beyond the neighbour's rate
)

// Counters counts since the machine was made.
type Counters struct {
	Submitted, Received, Delivered, Sent uint64
	Demoted                              uint64 // over the rate of their precedence
	CommitErrors                         uint64
	Sessions, Lists, CursorContacts      uint64 // reconciliations by symbols, by list, by cursor
	EqualContacts                        uint64
	Resumed                              uint64 // transfers continued at an offset
	Stalls                               uint64 // links closed because nothing moved
	Direct, Released                     uint64 // direct deliveries; of these, fallbacks to normal forwarding
	Dropped                              map[Reason]uint64
	Payload                              [Classes]Traffic // by class of link
	Delay                                Delays           // of bundles for local recipients
}

// Classes is one more than the highest cla.Class.
const Classes = int(cla.LAN) + 1

// Traffic is payload of bundles that went over links and was accepted: what
// is of use, without frames, repetitions and what was refused.
type Traffic struct{ SentBytes, ReceivedBytes uint64 }

// DelayBounds are the upper bounds of the buckets of Delays, in seconds, from
// a neighbour in reach to the longest lifetime.
var DelayBounds = [...]uint32{1, 5, 15, 60, 300, 900, 3600, 4 * 3600, 12 * 3600, 86400, 3 * 86400, 7 * 86400, 30 * 86400}

// Delays counts how old bundles for recipients on this node were when they were
// stored here, by node time, so that wrong clocks play no part.
type Delays struct {
	Buckets [len(DelayBounds) + 1]uint64 // the last one: older than all bounds
	Seconds uint64                       // sum of all
}

// Observe counts one bundle of the given age in seconds.
func (d *Delays) Observe(age uint32) {
	d.Seconds += uint64(age)
	for i, bound := range DelayBounds {
		if age <= bound {
			d.Buckets[i]++
			return
		}
	}
	d.Buckets[len(DelayBounds)]++
}

// Reasons is every reason, for lists that must be complete.
var Reasons = []Reason{
	DropExpired, DropOld, DropPurged, DropDuplicate, DropNoSpace, DropShare,
	DropEvicted, DropSuperseded, DropForged, DropLater, DropCollision, DropHash,
	DropPartial, DropStore, DropDamaged, DropMalformed, DropUnknown, DropUnexpected,
	DropLeaf, DropBlobSpace, DropQuery,
}
