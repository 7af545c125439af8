// Package hq makes the users of a network and the clients of an outside TAK server contacts of
// each other. A server feed runs one [Gateway], which acts as the node's gateway user.
//
// A member is a user whose policy names that gateway user. A contact is a client of the server.
// Members write to contacts in their direct chat with the gateway user: see [Address].
//
// Guarantees:
//
//   - Only members' names, positions and addressed messages leave, and under a further option their
//     [Emergencies]. The policy is checked before each is sent, and positions wait until the member
//     has received a notice of this.
//   - A message waits in the gateway user's history until its recipient confirms it, and is
//     repeated only under the same id. No receipt is sent that the recipient did not cause.
//   - Of the gateways at one server, one at a time represents a member or a room.
package hq

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/uplink"
)

// Limits of a gateway.
const (
	maxMembers  = 100 // each has a connection to the server
	MaxContacts = 200
	maxPending  = 2000 // texts, files and receipts that wait in each direction
	maxEvent    = uplink.MaxEvent
	maxID       = 256 // bytes of a uid or message id from the server
)

// A Host is the unlocked gateway user. People are identified by their CoT uids, and the parameter
// "once" is an idempotency key. A Host is safe for concurrent use.
type Host interface {
	Self() string
	// Ended reports that the user's session is over, so that a new Host is needed.
	Ended() bool
	// Done is closed once the session has ended.
	Done() <-chan struct{}
	Store() Store
	// ClockAhead returns how far the node's clock is ahead of the system's. Times in this package
	// are by the system clock, and are converted as they leave it.
	ClockAhead() time.Duration
	Members(context.Context) ([]Member, error)
	// Allows reports whether a user is a member at this moment, and may share positions.
	Allows(uid string) (member, positions bool)

	// History visits the messages in the user's direct chats.
	History(context.Context, func(Message)) error
	// Message returns the current version of a message, or ErrGone.
	Message(ctx context.Context, id string) (Message, error)
	// Package opens a message's file as a data package with the given name.
	Package(ctx context.Context, id, name string) (Package, error)
	// Confirm tells a message's author that the recipient's device has it, or that it was read.
	Confirm(ctx context.Context, id string, read bool) error

	SendText(ctx context.Context, member, text, once string) (id string, err error)
	SendFile(ctx context.Context, member, name, hash, once string, r io.Reader) (id string, err error)
	SendObject(ctx context.Context, member string, e cot.Event) error
	SendContacts(ctx context.Context, member string, callsigns []string) error
}

// ErrGone means that a message was deleted or has expired.
var ErrGone = errors.New("the message is gone")

// A Refusal is an error that a retry would repeat. Its text is shown to the sender.
type Refusal string

func (r Refusal) Error() string { return string(r) }

// A Member is a user whose policy names this gateway.
type Member struct {
	UID, Name   string
	Shared      bool // the policy names other gateways too
	Emergencies bool // it lets their emergencies leave
}

// A Message is a text or file in a direct chat of the gateway user.
type Message struct {
	ID      string
	Version string // differs after each edit
	Edited  bool
	Peer    string
	Out     bool   // the gateway user sent it
	Text    string // of a file: its name; empty once recalled
	Note    string // a warning that precedes the text
	File    bool
	Partial bool // the file is still arriving
	Urgency int
	// OfEmergency is set for a MEDEVAC and for a report's step. They need no address: see Emergencies.
	OfEmergency bool

	Sent, Expires   time.Time
	Delivered, Read bool
	Failed          string // why it cannot be delivered or opened
}

// A Package is an open data package.
type Package struct {
	io.ReadCloser
	Name, Hash string
	Size       int64
}

// A Store holds encrypted tables.
type Store interface {
	Get(table, key string) string
	All(table string) map[string]string
	// SetAll changes values durably; "" deletes. If the disk fails, the changes hold in memory.
	SetAll(table string, values map[string]string)
}

// A table is one table of a Store, with values in JSON.
type table[V any] struct {
	store Store
	name  string
}

func (t table[V]) get(key string) (v V, ok bool) {
	err := json.Unmarshal([]byte(t.store.Get(t.name, key)), &v)
	return v, err == nil
}

func (t table[V]) all() map[string]*V {
	out := map[string]*V{}
	for key, text := range t.store.All(t.name) {
		v := new(V)
		if json.Unmarshal([]byte(text), v) == nil {
			out[key] = v
		}
	}
	return out
}

func (t table[V]) set(key string, v V) {
	text, _ := json.Marshal(v) // plain structs only
	t.store.SetAll(t.name, map[string]string{key: string(text)})
}

func (t table[V]) delete(keys ...string) {
	empty := map[string]string{}
	for _, key := range keys {
		empty[key] = ""
	}
	t.store.SetAll(t.name, empty)
}

// digest returns a 96-bit hash of a list of strings.
func digest(parts ...string) string {
	return fmt.Sprintf("%.12x", sha256.Sum256([]byte(strings.Join(parts, "\x00"))))
}
