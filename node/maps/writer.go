package maps

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"hash/maphash"
	"image"
	"io"
	"math"
	"slices"
)

const (
	maxImported = 1_000_000 // tiles; the index of an import takes 16 bytes of memory for each
	leafEntries = 4096
	maxRecent   = 1 << 15 // distinct tiles among which a repeated one is stored only once

	typeMVT  = 1
	typePNG  = 2
	typeJPEG = 3
	typeWebP = 4
	typeAVIF = 5
)

var errManyTiles = unusableError("it has more than 1,000,000 tiles: export a smaller area or fewer zoom levels")

// An extent packs a stored tile's offset, and in the low 24 bits its length.
type extent uint64

func (e extent) offset() uint64 { return uint64(e >> 24) }
func (e extent) length() uint64 { return uint64(e & (1<<24 - 1)) }

type indexed struct {
	id uint64
	at extent
}

func byID(a, b indexed) int { return cmp.Compare(a.id, b.id) }

// A tileWriter writes a PMTiles file from tiles in any order. It keeps only their index in memory.
type tileWriter struct {
	out              io.WriterAt
	size             uint64 // bytes written after the root directory
	index            []indexed
	kind             byte
	minZoom, maxZoom int
	areas            [maxZoom + 1]image.Rectangle // of each level, in tiles
	zip              *gzip.Writer
	seeds            [2]maphash.Seed
	recent           map[[2]uint64]extent // by the content's hash under each seed
	metadata         struct {
		Attribution string          `json:"attribution,omitempty"`
		Layers      json.RawMessage `json:"vector_layers,omitempty"`
	}
}

func newTileWriter(out io.WriterAt) *tileWriter {
	return &tileWriter{out: out, minZoom: maxZoom, zip: gzip.NewWriter(nil), seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, recent: map[[2]uint64]extent{}}
}

// expect reserves index space for n more tiles, or refuses them before any is copied.
func (w *tileWriter) expect(n int64) error {
	if n+int64(len(w.index)) > maxImported {
		return errManyTiles
	}
	w.index = slices.Grow(w.index, int(n))
	return nil
}

func (w *tileWriter) write(data []byte) (extent, error) {
	at := extent(w.size<<24 | uint64(len(data)))
	_, err := w.out.WriteAt(data, rootWithin+int64(w.size))
	w.size += uint64(len(data))
	return at, err
}

func (w *tileWriter) pack(data []byte) []byte {
	var b bytes.Buffer
	w.zip.Reset(&b)
	w.zip.Write(data)
	w.zip.Close()
	return b.Bytes()
}

// store writes a tile's content. Image formats may be mixed: clients detect them from the content.
func (w *tileWriter) store(tile []byte) (extent, error) {
	has := func(at int, s string) bool { return len(tile) > at && bytes.HasPrefix(tile[at:], []byte(s)) }
	var kind byte
	switch {
	case len(tile) == 0:
		return 0, nil
	case has(0, "\x89PNG"):
		kind = typePNG
	case has(0, "\xff\xd8"):
		kind = typeJPEG
	case has(8, "WEBP"):
		kind = typeWebP
	case has(4, "ftypavif"):
		kind = typeAVIF
	case has(0, "\x1f\x8b"):
		kind = typeMVT
	case has(0, "\x1a"):
		kind, tile = typeMVT, w.pack(tile)
	default:
		return 0, unusableError("its tiles are none of MVT, PNG, JPEG, WebP and AVIF")
	}
	w.kind = cmp.Or(w.kind, kind)
	if tileKinds[w.kind] != tileKinds[kind] {
		return 0, unusableError("it mixes vector and raster tiles")
	}
	return w.write(tile)
}

// place assigns stored content to a tile position. Rows count from the north. It ignores tiles
// beyond the edge of the world, which some exporters write.
func (w *tileWriter) place(z, x, y int, at extent) {
	if at.length() == 0 || z < 0 || z > maxZoom || min(x, y) < 0 || max(x, y) >= 1<<z {
		return
	}
	w.index = append(w.index, indexed{tileID(z, x, y), at})
	w.minZoom = min(w.minZoom, z)
	w.maxZoom = max(w.maxZoom, z)
	w.areas[z] = w.areas[z].Union(image.Rect(x, y, x+1, y+1))
}

func (w *tileWriter) add(z, x, y int, tile []byte) (err error) {
	hash := [2]uint64{maphash.Bytes(w.seeds[0], tile), maphash.Bytes(w.seeds[1], tile)}
	at, repeated := w.recent[hash]
	if !repeated {
		if len(w.recent) == maxRecent {
			clear(w.recent)
		}
		at, err = w.store(tile)
		w.recent[hash] = at
	}
	w.place(z, x, y, at)
	return err
}

// directory encodes a directory in the format that lookUp reads.
func (w *tileWriter) directory(entries []indexed, run byte) []byte {
	ids := binary.AppendUvarint(nil, uint64(len(entries)))
	var lengths, offsets []byte
	var last uint64
	for _, e := range entries {
		ids, last = binary.AppendUvarint(ids, e.id-last), e.id
		lengths, offsets = binary.AppendUvarint(lengths, e.at.length()), binary.AppendUvarint(offsets, e.at.offset()+1)
	}
	return w.pack(slices.Concat(ids, bytes.Repeat([]byte{run}, len(entries)), lengths, offsets))
}

// latitude returns the latitude in radians at a fraction of the Web Mercator square's height,
// measured from the north.
func latitude(down float64) float64 { return math.Atan(math.Sinh(math.Pi * (1 - 2*down))) }

// finish writes the directories, the metadata and the header. Of several tiles at one position, the
// first is kept.
func (w *tileWriter) finish() error {
	if len(w.index) == 0 {
		return unusableError("it has no tiles")
	}
	slices.SortFunc(w.index, func(a, b indexed) int { return cmp.Or(byID(a, b), cmp.Compare(a.at, b.at)) })
	w.index = slices.CompactFunc(w.index, func(a, b indexed) bool { return a.id == b.id })
	tiles := w.size
	var leaves []indexed
	for chunk := range slices.Chunk(w.index, leafEntries) {
		at, err := w.write(w.directory(chunk, 1))
		if err != nil {
			return err
		}
		leaves = append(leaves, indexed{chunk[0].id, at - extent(tiles<<24)})
	}
	text, err := json.Marshal(w.metadata)
	if err != nil {
		return err
	}
	meta, err := w.write(w.pack(text))
	if err != nil {
		return err
	}
	root := w.directory(leaves, 0)
	count := uint64(len(w.index))
	le := binary.LittleEndian
	head := []byte(magic + "\x03")
	for _, v := range []uint64{
		headerSize, uint64(len(root)), rootWithin + meta.offset(), meta.length(), rootWithin + tiles, meta.offset() - tiles, rootWithin, tiles, count, count, 0,
	} {
		head = le.AppendUint64(head, v)
	}
	packed := byte(packedNone)
	if w.kind == typeMVT {
		packed = packedGzip
	}
	head = append(head, 0, packedGzip, packed, w.kind, byte(w.minZoom), byte(w.maxZoom))
	corner := func(b []byte, x, y float64) []byte {
		return le.AppendUint32(le.AppendUint32(b, uint32(int32((x*360-180)*1e7))), uint32(int32(latitude(y)*180/math.Pi*1e7)))
	}
	west, north, east, south := w.bounds()
	head = append(corner(corner(head, west, south), east, north), byte(w.minZoom))
	_, err = w.out.WriteAt(append(corner(head, (west+east)/2, (north+south)/2), root...), 0)
	return err
}

// bounds returns the mapped area in fractions of the world: that of the deepest level, widened
// where a coarser level has tiles beyond it. Declared bounds are often missing or wrong.
func (w *tileWriter) bounds() (west, north, east, south float64) {
	west, north = 1, 1
	for z := w.maxZoom; z >= w.minZoom; z-- {
		a, tile := w.areas[z], math.Ldexp(1, -z)
		if a.Empty() {
			continue
		}
		widen := func(low, high *float64, from, to int) {
			if float64(from+1)*tile <= *low {
				*low = float64(from) * tile
			}
			if float64(to-1)*tile >= *high {
				*high = float64(to) * tile
			}
		}
		widen(&west, &east, a.Min.X, a.Max.X)
		widen(&north, &south, a.Min.Y, a.Max.Y)
	}
	return west, north, east, south
}
