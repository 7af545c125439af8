package steer

import (
	"bytes"
	"encoding/binary"
	"errors"
	"maps"
	"slices"

	"outrider/mesh/blob"
)

// MaxEntries is how many files of a node can have a rule.
const MaxEntries = 1024

// ErrFull says that the book has no room for another file.
var ErrFull = errors.New("1,024 files on this node have a rule already: resume or recall some")

// An Entry is what holds for one file on a node.
type Entry struct {
	Rule   Rule
	Passed Way     // what the neighbour said that gave the file; it holds for giving it on
	By     [8]byte // the beginning of that neighbour's id
	Until  uint32  // node time in seconds after which it goes, if its file is not there
}

// A Book has the entries of a node.
type Book map[blob.Root]Entry

// Put changes an entry, and lets go of those whose file has ended. It is asked whether
// a file lives. Others' wishes take half of the book at most.
func (b Book) Put(root blob.Root, e Entry, now uint32, lives func(blob.Root) bool) error {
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
		maps.DeleteFunc(b, func(r blob.Root, e Entry) bool { return (full || e.Until < now) && !lives(r) })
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

// Bytes is the book as it is stored: a version, then the entries in the order of their roots.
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

// ParseBook reads what Bytes wrote; nothing is an empty book.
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
