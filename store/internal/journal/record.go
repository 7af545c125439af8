package journal

import (
	"encoding/binary"

	"github.com/klauspost/compress/s2"

	"outrider/store/internal/kv"
	"outrider/store/internal/segment"
)

// A record holds the changes that one sync makes durable. It is stored as a list of entries,
// each a kind, a key and a value, the last two preceded by their lengths as varints. The list is
// compressed with S2, because the index's keys repeat the same IDs.
type record struct {
	layer
	payloads []segment.Run
}

// The kinds of entries.
const (
	entrySet     = 1
	entryDelete  = 2
	entryPayload = 3 // the key is the segment and the offset, 4 bytes each
)

func (r *record) payloadBytes() (sum int) {
	for _, p := range r.payloads {
		sum += len(p.Frames)
	}
	return sum
}

func (r *record) encode() []byte {
	b := make([]byte, 0, r.size+r.payloadBytes())
	for _, c := range r.changes {
		if c.deleted {
			b = appendEntry(b, entryDelete, c.key, nil)
		} else {
			b = appendEntry(b, entrySet, c.key, c.value)
		}
	}
	for _, p := range r.payloads {
		place := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, p.Segment), p.Offset)
		b = appendEntry(b, entryPayload, place, p.Frames)
	}
	return s2.EncodeBetter(nil, b)
}

func appendEntry(b []byte, kind byte, key, value []byte) []byte {
	b = append(b, kind)
	b = append(binary.AppendUvarint(b, uint64(len(key))), key...)
	return append(binary.AppendUvarint(b, uint64(len(value))), value...)
}

// parseRecord returns an empty record and false if body is malformed.
func parseRecord(body []byte) (r record, ok bool) {
	if n, err := s2.DecodedLen(body); err != nil || n > fileSize {
		return record{}, false
	}
	b, err := s2.Decode(nil, body)
	if err != nil {
		return record{}, false
	}
	for len(b) > 0 {
		kind := b[0]
		key, rest, keyOK := cutField(b[1:])
		value, rest, valueOK := cutField(rest)
		b = rest
		switch {
		case !keyOK || !valueOK || len(key) == 0 || len(key) > kv.MaxKey:
			return record{}, false
		case kind == entrySet && len(value) <= kv.MaxValue:
			r.put(&change{key: key, value: value})
		case kind == entryDelete:
			r.put(&change{key: key, deleted: true})
		case kind == entryPayload && len(key) == 8:
			at := segment.Place{Segment: binary.BigEndian.Uint32(key), Offset: binary.BigEndian.Uint32(key[4:])}
			r.payloads = append(r.payloads, segment.Run{Place: at, Frames: value})
		default:
			return record{}, false
		}
	}
	return r, true
}

func cutField(b []byte) (field, rest []byte, ok bool) {
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b)-n) {
		return nil, nil, false
	}
	end := n + int(length)
	return b[n:end], b[end:], true
}
