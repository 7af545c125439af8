package conference

import (
	"cmp"
	"errors"
	"slices"

	"outrider/media"
	"outrider/mesh/identity"
)

// What fits into one frame of control.
const (
	entriesPerWord = 24
	boxesPerWord   = 96
)

// A word is what one node tells others. A node counts its changes; Entries are all that
// still stand of those after From, up to To. So a word without any is a sign of life that
// shows a gap, and a gap is filled by asking.
type word struct {
	Boot    uint32  `cbor:"1,keyasint"` // drawn when the node enters: its count begins anew
	From    uint64  `cbor:"2,keyasint,omitempty"`
	To      uint64  `cbor:"3,keyasint,omitempty"`
	Entries []entry `cbor:"4,keyasint,omitempty"`
	Ask     *uint64 `cbor:"5,keyasint,omitempty"` // for the changes after this one
	Sender  Number  `cbor:"6,keyasint,omitempty"` // of Boxes
	Boxes   []post  `cbor:"7,keyasint,omitempty"`
}

// An entry is a user's seat, an order about a user, or with neither that the user has left.
type entry struct {
	User  []byte `cbor:"1,keyasint"`
	Seat  *seat  `cbor:"2,keyasint,omitempty"`
	Order *order `cbor:"3,keyasint,omitempty"`
	Last  bool   `cbor:"4,keyasint,omitempty"` // who left was the last, and writes the record
	count uint64
}

type post struct {
	_    struct{} `cbor:",toarray"`
	To   Number
	Data []byte
}

var errWord = errors.New("conference: malformed control message")

func parseWord(plain []byte) (w word, err error) {
	if identity.UnmarshalOpen(plain, &w) != nil || w.From > w.To || len(w.Entries) > entriesPerWord || len(w.Boxes) > boxesPerWord ||
		slices.ContainsFunc(w.Entries, entry.malformed) || slices.ContainsFunc(w.Boxes, func(p post) bool { return !boxFits(p.Data) }) {
		return word{}, errWord
	}
	return w, nil
}

func boxFits(data []byte) bool { return len(data) > 0 && len(data) <= MaxBox }

func (e entry) malformed() bool {
	switch s, o := e.Seat, e.Order; {
	case len(e.User) != len(identity.UserID{}), s != nil && o != nil:
		return true
	case s != nil:
		return len(s.Key) != media.KeySize || len(s.Proof) != ProofSize || len(s.Pass) != 0 && len(s.Pass) != ProofSize || s.At < 0 || s.At > maxTime
	case o != nil:
		return o.Verb < Hush || o.Verb > End || (o.Verb == End) != identity.UserID(e.User).IsZero() || len(o.Proof) != ProofSize || o.At < 0 || o.At > maxTime
	}
	return false
}

const maxTime = 1 << 53

// A log is what a node has to tell: the newest entry of each kind for each user.
type log struct {
	count   uint64
	told    uint64 // to all
	entries map[logKey]entry
}

type logKey struct {
	user  identity.UserID
	order bool
}

func (l *log) put(user identity.UserID, e entry) {
	l.count++
	e.User, e.count = user[:], l.count
	l.entries[logKey{user, e.Order != nil}] = e
}

// since returns the words that take a node from a count to now; one at least.
func (l *log) since(from uint64) (words []word) {
	from = min(from, l.count)
	var news []entry
	for _, e := range l.entries {
		if e.count > from {
			news = append(news, e)
		}
	}
	slices.SortFunc(news, func(a, b entry) int { return cmp.Compare(a.count, b.count) })
	for part := range slices.Chunk(news, entriesPerWord) {
		to := part[len(part)-1].count
		words, from = append(words, word{From: from, To: to, Entries: part}), to
	}
	if words == nil {
		words = []word{{From: from, To: from}}
	}
	return words
}
