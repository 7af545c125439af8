package rtc

import "encoding/binary"

// The first byte of a VP8 payload descriptor: RFC 7741, section 4.2.
const (
	vp8Extended  = 0x80
	vp8Start     = 0x10
	vp8Partition = 0x07
)

// bareVP8 reduces a payload's descriptor to its first byte, in place. That removes the picture
// ID, which would jump whenever a receiver is switched to another track. Without picture IDs,
// receivers rely on sequence numbers, and one payload serves all of them. The result is nil if
// no data follows the descriptor.
func bareVP8(b []byte) []byte {
	n := 1
	if len(b) > 2 && b[0]&vp8Extended != 0 {
		n++
		if b[1]&0x80 != 0 { // a picture id of one byte or two
			n += 1 + int(b[2]>>7)
		}
		n += boolInt(b[1]&0x40 != 0) + boolInt(b[1]&0x30 != 0)
	} else if len(b) > 0 && b[0]&vp8Extended != 0 {
		return nil
	}
	if n >= len(b) {
		return nil
	}
	b[n-1] = b[0] & (vp8Start | vp8Partition)
	return b[n-1:]
}

// beginsKey reports whether a packet begins a key frame. For encrypted VP8 it reads one bit that
// the sender leaves unencrypted.
func beginsKey(c codec, b []byte) bool {
	if len(b) < 2 {
		return false
	}
	if c == vp8 {
		return b[0] == vp8Start && b[1]&1 == 0
	}
	const nalTypeMask, parameterSet, stapA = 0x1f, 7, 24 // RFC 6184, section 5
	if b[0]&nalTypeMask != stapA {
		return b[0]&nalTypeMask == parameterSet
	}
	for b = b[1:]; len(b) > 2; b = b[min(len(b), 2+int(binary.BigEndian.Uint16(b))):] {
		if b[2]&nalTypeMask == parameterSet {
			return true
		}
	}
	return false
}
