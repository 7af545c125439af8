package photo

import (
	"cmp"
	"io"
	"slices"
	"sort"
)

// MP4 and MOV (ISO/IEC 14496-12) consist of nested boxes. Cameras write the location into many
// places: user data, metadata, XMP, separate tracks, and between the frames. So only what is known
// to be picture and sound is kept. Everything else is zeroed in place, and no offset changes.

const (
	maxIndex = 32 << 20 // bytes of the box moov, which is held in memory
	maxBoxes = 1 << 18  // at the top of a file

	visualEntry = 78 // bytes of a video's sample description before its boxes

	pieceCost = 512 // estimated bytes of memory for one box or chunk, summed over all the lists that record it
)

const errLargeIndex = Refusal("the index of that video needs too much memory: cut the video, " + moreMemory)

// A piece is a byte range of a cleaned movie. Its content is the field data or, if that is nil,
// the same range of the original file.
type piece struct {
	at, end int64
	data    []byte
}

// A movie is an io.ReaderAt for a cleaned file. It yields its pieces, which are sorted and do
// not overlap, with zeros between them.
type movie struct {
	file   io.ReaderAt
	pieces []piece
}

func (m movie) ReadAt(p []byte, at int64) (int, error) {
	clear(p)
	end := at + int64(len(p))
	for _, c := range m.pieces[sort.Search(len(m.pieces), func(i int) bool { return m.pieces[i].end > at }):] {
		if c.at >= end {
			break
		}
		from, to := max(c.at, at), min(c.end, end)
		if c.data != nil {
			copy(p[from-at:to-at], c.data[from-c.at:])
		} else if n, err := m.file.ReadAt(p[from-at:to-at], from); int64(n) < to-from {
			return 0, cmp.Or(ignoreEOF(err), io.ErrUnexpectedEOF)
		}
	}
	return len(p), nil
}

func ignoreEOF(err error) error {
	if err == io.EOF {
		return nil
	}
	return err
}

// boxAt parses the header of a box that may take at most maxSize bytes.
func boxAt(b []byte, maxSize int64) (name string, head, size int64, ok bool) {
	if len(b) < 8 {
		return "", 0, 0, false
	}
	name = string(b[4:8])
	head = 8
	size = int64(be.Uint32(b))
	switch {
	case size == 0:
		size = maxSize
	case size == 1 && len(b) >= 16:
		head, size = 16, int64(be.Uint64(b[8:]))
	}
	return name, head, size, size >= head && size <= maxSize
}

// An index holds the information from a movie's moov box.
type index struct {
	chunks     []piece // the chunks of picture and sound; a chunk's end is 0 if the tables do not give it
	starts     []int64 // the file offsets of the chunks of all tracks
	video      bool
	others     bool // there are tracks other than picture and sound
	fragmented bool
	photos     bool    // the frames of a track are JPEG, PNG or TIFF files
	left       *budget // the remaining memory budget

	// For cleanFrames.
	runs        []frameRun
	fragments   []piece
	formats     map[int64]nalFormat // by track
	sampleSizes map[int64]int64     // by track
	opaque      bool                // a video track is neither H.264 nor H.265, or changes its codec
}

// cleanMovie returns a file with everything but its picture and sound removed. Metadata inside
// frames remains.
func cleanMovie(file io.ReaderAt, length int64, left *budget) (clean *io.SectionReader, ix *index, err error) {
	ix = &index{left: left, formats: map[int64]nalFormat{}, sampleSizes: map[int64]int64{}}
	if clean, err = ix.read(file, length); *left < 0 {
		return nil, nil, errLargeIndex
	}
	return clean, ix, err
}

func (ix *index) read(file io.ReaderAt, length int64) (*io.SectionReader, error) {
	var pieces, media []piece
	indexed := false
	at, buf := int64(0), make([]byte, 16)
	for boxes := 0; ; boxes++ {
		n, err := file.ReadAt(buf, at)
		if ignoreEOF(err) != nil {
			return nil, err
		}
		name, head, size, ok := boxAt(buf[:n], length-at)
		if !ok && name != "mdat" && name != "moof" {
			break // data after the last box is dropped
		}
		begins := piece{at, at + head, slices.Clone(buf[:head])}
		switch {
		case !ok || boxes == maxBoxes || !ix.left.take(pieceCost) || name == "moov" && (indexed || size > maxIndex || !ix.left.take(size)):
			return nil, errUnknown
		case name == "moov":
			begins.end = at + size
			begins.data = make([]byte, size)
			indexed = true
			if n, err := file.ReadAt(begins.data, at); int64(n) < size {
				return nil, err
			}
			if !ix.clean(name, begins.data[head:]) {
				return nil, errUnknown
			}
		case name == "mdat":
			media = append(media, piece{at: at + head, end: at + size})
		case slices.Contains([]string{"ftyp", "styp", "sidx", "moof", "mfra"}, name):
			begins = (piece{at: at, end: at + size})
			if name == "moof" {
				ix.fragments = append(ix.fragments, begins)
			}
		default:
			copy(begins.data[4:], "free")
		}
		pieces = append(pieces, begins)
		at = at + size
	}
	if !ix.video || ix.fragmented && ix.others {
		return nil, errUnknown
	}
	if !ix.fragmented {
		var ok bool
		if media, ok = ix.within(media); !ok {
			return nil, errUnknown
		}
	}
	pieces = append(pieces, media...)
	slices.SortFunc(pieces, func(a, b piece) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.end, b.end)) })
	return io.NewSectionReader(movie{file, pieces}, 0, at), nil
}

// within returns the ranges of the media data that are picture and sound. It returns false if a
// chunk is outside the media data.
func (ix *index) within(media []piece) (out []piece, ok bool) {
	slices.Sort(ix.starts)
	slices.SortFunc(ix.chunks, func(a, b piece) int { return cmp.Compare(a.at, b.at) })
	for _, c := range ix.chunks {
		for len(media) > 0 && media[0].end <= c.at {
			media = media[1:]
		}
		if len(media) == 0 || c.at < media[0].at || c.end > media[0].end {
			return nil, false
		}
		if c.end == 0 {
			c.end = media[0].end
			if next, _ := slices.BinarySearch(ix.starts, c.at+1); next < len(ix.starts) {
				c.end = min(c.end, ix.starts[next])
			}
		}
		if last := len(out) - 1; last >= 0 && c.at <= out[last].end {
			out[last].end = max(out[last].end, c.end)
		} else {
			out = append(out, c)
		}
	}
	return out, true
}

// keptChildren lists the child boxes that are kept in each container box.
var keptChildren = map[string][]string{
	"moov": {"mvhd", "iods", "trak", "mvex"},
	"trak": {"tkhd", "edts", "tapt", "mdia"},
	"mdia": {"mdhd", "hdlr", "elng", "minf"},
	"minf": {"vmhd", "smhd", "hdlr", "dinf", "stbl"},
}

// each calls visit for the boxes in b. It returns false if a box is malformed or visit returns false.
func each(b []byte, visit func(name string, box, body []byte) bool) bool {
	for len(b) >= 8 {
		name, head, size, ok := boxAt(b, int64(len(b)))
		if !ok || !visit(name, b[:size], b[head:size]) {
			return false
		}
		b = b[size:]
	}
	return true
}

// find returns the body of the first box at a path; nil if there is none.
func find(b []byte, path ...string) (found []byte) {
	if len(path) == 0 {
		return b
	}
	each(b, func(name string, _, body []byte) bool {
		if name == path[0] {
			found = find(body, path[1:]...)
		}
		return name != path[0]
	})
	return found
}

// clean cleans the body of a box in place.
func (ix *index) clean(parent string, b []byte) bool {
	return each(b, func(name string, box, body []byte) bool {
		keep := slices.Contains(keptChildren[parent], name)
		if keep && name == "trak" {
			var ok bool
			if keep, ok = ix.track(body); !ok {
				return false
			}
		}
		switch {
		case !keep:
			erase(box, body)
		case keptChildren[name] != nil:
			return ix.clean(name, body)
		case name == "mvex":
			ix.fragmented = true
			return ix.noteDefaults(body)
		case (name == "mvhd" || name == "tkhd" || name == "mdhd") && len(body) >= 20:
			clear(body[4 : 12+8*min(body[0], 1)]) // creation and modification time
		}
		return true
	})
}

// table returns the rows of a box that has a row count at the given offset, followed by rows of
// the given width.
func table(b []byte, at, width int) ([]byte, bool) {
	if len(b) < at+4 || int64(be.Uint32(b[at:]))*int64(width) > int64(len(b)-at-4) {
		return nil, false
	}
	return b[at+4:][:int(be.Uint32(b[at:]))*width], true
}

// track records where a track's chunks are, and reports whether it is picture or sound.
func (ix *index) track(trak []byte) (keep, ok bool) {
	handler, tables := find(trak, "mdia", "hdlr"), find(trak, "mdia", "minf", "stbl")
	if chunks := len(find(tables, "co64"))/8 + len(find(tables, "stco"))/4; !ix.left.take(int64(chunks) * pieceCost) {
		return false, false
	}
	first := len(ix.starts)
	if rows, is := table(find(tables, "co64"), 4, 8); is {
		for r := range slices.Chunk(rows, 8) {
			ix.starts = append(ix.starts, int64(min(be.Uint64(r), 1<<62)))
		}
	} else if rows, is := table(find(tables, "stco"), 4, 4); is {
		for r := range slices.Chunk(rows, 4) {
			ix.starts = append(ix.starts, int64(be.Uint32(r)))
		}
	}
	if len(handler) < 12 || string(handler[8:12]) != "vide" && string(handler[8:12]) != "soun" {
		ix.others = true
		return false, true
	}
	ix.photos = ix.photos || hasPhotoFrames(find(tables, "stsd"))
	firstChunk := len(ix.chunks)
	ok = ix.measure(ix.starts[first:], find(tables, "stsc"), find(tables, "stsz"))
	if string(handler[8:12]) == "vide" {
		ix.video = true
		ix.noteFormat(find(trak, "tkhd"), find(tables, "stsd"), firstChunk)
	}
	return true, ok
}

// hasPhotoFrames reports whether a track's sample descriptions say that its frames are JPEG, PNG or
// TIFF files.
func hasPhotoFrames(stsd []byte) (found bool) {
	const jpegObject, pngObject = 0x6c, 0x6d
	each(stsd[min(len(stsd), 8):], func(name string, _, body []byte) bool {
		found = slices.Contains([]string{"jpeg", "mjpa", "mjpb", "mjpg", "MJPG", "AVDJ", "dmb1", "png ", "tiff"}, name)
		if name == "mp4v" && len(body) > visualEntry {
			kind := objectType(find(body[visualEntry:], "esds"))
			found = kind == jpegObject || kind == pngObject
		}
		return !found
	})
	return found
}

// objectType reads the codec from an elementary stream descriptor (ISO/IEC 14496-1).
func objectType(esds []byte) int64 {
	f := fields{rest: esds}
	for _, before := range []int64{4, 3} { // the box's version; the stream's number and flags
		f.next(before)
		f.next(1) // a descriptor's tag, followed by its length
		for more := true; more; {
			more = f.next(1) >= 0x80
		}
	}
	return f.next(1)
}

// measure adds the chunks of a track, each as long as its samples together.
func (ix *index) measure(starts []int64, perChunk, sampleSizes []byte) bool {
	runs, ok := table(perChunk, 4, 12)
	if !ok || len(sampleSizes) < 12 || len(runs) == 0 && len(starts) > 0 {
		return false
	}
	same := int64(be.Uint32(sampleSizes[4:]))
	sizes, _ := table(sampleSizes, 8, 4)
	for i, at := range starts {
		for len(runs) >= 24 && int64(be.Uint32(runs[12:])) <= int64(i+1) {
			runs = runs[12:]
		}
		samples := int64(be.Uint32(runs[4:]))
		c := piece{at: at, end: at + min(samples, 1<<28)*same}
		switch {
		case same == 1: // old QuickTime sound counts samples, not bytes
			c.end = 0
		case same == 0 && 4*samples > int64(len(sizes)):
			return false
		case same == 0:
			for ; samples > 0; samples, sizes = samples-1, sizes[4:] {
				c.end += int64(be.Uint32(sizes))
			}
		}
		if c.end != c.at {
			ix.chunks = append(ix.chunks, c)
		}
	}
	return true
}
