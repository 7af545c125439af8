package compliance

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"
)

// An Event is what a record of the logbook tells. The record's message says the same in
// words, and its sender is who did it.
type Event struct {
	Kind    string            `json:"kind"`
	Subject string            `json:"subject,omitempty"`
	People  []Person          `json:"people,omitempty"`
	Facts   map[string]string `json:"facts,omitempty"`
}

// A Person is named in an event.
type Person struct {
	ID   string `json:"id,omitempty"`
	Name string `json:"name"`
}

// Events of the book Network. Each tells how its subject stands from then on.
const (
	EventPerson   = "person"   // a user's id; facts: state, since, role, key, devices
	EventPolicy   = "policy"   // a group's name; people: its members; facts: version, state, issuer, made, forbids, rooms, reader, body
	EventAudience = "audience" // named by messages; people: whom they were sealed for
	EventGap      = "gap"      // epoch/device: one device's messages in a conversation; facts: missing, and unopened if the epoch is zero
	EventNode     = "node"     // a node's id; see NodeProof; facts: name, runs, lacking, heard, earlier_release, removed
)

// EventRead is that of the book Reads. Its subject is a message_id.
const EventRead = "read"

// Events of the book Acts.
const (
	ActStart   = "start" // of the archiver; facts: node, folder
	ActStop    = "stop"
	ActVerify  = "verify"
	ActLook    = "look" // at records: a search, for one
	ActExport  = "export"
	ActHold    = "hold" // the subject is what is held
	ActRelease = "release"
	ActPrune   = "prune"
)

// MaxAct is how many bytes the line of an act has at most.
const MaxAct = 16 << 10

// NewEvent makes a record of the logbook. Two events with the same kind, subject and
// distinction are one.
func NewEvent(at time.Time, words string, e Event, distinction ...string) *Record {
	h := sha256.Sum256([]byte(strings.Join(append([]string{e.Kind, e.Subject}, distinction...), "\x00")))
	r := &Record{MsgType: TypeEvent, MessageID: hex.EncodeToString(h[:16]), Message: words, Outrider: &Extensions{Event: &e}}
	r.SetTime(at)
	return r
}

// Event is what a record tells; the zero one if it is a message.
func (r *Record) Event() Event {
	if e := r.X().Event; e != nil {
		return *e
	}
	return Event{}
}
