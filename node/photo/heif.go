package photo

import (
	"cmp"
	"slices"
)

// HEIC and AVIF (ISO/IEC 23008-12) hold items: coded pictures, pictures derived from those, and
// metadata. As in a movie, everything that is not known to be picture data is zeroed, and no offset
// changes. The web app does the same in photo/heif.mjs.

const maxExtents = 20_000 // also of items and of data boxes

var (
	codedItems   = map[string]string{"hvc1": "image/heic", "av01": "image/avif"}
	derivedItems = []string{"grid", "iden", "iovl", "tmap"}
	// pictureProperties leave out descriptions, times and vendors' extensions.
	pictureProperties = []string{
		"hvcC", "av1C", "ispe", "pixi", "colr", "pasp", "clap", "irot", "imir", "iscl", "auxC", "rloc",
		"clli", "mdcv", "cclv", "amve", "reve", "ndwt", "a1op", "a1lx", "lsel",
	}
)

func isHEIF(b []byte) bool {
	return len(b) >= 12 && string(b[4:8]) == "ftyp" && slices.Contains([]string{"heic", "heix", "mif1", "mif2", "avif"}, string(b[8:12]))
}

// fields reads big-endian numbers.
type fields struct {
	rest []byte
	bad  bool // one was missing, or too large for a photo
}

func (f *fields) next(width int64) (n int64) {
	f.bad = f.bad || width > int64(len(f.rest))
	if f.bad {
		return 0
	}
	for _, b := range f.rest[:width] {
		n = n<<8 | int64(b)
		if n >= 1<<32 {
			f.bad = true
			return 0
		}
	}
	f.rest = f.rest[width:]
	return n
}

// version reads a box's version. It also returns the width of the box's item numbers: 4 bytes from
// version wide on, and 2 before.
func (f *fields) version(wide int64) (version, width int64) {
	version = f.next(4) >> 24
	if version >= wide {
		return version, 4
	}
	return version, 2
}

type span struct{ at, end int64 }

type heif struct {
	file        []byte
	pictures    map[int64]bool // by item number
	data, keep  []span         // the bodies of mdat and idat, and the pictures in them
	mediaType   string
	transformed bool // rotated or mirrored
}

// spanOf locates a slice of the file.
func (h *heif) spanOf(part []byte) span {
	at := int64(cap(h.file) - cap(part))
	return span{at, at + int64(len(part))}
}

func erase(box, body []byte) {
	copy(box[4:], "free")
	clear(body)
}

func cleanHEIF(b []byte) (s still, ok bool) {
	h := heif{file: b, pictures: map[int64]bool{}}
	var meta []byte
	var end int64 // later data, such as a phone's motion video, is dropped
	sequence := false
	each(b, func(name string, box, body []byte) bool {
		switch at := h.spanOf(box); {
		case at.at == 0: // ftyp
		case name == "meta" && meta == nil && len(body) > 4:
			meta, end = body[4:], at.end
		case name == "mdat":
			h.data = append(h.data, h.spanOf(body))
			end = at.end
		default:
			sequence = sequence || name == "moov"
			erase(box, body)
		}
		return len(h.data) < maxExtents
	})
	if sequence || !h.cleanMeta(meta) || !h.locate(find(meta, "iloc"), find(meta, "idat")) || !h.cleanData() {
		return s, false
	}
	s.mediaType, s.clean = h.mediaType, b[:end]
	if len(h.pictures) == 1 && !h.transformed { // otherwise ffmpeg may return one tile, or the wrong orientation
		s.demuxer = "mov"
	}
	primary := fields{rest: find(meta, "pitm")}
	_, width := primary.version(1)
	return s, h.pictures[primary.next(width)] && h.mediaType != "" && len(h.keep) > 0
}

func (h *heif) cleanMeta(meta []byte) bool {
	return each(meta, func(name string, box, body []byte) bool {
		switch name {
		case "dinf", "pitm", "iloc", "iref", "grpl":
		case "hdlr":
			clear(body[min(len(body), 12):]) // the writer's name
		case "idat":
			h.data = append(h.data, h.spanOf(body))
		case "iinf":
			f := fields{rest: body}
			_, width := f.version(1)
			f.next(width)
			return each(f.rest, h.cleanItem)
		case "iprp":
			return each(body, h.cleanProperties)
		default:
			erase(box, body)
		}
		return len(h.data) < maxExtents
	})
}

// cleanItem gives metadata a type that readers skip: they would reject Exif that is all zeros.
func (h *heif) cleanItem(name string, _, body []byte) bool {
	f := fields{rest: body}
	version, width := f.version(3)
	id := f.next(width)
	f.next(2)
	if name != "infe" || version < 2 || f.bad || len(f.rest) < 4 {
		return false
	}
	if kind := string(f.rest[:4]); codedItems[kind] != "" || slices.Contains(derivedItems, kind) {
		h.pictures[id], h.mediaType = true, cmp.Or(h.mediaType, codedItems[kind])
	} else {
		copy(f.rest, "free")
	}
	clear(f.rest[4:]) // its name
	return len(h.pictures) < maxExtents
}

func (h *heif) cleanProperties(name string, box, body []byte) bool {
	if name != "ipco" {
		if name != "ipma" {
			erase(box, body)
		}
		return true
	}
	return each(body, func(name string, box, body []byte) bool {
		if !slices.Contains(pictureProperties, name) {
			erase(box, body)
		}
		h.transformed = h.transformed || name == "imir" || name == "irot" && string(body) != "\x00"
		return true
	})
}

// locate finds the data of the pictures.
func (h *heif) locate(iloc, idat []byte) bool {
	f, total := fields{rest: iloc}, int64(0)
	version, width := f.version(2)
	widths := f.next(2) // four bits each: offset, length, base offset, index
	extended := min(version, 1)
	for items := f.next(width); items > 0 && !f.bad; items-- {
		id := f.next(width)
		method := f.next(2 * extended)
		elsewhere := f.next(2)
		base := f.next(widths >> 4 & 15)
		extents := f.next(2)
		total += extents
		if total > maxExtents {
			return false
		}
		if method == 1 {
			base += h.spanOf(idat).at
		}
		for range extents {
			f.next((widths & 15) * extended)
			at, length := base+f.next(widths>>12), f.next(widths>>8&15)
			if !h.pictures[id] {
				continue
			}
			if method > 1 || elsewhere != 0 || length == 0 {
				return false
			}
			h.keep = append(h.keep, span{at, at + length})
		}
	}
	return !f.bad
}

// cleanData zeroes everything in the data boxes except the pictures. It returns false if a picture
// is outside them.
func (h *heif) cleanData() bool {
	byStart := func(a, b span) int { return cmp.Compare(a.at, b.at) }
	slices.SortFunc(h.data, byStart)
	slices.SortFunc(h.keep, byStart)
	keep := h.keep
	for _, d := range h.data {
		at := d.at
		for ; len(keep) > 0 && keep[0].at >= d.at && keep[0].end <= d.end; keep = keep[1:] {
			clear(h.file[at:max(at, keep[0].at)])
			at = max(at, keep[0].end)
		}
		clear(h.file[at:d.end])
	}
	return len(keep) == 0
}
