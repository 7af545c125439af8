package content

import (
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// MaxText is the longest text, in bytes.
const MaxText = 32 << 10

// MaxMentions is the most users that a text can mention.
const MaxMentions = 64

// maxClientID is the longest Text.ClientID that a reader keeps.
const maxClientID = 32

// Text is the body of TypeText. Older releases ignore all fields except the text itself.
type Text struct {
	Text     string
	Reply    *MessageName      `json:",omitempty"` // the message that this one answers, which is not quoted
	Mentions []identity.UserID `json:",omitempty"`
	Ask      bool              `json:",omitempty"` // readers are asked to acknowledge it
	Again    int64             `json:",omitempty"` // timestamp of this device's earlier message that this one repeats
	ClientID string            `json:",omitempty"` // opaque bytes: the id that the author's TAK client gave it
	Verify   Verification      `json:",omitzero"`
	Public   bool              `json:",omitempty"` // the author's node knew that the room is forwarded unencrypted
}

type wireText struct {
	Text     string `cbor:"1,keyasint"`
	Reply    []byte `cbor:"2,keyasint,omitempty"`
	Mentions []byte `cbor:"3,keyasint,omitempty"`
	Ask      bool   `cbor:"4,keyasint,omitempty"`
	Again    uint64 `cbor:"5,keyasint,omitempty"`
	ClientID []byte `cbor:"6,keyasint,omitempty"`
	Verify   []byte `cbor:"7,keyasint,omitempty"`
	Public   bool   `cbor:"8,keyasint,omitempty"`
}

// Encode makes the body.
func (t Text) Encode() ([]byte, error) {
	if len(t.Text) > MaxText || !utf8.ValidString(t.Text) {
		return nil, fmt.Errorf("envelope: encode text of %d bytes, at most %d of UTF-8: %w", len(t.Text), MaxText, format.ErrTooLarge)
	}
	if len(t.Mentions) > MaxMentions {
		return nil, fmt.Errorf("envelope: encode text with %d mentions, at most %d: %w", len(t.Mentions), MaxMentions, format.ErrTooLarge)
	}
	w := wireText{Text: t.Text, Reply: t.Reply.Bytes(), Ask: t.Ask, Again: uint64(t.Again), ClientID: []byte(t.ClientID), Verify: t.Verify.bytes(), Public: t.Public}
	for _, u := range t.Mentions {
		w.Mentions = append(w.Mentions, u[:]...)
	}
	return identity.Marshal(w)
}

// ParseText reads the body of TypeText.
func ParseText(body []byte) (Text, error) {
	var w wireText
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Text) > MaxText {
		return Text{}, malformed("text")
	}
	const size = len(identity.UserID{})
	reply, ok := parseName(w.Reply)
	if !ok || len(w.Mentions)%size != 0 || len(w.Mentions) > MaxMentions*size || w.Again > math.MaxInt64 {
		return Text{}, malformed("text")
	}
	t := Text{Text: w.Text, Reply: reply, Ask: w.Ask, Again: int64(w.Again), Verify: parseVerification(w.Verify), Public: w.Public}
	if len(w.ClientID) <= maxClientID {
		t.ClientID = string(w.ClientID)
	}
	for u := range slices.Chunk(w.Mentions, size) {
		t.Mentions = append(t.Mentions, identity.UserID(u))
	}
	return t, nil
}
