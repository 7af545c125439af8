// Package search is an in-memory index of one unlocked user's messages, by order and by
// word. It is never written to disk.
//
// Start with [Index] and [Parse]. The index returns candidates only: the caller reads each
// stored message to confirm the match.
package search

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"sync/atomic"

	"outrider/mesh/memory"
	"outrider/node/chat/internal/chat"
)

// MaxWords is the most bytes of message text that all indexes of a node keep together. A small
// memory limit lowers it, to 4 MiB at 256 MB.
const MaxWords = 32 << 20

// A Budget counts the bytes of text that the indexes hold. The zero value is ready, and it is
// safe for concurrent use.
type Budget struct{ used atomic.Int64 }

func (b *Budget) take(n int) bool {
	if b.used.Add(int64(n)) > min(MaxWords, memory.MaxHold()/20) {
		b.used.Add(-int64(n))
		return false
	}
	return true
}

// A Place is a message's sort key in its conversation.
type Place struct {
	Order uint64
	ID    chat.MessageID
}

// Compare orders places. IDs are compared as strings, as clients compare them.
func (p Place) Compare(o Place) int {
	if p.Order != o.Order || p.ID == o.ID {
		return cmp.Compare(p.Order, o.Order)
	}
	return strings.Compare(p.ID.String(), o.ID.String())
}

// An Entry is the index's data about one message.
type Entry struct {
	Place
	Sent   int64 // ms since 1970
	Ends   int64 // s of Clock.Elapsed
	Unread bool
	Alert  bool // FLASH or IMMEDIATE, and the message or its recall is unread
	Live   bool // a live position
	// Unkept means that the index does not hold the message's text, for example because the
	// budget is used up. The entry is then a candidate for every query.
	Unkept bool

	Arrival uint64 // rises with each received message; 0 for others

	words []byte // the text, normalised by Fold
}

// May reports whether a query could match the message.
func (e *Entry) May(q Query) bool { return e.Unkept || q.matches(e.words) }

// A List is a conversation's entries in order. It is valid until the index changes.
type List []*Entry

// Find returns the index at which p is or would be, and whether it is present.
func (l List) Find(p Place) (int, bool) {
	return slices.BinarySearchFunc(l, p, func(e *Entry, p Place) int { return e.Compare(p) })
}

// After returns the entries that follow p, or all for the zero Place.
func (l List) After(p Place) List {
	i, found := l.Find(p)
	if found {
		i++
	}
	return l[i:]
}

// An Index holds the entries of one user's messages. It is not safe for concurrent use.
type Index struct {
	budget *Budget
	convs  map[chat.ConversationID]List
	alerts map[chat.MessageID]bool
	loose  map[chat.MessageID]looseEntry // entries added in loading mode; otherwise nil
}

type looseEntry struct {
	*Entry
	conv chat.ConversationID
}

// New returns an empty index in loading mode. Add messages in any order, then call Sort before
// querying.
func New(b *Budget) *Index {
	return &Index{budget: b, convs: map[chat.ConversationID]List{}, alerts: map[chat.MessageID]bool{}, loose: map[chat.MessageID]looseEntry{}}
}

// Load returns to loading mode, in which adding many old messages is cheap. Until Sort, queries do
// not see the added ones.
func (ix *Index) Load() {
	if ix.loose == nil {
		ix.loose = map[chat.MessageID]looseEntry{}
	}
}

// Sort ends loading mode and puts the entries in order.
func (ix *Index) Sort() {
	added := map[chat.ConversationID]List{}
	for _, e := range ix.loose {
		added[e.conv] = append(added[e.conv], e.Entry)
	}
	for conv, l := range added {
		slices.SortFunc(l, func(a, b *Entry) int { return a.Compare(b.Place) })
		ix.convs[conv] = ix.convs[conv].merge(l)
	}
	ix.loose = nil
}

// merge inserts sorted entries that l does not have, each run of neighbours at once.
func (l List) merge(added List) List {
	for len(added) > 0 {
		at, _ := l.Find(added[0].Place)
		run := len(added)
		if at < len(l) {
			run, _ = added.Find(l[at].Place)
		}
		l = slices.Insert(l, at, added[:run]...)
		added = added[run:]
	}
	return l
}

// Put adds or replaces a message's entry and text.
func (ix *Index) Put(conv chat.ConversationID, e Entry, text string) {
	at := ix.slot(conv, e.Place)
	ix.release(at)
	if !e.Unkept && text != "" {
		if w := Fold(text); ix.budget.take(len(w)) {
			e.words = bytes.Clone(w)
		} else {
			e.Unkept = true
		}
	}
	*at = e
	if e.Alert {
		ix.alerts[e.ID] = true
	}
}

// slot finds the entry of a place, or makes it.
func (ix *Index) slot(conv chat.ConversationID, p Place) *Entry {
	i, found := ix.convs[conv].Find(p)
	if !found && ix.loose != nil {
		if ix.loose[p.ID].Entry == nil {
			ix.loose[p.ID] = looseEntry{&Entry{Place: p}, conv}
		}
		return ix.loose[p.ID].Entry
	}
	if !found {
		ix.convs[conv] = slices.Insert(ix.convs[conv], i, &Entry{Place: p})
	}
	return ix.convs[conv][i]
}

// Drop forgets a message.
func (ix *Index) Drop(conv chat.ConversationID, p Place) {
	if e, is := ix.loose[p.ID]; is {
		ix.release(e.Entry)
		delete(ix.loose, p.ID)
	}
	l := ix.convs[conv]
	if i, found := l.Find(p); found {
		ix.release(l[i])
		ix.convs[conv] = slices.Delete(l, i, i+1)
		if len(l) == 1 {
			delete(ix.convs, conv)
		}
	}
}

func (ix *Index) release(e *Entry) {
	ix.budget.used.Add(-int64(len(e.words)))
	clear(e.words)
	e.words = nil
	delete(ix.alerts, e.ID)
}

// Close overwrites all text with zeros, and returns its bytes to the budget.
func (ix *Index) Close() {
	for _, e := range ix.loose {
		ix.release(e.Entry)
	}
	for _, l := range ix.convs {
		for _, e := range l {
			ix.release(e)
		}
	}
	ix.loose = nil
	clear(ix.convs)
}

// Of returns a conversation's entries.
func (ix *Index) Of(conv chat.ConversationID) List { return ix.convs[conv] }

// Alerts returns the messages with Entry.Alert, in no order.
func (ix *Index) Alerts() []chat.MessageID {
	out := make([]chat.MessageID, 0, len(ix.alerts))
	for id := range ix.alerts {
		out = append(out, id)
	}
	return out
}
