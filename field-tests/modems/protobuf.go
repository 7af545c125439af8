package modems

import (
	"maps"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// A pb is a protocol buffer by field number. An int64 or int is a varint, a uint32 or
// float32 has four bytes, and a string or pb is delimited.
type pb map[protowire.Number]any

func (m pb) encode() (b []byte) {
	for _, n := range slices.Sorted(maps.Keys(m)) {
		switch v := m[n].(type) {
		case int:
			b = append(b, pb{n: int64(v)}.encode()...)
		case int64:
			b = protowire.AppendVarint(protowire.AppendTag(b, n, protowire.VarintType), uint64(v))
		case float32:
			b = append(b, pb{n: math.Float32bits(v)}.encode()...)
		case uint32:
			b = protowire.AppendFixed32(protowire.AppendTag(b, n, protowire.Fixed32Type), v)
		case pb:
			b = append(b, pb{n: string(v.encode())}.encode()...)
		case string:
			b = protowire.AppendString(protowire.AppendTag(b, n, protowire.BytesType), v)
		}
	}
	return b
}

// decode returns nil for a malformed message.
func decode(b []byte) pb {
	m := pb{}
	for len(b) > 0 {
		n, kind, size := protowire.ConsumeField(b)
		if size < 0 {
			return nil
		}
		switch value := b[protowire.SizeTag(n):]; kind {
		case protowire.VarintType:
			v, _ := protowire.ConsumeVarint(value)
			m[n] = int64(v)
		case protowire.Fixed32Type:
			m[n], _ = protowire.ConsumeFixed32(value)
		case protowire.BytesType:
			m[n], _ = protowire.ConsumeString(value)
		}
		b = b[size:]
	}
	return m
}

// field reads a decoded message. A field of another type counts as absent.
func field[T any](m pb, n protowire.Number) T {
	v, _ := m[n].(T)
	return v
}

func (m pb) int(n protowire.Number) int      { return int(field[int64](m, n)) }
func (m pb) fixed(n protowire.Number) uint32 { return field[uint32](m, n) }
func (m pb) sub(n protowire.Number) pb       { return decode([]byte(field[string](m, n))) }
