package policy

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Nodes keep only each admin's newest version, so the common ancestor of two versions is
// usually gone. Each version therefore lists the edits that it includes.

// An edit records what one version changed, except for fields that later versions changed again.
type edit struct {
	Issuer   [8]byte `cbor:"1,keyasint"`
	Sequence uint64  `cbor:"2,keyasint"`
	Fields   uint64  `cbor:"3,keyasint,omitempty"` // bit n is the option with key n; bit 0 is KeepTracks
	Removed  []mark  `cbor:"4,keyasint,omitempty"`
	Branch   uint32  `cbor:"5,keyasint,omitempty"`
}

// An author is one series of version numbers. An admin whose node was restored may have lost
// some versions, and so continues as a new author, on another branch.
type author struct {
	issuer [8]byte
	branch uint32
}

func (e edit) author() author    { return author{e.Issuer, e.Branch} }
func (v Version) author() author { return author{v.Signed.Issuer, v.branch(v.Signed.Issuer)} }

func (c Config) branch(issuer [8]byte) uint32 {
	for _, e := range c.history {
		if e.Issuer == issuer && e.Sequence == c.Sequence {
			return e.Branch
		}
	}
	return 0
}

// Branch is 0 unless s was signed on a restored node. A higher number of the same issuer
// makes a version obsolete only on the same branch.
func Branch(s identity.SignedConfig) uint32 {
	c, _ := Read(s) // an unreadable policy has branch 0
	return c.branch(s.Issuer)
}

// A mark identifies a member or a default room in a history.
type mark [16]byte

// The bits of edit.Fields that are not options.
const (
	fieldClear    uint64 = 1 << 61
	fieldReader   uint64 = 1 << 62
	fieldUnlisted uint64 = 1 << 63 // the edit may have removed more than Removed lists
	allFields     uint64 = math.MaxUint64
)

// Limits of a history. Honest admins stay far below maxEdits, because an edit is dropped once
// its fields are changed again.
const (
	maxEdits   = 128
	maxRemoved = 32
)

func (s Switch) bit() uint64 { return 1 << cmp.Or(s.bitOf, s.key) }

func memberMark(id identity.UserID) mark { return mark(id) }
func roomMark(title string) mark         { return titleMark("room", title) }
func networkRoomMark(title string) mark  { return titleMark("network room", title) }

func titleMark(kind, title string) mark {
	sum := sha256.Sum256([]byte(kind + "\x00" + title))
	return mark(sum[:])
}

func (a mark) compare(b mark) int { return bytes.Compare(a[:], b[:]) }

// marks returns the sorted marks of c's members and rooms.
func (c Config) marks() (out []mark) {
	for _, id := range c.Members {
		out = append(out, memberMark(id))
	}
	for _, title := range c.Rooms {
		out = append(out, roomMark(title))
	}
	for _, title := range c.NetworkRooms {
		out = append(out, networkRoomMark(title))
	}
	slices.SortFunc(out, mark.compare)
	return out
}

func (e edit) removes(m mark) bool {
	return e.Fields&fieldUnlisted != 0 || slices.Contains(e.Removed, m)
}

func (e edit) compare(other edit) int {
	return cmp.Or(cmp.Compare(e.Sequence, other.Sequence), bytes.Compare(e.Issuer[:], other.Issuer[:]), cmp.Compare(e.Branch, other.Branch))
}

// edits returns v's history. A version without one may have changed any field.
func (v Version) edits() []edit {
	if v.history == nil {
		return []edit{{Issuer: v.Signed.Issuer, Sequence: v.Sequence, Fields: allFields}}
	}
	return v.history
}

// includes reports whether v includes the author's version with the given number.
func (v Version) includes(by author, sequence uint64) bool {
	return slices.ContainsFunc(v.edits(), func(e edit) bool { return e.author() == by && e.Sequence >= sequence })
}

// changedFields returns the bits of the fields in which two versions differ.
func changedFields(a, b Config) (fields uint64) {
	for _, row := range Table {
		if row.Value(a) != row.Value(b) {
			fields |= row.bit()
		}
	}
	if !slices.Equal(titles(a.Clear), titles(b.Clear)) {
		fields |= fieldClear
	}
	if a.Compliance != b.Compliance || a.ReaderKey != b.ReaderKey {
		fields |= fieldReader
	}
	return fields
}

// joinEdits returns the sorted union of two histories. It shares no memory with them.
func joinEdits(a, b []edit) (out []edit) {
	for _, e := range slices.SortedFunc(slices.Values(slices.Concat(a, b)), edit.compare) {
		if len(out) == 0 || out[len(out)-1].compare(e) != 0 {
			out = append(out, edit{Issuer: e.Issuer, Branch: e.Branch, Sequence: e.Sequence})
		}
		last := &out[len(out)-1]
		last.Fields |= e.Fields
		last.Removed = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(last.Removed, e.Removed)), mark.compare))
	}
	return out
}

// Base returns the starting point for a group's next version: the merge of its known versions,
// regardless of their sources. Its Sequence is 0 if there are none.
func Base(known []Version) Group {
	known = slices.Clone(known)
	for i := range known {
		known[i].Source = FromMesh
	}
	g, _ := judgeGroup(known)
	return g
}

// Follow sets c's history: that issuer derived c from the known versions of its group, and
// which fields c changes. Nodes can then merge c with versions that the issuer did not know.
// restored is when the issuer's node was last restored, or zero.
func (c *Config) Follow(known []Version, issuer identity.KeyID, restored time.Time) {
	var branch uint32
	if !restored.IsZero() {
		branch = 1 + uint32(uint64(restored.UnixNano())%math.MaxUint32)
	}
	base := Base(known)
	var history []edit
	if base.Sequence > 0 {
		history = base.edits()
	} else {
		base.Switches = Allowed
	}
	var seen []edit
	for _, v := range known {
		seen = append(seen, edit{Issuer: v.Signed.Issuer, Branch: v.author().branch, Sequence: v.Sequence})
	}
	history = joinEdits(history, seen)
	present := c.marks()
	has := func(m mark) bool { _, in := slices.BinarySearchFunc(present, m, mark.compare); return in }
	own := edit{Issuer: issuer, Branch: branch, Sequence: c.Sequence, Fields: changedFields(base.Config, *c), Removed: slices.DeleteFunc(base.marks(), has)}
	for i := range history {
		e := &history[i]
		e.Fields &^= own.Fields
		e.Removed = slices.DeleteFunc(e.Removed, has)
	}
	c.history = pruneEdits(joinEdits(history, []edit{own}))
	if len(c.history) > maxEdits && branch != 0 { // only a history can name the branch
		own.Fields, own.Removed = allFields, nil
		c.history = pruneEdits(joinEdits(seen, []edit{own}))
	}
	if len(c.history) > maxEdits {
		c.history = nil // a forged history must not keep other admins from signing
	}
}

// pruneEdits keeps only the newest removals, and drops edits that later ones make redundant.
func pruneEdits(history []edit) (out []edit) {
	room, newer := maxRemoved, map[author]uint64{} // newer holds the fields of each author's later edits
	for _, e := range slices.Backward(history) {
		if len(e.Removed) > room {
			e.Fields, e.Removed = e.Fields|fieldUnlisted, nil
		}
		room -= len(e.Removed)
		later, superseded := newer[e.author()]
		newer[e.author()] = later | e.Fields
		e.Fields &^= later
		if e.Fields != 0 || len(e.Removed) > 0 || !superseded {
			out = append(out, e)
		}
	}
	slices.Reverse(out)
	return out
}

func (c Config) checkHistory() error {
	removed := 0
	for i, e := range c.history {
		removed += len(e.Removed)
		if e.Sequence > c.Sequence || i > 0 && c.history[i-1].compare(e) >= 0 {
			return fmt.Errorf("history out of order: %w", ErrMalformed)
		}
	}
	if len(c.history) > maxEdits || removed > maxRemoved {
		return fmt.Errorf("history too long: %w", ErrMalformed)
	}
	return nil
}
