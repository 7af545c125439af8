package content

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// MaxRecalls is the most messages in one Recall.
const MaxRecalls = 64

// A Recall is the body of TypeRecall. It asks readers to delete messages that the recall's
// sender sent earlier.
type Recall struct {
	Messages []format.Ref
}

type wireRef struct {
	_     struct{} `cbor:",toarray"`
	Epoch []byte
	Slot  uint64
	Index uint64
}

type wireRecall struct {
	Messages []wireRef `cbor:"1,keyasint"`
}

// Encode makes the body.
func (r Recall) Encode() ([]byte, error) {
	if len(r.Messages) > MaxRecalls {
		return nil, fmt.Errorf("envelope: recall of %d messages, at most %d: %w", len(r.Messages), MaxRecalls, format.ErrTooLarge)
	}
	w := wireRecall{Messages: []wireRef{}}
	for _, m := range r.Messages {
		w.Messages = append(w.Messages, wireRef{Epoch: slices.Clone(m.Epoch[:]), Slot: uint64(m.Slot), Index: uint64(m.Index)})
	}
	return identity.Marshal(w)
}

// ParseRecall reads the body of TypeRecall. The caller must check that the messages are the
// sender's own.
func ParseRecall(body []byte) (Recall, error) {
	var w wireRecall
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Messages) > MaxRecalls {
		return Recall{}, malformed("recall")
	}
	var r Recall
	for _, m := range w.Messages {
		if len(m.Epoch) != 8 || m.Slot >= format.MaxMembers || m.Index >= 1<<32 {
			return Recall{}, malformed("recall")
		}
		r.Messages = append(r.Messages, format.Ref{Epoch: format.EpochID(m.Epoch), Slot: uint16(m.Slot), Index: uint32(m.Index)})
	}
	return r, nil
}
