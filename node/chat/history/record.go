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

// A Record is one stored message, called a row. It is encoded as CBOR, padded, and encrypted
// under the message's own key from the vault. The CBOR field numbers must never change.
type Record struct {
	Msg      chat.MessageID      `cbor:"1,keyasint"`
	Conv     chat.ConversationID `cbor:"2,keyasint"`
	Order    uint64              `cbor:"3,keyasint"`           // sort key within the conversation; see order.go
	Out      bool                `cbor:"4,keyasint,omitempty"` // sent by this user
	In       [16]byte            `cbor:"5,keyasint"`           // the conversation's ID; see To
	From     identity.DeviceID   `cbor:"6,keyasint"`           // the sending device; with SentMS it identifies the message across re-encryptions
	Type     chat.Type           `cbor:"7,keyasint"`
	Text     string              `cbor:"8,keyasint,omitempty"`
	File     *FileRecord         `cbor:"9,keyasint,omitempty"`
	Loc      []byte              `cbor:"10,keyasint,omitempty"` // content.Location
	Prec     bundle.Precedence   `cbor:"11,keyasint,omitempty"`
	SentMS   int64               `cbor:"12,keyasint"`           // send time in Unix ms; strictly increasing per device
	GotMS    int64               `cbor:"13,keyasint,omitempty"` // time of receipt in Unix ms
	TTL      int64               `cbor:"14,keyasint"`           // lifetime in seconds
	Ends     int64               `cbor:"15,keyasint"`           // expiry in seconds of Clock.Elapsed
	Burn     int64               `cbor:"16,keyasint,omitempty"` // seconds from reading to erasure; 0 for none
	Read     bool                `cbor:"17,keyasint,omitempty"`
	Hops     int                 `cbor:"18,keyasint,omitempty"`
	State    chat.State          `cbor:"19,keyasint,omitempty"` // stored part of the state, see Lifetimes.StateOf in delivery
	Fail     string              `cbor:"20,keyasint,omitempty"` // reason code
	Sealed   *SealedRecord       `cbor:"21,keyasint,omitempty"` // the current bundle; nil until encrypted
	Devices  []DeviceRecord      `cbor:"22,keyasint,omitempty"` // outgoing: the reading devices and their receipts
	Gone     bool                `cbor:"23,keyasint,omitempty"` // the content was erased; the row is a placeholder
	BurnEnds int64               `cbor:"24,keyasint,omitempty"` // end of the running burn timer, in seconds of Clock.Elapsed
	Past     []SealedRecord      `cbor:"25,keyasint,omitempty"` // earlier bundles, newest first
	Owed     bool                `cbor:"26,keyasint,omitempty"` // the recall has not been sent yet
	Weak     bool                `cbor:"27,keyasint,omitempty"` // sealed without forward secrecy
	Clone    bool                `cbor:"28,keyasint,omitempty"` // a different message had the same sender and sequence number
	Sole     bool                `cbor:"29,keyasint,omitempty"` // one reading device, which confirms delivery by purging the bundle from the mesh
	Synced   bool                `cbor:"30,keyasint,omitempty"` // sent by another device of this user
	Act      *ActRecord          `cbor:"31,keyasint,omitempty"` // the idempotency key of the request that created it
	Aside    chat.State          `cbor:"32,keyasint,omitempty"` // the user dismissed it in this state
	Carriers []identity.NodeID   `cbor:"33,keyasint,omitempty"` // nodes that took copies, oldest first; at most 16
	Arch     *ArchRecord         `cbor:"40,keyasint,omitempty"` // set if this device received it as an archive user
	Barred   bool                `cbor:"34,keyasint,omitempty"` // policy forbade its sender to send it when it arrived
	Call     []byte              `cbor:"36,keyasint,omitempty"` // content.CallRecord
	Ahead    int64               `cbor:"41,keyasint,omitempty"` // ms by which SentMS is after the writing, by the sender's clock
	Note     int64               `cbor:"42,keyasint,omitempty"` // seconds by which the placeholder outlasts the message's own expiry
	Unsure   bool                `cbor:"44,keyasint,omitempty"` // outgoing: the clock was not trusted at sending
	At       int64               `cbor:"43,keyasint,omitempty"` // ms of Clock.Elapsed when the row was made
	// Run is the start of the program run that wrote the row, in ms of Clock.Elapsed. When a
	// downtime (Nap) is applied to the row, Run becomes the start of the run after that
	// downtime.
	Run int64 `cbor:"45,keyasint,omitempty"`

	// The next four fields are only for groups and rooms. Release 1 takes such a row for a
	// message from an unknown user: it keeps the row but lists no conversation for it.
	Kind   identity.ConversationKind `cbor:"46,keyasint,omitempty"`
	Author identity.UserID           `cbor:"47,keyasint,omitzero"`  // the author, if another user
	Late   bool                      `cbor:"48,keyasint,omitempty"` // it arrived after its author lost the right to post
	Doubt  *Doubt                    `cbor:"49,keyasint,omitempty"`

	Talk Talk `cbor:"60,keyasint,omitzero"`
	Loud bool `cbor:"61,keyasint,omitempty"` // it arrived unread, and is urgent or mentions the user; such a message is never muted

	OldKey     bool `cbor:"83,keyasint,omitempty"` // its sender's key was revoked or expired when it was decrypted
	Unverified bool `cbor:"90,keyasint,omitempty"` // it was held back because of such a key, and the user released it

	Fetched bool `cbor:"110,keyasint,omitempty"` // a client of this user has confirmed that it has the message

	ReadTold    bool `cbor:"150,keyasint,omitempty"` // received: a read receipt was due to its author
	Served      bool `cbor:"154,keyasint,omitempty"` // received: a notice that a client may have it was due to its author
	FetchesTold bool `cbor:"151,keyasint,omitempty"` // outgoing: all its readers report when a client has it
	Repairs     int  `cbor:"153,keyasint,omitempty"` // outgoing: how often a reader's answer had it encrypted again
	ToNewKey    bool `cbor:"152,keyasint,omitempty"` // outgoing: a recipient's new key got it without the user being asked

	Revised *Revised `cbor:"111,keyasint,omitempty"` // the latest edit or recall, if another device made it
	ShareMS int64    `cbor:"112,keyasint,omitempty"` // for an update of a live position, ms since its share began

	Arrival uint64 `cbor:"105,keyasint,omitempty"` // rising number in order of arrival; see NoteArrival

	Form envelope.Form `cbor:"120,keyasint,omitempty"` // the layout and encryption of the bundle in Sealed

	Transit *Transit `cbor:"170,keyasint,omitempty"` // nil if it was written here, or received by an earlier release

	Reminder Reminder `cbor:"141,keyasint,omitzero"`

	Alone bool `cbor:"78,keyasint,omitempty"` // a note to oneself of which nobody gets a copy

	Copied bool `cbor:"95,keyasint,omitempty"` // it was copied from the history of another device of this user

	Trail  Trail       `cbor:"75,keyasint,omitempty"` // for a live position, the positions that preceded it
	Item   *ItemRecord `cbor:"70,keyasint,omitempty"`
	Unit   []byte      `cbor:"71,keyasint,omitempty"` // for a live position, the encoded content.Unit
	Moment uint64      `cbor:"62,keyasint,omitempty"` // logical timestamp from the author; see order.go

	Unlisted bool `cbor:"72,keyasint,omitempty"` // an own live position that is in no chat; see UnlistedPositions

	ToGateway bool `cbor:"182,keyasint,omitempty"` // when it was sent, the policy named its recipient as a TAK gateway

	// FileExpired says that a sent file was erased before all recipients had it. A receipt for its
	// announcement alone must not count as a delivery.
	FileExpired bool `cbor:"190,keyasint,omitempty"`

	Replaces *SealedRecord `cbor:"-"` // the user's previous live position, until this one is first sent
}

// A Doubt records that a device has used a later epoch (period of one key) without confirming a
// message, and so may have missed the key of the message's epoch.
type Doubt struct {
	Device identity.DeviceID `cbor:"1,keyasint"`
	Since  int64             `cbor:"2,keyasint"` // s of Clock.Elapsed
}

// A FileRecord holds the key and the transfer state of a message's file.
type FileRecord struct {
	Body    []byte        `cbor:"1,keyasint"` // content.File, with the file's key
	Root    blob.Root     `cbor:"2,keyasint"`
	Done    bool          `cbor:"3,keyasint,omitempty"` // complete here and checked
	Bad     bool          `cbor:"4,keyasint,omitempty"` // complete here and not what was announced
	Blob    *SealedRecord `cbor:"5,keyasint,omitempty"` // outgoing: the blob bundle
	Arrived bool          `cbor:"6,keyasint,omitempty"` // outgoing: the recipient has all of it

	// For a file that is sent as a delta, or was converted to AES; see package changes.
	Of        blob.Root      `cbor:"20,keyasint,omitzero"`  // the Merkle root of the whole file at the sender
	Whole     []byte         `cbor:"21,keyasint,omitempty"` // content.File of the whole file as stored here
	WholeRoot blob.Root      `cbor:"22,keyasint,omitzero"`  // root of Whole
	Lacks     bool           `cbor:"23,keyasint,omitempty"` // the delta could not be applied, and the whole file is requested
	Before    chat.MessageID `cbor:"24,keyasint,omitzero"`  // outgoing: the last file of its name in the conversation

	// For a stalled transfer; see delivery.FileWaits.
	Heard  []HeardWait `cbor:"30,keyasint,omitempty"` // reasons reported by the other end
	Told   ToldWait    `cbor:"31,keyasint,omitzero"`  // the reason last reported to the other end
	Lost   bool        `cbor:"32,keyasint,omitempty"` // outgoing: part of it is damaged here, and no other copy was found
	Offers int         `cbor:"33,keyasint,omitempty"` // outgoing: how often it was offered again for a repair

	Labels []FileLabel `cbor:"40,keyasint,omitempty"` // outgoing: see History.Labelled

	// For a picture that is sent with a reduced copy.
	Twin      chat.MessageID `cbor:"41,keyasint,omitzero"`  // outgoing: the other of the two messages
	Held      bool           `cbor:"42,keyasint,omitempty"` // outgoing: a reader's request will allow it on radios
	Requested bool           `cbor:"43,keyasint,omitempty"` // incoming: the user has requested it

	NotReduced bool `cbor:"44,keyasint,omitempty"` // outgoing: its path called for a reduced copy, and it has none
}

// A SealedRecord identifies a bundle into which a message was encrypted.
type SealedRecord struct {
	ID     bundle.ID        `cbor:"1,keyasint"`
	Header []byte           `cbor:"2,keyasint"`
	Sum    [32]byte         `cbor:"3,keyasint"` // SHA-256 of the payload
	Key    bundle.PurgeKey  `cbor:"4,keyasint"` // deletes the bundle from the mesh, at a recall or when all receipts are in
	Epoch  envelope.EpochID `cbor:"5,keyasint"`
	Slot   uint16           `cbor:"6,keyasint,omitempty"` // the sender's position in the epoch's member list
	Index  uint32           `cbor:"7,keyasint,omitempty"` // the message's number among those of its sender in the epoch
	Taken  bool             `cbor:"8,keyasint,omitempty"` // the mesh agent has accepted the bundle
	At     int64            `cbor:"9,keyasint,omitempty"` // s of Clock.Elapsed when it was made
}

// A DeviceRecord holds one reading device's receipts for an outgoing message.
type DeviceRecord struct {
	ID   identity.DeviceID `cbor:"1,keyasint"`
	Own  bool              `cbor:"5,keyasint,omitempty"` // another device of the sender
	Got  bool              `cbor:"2,keyasint,omitempty"` // it has the message
	Read bool              `cbor:"3,keyasint,omitempty"`
	File bool              `cbor:"4,keyasint,omitempty"` // it has the complete file
	// User is the device's owner, and is set only in groups. An entry with a User and a zero
	// device ID stands for a recipient whose keys were unknown.
	User identity.UserID `cbor:"6,keyasint,omitzero"`
	Lost bool            `cbor:"7,keyasint,omitempty"` // it has lost the message, so receipts for earlier encryptions may be stale

	Fetched bool `cbor:"8,keyasint,omitempty"` // a client of the device has fetched it
	// AwaitsConsent is set if its user has a new device, which gets the message only if the sender agrees.
	AwaitsConsent bool `cbor:"9,keyasint,omitempty"`
	HadFile       bool `cbor:"10,keyasint,omitempty"` // it had the complete file before it lost data
	// AgreedKey is the user's key to which the sender has agreed to send it, in an entry without a device.
	AgreedKey identity.PublicKey `cbor:"11,keyasint,omitzero"`
	Served    bool               `cbor:"12,keyasint,omitempty"` // a client may have it without having confirmed that
	Deleted   bool               `cbor:"13,keyasint,omitempty"` // its user has deleted it
	// WasVerified is set if its user's key was replaced after the sender had verified it.
	WasVerified bool `cbor:"14,keyasint,omitempty"`
}

// rowPad is the multiple to which rows are padded, in bytes, so that their length reveals little.
const rowPad = 128

// ErrUnreadable means that a row or value cannot be decrypted.
var ErrUnreadable = errors.New("chat: row cannot be read")

// ErrLaterRow means that a later version wrote a row in a format that this one does not know.
// The row is kept until it expires, because the node may be upgraded again.
var ErrLaterRow = fmt.Errorf("%w: a later version wrote it", ErrUnreadable)

// ErrShape means that a stored key or value has an unexpected format.
var ErrShape = errors.New("chat: record has the wrong shape")

// A row's first byte says which key encrypts it: the message's own (RowContent) or, once the
// content was erased, the user's master key (rowNote). Such a row keeps the conversation and
// times, but no content.
const (
	RowContent = 'c'
	rowNote    = 'n'
)

// RowAAD returns the additional authenticated data that binds a row to its kind, user and ID.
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
	// The row was authenticated, so a decoding error can only mean an unknown format.
	if decodePadded(b, r) != nil {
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

// NewKey returns a random key.
func NewKey() (k [32]byte) {
	rand.Read(k[:])
	return k
}

// To is the conversation that a message belongs to.
func (r *Record) To() identity.Conversation { return identity.Conversation{Kind: r.Kind, ID: r.In} }

// SetTo sets the conversation that a message belongs to.
func (r *Record) SetTo(c identity.Conversation) { r.Kind, r.In = c.Kind, c.ID }

// By returns the author of a message received from another user.
func (r *Record) By() identity.UserID {
	if r.Kind == identity.Direct {
		return r.In
	}
	return r.Author
}

// To returns the conversation that c describes.
func (c *ConvRecord) To() identity.Conversation {
	return identity.Conversation{Kind: c.Kind, ID: c.In}
}

// People returns the recipients of an outgoing message. In a direct chat that is a single zero ID.
func (r *Record) People() (out []identity.UserID) {
	listed := make(map[identity.UserID]bool, len(r.Devices))
	for _, d := range r.Devices {
		if !d.Own && !listed[d.User] {
			out = append(out, d.User)
			listed[d.User] = true
		}
	}
	return out
}

// States returns each recipient's delivery state: StateRead, StateDelivered, or "" for neither.
// A receipt from any of the recipient's devices counts.
func (r *Record) States() map[identity.UserID]chat.State {
	states, read := make(map[identity.UserID]chat.State, len(r.Devices)), map[identity.UserID]bool{}
	for _, d := range r.Devices {
		if d.Own {
			continue
		}
		st := states[d.User]
		if r.CompleteOn(d) {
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

// allRecipientsIn reports whether r has recipients and each is in one of the given states.
func (r *Record) allRecipientsIn(in ...chat.State) bool {
	states := r.States()
	for _, st := range states {
		if !slices.Contains(in, st) {
			return false
		}
	}
	return len(states) > 0
}

// CompleteOn reports whether a device has the message, including its file.
func (r *Record) CompleteOn(d DeviceRecord) bool {
	if !d.Got || d.File {
		return d.Got
	}
	if r.File == nil {
		return !r.FileExpired
	}
	return r.Sole && r.File.Arrived && d.ID == r.Devices[0].ID
}

// Device returns a new entry of r.Devices for a device of user u. The last argument is the
// sending user.
func (r *Record) Device(u identity.UserID, id identity.DeviceID, self identity.UserID) DeviceRecord {
	d := DeviceRecord{ID: id, Own: u == self}
	if r.Kind != identity.Direct {
		d.User = u
	}
	return d
}

// AllGot reports whether every recipient has the message on some device.
func (r *Record) AllGot() bool { return r.allRecipientsIn(chat.StateDelivered, chat.StateRead) }

// AllRead reports whether every recipient has read the message.
func (r *Record) AllRead() bool { return r.allRecipientsIn(chat.StateRead) }

// Unsent reports whether the message, its file's bundle or its recall has yet to be submitted
// to the mesh agent.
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

// Wanted reports whether r was sent from here in one of the given epochs, and the given device
// has not confirmed it.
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

// Reader returns the entry in r.Devices for the device that sent receipt m, adding one if necessary.
func (r *Record) Reader(m *envelope.Opened, self identity.UserID) *DeviceRecord {
	i := slices.IndexFunc(r.Devices, func(d DeviceRecord) bool { return d.ID == m.Device })
	if i < 0 {
		r.Devices = append(r.Devices, r.Device(m.User, m.Device, self))
		i = len(r.Devices) - 1
	}
	return &r.Devices[i]
}

// BurnedOn reports whether an outgoing burn-after-reading message was read on a device.
func (r *Record) BurnedOn(device identity.DeviceID) bool {
	return r.Burn > 0 && slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool { return d.ID == device && d.Read })
}

// Over returns when the row expires or burns, in seconds of Clock.Elapsed.
func (r *Record) Over() int64 {
	if r.BurnEnds > 0 {
		return min(r.Ends, r.BurnEnds)
	}
	return r.Ends
}

// Sealings returns all bundles into which the message was encrypted, newest first.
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

// Taken reports whether the mesh agent has custody of the message's bundle.
func (r *Record) Taken() bool { return r.Sealed != nil && r.Sealed.Taken }

// Left returns the message's remaining lifetime at the given time, in seconds of Clock.Elapsed.
func (r *Record) Left(elapsed int64) time.Duration {
	return time.Duration(max(0, r.Ends-elapsed)) * time.Second
}

// SealedInVain reports whether the message has failed in a way that delivering its current
// bundle cannot fix.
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

// Count returns how many of the recipients' devices have the message, and how many there are. A
// file counts once it is complete.
func (r *Record) Count() (n, of int) {
	for _, d := range r.Devices {
		if d.Own || d.ID.IsZero() {
			continue
		}
		of++
		if r.CompleteOn(d) {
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
	if r.Partial() || r.AwaitsConsent() {
		return false
	}
	if r.FileExpired && !r.AllGot() {
		return false
	}
	if r.Sole {
		// Further entries are those of earlier encryptions.
		allGot := !slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool { return !d.Got })
		return len(r.Devices) > 0 && allGot && (r.File == nil || r.File.Arrived)
	}
	return len(r.Devices) > 0 && !slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool {
		return !d.Got || r.File != nil && !d.File
	})
}

// Partial reports whether the message still waits for a group member whose keys were unknown or
// whose node needs an update.
func (r *Record) Partial() bool {
	return len(r.Talk.Old) > 0 || slices.ContainsFunc(r.Devices, func(d DeviceRecord) bool { return d.ID.IsZero() })
}

// Unread reports whether a message was delivered but, as far as this node knows, not read. Live
// positions and call records never count as unread.
func (r *Record) Unread() bool {
	switch {
	case r.Gone || r.Synced || r.Arch != nil || r.Live() || r.Type == chat.TypeCall:
		return false
	case r.Out:
		return r.AllGot() && !r.AllRead()
	}
	return !r.Read
}

// An ActRecord stores the idempotency key of the request that created a row.
type ActRecord struct {
	Name [16]byte `cbor:"1,keyasint"` // keyed hash of the idempotency key
	Sum  [16]byte `cbor:"2,keyasint"` // hash of the request
}

// An ArchRecord holds the additional fields of a row in an archive user's queue.
type ArchRecord struct {
	Ref  chat.Ref                `cbor:"1,keyasint"`
	Conv envelope.ConversationID `cbor:"2,keyasint"`
	From identity.UserID         `cbor:"3,keyasint"`
	To   [16]byte                `cbor:"4,keyasint"` // the other user's id, or a group's
	// About is the recalled message if the row is a recall. If the row is a live position,
	// About is the first position of its share.
	About *chat.Ref `cbor:"5,keyasint,omitempty"`
	AgeMS int64     `cbor:"6,keyasint,omitempty"`
	Due   int64     `cbor:"8,keyasint,omitempty"` // when to stop waiting for the file, in seconds of Clock.Elapsed
	// Clock is the source of the node's clock when the message arrived. It replaces CBOR field
	// 7, which said only whether the clock was trusted.
	Clock chat.ClockSource `cbor:"9,keyasint,omitempty"`

	Kind identity.ConversationKind `cbor:"10,keyasint,omitempty"` // of a group
	// Sum is a keyed hash of the content (History.Sum), which remains after the content is
	// archived. Release 1 writes none.
	Sum [16]byte `cbor:"11,keyasint,omitzero"`

	Room *chat.RoomState `cbor:"12,keyasint,omitempty"` // the room's state after this change
	Read []Place         `cbor:"13,keyasint,omitempty"` // the messages that From has read

	LateKey bool `cbor:"14,keyasint,omitempty"` // its sender's key was revoked or expired when it arrived
}

// ExpiredNote is how long the placeholder of a message that expired undelivered or unread is kept.
const ExpiredNote = 7 * 24 * time.Hour
