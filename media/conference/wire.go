package conference

import (
	"cmp"
	"errors"
	"slices"

	"outrider/media"
	"outrider/mesh/identity"
)

// Limits that make a message fit into one control frame.
const (
	entriesPerMessage = 24
	boxesPerMessage   = 96
)

// A controlMessage is a message between nodes. Each node numbers the changes in its log.
// Entries holds the changes after From, up to To, that have not been superseded. A message
// without entries is a heartbeat. If From is beyond the last change that the recipient has, the
// recipient requests the gap with Ask.
type controlMessage struct {
	Boot    uint32  `cbor:"1,keyasint"` // random for each join of the node; a new value restarts the numbering
	From    uint64  `cbor:"2,keyasint,omitempty"`
	To      uint64  `cbor:"3,keyasint,omitempty"`
	Entries []entry `cbor:"4,keyasint,omitempty"`
	Ask     *uint64 `cbor:"5,keyasint,omitempty"` // requests the changes after this number
	Sender  Number  `cbor:"6,keyasint,omitempty"` // the seat that sent Boxes
	Boxes   []post  `cbor:"7,keyasint,omitempty"`
}

// An entry is one change: a user's seat (session), or an order (moderation command) about a
// user. If the entry has neither, the user has left.
type entry struct {
	User  []byte `cbor:"1,keyasint"`
	Seat  *seat  `cbor:"2,keyasint,omitempty"`
	Order *order `cbor:"3,keyasint,omitempty"`
	Last  bool   `cbor:"4,keyasint,omitempty"` // the user who left was the last, and their node writes the end record
	count uint64 // the change's number in the local log; not sent
}

// A post is a Box in its wire form.
type post struct {
	_    struct{} `cbor:",toarray"`
	To   Number
	Data []byte
}

var errMalformed = errors.New("conference: malformed control message")

func parseMessage(plain []byte) (w controlMessage, err error) {
	if identity.UnmarshalOpen(plain, &w) != nil || w.From > w.To || len(w.Entries) > entriesPerMessage || len(w.Boxes) > boxesPerMessage ||
		slices.ContainsFunc(w.Entries, entry.malformed) || slices.ContainsFunc(w.Boxes, func(p post) bool { return !boxFits(p.Data) }) {
		return controlMessage{}, errMalformed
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

// maxTime is the largest timestamp accepted, in Unix milliseconds.
const maxTime = 1 << 53

// A log holds a node's announcements: the newest seat entry and the newest order for each user.
type log struct {
	count     uint64 // number of the latest change
	broadcast uint64 // number of the latest change sent to all nodes
	entries   map[logKey]entry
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

// since returns the messages that carry all changes after the given change number. If there are
// none, it returns one heartbeat.
func (l *log) since(from uint64) (words []controlMessage) {
	from = min(from, l.count)
	var news []entry
	for _, e := range l.entries {
		if e.count > from {
			news = append(news, e)
		}
	}
	slices.SortFunc(news, func(a, b entry) int { return cmp.Compare(a.count, b.count) })
	for part := range slices.Chunk(news, entriesPerMessage) {
		to := part[len(part)-1].count
		words, from = append(words, controlMessage{From: from, To: to, Entries: part}), to
	}
	if words == nil {
		words = []controlMessage{{From: from, To: from}}
	}
	return words
}
