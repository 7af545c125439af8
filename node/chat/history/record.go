package history

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// A Record is one message as it lies in a row: CBOR, padded, sealed under the
// message's own key from the vault. Fields are numbered for ever.
type Record struct {
	Msg      chat.MessageID      `cbor:"1,keyasint"`
	Conv     chat.ConversationID `cbor:"2,keyasint"`
	Order    uint64              `cbor:"3,keyasint"`
	Out      bool                `cbor:"4,keyasint,omitempty"`
	In       [16]byte            `cbor:"5,keyasint"` // of the conversation: see To
	From     identity.DeviceID   `cbor:"6,keyasint"` // the sending device; with SentMS the message's identity however often it is sealed
	Type     chat.Type           `cbor:"7,keyasint"`
	Text     string              `cbor:"8,keyasint,omitempty"`
	File     *FileRecord         `cbor:"9,keyasint,omitempty"`
	Loc      []byte              `cbor:"10,keyasint,omitempty"` // content.Location
	Prec     bundle.Precedence   `cbor:"11,keyasint,omitempty"`
	SentMS   int64               `cbor:"12,keyasint"`
	GotMS    int64               `cbor:"13,keyasint,omitempty"`
	TTL      int64               `cbor:"14,keyasint"`           // s
	Ends     int64               `cbor:"15,keyasint"`           // s of Clock.Elapsed
	Burn     int64               `cbor:"16,keyasint,omitempty"` // s
	Read     bool                `cbor:"17,keyasint,omitempty"`
	Hops     int                 `cbor:"18,keyasint,omitempty"`
	State    chat.State          `cbor:"19,keyasint,omitempty"` // stored part of the state, see Lifetimes.StateOf in delivery
	Fail     string              `cbor:"20,keyasint,omitempty"` // reason code
	Sealed   *SealedRecord       `cbor:"21,keyasint,omitempty"`
	Devices  []DeviceRecord      `cbor:"22,keyasint,omitempty"`
	Gone     bool                `cbor:"23,keyasint,omitempty"` // content was shredded, only the fact remains
	BurnEnds int64               `cbor:"24,keyasint,omitempty"` // s of Clock.Elapsed
	Past     []SealedRecord      `cbor:"25,keyasint,omitempty"` // earlier sealings
	Owed     bool                `cbor:"26,keyasint,omitempty"` // the recall has not been told yet
	Weak     bool                `cbor:"27,keyasint,omitempty"` // sealed without forward secrecy
	Clone    bool                `cbor:"28,keyasint,omitempty"` // another message had its identity
	Sole     bool                `cbor:"29,keyasint,omitempty"` // one reader device: its purge is the receipt
	Synced   bool                `cbor:"30,keyasint,omitempty"` // sent by another device of this user
	Act      *ActRecord          `cbor:"31,keyasint,omitempty"` // the act of sending that made it, see Act in delivery
	Aside    chat.State          `cbor:"32,keyasint,omitempty"` // the user dismissed it in this state
	Carriers []identity.NodeID   `cbor:"33,keyasint,omitempty"` // who took copies, the oldest first; at most 16
	Arch     *ArchRecord         `cbor:"40,keyasint,omitempty"` // it came to this device as a compliance reader
	Barred   bool                `cbor:"34,keyasint,omitempty"` // its sender was not allowed to send it when it came
	Call     []byte              `cbor:"36,keyasint,omitempty"` // content.CallRecord
	Ahead    int64               `cbor:"41,keyasint,omitempty"` // ms by which SentMS was ahead of the sender's clock
	Note     int64               `cbor:"42,keyasint,omitempty"` // s that what is left of it stays beyond the message's own end
	Unsure   bool                `cbor:"44,keyasint,omitempty"` // of ours: nothing vouched for the clock that dated it
	At       int64               `cbor:"43,keyasint,omitempty"` // ms of Clock.Elapsed when the row was made
	Run      int64               `cbor:"45,keyasint,omitempty"` // when the run began that made it, or the last nap it has counted: see Nap

	// Only in groups. The first release takes such a row for one of a person it does
	// not know, lists no conversation with it, and keeps it.
	Kind   identity.ConversationKind `cbor:"46,keyasint,omitempty"`
	Author identity.UserID           `cbor:"47,keyasint,omitzero"`  // who wrote it, if another user did
	Late   bool                      `cbor:"48,keyasint,omitempty"` // it came when its author might write in the room no more
	Doubt  *Doubt                    `cbor:"49,keyasint,omitempty"`

	Talk Talk `cbor:"60,keyasint,omitzero"`
	Loud bool `cbor:"61,keyasint,omitempty"` // it came unread and is never muted

	OldKey     bool `cbor:"83,keyasint,omitempty"` // its sender's key had ended when it was opened
	Unverified bool `cbor:"90,keyasint,omitempty"` // it was held back for that, and the user asked for it

	Fetched bool `cbor:"110,keyasint,omitempty"` // a client of this user has confirmed that it holds it

	Arrival uint64 `cbor:"105,keyasint,omitempty"` // see NoteArrival

	Form envelope.Form `cbor:"120,keyasint,omitempty"` // of Sealed

	Alone bool `cbor:"78,keyasint,omitempty"` // a note to oneself of which nobody gets a copy

	Copied bool `cbor:"95,keyasint,omitempty"` // from the history of another device of this user

	Trail  Trail       `cbor:"75,keyasint,omitempty"` // of a live position
	Item   *ItemRecord `cbor:"70,keyasint,omitempty"`
	Unit   []byte      `cbor:"71,keyasint,omitempty"` // content.Unit, of a live position
	Moment uint64      `cbor:"62,keyasint,omitempty"` // where its writer says it stands: see order.go

	Replaces *SealedRecord `cbor:"-"` // our live position before this one, until this one is first sent
}

// A Doubt is a device that has gone on to a later epoch without confirming a message.
type Doubt struct {
	Device identity.DeviceID `cbor:"1,keyasint"`
	Since  int64             `cbor:"2,keyasint"` // s of Clock.Elapsed
}

// FileRecord is what a reader needs to open a file whose leaves are here.
type FileRecord struct {
	Body    []byte        `cbor:"1,keyasint"` // content.File, with the file's key
	Root    blob.Root     `cbor:"2,keyasint"`
	Done    bool          `cbor:"3,keyasint,omitempty"` // complete here and checked
	Bad     bool          `cbor:"4,keyasint,omitempty"` // complete here and not what was announced
	Blob    *SealedRecord `cbor:"5,keyasint,omitempty"` // outgoing: the blob bundle
	Arrived bool          `cbor:"6,keyasint,omitempty"` // outgoing: the recipient has all of it

	// Of a file that travels as changes, or was converted to AES: see package changes.
	Of        blob.Root      `cbor:"20,keyasint,omitzero"`  // the sender's root of the whole
	Whole     []byte         `cbor:"21,keyasint,omitempty"` // content.File of the whole as it lies here
	WholeRoot blob.Root      `cbor:"22,keyasint,omitzero"`  // of that
	Lacks     bool           `cbor:"23,keyasint,omitempty"` // they were of no use, and the whole is asked for
	Before    chat.MessageID `cbor:"24,keyasint,omitzero"`  // outgoing: the last file of its name in the conversation

	// Of a file that does not move: see delivery.FileWaits.
	Heard  []HeardWait `cbor:"30,keyasint,omitempty"` // from the other end
	Told   ToldWait    `cbor:"31,keyasint,omitzero"`  // to the other end
	Lost   bool        `cbor:"32,keyasint,omitempty"` // outgoing: part of it is damaged here, and no other copy was found
	Offers int         `cbor:"33,keyasint,omitempty"` // outgoing: how often it was offered again for a repair
}

// SealedRecord names a bundle made from a message.
type SealedRecord struct {
	ID     bundle.ID        `cbor:"1,keyasint"`
	Header []byte           `cbor:"2,keyasint"`
	Sum    [32]byte         `cbor:"3,keyasint"` // SHA-256 of the payload
	Key    bundle.PurgeKey  `cbor:"4,keyasint"` // kept to recall, and to release when all receipts are in
	Epoch  envelope.EpochID `cbor:"5,keyasint"`
	Slot   uint16           `cbor:"6,keyasint,omitempty"`
	Index  uint32           `cbor:"7,keyasint,omitempty"`
	Taken  bool             `cbor:"8,keyasint,omitempty"` // the agent has custody
	At     int64            `cbor:"9,keyasint,omitempty"` // s of Clock.Elapsed when it was made
}

type DeviceRecord struct {
	ID   identity.DeviceID `cbor:"1,keyasint"`
	Own  bool              `cbor:"5,keyasint,omitempty"` // another device of the sender
	Got  bool              `cbor:"2,keyasint,omitempty"`
	Read bool              `cbor:"3,keyasint,omitempty"`
	File bool              `cbor:"4,keyasint,omitempty"`
	User identity.UserID   `cbor:"6,keyasint,omitzero"`  // in groups; without ID: nobody could seal it for the user yet
	Lost bool              `cbor:"7,keyasint,omitempty"` // in rooms: it has asked for the message again

	Fetched bool `cbor:"8,keyasint,omitempty"` // a client behind the device has it
}

// rowPad is the step to which rows are padded, so that their length tells
// little of what was said.
const rowPad = 128

// ErrUnreadable means that a row or value does not open with the key there is.
var ErrUnreadable = errors.New("chat: row cannot be read")

// ErrLaterRow means that a later version wrote a row in a form of its own. The row
// stays until its time is over: this program may only be here for a while.
var ErrLaterRow = fmt.Errorf("%w: a later version wrote it", ErrUnreadable)

// ErrShape means that something this package wrote has another form now.
var ErrShape = errors.New("chat: record has the wrong shape")

// A row begins with the kind of its key: the message's own, or, once the
// content was shredded, the user's master key. What is left then names a
// conversation and a time and no content.
const (
	RowContent = 'c'
	rowNote    = 'n'
)

func RowAAD(kind byte, user identity.UserID, msg chat.MessageID) []byte {
	b := append(identity.LabelVaultRow.Prefix(), 'r', kind)
	return append(append(b, user[:]...), msg[:]...)
}

// sealRow encrypts a record under the key that belongs to its kind.
func sealRow(user identity.UserID, key [32]byte, r *Record) (chat.Row, error) {
	b, err := identity.Marshal(r)
	if err != nil {
		return chat.Row{}, fmt.Errorf("chat: encode row: %w", err)
	}
	kind := r.rowKind()
	data := append([]byte{kind}, identity.Seal(key, Pad(b), RowAAD(kind, user, r.Msg))...)
	return chat.Row{User: user, Msg: r.Msg, Conv: r.Conv, Order: r.Order, Data: data}, nil
}

func (r *Record) rowKind() byte {
	if r.Gone {
		return rowNote
	}
	return RowContent
}

// openRow undoes sealRow.
func openRow(user identity.UserID, key [32]byte, row chat.Row) (*Record, error) {
	if len(row.Data) < 1 {
		return nil, ErrUnreadable
	}
	b, err := identity.Open(key, row.Data[1:], RowAAD(row.Data[0], user, row.Msg))
	if err != nil {
		return nil, ErrUnreadable
	}
	r := new(Record)
	if decodePadded(b, r) != nil { // it is whole, or it would not have opened
		return nil, ErrLaterRow
	}
	if r.Msg != row.Msg || r.Conv != row.Conv || r.Order != row.Order || r.rowKind() != row.Data[0] {
		return nil, fmt.Errorf("chat: row stands in another's place: %w", ErrUnreadable)
	}
	return r, nil
}

// Pad appends 0x80 and zeros up to a multiple of rowPad (ISO/IEC 7816-4).
func Pad(b []byte) []byte {
	n := (len(b)/rowPad + 1) * rowPad
	out := make([]byte, n)
	copy(out, b)
	out[len(b)] = 0x80
	return out
}

func unpad(b []byte) ([]byte, error) {
	for i := len(b) - 1; i >= 0; i-- {
		switch b[i] {
		case 0:
		case 0x80:
			return b[:i], nil
		default:
			return nil, ErrUnreadable
		}
	}
	return nil, ErrUnreadable
}

// decodePadded reads a record; the bytes were sealed by this node, so a wrong
// shape means that another version wrote them.
func decodePadded(b []byte, v any) error {
	b, err := unpad(b)
	if err != nil {
		return err
	}
	if err := identity.UnmarshalOpen(b, v); err != nil {
		return fmt.Errorf("chat: decode row: %w", err)
	}
	return nil
}

// NewID returns a random message id.
func NewID() (id chat.MessageID) {
	rand.Read(id[:]) // never fails: crypto/rand
	return id
}

func NewKey() (k [32]byte) {
	rand.Read(k[:])
	return k
}

// To is the conversation that a message belongs to.
func (r *Record) To() identity.Conversation { return identity.Conversation{Kind: r.Kind, ID: r.In} }

func (r *Record) SetTo(c identity.Conversation) { r.Kind, r.In = c.Kind, c.ID }

// By is who wrote a message that another user has sent.
func (r *Record) By() identity.UserID {
	if r.Kind == identity.Direct {
		return r.In
	}
	return r.Author
}

func (c *ConvRecord) To() identity.Conversation {
	return identity.Conversation{Kind: c.Kind, ID: c.In}
}

// People are those whom a message is for. In a direct conversation that is one,
// with the zero id.
func (r *Record) People() (out []identity.UserID) {
	listed := make(map[identity.UserID]bool, len(r.Devices))
	for _, d := range r.Devices {
		if !d.Own && !listed[d.User] {
			out, listed[d.User] = append(out, d.User), true
		}
	}
	return out
}

// States is how far a message has come with each of its people: StateRead,
// StateDelivered, or "" for neither. One device is enough.
func (r *Record) States() map[identity.UserID]chat.State {
	states, read := make(map[identity.UserID]chat.State, len(r.Devices)), map[identity.UserID]bool{}
	for _, d := range r.Devices {
		if d.Own {
			continue
		}
		st := states[d.User]
		if r.has(d) {
			st = chat.StateDelivered
		}
		if d.Read {
			read[d.User] = true
		}
		if st != "" && read[d.User] {
			st = chat.StateRead
		}
		states[d.User] = st
	}
	return states
}

// all tells whether a message has people, and has come as far with each as one of some states.
func (r *Record) all(in ...chat.State) bool {
	states := r.States()
	for _, st := range states {
		if !slices.Contains(in, st) {
			return false
		}
	}
	return len(states) > 0
}

// has tells whether a device has all of a message.
func (r *Record) has(d DeviceRecord) bool {
	return d.Got && (r.File == nil || d.File || r.Sole && r.File.Arrived)
}

// Device is a new entry of a message's readers.
func (r *Record) Device(u identity.UserID, id identity.DeviceID, self identity.UserID) DeviceRecord {
	d := DeviceRecord{ID: id, Own: u == self}
	if r.Kind != identity.Direct {
		d.User = u
	}
	return d
}

// AllGot tells whether everybody whom a message is for has it on a device.
func (r *Record) AllGot() bool { return r.all(chat.StateDelivered, chat.StateRead) }

// AllRead tells whether everybody whom a message is for has looked at it.
func (r *Record) AllRead() bool { return r.all(chat.StateRead) }

// Unsent tells whether something of the message must still be given to the
// agent.
func (r *Record) Unsent() bool {
	if r.State == chat.StateRecalled {
		return r.Owed
	}
	if !r.Out || r.Synced || r.Gone || r.Alone || r.State == chat.StateExpired {
		return false
	}
	b := r.Blob()
	return r.Sealed == nil || !r.Sealed.Taken || r.File != nil && (b == nil || !b.Taken)
}

func (r *Record) Wanted(device identity.DeviceID, in map[envelope.EpochID]bool) bool {
	if !r.Out || r.Synced || r.Gone || r.Sealed == nil || !in[r.Sealed.Epoch] {
		return false
	}
	for _, d := range r.Devices {
		if d.ID == device {
			return !d.Got
		}
	}
	return true // it was not among the readers
}

// Reader finds the entry of a receipt's device.
func (r *Record) Reader(m *envelope.Opened, self identity.UserID) *DeviceRecord {
	i := slices.IndexFunc(r.Devices, func(d DeviceRecord) bool { return d.ID == m.Device })
	if i < 0 {
		r.Devices = append(r.Devices, r.Device(m.User, m.Device, self))
		i = len(r.Devices) - 1
	}
	return &r.Devices[i]
}

// BurnedOn tells whether a message of ours burned on a device: it was read there.
func (r *Record) BurnedOn(device identity.DeviceID) bool {
	return r.Burn > 0 && slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool { return d.ID == device && d.Read })
}

// Over is when a row is to be shredded, in seconds of Elapsed.
func (r *Record) Over() int64 {
	if r.BurnEnds > 0 {
		return min(r.Ends, r.BurnEnds)
	}
	return r.Ends
}

// Sealings are all sealings of a message, the newest first.
func (r *Record) Sealings() (all []SealedRecord) {
	if r.Sealed != nil {
		all = append(all, *r.Sealed)
	}
	return append(all, r.Past...)
}

// Blob is the bundle of a file, nil if there is none.
func (r *Record) Blob() *SealedRecord {
	if r.File == nil {
		return nil
	}
	return r.File.Blob
}

func (r *Record) Taken() bool { return r.Sealed != nil && r.Sealed.Taken }

// Left is what is left of a message's time.
func (r *Record) Left(elapsed int64) time.Duration {
	return time.Duration(max(0, r.Ends-elapsed)) * time.Second
}

// SealedInVain tells whether a message failed for how, or for whom, it is sealed,
// wherever its bundle goes.
func (r *Record) SealedInVain() bool {
	return r.State == chat.StateFailed && (r.Fail == FailUnarchived || r.Fail == FailKeyChanged || r.Fail == FailRevoked || r.Fail == FailSelfRevoked || r.Fail == FailRemoved)
}

// Reason codes. API.md lists them.
const (
	FailRevoked     = "revoked"
	FailSelfRevoked = "self_revoked"
	FailFull        = "store_full"
	FailNoRoom      = "no_room"

	ReasonUnread = "expired_unread"

	FailUnarchived = "archive_started"
	FailKeyChanged = "key_changed"
	FailRemoved    = "removed"
	FailOutside    = "not_in_room"
)

// Count is how many devices of the recipients have the message, of how many.
// A file counts when all of it is there.
func (r *Record) Count() (n, of int) {
	for _, d := range r.Devices {
		if d.Own || d.ID.IsZero() {
			continue
		}
		of++
		if r.has(d) {
			n++
		}
	}
	return n, of
}

// AnyGot tells whether a device of a recipient has the message.
func (r *Record) AnyGot() bool {
	n, _ := r.Count()
	return n > 0
}

// Settled tells whether all readers have all of the message.
func (r *Record) Settled() bool {
	if r.Partial() {
		return false
	}
	if r.Sole {
		return len(r.Devices) > 0 && r.Devices[0].Got && (r.File == nil || r.File.Arrived)
	}
	return len(r.Devices) > 0 && !slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool {
		return !d.Got || r.File != nil && !d.File
	})
}

// Partial tells whether a message still waits for somebody in the group, who had no keys yet or needs an update.
func (r *Record) Partial() bool {
	return len(r.Talk.Old) > 0 || slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool { return d.ID.IsZero() })
}

// Unread tells whether a message was delivered and, as far as is known here,
// not looked at. Live positions and records of calls are not missed.
func (r *Record) Unread() bool {
	switch {
	case r.Gone || r.Synced || r.Arch != nil || r.Live() || r.Type == chat.TypeCall:
		return false
	case r.Out:
		return r.AllGot() && !r.AllRead()
	}
	return !r.Read
}

// ActRecord is an act as it lies in a row.
type ActRecord struct {
	Name [16]byte `cbor:"1,keyasint"` // keyed hash
	Sum  [16]byte `cbor:"2,keyasint"` // hash of what was asked
}

// ArchRecord is what a row of the queue knows besides.
type ArchRecord struct {
	Ref   chat.Ref                `cbor:"1,keyasint"`
	Conv  envelope.ConversationID `cbor:"2,keyasint"`
	From  identity.UserID         `cbor:"3,keyasint"`
	To    [16]byte                `cbor:"4,keyasint"`           // the other user's id, or a group's
	About *chat.Ref               `cbor:"5,keyasint,omitempty"` // recall: of what; live position: what opened the share
	AgeMS int64                   `cbor:"6,keyasint,omitempty"`
	Due   int64                   `cbor:"8,keyasint,omitempty"` // s of Clock.Elapsed: when a file that is not here never comes
	Clock chat.ClockSource        `cbor:"9,keyasint,omitempty"` // when it came; 7 said only that it was trusted

	Kind identity.ConversationKind `cbor:"10,keyasint,omitempty"` // of a group
	// Sum tells what was said when that has gone to the archive (History.Sum). The
	// first release writes none.
	Sum [16]byte `cbor:"11,keyasint,omitzero"`

	Room *chat.RoomState `cbor:"12,keyasint,omitempty"` // as a change has left it
	Read []Place         `cbor:"13,keyasint,omitempty"` // what From has read

	LateKey bool `cbor:"14,keyasint,omitempty"` // its sender's key had ended when it arrived
}

// ExpiredNote is how long a note stays of a message that was not delivered, or
// not read, in time.
const ExpiredNote = 7 * 24 * time.Hour
