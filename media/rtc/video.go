package rtc

import "encoding/binary"

// The first byte of a VP8 payload descriptor: RFC 7741, section 4.2.
const (
	vp8Extended  = 0x80
	vp8Start     = 0x10
	vp8Partition = 0x07
)

// bareVP8 cuts a payload's descriptor down to its first byte, in place. Picture
// numbers would leap whenever a slot changes its track; without them receivers
// go by sequence numbers, and one payload serves all. It returns nothing for a
// descriptor without data.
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

// beginsKey tells whether a decoder can begin with a packet. Of sealed VP8 it
// reads one bit that the sender has left clear.
func beginsKey(c codec, b []byte) bool {
	if len(b) < 2 {
		return false
	}
	if c == vp8 {
		return b[0] == vp8Start && b[1]&1 == 0
	}
	const unit, parameterSet, several = 0x1f, 7, 24 // RFC 6184, section 5
	if b[0]&unit != several {
		return b[0]&unit == parameterSet
	}
	for b = b[1:]; len(b) > 2; b = b[min(len(b), 2+int(binary.BigEndian.Uint16(b))):] {
		if b[2]&unit == parameterSet {
			return true
		}
	}
	return false
}
