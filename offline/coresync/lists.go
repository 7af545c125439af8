package coresync

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

// Item lists, name lists and marks. CORE.md, section 6.

var errList = fmt.Errorf("coresync: a list does not parse: %w", ErrMalformed)

func (p Parcel) item() Item { return Item{Bundle: p.Bundle, Purge: p.Purge} }

// subject returns the NATS subject of an item. A bundle that is uploaded again may get a spare one instead.
func (it Item) subject() string {
	if it.Purge != nil {
		return purgeSubject(*it.Purge)
	}
	return boxSubject(it.Bundle.Header.Tag, it.Bundle.ID())
}

// content encodes a bundle or purge record with its present age.
func (it Item) content() []byte {
	if it.Purge != nil {
		r := *it.Purge
		r.Hop = aged(r.Hop, it.Aged)
		return r.Append(nil)
	}
	b := *it.Bundle
	b.Hop = aged(b.Hop, it.Aged)
	return b.Append(nil)
}

func appendItem(dst []byte, it Item) []byte {
	data := it.content()
	head := uint64(len(data)) << 1
	if it.Purge != nil {
		head |= 1
	}
	return append(binary.AppendUvarint(dst, head), data...)
}

// readItems reads at most maxListed items. Their ids are computed here, not received.
func readItems(data []byte) (list []Parcel, err error) {
	for len(data) > 0 {
		head, n := binary.Uvarint(data)
		if n <= 0 || head>>1 > uint64(len(data)-n) || len(list) == maxListed {
			return nil, errList
		}
		raw := data[n:][:head>>1]
		data = data[n+len(raw):]
		p, err := readItem(raw, head&1 == 1)
		if err != nil {
			return nil, err
		}
		list = append(list, p)
	}
	return list, nil
}

func readItem(raw []byte, purge bool) (p Parcel, err error) {
	if purge {
		r, err := bundle.ParsePurgeRecord(raw)
		if err != nil || !r.Valid() {
			return p, errList
		}
		return Parcel{ID: r.ID(), Purge: &r}, nil
	}
	b, err := bundle.Parse(bytes.Clone(raw))
	if err != nil {
		return p, errList
	}
	return Parcel{ID: b.ID(), Bundle: &b}, nil
}

// The first byte of a short name.
const (
	shortPurge = 1 << 0
	shortTag   = 1 << 1 // a tag follows; otherwise it is that of the name before
)

func packShortNames(names []Name) (out []byte) {
	var tag identity.Tag
	for _, n := range names {
		flags := byte(0)
		if n.Purge {
			flags = shortPurge
		}
		if n.Tag == tag {
			out = append(out, flags)
		} else {
			out = append(append(out, flags|shortTag), n.Tag[:]...)
		}
		out = append(out, n.ID[:]...)
		tag = n.Tag
	}
	return out
}

func readShortNames(data []byte) (names []Name, err error) {
	var n Name
	for len(data) > 0 {
		flags := data[0]
		data = data[1:]
		if flags&shortTag != 0 {
			data = data[copy(n.Tag[:], data):]
		}
		if flags > shortPurge|shortTag || len(data) < len(n.ID) || len(names) == maxListed {
			return nil, errList
		}
		data, n.Purge = data[copy(n.ID[:], data):], flags&shortPurge != 0
		names = append(names, n)
	}
	return names, nil
}

// A mark is a position in the stream BOX. It has a time as well as a sequence number, because servers
// that were restored from a backup use numbers again.
type mark struct {
	seq    uint64
	stored int64 // ns
}

const markBytes = 16

func (m mark) covers(other mark) bool { return other.seq <= m.seq && other.stored <= m.stored }

func (m mark) pack() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, m.seq), uint64(m.stored))
}

// readMark decodes a mark. Bytes of the wrong length give the start of the stream.
func readMark(raw []byte) mark {
	if len(raw) != markBytes {
		return mark{}
	}
	return mark{binary.BigEndian.Uint64(raw), int64(binary.BigEndian.Uint64(raw[8:]))}
}
