package content

import (
	"bytes"
	"encoding/binary"
	"math"

	"outrider/mesh/envelope/internal/format"
)

// TypeShortFix is a compact encoding of a live Location and the first bytes of its Unit. It
// saves 15 bytes, which puts the message into the next smaller padding class. The fixed layout,
// with sizes in bytes, is followed by the location's note:
//
//	flags (1) latitude (4) longitude (4) altitude (3) accuracy (2) ms before Sent (3) course (2) speed (2) unit (3)
//
// The short form exists only between encryption and decryption. All other code sees TypeLocation.
const (
	shortSize = 24
	unitSize  = 3
	minInt24  = -1 << 23 // as an altitude, means unknown
)

func append24(b []byte, v int64) []byte { return append(b, byte(v>>16), byte(v>>8), byte(v)) }
func int24(b []byte) int64              { return int64(int8(b[0]))<<16 | int64(b[1])<<8 | int64(b[2]) }

// Shorten returns the TypeShortFix form of a live location. If that would lose information, it
// returns the message unchanged, and false.
func Shorten(in format.Inner) (short format.Inner, ok bool) {
	if in.Type != TypeLocation || len(in.Body) < locationSize || len(in.Beside) < unitSize {
		return in, false
	}
	long := in.Body
	b := append(make([]byte, 0, len(long)), long[1:10]...)
	b = append24(b, max(minInt24, int64(int32(binary.BigEndian.Uint32(long[10:])))))
	b = append(b, long[16:18]...)
	b = append24(b, int64(in.Sent-binary.BigEndian.Uint64(long[18:])))
	b = append(append(b, long[30:locationSize]...), in.Beside[:unitSize]...)
	short = in
	short.Type = TypeShortFix
	short.Body = append(b, long[locationSize:]...)
	short.Beside = nil
	if len(in.Beside) > unitSize {
		short.Beside = in.Beside[unitSize:]
	}
	if !bytes.Equal(Lengthen(short).Body, long) {
		return in, false
	}
	return short, true
}

// Lengthen reverses Shorten, and returns other messages unchanged. It does not validate;
// ParseLocation does.
func Lengthen(in format.Inner) format.Inner {
	if in.Type != TypeShortFix {
		return in
	}
	short := in.Body
	in.Type, in.Body = TypeLocation, nil
	if len(short) < shortSize {
		return in
	}
	altitude, accuracy := int24(short[9:]), uint32(binary.BigEndian.Uint16(short[12:]))
	if altitude == minInt24 {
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
	in.Body = append(b, short[shortSize:]...)
	in.Beside = append(bytes.Clone(short[21:shortSize]), in.Beside...)
	return in
}
