package content

import (
	"bytes"
	"encoding/binary"
	"math"

	"outrider/mesh/envelope/internal/format"
)

// TypeShortFix is a live Location and the first bytes of its Unit in 15 bytes less, so that
// it is sealed in one step of padding less. Its layout is fixed too, and a note follows:
//
//	flags (1) latitude (4) longitude (4) altitude (3) accuracy (2) ms before Sent (3) course (2) speed (2) unit (3)
//
// Only the two ends of a seal see it. All else knows TypeLocation alone.
const (
	shortSize = 24
	unitSize  = 3
	least24   = -1 << 23 // as an altitude: unknown
)

func append24(b []byte, v int64) []byte { return append(b, byte(v>>16), byte(v>>8), byte(v)) }
func int24(b []byte) int64              { return int64(int8(b[0]))<<16 | int64(b[1])<<8 | int64(b[2]) }

// Shorten returns the short form of a message; ok is false unless it says exactly the same.
func Shorten(in format.Inner) (short format.Inner, ok bool) {
	if in.Type != TypeLocation || len(in.Body) < locationSize || len(in.Beside) < unitSize {
		return in, false
	}
	long := in.Body
	b := append(make([]byte, 0, len(long)), long[1:10]...)
	b = append24(b, max(least24, int64(int32(binary.BigEndian.Uint32(long[10:])))))
	b = append(b, long[16:18]...)
	b = append24(b, int64(in.Sent-binary.BigEndian.Uint64(long[18:])))
	b = append(append(b, long[30:locationSize]...), in.Beside[:unitSize]...)
	short = in
	short.Type, short.Body, short.Beside = TypeShortFix, append(b, long[locationSize:]...), nil
	if len(in.Beside) > unitSize {
		short.Beside = in.Beside[unitSize:]
	}
	if !bytes.Equal(Lengthen(short).Body, long) {
		return in, false
	}
	return short, true
}

// Lengthen undoes Shorten, and leaves other messages as they are. ParseLocation checks what it makes.
func Lengthen(in format.Inner) format.Inner {
	if in.Type != TypeShortFix {
		return in
	}
	short := in.Body
	if in.Type, in.Body = TypeLocation, nil; len(short) < shortSize {
		return in
	}
	altitude, accuracy := int24(short[9:]), uint32(binary.BigEndian.Uint16(short[12:]))
	if altitude == least24 {
		altitude = AltitudeUnknown
	}
	if accuracy == math.MaxUint16 {
		accuracy = AccuracyUnknown
	}
	b := append([]byte{byte(LocationLive)}, short[:9]...)
	b = binary.BigEndian.AppendUint32(b, uint32(altitude))
	b = binary.BigEndian.AppendUint32(b, accuracy)
	b = binary.BigEndian.AppendUint64(b, in.Sent-uint64(int24(short[14:])))
	b = append(binary.BigEndian.AppendUint32(b, 0), short[17:21]...)
	in.Body, in.Beside = append(b, short[shortSize:]...), append(bytes.Clone(short[21:shortSize]), in.Beside...)
	return in
}
