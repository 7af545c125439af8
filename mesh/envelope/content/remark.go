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

// A MessageName names a message at every device, however often it is sealed.
type MessageName struct {
	Device identity.DeviceID `cbor:"1,keyasint"`
	Sent   int64             `cbor:"2,keyasint"` // as in envelope.Inner
}

// Bytes is the name as it travels; nil for no name.
func (n *MessageName) Bytes() []byte {
	if n == nil {
		return nil
	}
	return binary.BigEndian.AppendUint64(append([]byte(nil), n.Device[:]...), uint64(n.Sent))
}

// parseName undoes Bytes.
func parseName(b []byte) (n *MessageName, ok bool) {
	const size = len(identity.DeviceID{})
	if len(b) != size+8 || b[size] > math.MaxInt8 {
		return nil, len(b) == 0
	}
	return &MessageName{identity.DeviceID(b[:size]), int64(binary.BigEndian.Uint64(b[size:]))}, true
}

// A Remark is what somebody says about a message. Of two remarks of one kind by one
// user, that of the higher Turn counts.
type Remark struct {
	Of   MessageName
	Turn uint32
	Text string
}

type (
	// Edit is the body of TypeEdit: Text takes the place of the message's.
	Edit Remark
	// Reaction is the body of TypeReaction; an empty Text takes the user's reaction back.
	Reaction Remark
	// Ack is the body of TypeAck. It has neither Turn nor Text.
	Ack Remark
)

// MaxReaction is the longest reaction, in bytes: the longest emoji has 35.
const MaxReaction = 40

// IsReaction tells whether a text may be a reaction: a sign or a short word, with
// nothing that hides or reorders what stands beside it.
func IsReaction(s string) bool {
	const joiner, firstTag, lastTag = 0x200d, 0xe0020, 0xe007f // emoji are made with these
	return len(s) <= MaxReaction && utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool {
		return unicode.In(r, unicode.Cc, unicode.Cf, unicode.Z) && r != joiner && (r < firstTag || r > lastTag)
	})
}

func (e Edit) fits() bool { return e.Text != "" && len(e.Text) <= MaxText && utf8.ValidString(e.Text) }

func (r Reaction) fits() bool { return IsReaction(r.Text) }

func (a Ack) fits() bool { return a.Turn == 0 && a.Text == "" }

type wireRemark struct {
	Of   []byte `cbor:"1,keyasint"`
	Turn uint32 `cbor:"2,keyasint,omitempty"`
	Text string `cbor:"3,keyasint,omitempty"`
}

type remark interface {
	Edit | Reaction | Ack
	fits() bool
}

func encodeRemark[R remark](v R) ([]byte, error) {
	r := Remark(v)
	if !v.fits() || r.Of.Sent < 0 {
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
	if of == nil || !R(Remark{Turn: w.Turn, Text: w.Text}).fits() {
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

// ParseEdit reads the body of TypeEdit. Who may edit is for the caller to check.
func ParseEdit(body []byte) (Edit, error) { return parseRemark[Edit](body, "edit") }

// ParseReaction reads the body of TypeReaction.
func ParseReaction(body []byte) (Reaction, error) { return parseRemark[Reaction](body, "reaction") }

// ParseAck reads the body of TypeAck.
func ParseAck(body []byte) (Ack, error) { return parseRemark[Ack](body, "acknowledgement") }
