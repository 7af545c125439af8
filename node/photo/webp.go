package photo

import (
	"bytes"
	"encoding/binary"
)

var le = binary.LittleEndian

func isWebP(b []byte) bool {
	return len(b) >= 12 && string(b[:4]) == "RIFF" && string(b[8:12]) == "WEBP"
}

// eachChunk calls do for the RIFF chunks in b. It returns false if they do not fill b exactly, or
// do returns false.
func eachChunk(b []byte, do func(name string, chunk []byte) bool) bool {
	for len(b) >= 8 {
		size := 8 + (int64(le.Uint32(b[4:]))+1)&^1
		if size > int64(len(b)) || !do(string(b[:4]), b[:size]) {
			return false
		}
		b = b[size:]
	}
	return len(b) == 0
}

// cleanWebP keeps the chunks that RFC 9649 needs for a picture or an animation.
func cleanWebP(b []byte) (s still, ok bool) {
	const flags, hasXMP, hasExif, frameHeader = 20, 0x04, 0x08, 24
	end := 8 + int64(le.Uint32(b[4:]))
	if end <= flags || end > int64(len(b)) {
		return s, false
	}
	s.mediaType = "image/webp"
	s.demuxer = "webp_pipe"
	s.clean = b[:12]
	ok = eachChunk(b[12:end], func(name string, chunk []byte) bool {
		switch name {
		case "VP8 ", "VP8L":
			s.scans++
		case "ANMF":
			s.scans++
			if len(chunk) < frameHeader || !eachChunk(chunk[frameHeader:], cleanFrameChunk) {
				return false
			}
		case "VP8X":
			if len(chunk) != 18 {
				return false
			}
		case "ALPH", "ANIM", "ICCP":
		case "EXIF":
			s.up = orientation(bytes.TrimPrefix(chunk[8:], []byte("Exif\x00\x00")))
			return true
		default:
			return true
		}
		s.clean = append(s.clean, chunk...)
		return true
	})
	if !ok || s.scans == 0 || len(s.clean) <= flags {
		return s, false
	}
	if string(s.clean[12:16]) == "VP8X" {
		s.clean[flags] &^= hasXMP | hasExif
		if s.up > 1 {
			s.clean[flags] |= hasExif
			s.clean = append(append(s.clean, "EXIF\x1a\x00\x00\x00"...), upright(s.up)...)
		}
	}
	le.PutUint32(s.clean[4:], uint32(len(s.clean)-8))
	return s, true
}

func cleanFrameChunk(name string, chunk []byte) bool {
	if name != "ALPH" && name != "VP8 " && name != "VP8L" {
		copy(chunk, "JUNK")
		clear(chunk[8:])
	}
	return true
}
