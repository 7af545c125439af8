package compliance

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"
)

// An Event is the structured content of a record in the audit log (see Book). The record's
// Message describes the event in text, and its Sender is the user who caused it.
type Event struct {
	Kind    string            `json:"kind"`
	Subject string            `json:"subject,omitempty"`
	People  []Person          `json:"people,omitempty"`
	Facts   map[string]string `json:"facts,omitempty"`
}

// A Person is a user whom an event names.
type Person struct {
	ID   string `json:"id,omitempty"`
	Name string `json:"name"`
}

// Event kinds of the Network book, the part of the audit log that describes the network. Each
// event gives the state of its subject from then on. Each comment first names Event.Subject,
// and then the contents of People and Facts.
const (
	EventPerson   = "person"   // a user's id; facts: state, since, role, key, devices
	EventPolicy   = "policy"   // a group's name; people: its members; facts: version, state, issuer, made, forbids, rooms, reader, body
	EventAudience = "audience" // an id that messages refer to; people: the users they were encrypted for
	EventGap      = "gap"      // "epoch/device": one device's messages under one conversation key; facts: missing, and unopened if the epoch is zero
	EventNode     = "node"     // a node's id; see NodeProof; facts: name, runs, lacking, heard, earlier_release, removed
)

// EventRead is the event kind of the Reads book: a read receipt. Its subject is a message_id.
const EventRead = "read"

// Event kinds of the Acts book. An act is an operation on the archive itself.
const (
	ActStart   = "start" // of the archiver; facts: node, folder
	ActStop    = "stop"
	ActVerify  = "verify"
	ActLook    = "look" // records were viewed, for example by a search
	ActExport  = "export"
	ActHold    = "hold" // a legal hold was placed on the subject
	ActRelease = "release"
	ActPrune   = "prune"
)

// MaxAct is the maximum length in bytes of a line in the Acts book.
const MaxAct = 16 << 10

// NewEvent returns an audit log record for e. The parameter text becomes its Message. The
// record's id is derived from e.Kind, e.Subject and the strings in distinction, so events that
// agree in these are duplicates.
func NewEvent(at time.Time, text string, e Event, distinction ...string) *Record {
	h := sha256.Sum256([]byte(strings.Join(append([]string{e.Kind, e.Subject}, distinction...), "\x00")))
	r := &Record{MsgType: TypeEvent, MessageID: hex.EncodeToString(h[:16]), Message: text, Outrider: &Extensions{Event: &e}}
	r.SetTime(at)
	return r
}

// Event returns the event of an audit log record, or the zero Event for a message.
func (r *Record) Event() Event {
	if e := r.X().Event; e != nil {
		return *e
	}
	return Event{}
}
