package content

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// A MessageName identifies a message by sender and timestamp. It is the same on every device,
// and does not change when the message is encrypted again.
type MessageName struct {
	Device identity.DeviceID `cbor:"1,keyasint"`
	Sent   int64             `cbor:"2,keyasint"` // as in envelope.Inner
}

// Bytes returns the wire encoding of n, or nil if n is nil.
func (n *MessageName) Bytes() []byte {
	if n == nil {
		return nil
	}
	return binary.BigEndian.AppendUint64(append([]byte(nil), n.Device[:]...), uint64(n.Sent))
}

// parseName decodes the result of Bytes. Empty input is valid and yields nil.
func parseName(b []byte) (n *MessageName, ok bool) {
	const size = len(identity.DeviceID{})
	if len(b) != size+8 || b[size] > math.MaxInt8 {
		return nil, len(b) == 0
	}
	return &MessageName{identity.DeviceID(b[:size]), int64(binary.BigEndian.Uint64(b[size:]))}, true
}

// A Remark holds the fields common to edits, reactions and acknowledgements. Of two remarks of
// one kind by one user about one message, the higher Turn wins.
type Remark struct {
	Of   MessageName // the message that the remark is about
	Turn uint32      // version counter
	Text string
}

type (
	// Edit is the body of TypeEdit. Its Text replaces the message's text.
	Edit Remark
	// Reaction is the body of TypeReaction. An empty Text withdraws the user's reaction.
	Reaction Remark
	// Ack is the body of TypeAck. It has neither Turn nor Text.
	Ack Remark
)

// MaxReaction is the longest reaction, in bytes: the longest emoji has 35.
const MaxReaction = 40

// IsReaction reports whether s is a valid reaction: an emoji or a short word, without spaces or
// characters that hide or reorder adjacent text.
func IsReaction(s string) bool {
	const joiner, firstTag, lastTag = 0x200d, 0xe0020, 0xe007f // used in emoji sequences
	return len(s) <= MaxReaction && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z) && r != joiner && (r < firstTag || r > lastTag)
	})
}

func (e Edit) valid() bool { return e.Text != "" && len(e.Text) <= MaxText && utf8.ValidString(e.Text) }

func (r Reaction) valid() bool { return IsReaction(r.Text) }

func (a Ack) valid() bool { return a.Turn == 0 && a.Text == "" }

type wireRemark struct {
	Of   []byte `cbor:"1,keyasint"`
	Turn uint32 `cbor:"2,keyasint,omitempty"`
	Text string `cbor:"3,keyasint,omitempty"`
}

type remark interface {
	Edit | Reaction | Ack
	valid() bool
}

func encodeRemark[R remark](v R) ([]byte, error) {
	r := Remark(v)
	if !v.valid() || r.Of.Sent < 0 {
		return nil, fmt.Errorf("envelope: encode %T: %w", v, format.ErrMalformed)
	}
	return identity.Marshal(wireRemark{r.Of.Bytes(), r.Turn, r.Text})
}

func parseRemark[R remark](body []byte, what string) (none R, err error) {
	var w wireRemark
	if identity.UnmarshalOpen(body, &w) != nil {
		return none, malformed(what)
	}
	of, _ := parseName(w.Of)
	if of == nil || !R(Remark{Turn: w.Turn, Text: w.Text}).valid() {
		return none, malformed(what)
	}
	return R(Remark{*of, w.Turn, w.Text}), nil
}

// Encode makes the body.
func (e Edit) Encode() ([]byte, error) { return encodeRemark(e) }

// Encode makes the body.
func (r Reaction) Encode() ([]byte, error) { return encodeRemark(r) }

// Encode makes the body.
func (a Ack) Encode() ([]byte, error) { return encodeRemark(a) }

// ParseEdit reads the body of TypeEdit. The caller must check that the sender may edit the message.
func ParseEdit(body []byte) (Edit, error) { return parseRemark[Edit](body, "edit") }

// ParseReaction reads the body of TypeReaction.
func ParseReaction(body []byte) (Reaction, error) { return parseRemark[Reaction](body, "reaction") }

// ParseAck reads the body of TypeAck.
func ParseAck(body []byte) (Ack, error) { return parseRemark[Ack](body, "acknowledgement") }
