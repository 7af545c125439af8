// Package repair has the wire format and the timing of repair notes, with which an author's device
// asks a reader's device which messages it has. Notes depend on no epoch or prekey, so they pass
// when messages cannot. Package delivery acts on them. See PROTOCOL.md.
package repair

import (
	"iter"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// MaxEntries is the most messages that one note names. Such a note has about 3 kB.
const MaxEntries = 200

// A Note is a query, or the answer to one. An answer repeats its query with each Entry.Status
// filled in, so the author need not remember what it has asked.
type Note struct {
	Chains []Chain `cbor:"1,keyasint"`
	Answer bool    `cbor:"2,keyasint,omitempty"`
	// Restore is the number of the reader's latest restore that the author knows of; see
	// prekey.RestoredAt.
	Restore uint32 `cbor:"3,keyasint,omitempty"`
	// Before is set in a recheck, which follows a restore and also names confirmed messages. The
	// note has the newest of those whose Sent is below Before. More is set if there are older ones.
	Before int64 `cbor:"4,keyasint,omitempty"`
	More   bool  `cbor:"5,keyasint,omitempty"`
	// Notice is set in an answer that no query has asked for. Only Sent and Flags of its entries count.
	Notice bool `cbor:"6,keyasint,omitempty"`
}

// A Chain lists the author's messages that were last encrypted in one epoch.
type Chain struct {
	Epoch   envelope.EpochID `cbor:"1,keyasint"`
	Slot    uint16           `cbor:"2,keyasint,omitempty"`
	Entries []Entry          `cbor:"3,keyasint"`
	// Kind and In name the conversation. Both are zero for the direct chat of author and reader.
	Kind identity.ConversationKind `cbor:"4,keyasint,omitempty"`
	In   [16]byte                  `cbor:"5,keyasint,omitzero"`
	// Costly is set for the newest epoch of a large room, whose replacement takes a wrap for each member.
	Costly bool `cbor:"6,keyasint,omitempty"`
}

// An Entry is one message.
type Entry struct {
	_      struct{} `cbor:",toarray"`
	Sent   int64    // identifies the message in all its encryptions
	Index  uint32   // in the chain
	Flags  Flags
	Status Status
}

// Flags are facts about a message. Unknown bits are ignored.
type Flags uint8

// The flags that the reader sets with the status Stored, and those that the author sets.
const (
	Complete Flags = 1 << iota // reader: the file needs no more chunks
	Fetched                    // reader: a client has it
	Read                       // reader: a read receipt was due for it
	Hidden                     // author: it is no entry of a chat, like a reaction or a position
	Erased                     // author, in a recheck: it was recalled, or has burned at the reader
	Served                     // reader, in a notice: it was handed to a client that has not confirmed it
	Deleted                    // reader, in a notice: its user has deleted it
)

// A Status says what a reader's device has of a message. Unknown values count as Wait.
type Status uint8

// The statuses.
const (
	Wait   Status = iota // another encryption would not help now
	Stored               // the device has the message, or has erased it on purpose
	Opened               // the device has decrypted this index, but keeps no row for it
	Absent               // the device has the key, and has not opened the bundle
	Lost                 // the device has used or given up the message key, and lacks the message
	NoKey                // the device lacks the epoch
	NoRoom               // the device has the epoch, but lacks operations of the room
)

// Unreadable reports whether the reader cannot get the message from its present bundle.
func (s Status) Unreadable() bool { return s == Lost || s == NoKey || s == NoRoom }

// Recheck reports whether n belongs to the comparison that follows a restore of the reader.
func (n *Note) Recheck() bool { return n.Before != 0 }

// Add appends an entry to the chain of c's epoch.
func (n *Note) Add(c Chain, e Entry) {
	for i := range n.Chains {
		if n.Chains[i].Epoch == c.Epoch {
			n.Chains[i].Entries = append(n.Chains[i].Entries, e)
			return
		}
	}
	c.Entries = []Entry{e}
	n.Chains = append(n.Chains, c)
}

// Entries yields each entry with its chain. The caller may change the entry.
func (n *Note) Entries() iter.Seq2[Chain, *Entry] {
	return func(yield func(Chain, *Entry) bool) {
		for _, c := range n.Chains {
			for i := range c.Entries {
				if !yield(c, &c.Entries[i]) {
					return
				}
			}
		}
	}
}

// Conversation returns the chain's conversation as the reader names it.
func (c Chain) Conversation(author identity.UserID) identity.Conversation {
	if in := (identity.Conversation{Kind: c.Kind, ID: c.In}); !in.IsZero() {
		return in
	}
	return identity.With(author)
}

// parse decodes a note and checks its bounds.
func parse(b []byte) (Note, error) {
	var n Note
	if identity.UnmarshalOpen(b, &n) != nil || len(n.Chains) > MaxEntries {
		return Note{}, envelope.ErrMalformed
	}
	named := map[int64]bool{}
	for _, e := range n.Entries() {
		outsidePage := n.Recheck() && e.Sent >= n.Before
		if e.Sent <= 0 || outsidePage || named[e.Sent] || len(named) == MaxEntries {
			return Note{}, envelope.ErrMalformed
		}
		named[e.Sent] = true
	}
	if len(named) == 0 {
		return Note{}, envelope.ErrMalformed
	}
	return n, nil
}
