package history

import (
	"encoding/binary"
	"fmt"
	"math"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// BucketChat holds everything of a user that is no row. A key is the user, a
// kind and a random or keyed name; a value is sealed but where noted.
const BucketChat = "chat"

const (
	KindRecord  = 'k' // keyed name: a named record, see Records
	kindConv    = 'c' // conversation: ConvRecord
	kindGroup   = 'g' // the same of a group, which the first release must not list as a person
	kindIndex   = 'i' // keyed name: message id, in the clear, since it is random
	KindExpiry  = 'x' // minute of Elapsed (4 B), message: empty; in the clear
	KindOutbox  = 'o' // message, part: a sealed bundle the agent does not have yet
	KindOpen    = 'w' // message: OpenUnsent or OpenSent, in the clear; an outgoing message that has not arrived
	KindUnsent  = 'u' // how many were OpenUnsent when the user's keys were replaced; in the clear
	KindPurge   = 'd' // keyed bundle id: purge record to release when the bundle is consumed
	KindReceipt = 'q' // epoch: empty; receipts are owed in it
	KindEnded   = 'e' // keyed name: day of Elapsed (4 B, in the clear) on which a message that was read ended
	KindRoom    = 'r' // keyed name: an operation of a room, or the room's state; see package rooms
	KindParcel  = 'p' // number (2 B): a bundle of an epoch's start that the agent may not have yet
	kindWay     = 'y' // keyed name: an hour of a track that a policy keeps; see ways.go
	kindAbout   = 'm' // keyed name of a message, another message: the other's id; see About
)

// Values of KindOpen. They can be counted when the keys are gone. Releases 1 and 2 write only the first, and read neither.
const (
	OpenUnsent = 1
	OpenSent   = 2 // the agent has it for every recipient
)

// KindArchive + order (8 B): message id; what waits to be archived.
const KindArchive = 'a'

// KindCopy + keyed name of a bundle: that an archive user has opened it, and on which day; in the clear.
const KindCopy = 'v'

// CopyKey returns the key of a message under KindCopy.
func (h *History) CopyKey(id chat.CopyID) string {
	name := h.Name(NameBundle, id[:])
	return h.Key(KindCopy, name[:])
}

// What an entry of the index is a name of. Together with the names key they
// make kindIndex keys.
const (
	nameConv    = 'c' // user; or group, kind
	nameRecord  = 'k' // record name
	NameBundle  = 'b' // bundle id
	namePlace   = 'p' // epoch, slot, index: a message
	NameRoot    = 'f' // blob root: the message of a file
	nameSender  = 's' // device, hlc: a message
	namePurge   = 'd' // bundle id
	NameLive    = 'l' // sender's device, conversation: the newest live location
	NameAct     = 'a' // name of an act of sending: the message it made
	nameHops    = 'h' // tag: no entry, see FirstHops
	nameSum     = 'm' // content: no entry, see Sum
	nameEnded   = 'e' // device, hlc, conversation: no entry, see EndedKey
	nameRoom    = 'r' // room, operation: no entry, see RoomKey
	nameAbout   = 'o' // device, hlc: no entry, see About
	nameWay     = 'y' // device, track, conversation, run, hour: no entry, see kindWay
	nameRemarks = 't' // conversation: no entry, see RemarksOf
)

// Name returns a keyed hash: the same for the same thing, and nothing to
// whoever lacks the key.
func (h *History) Name(kind byte, parts ...[]byte) (n [16]byte) {
	m := identity.MAC(h.Names, identity.LabelVaultRow, append([][]byte{{kind}}, parts...)...)
	copy(n[:], m[:])
	return n
}

// Sum returns a keyed hash of what a message says.
func (h *History) Sum(r *Record) [16]byte {
	file := []byte{}
	if r.File != nil {
		file = r.File.Body
	}
	parts := [][]byte{[]byte(r.Type)}
	for _, p := range [][]byte{[]byte(r.Text), r.Loc, r.Call, file} {
		parts = append(parts, Uint32Bytes(uint32(len(p))), p)
	}
	if r.Talk.About != nil && r.Type != chat.TypeText {
		parts = append(parts, r.Talk.About.Bytes())
	}
	if r.Item != nil {
		body, _ := r.Item.Encode() // it was parsed
		parts = append(parts, body)
	}
	return h.Name(nameSum, parts...)
}

// Key makes a key in BucketChat.
func (h *History) Key(kind byte, parts ...[]byte) string {
	b := append(make([]byte, 0, 64), h.User[:]...)
	b = append(b, kind)
	for _, p := range parts {
		b = append(b, p...)
	}
	return string(b)
}

func (h *History) indexKey(kind byte, parts ...[]byte) string {
	n := h.Name(kind, parts...)
	return h.Key(kindIndex, n[:])
}

func ValueAAD(key string) []byte { return append(append(identity.LabelVaultRow.Prefix(), 'v'), key...) }

// SealValue encrypts a value for its key.
func (h *History) SealValue(key string, v any) (chat.PutKV, error) {
	b, err := identity.Marshal(v)
	if err != nil {
		return chat.PutKV{}, fmt.Errorf("chat: encode value: %w", err)
	}
	return chat.PutKV{Bucket: BucketChat, Key: key, Value: identity.Seal(h.Master, Pad(b), ValueAAD(key))}, nil
}

func (h *History) OpenValue(key string, sealed []byte, v any) error {
	b, err := identity.Open(h.Master, sealed, ValueAAD(key))
	if err != nil {
		return ErrUnreadable
	}
	return decodePadded(b, v)
}

// GetValue reads a sealed value; ErrNotFound when there is none.
func (h *History) GetValue(key string, v any) error {
	sealed, err := h.Cfg.Store.Get(BucketChat, key)
	if err != nil {
		return err
	}
	return h.OpenValue(key, sealed, v)
}

// lookup finds a message by one of its names.
func (h *History) lookup(kind byte, parts ...[]byte) (id chat.MessageID, err error) {
	b, err := h.Cfg.Store.Get(BucketChat, h.indexKey(kind, parts...))
	if err != nil {
		return id, err
	}
	if len(b) != len(id) {
		return id, ErrShape
	}
	return chat.MessageID(b), nil
}

func (h *History) NameOp(id chat.MessageID, kind byte, parts ...[]byte) chat.Op {
	return chat.PutKV{Bucket: BucketChat, Key: h.indexKey(kind, parts...), Value: id[:]}
}

func (h *History) DropName(kind byte, parts ...[]byte) chat.Op {
	return chat.DeleteKV{Bucket: BucketChat, Key: h.indexKey(kind, parts...)}
}

// RecordName is how a conversation is called in the names of records. Direct
// ones are called by the person alone, as the first release does.
func RecordName(c identity.Conversation) string {
	if c.Kind == identity.Direct {
		return c.User().String()
	}
	return c.String()
}

// ParseRecordName undoes RecordName.
func ParseRecordName(s string) (identity.Conversation, error) {
	if u, err := identity.ParseUserID(s); err == nil {
		return identity.With(u), nil
	}
	return identity.ParseConversation(s)
}

// DeviceIn is how a device of a conversation's member is called in the names of
// records: in groups with the group, as it may be in several conversations.
func DeviceIn(d identity.DeviceID, c identity.Conversation) string {
	if c.Kind == identity.Direct {
		return d.String()
	}
	return d.String() + "/" + c.String()
}

func Uint32Bytes(v uint32) []byte { return binary.BigEndian.AppendUint32(nil, v) }

func Uint64Bytes(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }

func uintOf(b []byte) (v uint64) {
	for _, c := range b {
		v = v<<8 | uint64(c)
	}
	return v
}

// ConvOf is the name that the store has for a conversation.
func (h *History) ConvOf(c identity.Conversation) chat.ConversationID {
	if c.Kind == identity.Direct {
		return chat.ConversationID(h.Name(nameConv, c.ID[:]))
	}
	return chat.ConversationID(h.Name(nameConv, c.ID[:], []byte(c.Kind)))
}

func (h *History) convKey(id chat.ConversationID, c *ConvRecord) string {
	if c.Kind != identity.Direct {
		return h.Key(kindGroup, id[:])
	}
	return h.Key(kindConv, id[:])
}

// EndedKey names a message of others, or of another device, of which no row is left.
func (h *History) EndedKey(r *Record) string {
	conv := h.ConvOf(r.To())
	n := h.Name(nameEnded, r.From[:], Uint64Bytes(uint64(r.SentMS)), conv[:])
	return h.Key(KindEnded, n[:])
}

// RoomKey names an operation of a room, or with none the room's state.
func (h *History) RoomKey(room envelope.ConversationID, op []byte) string {
	n := h.Name(nameRoom, room[:], op)
	return h.Key(KindRoom, n[:])
}

func (h *History) PlaceKey(e envelope.EpochID, slot uint16, index uint32) string {
	return h.indexKey(namePlace, e[:], Uint32Bytes(uint32(slot)), Uint32Bytes(index))
}

// allNames are all names of a row, to be put or dropped.
func (h *History) allNames(r *Record) (keys []string) {
	keys = append(keys, h.indexKey(nameSender, r.From[:], Uint64Bytes(uint64(r.SentMS))))
	if r.Talk.About != nil {
		keys = append(keys, h.aboutKey(*r.Talk.About)+string(r.Msg[:]))
	}
	if r.File != nil {
		keys = append(keys, h.indexKey(NameRoot, r.File.Root[:]))
	}
	if r.Item != nil && r.Item.Place != nil {
		keys = append(keys, h.Key(kindItem, r.Item.Place, r.Msg[:]))
	}
	if r.Act != nil {
		keys = append(keys, h.Key(kindIndex, r.Act.Name[:]))
	}
	for _, b := range r.Sealings() {
		keys = append(keys, h.PlaceKey(b.Epoch, b.Slot, b.Index))
	}
	for _, b := range []*SealedRecord{r.Sealed, r.Blob()} {
		if b != nil && r.Out {
			keys = append(keys, h.indexKey(NameBundle, b.ID[:]))
		}
	}
	return keys
}

func (h *History) NameOps(r *Record) (ops []chat.Op) {
	for _, k := range h.allNames(r) {
		ops = append(ops, chat.PutKV{Bucket: BucketChat, Key: k, Value: r.Msg[:]})
	}
	return ops
}

func (h *History) NameDrops(r *Record) (ops []chat.Op) {
	for _, k := range h.allNames(r) {
		ops = append(ops, chat.DeleteKV{Bucket: BucketChat, Key: k})
	}
	return ops
}

// The expiry index is in the clear, to the minute, so that rows can be found
// when their time is over. It tells no more than the lifetimes of bundles do.
func (h *History) ExpiryKey(r *Record) string {
	return h.Key(KindExpiry, Uint32Bytes(minuteAfter(r.Over())), r.Msg[:])
}

// ExpiryOp enters a row in the expiry index, with the run it was written in:
// that tells, also of content whose keys are gone, which naps it lacks.
func (h *History) ExpiryOp(r *Record) chat.Op {
	return chat.PutKV{Bucket: BucketChat, Key: h.ExpiryKey(r), Value: Uint64Bytes(uint64(r.Run))}
}

// minuteAfter is the first whole minute at or after an elapsed time in seconds.
func minuteAfter(sec int64) uint32 {
	return uint32(min(max(0, (sec+59)/60), math.MaxUint32))
}

func ParseExpiry(key string) (minute uint32, id chat.MessageID, ok bool) {
	if len(key) != 4+len(id) {
		return 0, id, false
	}
	copy(id[:], key[4:])
	return binary.BigEndian.Uint32([]byte(key)), id, true
}

// A PurgeValue is a purge record that may be released once the keyring says
// that its bundle was accepted.
type PurgeValue struct {
	Bundle bundle.ID `cbor:"1,keyasint"`
	Record []byte    `cbor:"2,keyasint"`
}

func (h *History) PurgeKey(id bundle.ID) string {
	n := h.Name(namePurge, id[:])
	return h.Key(KindPurge, n[:])
}

// PurgeFor is the purge record that is owed for a bundle.
func (h *History) PurgeFor(id bundle.ID) (rec bundle.PurgeRecord, ok bool) {
	var v PurgeValue
	if h.GetValue(h.PurgeKey(id), &v) != nil {
		return rec, false
	}
	rec, err := bundle.ParsePurgeRecord(v.Record)
	return rec, err == nil
}
