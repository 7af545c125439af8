package photo

import (
	"bytes"
	"slices"
)

// A frame of H.264 or H.265 is a sequence of length-prefixed NAL units. Drones and dashboard
// cameras put their position into SEI messages, or into units of unspecified types. These are
// replaced by filler of the same length, which decoders skip.

// A nalFormat describes a track's NAL units. It is zero for other codecs.
type nalFormat struct {
	lengthBytes int64
	headerBytes int // 1 in H.264, 2 in H.265
}

// displaySEI lists the SEI messages that are kept: buffering, timing, recovery point, stereo
// packing, orientation, parameter sets, four about HDR, alpha, and 3D displays.
var displaySEI = []int{0, 1, 6, 45, 47, 129, 137, 144, 147, 148, 165, 176}

const fillerSEI, stopBit = 3, 0x80

// classify reports from a unit's first byte whether it must be kept unchanged, or holds SEI messages.
func (f nalFormat) classify(first byte) (picture, sei bool) {
	if f.headerBytes == 1 {
		t := first & 31
		return t >= 1 && t <= 21 && t != 6 && t != 12 && t != 17 && t != 18, t == 6
	}
	t := first >> 1 & 63
	return t <= 37 || t >= 62, t == 39 || t == 40 // from 62 on: Dolby Vision
}

// clean overwrites a unit in place.
func (f nalFormat) clean(unit []byte) {
	if len(unit) <= f.headerBytes {
		return
	}
	picture, sei := f.classify(unit[0])
	if picture {
		return
	}
	body := unit[f.headerBytes : len(unit)-1]
	unit[len(unit)-1] = stopBit
	if sei {
		body = body[keepDisplaySEI(body):]
	}
	for i := range body {
		body[i] = 0xff
	}
	if !sei || len(body) < 2 {
		return
	}
	if len(body)%256 == 1 { // no single message has this length
		body = body[copy(body, []byte{fillerSEI, 0}):]
	}
	body[0], body[1+(len(body)-2)/256] = fillerSEI, byte(len(body)-2)
}

// keepDisplaySEI moves the messages in displaySEI to the front, and returns their length.
func keepDisplaySEI(body []byte) int {
	var kept []byte
	for rest := bytes.ReplaceAll(body, []byte{0, 0, 3}, []byte{0, 0}); len(rest) > 0; {
		kind, after := seiNumber(rest)
		size, after := seiNumber(after)
		if size < 0 || size > len(after) {
			break
		}
		if slices.Contains(displaySEI, kind) {
			kept = append(kept, rest[:len(rest)-len(after)+size]...)
		}
		rest = after[size:]
	}
	if bytes.Equal(escaped(kept), body) {
		return len(body)
	}
	kept = escaped(append(kept, fillerSEI)) // what follows may need an escape too
	if len(kept) >= len(body) {
		return 0
	}
	return copy(body, kept) - 1
}

// seiNumber reads a sum of bytes that ends with one below 255. It is negative if there is none.
func seiNumber(b []byte) (n int, rest []byte) {
	for i, c := range b {
		n += int(c)
		if c < 0xff {
			return n, b[i+1:]
		}
	}
	return -1, nil
}

// escaped inserts emulation prevention bytes, so that the data cannot look like a start code.
func escaped(b []byte) (out []byte) {
	for _, c := range b {
		if c <= 3 && bytes.HasSuffix(out, []byte{0, 0}) {
			out = append(out, 3)
		}
		out = append(out, c)
	}
	return out
}

// cleanDescriptions returns the format of a track's frames, and cleans the units that H.265
// keeps in its sample descriptions. It fails if the format changes within the track.
func cleanDescriptions(stsd []byte) (format nalFormat, ok bool) {
	first := true
	ok = each(stsd[min(len(stsd), 8):], func(_ string, _, entry []byte) bool {
		before, boxes := format, entry[min(len(entry), visualEntry):]
		format = nalFormat{}
		if c := find(boxes, "avcC"); len(c) > 4 {
			format = nalFormat{int64(c[4]&3) + 1, 1}
		} else if c := find(boxes, "hvcC"); len(c) > 22 {
			format = nalFormat{int64(c[21]&3) + 1, 2}
			format.cleanArrays(fields{rest: c[22:]})
		}
		same := first || format == before
		first = false
		return same
	})
	return format, ok
}

func (f nalFormat) cleanArrays(in fields) {
	for range in.next(1) {
		in.next(1) // the type of the array's units
		for range in.next(2) {
			n := in.next(2)
			if in.bad || n > int64(len(in.rest)) {
				return
			}
			f.clean(in.rest[:n])
			in.rest = in.rest[n:]
		}
	}
}
