package delivery

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"math"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

var errOnce = fmt.Errorf("chat: an idempotency key has at most %d bytes: %w", chat.MaxOnce, chat.ErrInvalid)

// An Act is one wish to send something. Whoever loses the answer repeats the
// act under the same name, and the message exists once: its row keeps a keyed
// hash of the name, and what was asked, for as long as there is the row. That
// holds over crashes, because row and name become durable together, and bounds
// what is kept by the rows there are.
type Act struct {
	once string // as the client gave it; empty: every call is an act of its own
	sum  [16]byte
}

// NewAct names an act. What is asked for is hashed field by field, so that the
// same name with anything else is found out.
func NewAct(once string, t chat.Type, to Address, fields ...[]byte) (Act, error) {
	if once == "" {
		return Act{}, nil
	}
	if len(once) > chat.MaxOnce {
		return Act{}, errOnce
	}
	h := sha256.New()
	hashField(h, []byte(t))
	hashField(h, to.To.ID[:])
	if to.To.Kind != identity.Direct {
		hashField(h, []byte(to.To.Kind))
	}
	hashField(h, []byte{byte(to.Prec)})
	hashField(h, history.Uint64Bytes(uint64(to.Ttl)))
	for _, f := range fields {
		hashField(h, f)
	}
	return Act{once: once, sum: [16]byte(h.Sum(nil))}, nil
}

// hashField adds a field with its length, so that no two lists of fields are
// hashed alike.
func hashField(h hash.Hash, b []byte) {
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(b))))
	h.Write(b)
}

// HashLocation hashes all of a location.
func HashLocation(l chat.Location) []byte {
	h := sha256.New()
	for _, v := range []float64{l.Lat, l.Lon} {
		hashField(h, history.Uint64Bytes(math.Float64bits(v)))
	}
	hashField(h, history.Uint64Bytes(uint64(l.AccuracyM)))
	hashField(h, []byte(l.Note))
	hashField(h, hashFix(l.Fix))
	if l.Live {
		hashField(h, []byte{1})
	}
	return h.Sum(nil)
}

// hashFix hashes all of a fix.
func hashFix(f *chat.Fix) []byte {
	if f == nil {
		return nil
	}
	b := []byte{byte(f.Source)}
	for _, v := range []uint64{uint64(f.At.UnixMilli()), uint64(f.Holds), uint64(f.Until.UnixMilli()), math.Float64bits(f.AltitudeM), math.Float64bits(f.CourseDeg), math.Float64bits(f.SpeedMS)} {
		b = binary.BigEndian.AppendUint64(b, v)
	}
	return append(b, f.Callsign...)
}

// repeated returns the message that an act made before, nil when it is new.
func (ob *outbox) repeated(a Act) (*history.Record, error) {
	if a.once == "" {
		return nil, nil
	}
	r, err := ob.hist.FindOrNil(history.NameAct, []byte(a.once))
	if err != nil || r == nil {
		return nil, err
	}
	if r.Act == nil || r.Act.Sum != a.sum {
		return nil, chat.ErrRepeat
	}
	return r, nil
}

// mark writes the act into a new row.
func (ob *outbox) mark(r *history.Record, a Act) {
	if a.once != "" {
		r.Act = &history.ActRecord{Name: ob.hist.Name(history.NameAct, []byte(a.once)), Sum: a.sum}
	}
}

// KnownAct tells whether a name was used, whatever for.
func (ob *outbox) KnownAct(once string) (bool, error) {
	if once == "" {
		return false, nil
	}
	if len(once) > chat.MaxOnce {
		return false, errOnce
	}
	r, err := ob.hist.FindOrNil(history.NameAct, []byte(once))
	return r != nil, err
}

func FileAct(d chat.FileDraft, a Address, content hash.Hash) (Act, error) {
	what := [][]byte{[]byte(d.Name), []byte(d.MediaType), content.Sum(nil)}
	if d.Burn > 0 { // without one the act is the same as before there was any
		what = append(what, history.Uint64Bytes(uint64(d.Burn)))
	}
	if d.Screenshot {
		what = append(what, []byte("screenshot"))
	}
	return NewAct(d.Once, chat.TypeFile, a, what...)
}
