package journal

import (
	"encoding/binary"
	"slices"

	"outrider/store/internal/kv"
	"outrider/store/internal/segment"
)

// A record holds the changes that one sync makes durable. It is stored as a list of entries,
// each a kind (1 byte), the length of the prefix that its key shares with the previous one (1 byte),
// the rest of the key, and a value. The last two are preceded by their lengths as varints.
type record struct {
	layer
	payloads []segment.Run
}

// recordVersion is the first byte of a record, so that none is empty.
const recordVersion = 1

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
	b := append(make([]byte, 0, r.size+r.payloadBytes()), recordVersion)
	var previous []byte
	add := func(kind byte, key, value []byte) {
		shared := 0
		for shared < min(len(key), len(previous), 0xff) && key[shared] == previous[shared] {
			shared++
		}
		b = append(b, kind, byte(shared))
		b = append(binary.AppendUvarint(b, uint64(len(key)-shared)), key[shared:]...)
		b = append(binary.AppendUvarint(b, uint64(len(value))), value...)
		previous = key
	}
	for _, c := range r.changes {
		if c.deleted {
			add(entryDelete, c.key, nil)
		} else {
			add(entrySet, c.key, c.value)
		}
	}
	for _, p := range r.payloads {
		add(entryPayload, binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, p.Segment), p.Offset), p.Frames)
	}
	return b
}

// parseRecord returns an empty record and false if body is malformed.
func parseRecord(body []byte) (r record, ok bool) {
	if len(body) == 0 || body[0] != recordVersion {
		return record{}, false
	}
	var key []byte
	for b := body[1:]; len(b) > 0; {
		if len(b) < 2 || int(b[1]) > len(key) {
			return record{}, false
		}
		kind := b[0]
		suffix, rest, keyOK := cutField(b[2:])
		value, rest, valueOK := cutField(rest)
		key = slices.Concat(key[:b[1]], suffix)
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
