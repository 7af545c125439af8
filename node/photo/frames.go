package photo

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"math/bits"
	"slices"
)

const (
	errFrames = Refusal("the frames of that video are not intact H.264 or H.265, so location metadata in them cannot be removed: send it small or medium, or as the original, which keeps its location")

	maxSideData = 1 << 20 // bytes of a non-picture NAL unit, and of a fragment's index
)

// A frameRun is consecutive frames of H.264 or H.265.
type frameRun struct {
	at, end int64
	format  nalFormat
}

// cleanFrames returns the movie that ix describes without the metadata inside its frames.
func (ix *index) cleanFrames(ctx context.Context, file *io.SectionReader) (*io.SectionReader, error) {
	ok := !ix.opaque
	for _, f := range ix.fragments {
		ok = ok && (len(ix.formats) == 0 || ix.readFragment(file, f))
	}
	slices.SortFunc(ix.runs, func(a, b frameRun) int { return cmp.Compare(a.at, b.at) })
	c, end := frameCleaner{file: file, left: ix.left, units: 1<<20 + file.Size()/256}, int64(0)
	for _, r := range ix.runs {
		ok, end = ok && ctx.Err() == nil && r.at >= end && r.end >= r.at && c.walk(r), r.end
	}
	switch {
	case *ix.left < 0:
		return nil, errLargeIndex
	case !ok:
		return nil, cmp.Or[error](ctx.Err(), errFrames)
	}
	return io.NewSectionReader(movie{file, append(c.pieces, piece{at: c.done, end: file.Size()})}, 0, file.Size()), nil
}

// A frameCleaner collects the pieces of a file, up to the last unit that it has changed.
type frameCleaner struct {
	file   *io.SectionReader
	left   *budget
	units  int64 // NAL units that may still be read, so that tiny ones cannot take hours
	pieces []piece
	done   int64
}

func (c *frameCleaner) walk(r frameRun) bool {
	head := make([]byte, r.format.lengthBytes+1)
	for at := r.at; at < r.end; c.units-- {
		n, _ := c.file.ReadAt(head, at) // too few bytes are refused below
		in := fields{rest: head[:n]}
		size := in.next(r.format.lengthBytes)
		at += r.format.lengthBytes
		if in.bad || size > r.end-at || c.units < 0 {
			return false
		}
		if picture, _ := r.format.classify(byte(in.next(1))); size > 0 && !picture && !c.replace(at, size, r.format) {
			return false
		}
		at += size
	}
	return true
}

func (c *frameCleaner) replace(at, size int64, format nalFormat) bool {
	unit, ok := readSideData(c.file, at, size)
	clean := slices.Clone(unit)
	format.clean(clean)
	if bytes.Equal(clean, unit) {
		return ok
	}
	c.pieces = append(c.pieces, piece{at: c.done, end: at}, piece{at, at + size, clean})
	c.done = at + size
	return c.left.take(pieceCost + size)
}

func readSideData(file io.ReaderAt, at, size int64) ([]byte, bool) {
	b := make([]byte, min(size, maxSideData))
	if n, _ := file.ReadAt(b, at); int64(n) < size {
		return nil, false
	}
	return b, true
}

// noteFormat records the frames of a video track, whose chunks begin at first.
func (ix *index) noteFormat(tkhd, stsd []byte, first int) {
	format, ok := cleanDescriptions(stsd)
	ix.opaque = ix.opaque || !ok
	if format == (nalFormat{}) {
		ix.opaque = ix.opaque || len(stsd) > 0
		return
	}
	if len(tkhd) >= 24 {
		ix.formats[int64(be.Uint32(tkhd[12+8*min(tkhd[0], 1):]))] = format
	}
	for _, c := range ix.chunks[first:] {
		ix.runs = append(ix.runs, frameRun{c.at, c.end, format})
	}
}

// noteDefaults records each track's sample size for fragments that state none.
func (ix *index) noteDefaults(mvex []byte) bool {
	return each(mvex, func(name string, _, body []byte) bool {
		if name == "trex" && len(body) >= 20 {
			ix.sampleSizes[int64(be.Uint32(body[4:]))] = int64(be.Uint32(body[16:]))
		}
		return ix.left.take(pieceCost)
	})
}

// readFragment records the frames that a box moof lists.
func (ix *index) readFragment(file io.ReaderAt, moof piece) bool {
	const hasBase, hasDescription, hasDuration, hasSize, baseIsMoof = 1, 2, 8, 0x10, 0x20000
	b, ok := readSideData(file, moof.at, moof.end-moof.at)
	next := moof.at
	return ok && each(find(b, "moof"), func(name string, _, traf []byte) bool {
		if name != "traf" {
			return true
		}
		h := fields{rest: find(traf, "tfhd")}
		flags, track := h.next(4), h.next(4)
		if flags&hasBase != 0 {
			next = min(h.next(4), 1<<20)<<32 | h.next(4)
		} else if flags&baseIsMoof != 0 {
			next = moof.at
		}
		h.skipWords(flags & (hasDescription | hasDuration))
		base, size := next, ix.sampleSizes[track]
		if flags&hasSize != 0 {
			size = h.next(4)
		}
		return !h.bad && each(traf, func(name string, _, trun []byte) bool {
			if name != "trun" {
				return true
			}
			r, ok := readRun(trun, base, next, size)
			r.format, next = ix.formats[track], r.end
			if r.format != (nalFormat{}) && r.end != r.at {
				ix.runs = append(ix.runs, r)
			}
			return ok && ix.left.take(pieceCost/4)
		})
	})
}

// readRun returns the byte range of the samples that a trun box describes.
func readRun(trun []byte, base, at, sampleSize int64) (frameRun, bool) {
	const hasOffset, hasFirstFlags, hasDurations, hasSizes, hasFlagsOrTimes = 1, 4, 0x100, 0x200, 0xc00
	f := fields{rest: trun}
	flags, samples := f.next(4), f.next(4)
	if flags&hasOffset != 0 {
		at = base + int64(int32(f.next(4)))
	}
	f.skipWords(flags & hasFirstFlags)
	if flags&hasSizes == 0 {
		return frameRun{at: at, end: at + samples*sampleSize}, !f.bad && samples < 1<<24
	}
	r := frameRun{at: at, end: at}
	for ; samples > 0 && !f.bad; samples-- {
		f.skipWords(flags & hasDurations)
		r.end += f.next(4)
		f.skipWords(flags & hasFlagsOrTimes)
	}
	return r, !f.bad
}

// skipWords skips four bytes for each flag that is set.
func (f *fields) skipWords(flags int64) {
	for range bits.OnesCount64(uint64(flags)) {
		f.next(4)
	}
}
