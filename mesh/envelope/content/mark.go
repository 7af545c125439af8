package content

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// A MarkKind is a kind of private flag that a user sets on a conversation or a message.
type MarkKind uint8

// The kinds of marks. MarkStar and MarkDelete apply to a message, the others to a conversation.
const (
	MarkMute MarkKind = iota + 1
	MarkPin
	MarkBlock
	MarkDecline
	MarkStar
	MarkDelete
	_            // reserved: the test vectors use it as an unknown kind
	MarkCompared // the user has verified the other person's key out of band
)

// MaxKept is the most rooms in Mark.Kept.
const MaxKept = 1024

// A Mark is the body of TypeMark, which synchronises a flag among one user's devices. Of two
// marks with the same kind and subject, the one with the higher Turn wins. If those are equal,
// the higher Value wins.
type Mark struct {
	Kind MarkKind
	In   identity.Conversation
	Of   *MessageName // the message, for MarkStar and MarkDelete
	Turn uint32       // version counter
	// Value is 0 for off and 1 for on. For MarkDecline it is the number of times that the user
	// had been added to the declined conversation.
	Value uint32
	// Kept lists, for MarkBlock, the rooms to which the blocked person had already added the user.
	Kept [][16]byte
	// Key is the verified key, for MarkCompared.
	Key identity.PublicKey `json:",omitzero"`
}

type wireMark struct {
	Kind   MarkKind `cbor:"1,keyasint"`
	In     []byte   `cbor:"2,keyasint"`
	InKind string   `cbor:"3,keyasint,omitempty"`
	Of     []byte   `cbor:"4,keyasint,omitempty"`
	Turn   uint32   `cbor:"5,keyasint,omitempty"`
	Value  uint32   `cbor:"6,keyasint,omitempty"`
	Kept   []byte   `cbor:"7,keyasint,omitempty"`
	Key    []byte   `cbor:"8,keyasint,omitempty"`
}

func (m Mark) valid() bool {
	in, err := identity.ParseConversation(m.In.String())
	return err == nil && in == m.In && m.Kind > 0 && (m.Of != nil) == (m.Kind == MarkStar || m.Kind == MarkDelete) && len(m.Kept) <= MaxKept &&
		(m.Kind != MarkBlock && m.Kind != MarkCompared || in.Kind == identity.Direct) && (m.Key != identity.PublicKey{}) == (m.Kind == MarkCompared)
}

// Encode makes the body.
func (m Mark) Encode() ([]byte, error) {
	if !m.valid() {
		return nil, fmt.Errorf("envelope: encode mark: %w", format.ErrMalformed)
	}
	w := wireMark{Kind: m.Kind, In: m.In.ID[:], InKind: string(m.In.Kind), Of: m.Of.Bytes(), Turn: m.Turn, Value: m.Value}
	for _, id := range m.Kept {
		w.Kept = append(w.Kept, id[:]...)
	}
	if m.Kind == MarkCompared {
		w.Key = m.Key[:]
	}
	return identity.Marshal(w)
}

// ParseMark reads the body of TypeMark.
func ParseMark(body []byte) (m Mark, err error) {
	var w wireMark
	const size = len(m.In.ID)
	if identity.UnmarshalOpen(body, &w) != nil || len(w.In) != size || len(w.Kept)%size != 0 {
		return m, malformed("mark")
	}
	if w.Kind > MarkDelete && w.Kind != MarkCompared {
		return m, fmt.Errorf("envelope: mark of kind %d: %w", w.Kind, format.ErrUnsupported)
	}
	of, ok := parseName(w.Of)
	m = Mark{Kind: w.Kind, In: identity.Conversation{Kind: identity.ConversationKind(w.InKind), ID: [size]byte(w.In)}, Of: of, Turn: w.Turn, Value: w.Value}
	for id := range slices.Chunk(w.Kept, size) {
		m.Kept = append(m.Kept, [size]byte(id))
	}
	if len(w.Key) == len(m.Key) {
		m.Key = identity.PublicKey(w.Key)
	}
	if !ok || !m.valid() {
		return Mark{}, malformed("mark")
	}
	return m, nil
}
