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

var errKeyTooLong = fmt.Errorf("chat: an idempotency key has at most %d bytes: %w", chat.MaxOnce, chat.ErrInvalid)

// An Act identifies one send request by its idempotency key. A client that loses the response
// repeats the request with the same key, and the message is created only once. To detect the
// repeat, the stored message (its "row") holds a keyed hash of the idempotency key and a hash
// of the request. These are committed with the row, so they survive a crash, and they are
// forgotten when the row is erased.
type Act struct {
	key string   // the client's idempotency key; empty means that no call is a repeat
	sum [16]byte // hash of the request
}

// NewAct returns the Act for a request with the given idempotency key. It hashes the request
// field by field, so that reuse of the key for a different request is detected.
func NewAct(key string, t chat.Type, to Address, fields ...[]byte) (Act, error) {
	if key == "" {
		return Act{}, nil
	}
	if len(key) > chat.MaxOnce {
		return Act{}, errKeyTooLong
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
	return Act{key: key, sum: [16]byte(h.Sum(nil))}, nil
}

// hashField writes b with a length prefix, so that different field lists hash differently.
func hashField(h hash.Hash, b []byte) {
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(b))))
	h.Write(b)
}

// HashLocation hashes every field of l, for use with NewAct.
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

// hashFix encodes every field of f as input for a hash.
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

// findRepeat returns the message that an earlier request with the same key created, or nil if
// the key is new. It returns ErrRepeat if the key was used for a different request.
func (ob *outbox) findRepeat(a Act) (*history.Record, error) {
	if a.key == "" {
		return nil, nil
	}
	r, err := ob.hist.FindOrNil(history.NameAct, []byte(a.key))
	if err != nil || r == nil {
		return nil, err
	}
	if r.Act == nil || r.Act.Sum != a.sum {
		return nil, chat.ErrRepeat
	}
	return r, nil
}

// recordAct stores the idempotency key and request hash in a new row.
func (ob *outbox) recordAct(r *history.Record, a Act) {
	if a.key != "" {
		r.Act = &history.ActRecord{Name: ob.hist.Name(history.NameAct, []byte(a.key)), Sum: a.sum}
	}
}

// KnownAct reports whether an idempotency key was used for any request.
func (ob *outbox) KnownAct(key string) (bool, error) {
	if key == "" {
		return false, nil
	}
	if len(key) > chat.MaxOnce {
		return false, errKeyTooLong
	}
	r, err := ob.hist.FindOrNil(history.NameAct, []byte(key))
	return r != nil, err
}

// FileAct returns the Act for sending a file. The caller must already have written the file's
// bytes to the given hash.
func FileAct(d chat.FileDraft, a Address, content hash.Hash) (Act, error) {
	fields := [][]byte{[]byte(d.Name), []byte(d.MediaType), content.Sum(nil)}
	// A zero Burn is left out, so that the hash matches the hash in releases without that field.
	if d.Burn > 0 {
		fields = append(fields, history.Uint64Bytes(uint64(d.Burn)))
	}
	if d.Screenshot {
		fields = append(fields, []byte("screenshot"))
	}
	return NewAct(d.Once, chat.TypeFile, a, fields...)
}
