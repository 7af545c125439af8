package maps

import (
	"compress/gzip"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"math"

	"outrider/mesh/memory"
)

// ErrNoTile means that a map has no raster tile at a position.
var ErrNoTile = errors.New("maps: the map has no such tile")

var errDirectory = notMap("its directory is damaged")

const (
	maxTile  = 8 << 20 // bytes
	maxDepth = 4       // of directories
)

var rasterFormats = map[byte]struct{ ext, mediaType string }{
	2: {"png", "image/png"}, 3: {"jpg", "image/jpeg"}, 4: {"webp", "image/webp"}, 5: {"avif", "image/avif"},
}

// Tile opens one image of a raster map, for clients that cannot read PMTiles. Rows count from the north.
func (f *Folder) Tile(name string, z, x, y int) (image io.ReadCloser, mediaType string, err error) {
	file, m, err := f.Open(name)
	if err != nil {
		return nil, "", err
	}
	r, mediaType, err := readTile(io.NewSectionReader(file, 0, m.Size), z, x, y)
	if err != nil {
		file.Close()
		return nil, "", err
	}
	return struct {
		io.Reader
		io.Closer
	}{r, file}, mediaType, nil
}

func readTile(file *io.SectionReader, z, x, y int) (io.Reader, string, error) {
	head := make([]byte, headerSize)
	n, _ := file.ReadAt(head, 0) // checkStart rejects a short read
	if err := checkStart(head[:n]); err != nil {
		return nil, "", err
	}
	format, raster := rasterFormats[head[99]]
	if !raster || z < 0 || z > maxZoom || min(x, y) < 0 || max(x, y) >= 1<<z {
		return nil, "", ErrNoTile
	}
	tile, err := findTile(file, head, tileID(z, x, y))
	if err != nil || head[98] != packedGzip {
		return tile, format.mediaType, err
	}
	if tile, err = gzip.NewReader(tile); err != nil {
		return nil, "", notMap("a tile is damaged")
	}
	return io.LimitReader(tile, maxTile), format.mediaType, nil
}

func findTile(file *io.SectionReader, head []byte, id uint64) (io.Reader, error) {
	defer memory.Job(3 * maxUnpacked)()
	field := func(at int) uint64 { return binary.LittleEndian.Uint64(head[at:]) }
	leaves := field(40)
	tiles := field(56)
	size := uint64(file.Size())
	e := entry{offset: field(8), length: field(16)}
	for range maxDepth + 1 {
		if e.offset > size || e.length > min(size-e.offset, maxTile) {
			break
		}
		part := io.NewSectionReader(file, int64(e.offset), int64(e.length))
		if e.run > 0 {
			return part, nil
		}
		directory, err := unpack(part, head[97])
		if err != nil {
			break
		}
		if e, err = lookUp(directory, id); err != nil {
			return nil, err
		}
		if e.run > 0 {
			e.offset += tiles
		} else {
			e.offset += leaves
		}
	}
	return nil, errDirectory
}

// An entry is a directory entry. It covers run equal tiles starting at id, or points to a leaf
// directory if run is 0.
type entry struct{ id, run, length, offset uint64 }

// entriesOf returns a single-use iterator. A directory is a count and four columns of varints:
// the differences of ids, runs, lengths, and offsets plus one, where 0 means "after the previous".
func entriesOf(directory []byte) (iter.Seq[entry], error) {
	next := func(column *[]byte) uint64 {
		v, n := binary.Uvarint(*column)
		if n <= 0 {
			return math.MaxUint64
		}
		*column = (*column)[n:]
		return v
	}
	count := next(&directory)
	var columns [4][]byte
	for i := range columns {
		columns[i] = directory
		for range count {
			if next(&directory) == math.MaxUint64 {
				return nil, errDirectory
			}
		}
	}
	return func(yield func(entry) bool) {
		var last entry
		for range count {
			e := entry{last.id + next(&columns[0]), next(&columns[1]), next(&columns[2]), last.offset + last.length}
			if offset := next(&columns[3]); offset > 0 {
				e.offset = offset - 1
			}
			if !yield(e) {
				return
			}
			last = e
		}
	}, nil
}

// lookUp finds the entry that covers a tile.
func lookUp(directory []byte, id uint64) (entry, error) {
	entries, err := entriesOf(directory)
	if err != nil {
		return entry{}, err
	}
	var last entry
	for e := range entries {
		if e.id > id {
			break
		}
		last = e
	}
	if last.length == 0 || last.run > 0 && id-last.id >= last.run {
		return entry{}, ErrNoTile
	}
	return last, nil
}

// firstID returns the id of a level's first tile.
func firstID(z int) uint64 { return (uint64(1)<<(2*z) - 1) / 3 }

// tileID numbers the tiles of all levels, each level along a Hilbert curve.
func tileID(z, x, y int) uint64 {
	id := firstID(z)
	for bit := z - 1; bit >= 0; bit-- {
		east, south := x>>bit&1, y>>bit&1
		id += uint64(3*east^south) << (2 * bit)
		if south == 0 && east == 1 {
			x, y = ^y, ^x
		} else if south == 0 {
			x, y = y, x
		}
	}
	return id
}
