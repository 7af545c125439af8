package photo

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"slices"
)

var (
	jpegBegins = []byte{0xff, 0xd8, 0xff}
	pngBegins  = []byte("\x89PNG\r\n\x1a\n")
	be         = binary.BigEndian
)

// A still is a cleaned JPEG, PNG, WebP, HEIC or AVIF image.
type still struct {
	mediaType string
	// clean is the file's content with the same pixels, colour profile and orientation as the
	// original. It has no location, time, camera, comment or thumbnail, and no motion video
	// that a phone appended.
	clean []byte
	up    int // Exif's orientation; 0 and 1 are upright
	scans int // the number of JPEG scans, each a pass over the whole picture

	demuxer string // the ffmpeg demuxer, if Go cannot decode it and ffmpeg may

	// Of a JPEG, for the cost of decoding it.
	components       string
	progressive, rgb bool
}

// cleanerFor returns the function that removes the metadata from a file in place, given the
// file's first bytes. It returns nil if the file is not a still image.
func cleanerFor(head []byte) func([]byte) (still, bool) {
	switch {
	case bytes.HasPrefix(head, jpegBegins):
		return cleanJPEG
	case bytes.HasPrefix(head, pngBegins):
		return cleanPNG
	case isWebP(head):
		return cleanWebP
	case isHEIF(head):
		return cleanHEIF
	}
	return nil
}

// loadStill reads and cleans a still. It holds only one copy of the file in memory.
func loadStill(r *io.SectionReader) (still, error) {
	const spare = 64 // for the orientation
	data := make([]byte, r.Size(), r.Size()+spare)
	if n, err := r.ReadAt(data, 0); n < len(data) {
		return still{}, fmt.Errorf("photo: %w", err)
	}
	if clean := cleanerFor(data); clean != nil {
		if s, ok := clean(data); ok {
			return s, nil
		}
	}
	return still{}, errUnknown
}

func readStill(b []byte) (still, bool) {
	s, err := loadStill(io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b))))
	return s, err == nil
}

// Markers of JPEG (ITU-T T.81, annex B).
const app0, app1, app2, app14, app15, scan, endOfImage, comment = 0xe0, 0xe1, 0xe2, 0xee, 0xef, 0xda, 0xd9, 0xfe
const baselineFrame, progressiveFrame, restart0, startOfImage = 0xc0, 0xc2, 0xd0, 0xd8

func cleanJPEG(b []byte) (s still, ok bool) {
	s.mediaType, s.clean = "image/jpeg", b[:2]
	for b = b[2:]; len(b) >= 2 && b[0] == 0xff; {
		switch {
		case b[1] == endOfImage:
			s.clean = append(s.clean, b[:2]...)
			if s.up > 1 {
				s.clean = slices.Insert(s.clean, 2, append([]byte("\xff\xe1\x00\x22Exif\x00\x00"), upright(s.up)...)...)
			}
			return s, s.scans > 0
		case b[1] == 0xff: // fill
			b = b[1:]
			continue
		case b[1] < baselineFrame || b[1] >= restart0 && b[1] <= startOfImage:
			return s, false // these have no length, so a decoder would see different segments than we do
		case len(b) < 4 || be.Uint16(b[2:]) < 2 || 2+int(be.Uint16(b[2:])) > len(b):
			return s, false
		}
		end := 2 + int(be.Uint16(b[2:]))
		marker, body := b[1], b[4:end]
		if marker == scan {
			s.scans, end = s.scans+1, endOfScan(b, end)
		}
		if marker <= progressiveFrame && s.components == "" && len(body) > 6 {
			s.components, s.progressive = string(body[6:]), marker == progressiveFrame
		}
		s.rgb = s.rgb || marker == app14 && len(body) == 12 && body[11] == 0
		if exif, is := bytes.CutPrefix(body, []byte("Exif\x00\x00")); is && marker == app1 && s.up == 0 {
			s.up = orientation(exif)
		}
		if marker != comment && (marker < app0 || marker > app15) || marker == app2 && bytes.HasPrefix(body, []byte("ICC_PROFILE\x00")) ||
			marker == app14 && len(body) == 12 && bytes.HasPrefix(body, []byte("Adobe")) {
			s.clean = append(s.clean, b[:end]...)
		}
		b = b[end:]
	}
	return s, false
}

// endOfScan returns the offset of the next marker that is not part of a scan's data.
func endOfScan(b []byte, at int) int {
	for {
		i := bytes.IndexByte(b[at:], 0xff)
		if i < 0 || at+i+1 == len(b) {
			return len(b)
		}
		at += i
		if b[at+1] != 0 && b[at+1]&0xf8 != 0xd0 {
			return at
		}
		at += 2
	}
}

var pngPicture = []string{"IHDR", "PLTE", "tRNS", "gAMA", "cHRM", "sRGB", "iCCP", "cICP", "sBIT", "IDAT", "IEND"}

func cleanPNG(b []byte) (s still, ok bool) {
	const afterHeader = 8 + 12 + 13
	if len(b) < afterHeader || string(b[8:16]) != "\x00\x00\x00\x0dIHDR" {
		return s, false
	}
	s.mediaType, s.clean = "image/png", b[:8]
	for b = b[8:]; len(b) >= 12 && int64(be.Uint32(b)) <= int64(len(b)-12); {
		end, name := 12+int(be.Uint32(b)), string(b[4:8])
		if slices.Contains(pngPicture, name) {
			s.clean = append(s.clean, b[:end]...)
		} else if name == "eXIf" {
			s.up = orientation(b[8 : end-4])
		}
		b = b[end:]
		if name != "IEND" {
			continue
		}
		if s.up > 1 {
			chunk := append([]byte("\x00\x00\x00\x1aeXIf"), upright(s.up)...)
			s.clean = slices.Insert(s.clean, afterHeader, be.AppendUint32(chunk, crc32.ChecksumIEEE(chunk[4:]))...)
		}
		return s, true
	}
	return s, false
}

// orientation returns the orientation tag from the first directory of Exif data, or 0.
func orientation(tiff []byte) int {
	if len(tiff) < 8 {
		return 0
	}
	var order binary.ByteOrder = be
	if tiff[0] == 'I' {
		order = binary.LittleEndian
	}
	if int64(order.Uint32(tiff[4:])) > int64(len(tiff)-2) {
		return 0
	}
	dir := tiff[order.Uint32(tiff[4:]):]
	for n, e := order.Uint16(dir), dir[2:]; n > 0 && len(e) >= 12; n, e = n-1, e[12:] {
		if up := int(order.Uint16(e[8:])); order.Uint16(e) == 0x0112 && up <= 8 {
			return up
		}
	}
	return 0
}

// upright returns Exif data that holds only an orientation.
func upright(up int) []byte {
	return []byte{'M', 'M', 0, '*', 0, 0, 0, 8, 0, 1, 1, 0x12, 0, 3, 0, 0, 0, 1, 0, byte(up), 0, 0, 0, 0, 0, 0}
}
