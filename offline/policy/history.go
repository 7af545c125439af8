package policy

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"outrider/mesh/identity"
)

// Nodes keep only each admin's newest version, so the common ancestor of two versions is
// usually gone. Each version therefore says which edits it includes.

// An edit is what one version changed, less what later ones have changed again.
type edit struct {
	Issuer   [8]byte `cbor:"1,keyasint"`
	Sequence uint64  `cbor:"2,keyasint"`
	Fields   uint64  `cbor:"3,keyasint,omitempty"` // bit n is the switch of key n, 0 is the time of tracks
	Removed  []mark  `cbor:"4,keyasint,omitempty"`
}

// A mark stands for a member or a default room.
type mark [16]byte

// The fields that are no switches.
const (
	fieldClear    uint64 = 1 << 61
	fieldReader   uint64 = 1 << 62
	fieldUnlisted uint64 = 1 << 63 // it may have removed more than it lists
	allFields     uint64 = math.MaxUint64
)

// Limits of a history. Honest admins stay far below maxEdits: an edit goes when its fields
// are changed again.
const (
	maxEdits   = 128
	maxRemoved = 32
)

func (s Switch) bit() uint64 { return 1 << s.key }

func memberMark(id identity.UserID) mark { return mark(id) }
func roomMark(title string) mark         { return titleMark("room", title) }
func networkRoomMark(title string) mark  { return titleMark("network room", title) }

func titleMark(kind, title string) mark {
	sum := sha256.Sum256([]byte(kind + "\x00" + title))
	return mark(sum[:])
}

func (a mark) compare(b mark) int { return bytes.Compare(a[:], b[:]) }

// marks are those of c's members and rooms, ascending.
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
	return cmp.Or(cmp.Compare(e.Sequence, other.Sequence), bytes.Compare(e.Issuer[:], other.Issuer[:]))
}

// edits is v's history. Without one, v may have changed anything.
func (v Version) edits() []edit {
	if v.history == nil {
		return []edit{{Issuer: v.Signed.Issuer, Sequence: v.Sequence, Fields: allFields}}
	}
	return v.history
}

// saw reports whether v includes an admin's version of a number.
func (v Version) saw(issuer [8]byte, sequence uint64) bool {
	return slices.ContainsFunc(v.edits(), func(e edit) bool { return e.Issuer == issuer && e.Sequence >= sequence })
}

// changed returns the fields in which two versions differ.
func changed(a, b Config) (fields uint64) {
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

// joined returns the edits of two histories, in order. It shares no memory with them.
func joined(a, b []edit) (out []edit) {
	for _, e := range slices.SortedFunc(slices.Values(slices.Concat(a, b)), edit.compare) {
		if len(out) == 0 || out[len(out)-1].compare(e) != 0 {
			out = append(out, edit{Issuer: e.Issuer, Sequence: e.Sequence})
		}
		last := &out[len(out)-1]
		last.Fields |= e.Fields
		last.Removed = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(last.Removed, e.Removed)), mark.compare))
	}
	return out
}

// Base returns what the next version of a group starts from: the merge of its known
// versions, however they came. Its Sequence is 0 if there are none.
func Base(known []Version) Group {
	known = slices.Clone(known)
	for i := range known {
		known[i].Source = FromMesh
	}
	g, _ := judgeGroup(known)
	return g
}

// Follow records in c that issuer made it from the known versions of its group, and what
// it changes. Nodes then merge c with the versions that the issuer did not know.
func (c *Config) Follow(known []Version, issuer identity.KeyID) {
	base := Base(known)
	var history []edit
	if base.Sequence > 0 {
		history = base.edits()
	} else {
		base.Switches = Allowed
	}
	for _, v := range known {
		history = joined(history, []edit{{Issuer: v.Signed.Issuer, Sequence: v.Sequence}})
	}
	present := c.marks()
	has := func(m mark) bool { _, in := slices.BinarySearchFunc(present, m, mark.compare); return in }
	own := edit{Issuer: issuer, Sequence: c.Sequence, Fields: changed(base.Config, *c), Removed: slices.DeleteFunc(base.marks(), has)}
	for i := range history {
		e := &history[i]
		e.Fields &^= own.Fields
		e.Removed = slices.DeleteFunc(e.Removed, has)
	}
	if c.history = pruned(joined(history, []edit{own})); len(c.history) > maxEdits {
		c.history = nil // a false history must not keep other admins from signing
	}
}

// pruned lists only the newest removals, and drops the edits that tell nothing more.
func pruned(history []edit) (out []edit) {
	room, newer := maxRemoved, map[[8]byte]uint64{} // by issuer: the fields of later edits
	for _, e := range slices.Backward(history) {
		if len(e.Removed) > room {
			e.Fields, e.Removed = e.Fields|fieldUnlisted, nil
		}
		room -= len(e.Removed)
		later, superseded := newer[e.Issuer]
		newer[e.Issuer] = later | e.Fields
		if e.Fields &^= later; e.Fields != 0 || len(e.Removed) > 0 || !superseded {
			out = append(out, e)
		}
	}
	slices.Reverse(out)
	return out
}

func (c Config) checkHistory() error {
	removed := 0
	for i, e := range c.history {
		if removed += len(e.Removed); e.Sequence > c.Sequence || i > 0 && c.history[i-1].compare(e) >= 0 {
			return fmt.Errorf("history out of order: %w", ErrMalformed)
		}
	}
	if len(c.history) > maxEdits || removed > maxRemoved {
		return fmt.Errorf("history too long: %w", ErrMalformed)
	}
	return nil
}
