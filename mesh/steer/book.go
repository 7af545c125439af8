package steer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"outrider/mesh/blob"
)

// MaxEntries is the most files on a node that can have a rule.
const MaxEntries = 1024

// ErrFull is returned by Book.Put when the book has no room for another file.
var ErrFull = errors.New("1,024 files on this node have a rule already: resume or recall some")

// An Entry holds the transfer restrictions of one file on a node.
type Entry struct {
	Rule   Rule    // set on this node
	Passed Way     // the allowed kinds of link, as received with the file; they apply when passing it on
	By     [8]byte // first bytes of the ID of the neighbour that sent that restriction
	Until  uint32  // node time in seconds after which the entry is dropped if its file is absent
}

// A Book holds a node's entries, by the Merkle root of each file.
type Book map[blob.Root]Entry

// Put sets a file's entry, or deletes it if e restricts nothing. Adding an entry also drops
// stale entries, for which fileExists returns false. Restrictions from neighbours may fill at
// most half of the book.
func (b Book) Put(root blob.Root, e Entry, now uint32, fileExists func(blob.Root) bool) error {
	if e.Rule == (Rule{}) && e.Passed == AnyWay {
		delete(b, root)
		return nil
	}
	room := MaxEntries
	if e.Rule == (Rule{}) {
		room /= 2
	}
	if _, known := b[root]; !known {
		full := len(b) >= room
		maps.DeleteFunc(b, func(r blob.Root, e Entry) bool { return (full || e.Until < now) && !fileExists(r) })
		if len(b) >= room {
			return ErrFull
		}
	}
	b[root] = e
	return nil
}

const bookVersion = 1

type row struct {
	Root  blob.Root
	Entry Entry
}

// Bytes returns the stored form: a version byte, then the entries sorted by root.
func (b Book) Bytes() []byte {
	rows := make([]row, 0, len(b))
	for root, e := range b {
		rows = append(rows, row{root, e})
	}
	slices.SortFunc(rows, func(x, y row) int { return bytes.Compare(x.Root[:], y.Root[:]) })
	out, err := binary.Append([]byte{bookVersion}, binary.BigEndian, rows)
	if err != nil {
		panic(err) // all fields have a fixed size
	}
	return out
}

// ParseBook parses the result of Bytes. Empty input is an empty book.
func ParseBook(raw []byte) (Book, error) {
	b, size := Book{}, binary.Size(row{})
	if len(raw) == 0 {
		return b, nil
	}
	malformed := errors.New("steer: the stored rules are of an unknown form")
	if raw[0] != bookVersion || (len(raw)-1)%size != 0 || len(raw) > 1+MaxEntries*size {
		return nil, malformed
	}
	for one := range slices.Chunk(raw[1:], size) {
		var r row
		_, err := binary.Decode(one, binary.BigEndian, &r)
		if e := r.Entry; err != nil || e.Rule.State > Cancelled || max(e.Rule.Way, e.Passed) > OnlyByStick || !e.Rule.Hours.valid() {
			return nil, malformed
		}
		b[r.Root] = r.Entry
	}
	return b, nil
}
