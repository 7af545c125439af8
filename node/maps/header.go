package maps

import (
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"html"
	"io"
	"strings"

	"outrider/mesh/lazyregexp"
)

// The layout of a PMTiles file, version 3.
const (
	magic      = "PMTiles"
	headerSize = 127
	rootWithin = 16 << 10 // bytes within which the root directory ends, so that one request gets it with the header

	packedNone = 1
	packedGzip = 2

	maxUnpacked    = 1 << 20 // of the root directory, and of the metadata
	maxZoom        = 24
	maxLayers      = 64
	maxAttribution = 200 // characters
)

var tileKinds = map[byte]string{1: "vector", 2: "raster", 3: "raster", 4: "raster", 5: "raster"} // MVT; PNG, JPEG, WebP, AVIF

// Facts holds a map file's metadata.
type Facts struct {
	Kind             string // "vector", "raster" or "layer"
	Format           string // of a raster map's tiles: png, jpg, webp or avif
	MinZoom, MaxZoom int
	Bounds           [4]float64 // west, south, east, north
	Attribution      string     // plain text
	Layers           []string   // of a vector map
}

func notMap(why string) error { return fmt.Errorf("%w: %s", ErrNotMap, why) }

// checkStart checks a file's first bytes, so that an unsupported file is refused before the rest is
// read.
func checkStart(head []byte) error {
	switch {
	case strings.HasPrefix(string(head), "SQLite format 3"):
		return notMap("it is MBTiles or a GeoPackage: import it as a .mbtiles or .gpkg file with `outrider map add`")
	case len(head) < headerSize || string(head[:len(magic)]) != magic:
		return notMap("it does not begin as one")
	case head[7] != 3:
		return notMap("it is not of version 3")
	case tileKinds[head[99]] == "":
		return notMap("its tiles are none of MVT, PNG, JPEG, WebP and AVIF")
	case head[97] != packedNone && head[97] != packedGzip, head[98] > packedGzip:
		return notMap("it is packed with something else than gzip")
	}
	return nil
}

// Read checks the header, the root directory and the metadata of a PMTiles file of the given size.
// It does not check the tiles, which only the browser decodes.
func Read(f io.ReaderAt, size int64) (Facts, error) {
	head := make([]byte, headerSize)
	n, err := f.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return Facts{}, fmt.Errorf("maps: read: %w", err)
	}
	if err := checkStart(head[:n]); err != nil {
		return Facts{}, err
	}
	var parts [4]*io.SectionReader // root directory, metadata, leaf directories, tiles
	for i := range parts {
		at, n := binary.LittleEndian.Uint64(head[8+16*i:]), binary.LittleEndian.Uint64(head[16+16*i:])
		if at > uint64(size) || n > uint64(size)-at {
			return Facts{}, notMap("it is cut short")
		}
		if i == 0 && (at < headerSize || at+n > rootWithin) {
			return Facts{}, notMap("its directory is misplaced")
		}
		parts[i] = io.NewSectionReader(f, int64(at), int64(n))
	}
	facts := Facts{Kind: tileKinds[head[99]], Format: rasterFormats[head[99]].ext, MinZoom: int(head[100]), MaxZoom: int(head[101])}
	for i := range facts.Bounds {
		facts.Bounds[i] = float64(int32(binary.LittleEndian.Uint32(head[102+4*i:]))) / 1e7
	}
	if b := facts.Bounds; facts.MinZoom > facts.MaxZoom || facts.MaxZoom > maxZoom || b[0] < -180 || b[0] >= b[2] || b[2] > 180 || b[1] < -90 || b[1] >= b[3] || b[3] > 90 {
		return Facts{}, notMap("its area or its zoom levels make no sense")
	}
	// A reader allocates as many entries as the directory claims, and each takes at least four bytes.
	root, err := unpack(parts[0], head[97])
	if entries, n := binary.Uvarint(root); err != nil || n <= 0 || entries == 0 || entries > uint64(len(root))/4 {
		return Facts{}, notMap("its directory is empty or damaged")
	}
	if parts[1].Size() == 0 {
		return facts, nil
	}
	meta, err := unpack(parts[1], head[97])
	if err != nil || facts.describe(meta) != nil {
		return Facts{}, notMap("its metadata is damaged or larger than 1 MiB")
	}
	return facts, nil
}

func unpack(r io.Reader, packed byte) (data []byte, err error) {
	if packed == packedGzip {
		if r, err = gzip.NewReader(io.LimitReader(r, maxUnpacked)); err != nil {
			return nil, err
		}
	}
	if data, err = io.ReadAll(io.LimitReader(r, maxUnpacked+1)); len(data) > maxUnpacked {
		return nil, ErrTooLarge
	}
	return data, err
}

var markup = lazyregexp.New(`<[^>]*>`)

func (f *Facts) describe(metadata []byte) error {
	var meta struct {
		Attribution string `json:"attribution"` // HTML, by convention
		Layers      [maxLayers]struct {
			ID string `json:"id"`
		} `json:"vector_layers"`
	}
	if err := json.Unmarshal(metadata, &meta); err != nil {
		return err
	}
	words := []rune(strings.Join(strings.Fields(html.UnescapeString(markup().ReplaceAllString(meta.Attribution, " "))), " "))
	f.Attribution = string(words[:min(len(words), maxAttribution)])
	for _, l := range meta.Layers {
		if l.ID != "" && len(l.ID) <= MaxName {
			f.Layers = append(f.Layers, l.ID)
		}
	}
	return nil
}
