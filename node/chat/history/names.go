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

// BucketChat is the store bucket for all of a user's data other than rows (stored messages). A
// key is the user ID, a kind byte, and a random name or keyed hash. Values are encrypted unless
// noted.
const BucketChat = "chat"

// The kinds of keys in BucketChat. Each comment gives the rest of the key, then the value.
const (
	KindRecord  = 'k' // keyed name: a named record, see Records
	kindConv    = 'c' // conversation: ConvRecord
	kindGroup   = 'g' // as kindConv, for a group; separate so that release 1 does not list it as a person
	kindIndex   = 'i' // keyed name: message id, in the clear, since it is random
	KindExpiry  = 'x' // minute of Elapsed (4 B), message: empty; in the clear
	KindOutbox  = 'o' // message, part: a sealed bundle the agent does not have yet
	KindOpen    = 'w' // message: OpenUnsent or OpenSent, in the clear; an outgoing message that has not arrived
	KindUnsent  = 'u' // nothing: how many messages were OpenUnsent when the user's keys were replaced; in the clear
	KindPurge   = 'd' // keyed bundle id: purge record to release when the bundle is consumed
	KindReceipt = 'q' // epoch: empty; receipts are owed in it
	KindEnded   = 'e' // keyed name: day of Elapsed (4 B, in the clear) on which a message that was read ended
	KindRoom    = 'r' // keyed name: an operation of a room, or the room's state; see package rooms
	KindParcel  = 'p' // number (2 B): a bundle with a large room's new key, which the agent may not have yet
	kindWay     = 'y' // keyed name: an hour of a track that a policy keeps; see ways.go
	kindAbout   = 'm' // keyed name of a message, ID of a message that refers to it: that ID; see About. Also used for a FileLabel
)

// Values of KindOpen. They are unencrypted, so they can be counted after the user's keys are
// lost. Releases 1 and 2 write only OpenUnsent, and never read the value.
const (
	OpenUnsent = 1
	OpenSent   = 2 // the mesh agent has the message's bundles for every recipient
)

// KindArchive + order (8 B) is an entry of the archive queue. The value is the message ID.
const KindArchive = 'a'

// KindVaultLog + the key of an entry in a vault's log holds that entry, after the vault was set aside.
const KindVaultLog = 'l'

// KindCopy + keyed hash of a bundle records, unencrypted, the day on which an archive user
// decrypted the bundle.
const KindCopy = 'v'

// CopyKey returns the key of a message under KindCopy.
func (h *History) CopyKey(id chat.CopyID) string {
	name := h.Name(NameBundle, id[:])
	return h.Key(KindCopy, name[:])
}

// The kinds of keyed hashes (see Name). Each comment gives the hashed parts, then the message
// that its kindIndex entry refers to. "No entry" marks a hash that is used elsewhere. "hlc" is
// the sender's hybrid logical clock, Record.SentMS.
const (
	nameConv    = 'c' // user; or group, kind
	nameRecord  = 'k' // record name
	NameBundle  = 'b' // bundle id
	namePlace   = 'p' // epoch, slot, index: a message
	nameRevised = 'v' // PlaceKey of an edit or recall: the message that it changed
	NameRoot    = 'f' // blob root: the message of a file
	nameSender  = 's' // device, hlc: a message
	namePurge   = 'd' // bundle id
	NameLive    = 'l' // sender's device, conversation: the newest live location
	NameAct     = 'a' // idempotency key: the message that the request created
	nameHops    = 'h' // tag: no entry, see FirstHops
	nameSum     = 'm' // content: no entry, see Sum
	nameEnded   = 'e' // device, hlc, conversation: no entry, see EndedKey
	nameRoom    = 'r' // room, operation: no entry, see RoomKey
	nameAbout   = 'o' // device, hlc: no entry, see About
	nameWay     = 'y' // device, track, conversation, run, hour: no entry, see kindWay
	nameRemarks = 't' // conversation: no entry, see RemarksOf
	nameOwnFix  = 'u' // nothing: no entry, see UnlistedPositions
	nameLabel   = 'g' // a content ID, or an ItemPlace: no entry, see FileLabel
)

// Name returns a keyed hash of parts. It is deterministic, and reveals nothing without the
// user's key.
func (h *History) Name(kind byte, parts ...[]byte) (n [16]byte) {
	m := identity.MAC(h.Names, identity.LabelVaultRow, append([][]byte{{kind}}, parts...)...)
	copy(n[:], m[:])
	return n
}

// Sum returns a keyed hash of a message's content.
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
		// The item was parsed earlier, so encoding it cannot fail.
		body, _ := r.Item.Encode()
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

// ValueAAD returns the additional authenticated data that binds a value to its store key.
func ValueAAD(key string) []byte { return append(append(identity.LabelVaultRow.Prefix(), 'v'), key...) }

// SealValue encodes and encrypts v, and returns the operation that stores it under key.
func (h *History) SealValue(key string, v any) (chat.PutKV, error) {
	b, err := identity.Marshal(v)
	if err != nil {
		return chat.PutKV{}, fmt.Errorf("chat: encode value: %w", err)
	}
	return chat.PutKV{Bucket: BucketChat, Key: key, Value: identity.Seal(h.Master, Pad(b), ValueAAD(key))}, nil
}

// OpenValue decrypts and decodes the value stored under key into v.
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

// NameOp returns the operation that makes an index entry refer to message id.
func (h *History) NameOp(id chat.MessageID, kind byte, parts ...[]byte) chat.Op {
	return chat.PutKV{Bucket: BucketChat, Key: h.indexKey(kind, parts...), Value: id[:]}
}

// DropName returns the operation that deletes an index entry.
func (h *History) DropName(kind byte, parts ...[]byte) chat.Op {
	return chat.DeleteKV{Bucket: BucketChat, Key: h.indexKey(kind, parts...)}
}

// RecordName returns a conversation's identifier within record names. For a direct chat it is
// just the other user's ID, as in release 1.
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

// DeviceIn returns a member device's identifier within record names. For a group it includes
// the group, because a device can be in several.
func DeviceIn(d identity.DeviceID, c identity.Conversation) string {
	if c.Kind == identity.Direct {
		return d.String()
	}
	return d.String() + "/" + c.String()
}

// Uint32Bytes returns v in big-endian order.
func Uint32Bytes(v uint32) []byte { return binary.BigEndian.AppendUint32(nil, v) }

// Uint64Bytes returns v in big-endian order.
func Uint64Bytes(v uint64) []byte { return binary.BigEndian.AppendUint64(nil, v) }

func uintOf(b []byte) (v uint64) {
	for _, c := range b {
		v = v<<8 | uint64(c)
	}
	return v
}

// ConvOf returns the opaque ID under which the store keeps a conversation.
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

// EndedKey returns the key of the tombstone of a received message whose row was erased.
func (h *History) EndedKey(r *Record) string {
	conv := h.ConvOf(r.To())
	n := h.Name(nameEnded, r.From[:], Uint64Bytes(uint64(r.SentMS)), conv[:])
	return h.Key(KindEnded, n[:])
}

// RoomKey returns the key of a room's operation or, if op is empty, of the room's state.
func (h *History) RoomKey(room envelope.ConversationID, op []byte) string {
	n := h.Name(nameRoom, room[:], op)
	return h.Key(KindRoom, n[:])
}

// PlaceKey returns the index key of the message with the given epoch, sender slot and chain index.
func (h *History) PlaceKey(e envelope.EpochID, slot uint16, index uint32) string {
	return h.indexKey(namePlace, e[:], Uint32Bytes(uint32(slot)), Uint32Bytes(index))
}

// allNames returns the keys of all index entries of a row.
func (h *History) allNames(r *Record) (keys []string) {
	keys = append(keys, h.indexKey(nameSender, r.From[:], Uint64Bytes(uint64(r.SentMS))))
	if r.Talk.About != nil {
		keys = append(keys, h.aboutKey(*r.Talk.About)+string(r.Msg[:]))
	}
	if r.File != nil {
		keys = append(keys, h.indexKey(NameRoot, r.File.Root[:]))
		keys = append(keys, h.labelKeys(r)...)
	}
	if r.Item != nil && r.Item.Place != nil {
		keys = append(keys, h.Key(kindItem, r.Item.Place, r.Msg[:]))
	}
	if r.Revised != nil {
		keys = append(keys, h.revisedKey(r))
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

// NameOps returns the operations that write a row's index entries.
func (h *History) NameOps(r *Record) (ops []chat.Op) {
	for _, k := range h.allNames(r) {
		ops = append(ops, chat.PutKV{Bucket: BucketChat, Key: k, Value: r.Msg[:]})
	}
	return ops
}

// NameDrops returns the operations that delete a row's index entries.
func (h *History) NameDrops(r *Record) (ops []chat.Op) {
	for _, k := range h.allNames(r) {
		ops = append(ops, chat.DeleteKV{Bucket: BucketChat, Key: k})
	}
	return ops
}

// ExpiryKey returns a row's key in the expiry index. The index is unencrypted, to the minute,
// so that expired rows can be found without the user's keys. It reveals no more than the
// lifetimes of bundles do.
func (h *History) ExpiryKey(r *Record) string {
	return h.Key(KindExpiry, Uint32Bytes(minuteAfter(r.Over())), r.Msg[:])
}

// ExpiryOp enters a row in the expiry index. The value is Record.Run. It shows which downtimes
// of the node (see Nap) have not been subtracted from the row's lifetime yet, and is readable
// without the row's key.
func (h *History) ExpiryOp(r *Record) chat.Op {
	return chat.PutKV{Bucket: BucketChat, Key: h.ExpiryKey(r), Value: Uint64Bytes(uint64(r.Run))}
}

// minuteAfter is the first whole minute at or after an elapsed time in seconds.
func minuteAfter(sec int64) uint32 {
	return uint32(min(max(0, (sec+59)/60), math.MaxUint32))
}

// ParseExpiry parses an expiry index key whose user and kind prefix was removed.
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

// PurgeKey returns the store key of a bundle's PurgeValue.
func (h *History) PurgeKey(id bundle.ID) string {
	n := h.Name(namePurge, id[:])
	return h.Key(KindPurge, n[:])
}

// PurgeFor returns the stored purge record that is still to be released for a bundle.
func (h *History) PurgeFor(id bundle.ID) (rec bundle.PurgeRecord, ok bool) {
	var v PurgeValue
	if h.GetValue(h.PurgeKey(id), &v) != nil {
		return rec, false
	}
	rec, err := bundle.ParsePurgeRecord(v.Record)
	return rec, err == nil
}
