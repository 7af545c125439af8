package history

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"strings"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// kindItem + ItemPlace + message ID is the key that lists one version of an item (a replicated
// value, such as a map object). The value is the message ID.
const kindItem = 'j'

// nameItem is the kind of the keyed hashes that make up an ItemPlace. They have no index entry
// of their own.
const nameItem = 'j'

// An ItemRecord is the item data in a row (a stored message). When a version expires, only
// Place and Lead remain, so that an older version that arrives late is recognised as older.
type ItemRecord struct {
	content.Item
	// Place is the item's opaque index name (see ItemPlace). It consists of three keyed hashes:
	// of the space (the item's namespace) up to its first slash, of space and key, and of the
	// conversation (with the author, for a personal item).
	Place []byte `cbor:"20,keyasint,omitempty"`
	// Since is chat.Item.Since, or 0 if that is this version. It is not transmitted.
	Since uint64 `cbor:"24,keyasint,omitempty"`
	// Lapsed marks an emergency that expired before its author ended it. It keeps its name.
	Lapsed bool `cbor:"25,keyasint,omitempty"`

	// The remaining fields are only for saved files and texts.
	Lasting content.Lasting `cbor:"21,keyasint,omitzero"`
	// Met lists the room's other members at the time when the row was made, in the form that
	// Short returns. For a member who has changed keys, it also lists the new key.
	Met [][4]byte `cbor:"22,keyasint,omitempty"`
	// Copy is set if the version was resent to this user's new key by a member who may not
	// change saved files. Any other version takes precedence, and a copy is not passed on.
	Copy bool `cbor:"23,keyasint,omitempty"`
}

// Left returns the part of i that remains when the row's content is erased.
func (i *ItemRecord) Left() *ItemRecord {
	if i == nil || i.Place == nil {
		return nil
	}
	if i.Lapsed {
		left := *i
		left.Body = nil
		return &left
	}
	return &ItemRecord{Item: content.Item{Lead: i.Lead}, Place: i.Place}
}

func (i *ItemRecord) same(o *ItemRecord) bool {
	if i == nil || o == nil {
		return i == o
	}
	return i.Space == o.Space && i.Key == o.Key && i.Lead == o.Lead && i.Lasting == o.Lasting && i.Personal == o.Personal && bytes.Equal(i.Body, o.Body)
}

// Version returns the version number of an item's row. Higher is newer.
func (r *Record) Version() uint64 {
	return cmp.Or(r.Item.Lasting.Repeats, min(uint64(r.SentMS)+r.Item.Lead, content.MaxItemVersion))
}

// Emergency reports whether r is a version of an emergency that has its content.
func (r *Record) Emergency() bool {
	return r.Item != nil && r.Item.Personal && r.Prec == bundle.Flash && len(r.Item.Body) > 0
}

func (r *Record) fillItem(body []byte) error {
	i, err := content.ParseItem(body)
	r.Type = chat.TypeItem
	r.Read = true
	r.Item = &ItemRecord{Item: i}
	if content.IsSavedSpace(i.Space) {
		return envelope.ErrMalformed
	}
	return err
}

// ItemPrefix returns the common prefix of the ItemPlaces in a space or, if key is not empty, of
// those with that key.
func (h *History) ItemPrefix(space, key string) []byte {
	root, _, _ := strings.Cut(space, "/")
	a := h.Name(nameItem, []byte{0}, []byte(root))
	if key == "" {
		return a[:]
	}
	b := h.Name(nameItem, []byte{1}, Uint32Bytes(uint32(len(space))), []byte(space), []byte(key))
	return append(a[:], b[:]...)
}

// ItemPlace returns the opaque index name under which all versions of an item are stored.
func (h *History) ItemPlace(in identity.Conversation, by identity.UserID, i content.Item) []byte {
	if !i.Personal {
		by = identity.UserID{}
	}
	conv := h.ConvOf(in)
	c := h.Name(nameItem, []byte{2}, conv[:], by[:])
	return append(h.ItemPrefix(i.Space, i.Key), c[:]...)
}

// Items yields the committed rows whose ItemPlace starts with prefix, grouped by item. An error
// ends the sequence.
func (h *History) Items(prefix []byte) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		var ids []chat.MessageID
		for p, err := range h.Cfg.Store.List(BucketChat, h.Key(kindItem, prefix)) {
			if err != nil || len(p.Value) != len(chat.MessageID{}) {
				yield(nil, cmp.Or(err, ErrShape))
				return
			}
			ids = append(ids, chat.MessageID(p.Value))
		}
		for _, id := range ids {
			r, err := h.Get(id)
			if errors.Is(NotFound(err), chat.ErrNotFound) || err == nil && r.Item == nil {
				continue // its key never became durable
			}
			if !yield(r, err) || err != nil {
				return
			}
		}
	}
}
