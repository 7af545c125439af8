package history

import (
	"bytes"
	"cmp"
	"errors"
	"iter"
	"strings"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// kindItem + place, message: the message's id. A row is one version of an item.
const kindItem = 'j'

// nameItem names the parts of a place: no entry.
const nameItem = 'j'

// An ItemRecord is what a row has of an item. Of a version that has ended only Place and
// Lead stay, so that an older one that comes late is known as that.
type ItemRecord struct {
	content.Item
	// Place is three keyed names: of the space up to its first slash, of space and key,
	// and of the conversation with the author of a personal item.
	Place []byte `cbor:"20,keyasint,omitempty"`

	// Only of saved items.
	Lasting content.Lasting `cbor:"21,keyasint,omitzero"`
	Met     [][4]byte       `cbor:"22,keyasint,omitempty"` // the others in its room when the row was made, and the keys of those who have new ones
	// Copy: a member who may not change saved files has sent it for this user's new key. It
	// loses against any other version, and is not passed on.
	Copy bool `cbor:"23,keyasint,omitempty"`
}

// Left is what stays when the content is shredded.
func (i *ItemRecord) Left() *ItemRecord {
	if i == nil || i.Place == nil {
		return nil
	}
	return &ItemRecord{Item: content.Item{Lead: i.Lead}, Place: i.Place}
}

func (i *ItemRecord) same(o *ItemRecord) bool {
	if i == nil || o == nil {
		return i == o
	}
	return i.Space == o.Space && i.Key == o.Key && i.Lead == o.Lead && i.Lasting == o.Lasting && i.Personal == o.Personal && bytes.Equal(i.Body, o.Body)
}

// Version orders the rows of an item.
func (r *Record) Version() uint64 {
	return cmp.Or(r.Item.Lasting.Repeats, min(uint64(r.SentMS)+r.Item.Lead, content.MaxItemVersion))
}

func (r *Record) fillItem(body []byte) error {
	i, err := content.ParseItem(body)
	r.Type, r.Read, r.Item = chat.TypeItem, true, &ItemRecord{Item: i}
	if content.IsSavedSpace(i.Space) {
		return envelope.ErrMalformed
	}
	return err
}

// ItemPrefix is how the places begin of a space's items, or of those with one key.
func (h *History) ItemPrefix(space, key string) []byte {
	root, _, _ := strings.Cut(space, "/")
	a := h.Name(nameItem, []byte{0}, []byte(root))
	if key == "" {
		return a[:]
	}
	b := h.Name(nameItem, []byte{1}, Uint32Bytes(uint32(len(space))), []byte(space), []byte(key))
	return append(a[:], b[:]...)
}

// ItemPlace is where all versions of an item lie.
func (h *History) ItemPlace(in identity.Conversation, by identity.UserID, i content.Item) []byte {
	if !i.Personal {
		by = identity.UserID{}
	}
	conv := h.ConvOf(in)
	c := h.Name(nameItem, []byte{2}, conv[:], by[:])
	return append(h.ItemPrefix(i.Space, i.Key), c[:]...)
}

// Items yields the durable rows whose places begin so, those of one place together. An
// error ends the sequence.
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
