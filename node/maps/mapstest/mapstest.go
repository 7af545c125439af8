// Package mapstest writes small map files for tests: a made-up valley at 48° north, 11° east,
// in the layers of Protomaps, or as pictures. Start with [Vector] or [Raster].
package mapstest

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"math"
	"slices"
)

// The middle of the valley, and how far the files reach from it, in degrees.
const (
	Lat, Lon = 48.0, 11.0
	reach    = 0.04
)

// Vector returns a vector map. A lake lies 0.012° west of its middle.
func Vector() []byte {
	const meta = `{"attribution":"<a href=\"https://example.org\">&copy; OpenStreetMap</a>","vector_layers":[{"id":"earth"},{"id":"landuse"},{"id":"water"},{"id":"roads"},{"id":"buildings"},{"id":"places"}]}`
	return archive(1, 2, meta, func(z, x, y int) []byte { return zipped(valley(z, x, y)) })
}

// Foreign returns the valley with the metadata of a producer other than Protomaps.
func Foreign() []byte {
	return archive(1, 2, `{"attribution":"Another maker","vector_layers":[{"id":"water"},{"id":"landuse"},{"id":"roads"},{"id":"places"}]}`, func(z, x, y int) []byte { return zipped(valley(z, x, y)) })
}

// Raster returns a map of PNG tiles in one colour.
func Raster(c color.Color) []byte {
	tile := image.NewRGBA(image.Rect(0, 0, 256, 256))
	draw.Draw(tile, tile.Bounds(), image.NewUniform(c), image.Point{}, draw.Src)
	var b bytes.Buffer
	_ = png.Encode(&b, tile) // writes to a Buffer do not fail
	return archive(2, 1, `{"attribution":"Survey sheet 7"}`, func(int, int, int) []byte { return b.Bytes() })
}

func zipped(data []byte) []byte {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	w.Write(data)
	w.Close()
	return b.Bytes()
}

// mercator converts a position to fractional tile coordinates at zoom level z.
func mercator(z int, lat, lon float64) (x, y float64) {
	n := float64(int(1) << z)
	return (lon + 180) / 360 * n, (1 - math.Asinh(math.Tan(lat*math.Pi/180))/math.Pi) / 2 * n
}

// tileID counts the tiles of all levels, each level along a Hilbert curve.
func tileID(z, x, y int) uint64 {
	id := (uint64(1)<<(2*z) - 1) / 3
	for s := 1 << z >> 1; s > 0; s >>= 1 {
		right, low := x/s&1, y/s&1
		id += uint64(s) * uint64(s) * uint64(3*right^low)
		x, y = x%s, y%s
		if low == 0 && right == 1 {
			x, y = s-1-y, s-1-x
		} else if low == 0 {
			x, y = y, x
		}
	}
	return id
}

func archive(kind, packed byte, meta string, tile func(z, x, y int) []byte) []byte {
	const minZoom, maxZoom = 0, 14
	type entry struct {
		id   uint64
		data []byte
	}
	var entries []entry
	for z := minZoom; z <= maxZoom; z++ {
		x0, y0 := mercator(z, Lat+reach, Lon-reach)
		x1, y1 := mercator(z, Lat-reach, Lon+reach)
		for x := int(x0); x <= int(x1); x++ {
			for y := int(y0); y <= int(y1); y++ {
				entries = append(entries, entry{tileID(z, x, y), tile(z, x, y)})
			}
		}
	}
	slices.SortFunc(entries, func(a, b entry) int { return cmp.Compare(a.id, b.id) })
	var ids, runs, lengths, offsets, tiles []byte
	last := uint64(0)
	for _, e := range entries {
		ids = binary.AppendUvarint(ids, e.id-last)
		runs = append(runs, 1)
		lengths, offsets = binary.AppendUvarint(lengths, uint64(len(e.data))), binary.AppendUvarint(offsets, uint64(len(tiles)+1))
		tiles = append(tiles, e.data...)
		last = e.id
	}
	parts := [][]byte{zipped(slices.Concat(binary.AppendUvarint(nil, uint64(len(entries))), ids, runs, lengths, offsets)), zipped([]byte(meta)), nil, tiles}
	le := binary.LittleEndian
	head, at := []byte("PMTiles\x03"), 127
	for _, p := range parts {
		head, at = le.AppendUint64(le.AppendUint64(head, uint64(at)), uint64(len(p))), at+len(p)
	}
	for range 3 {
		head = le.AppendUint64(head, uint64(len(entries)))
	}
	head = append(head, 1, 2, packed, kind, minZoom, maxZoom)
	for _, degrees := range []float64{Lon - reach, Lat - reach, Lon + reach, Lat + reach} {
		head = le.AppendUint32(head, uint32(math.Round(degrees*1e7)))
	}
	head = le.AppendUint32(le.AppendUint32(append(head, 13), Lon*1e7), Lat*1e7)
	return slices.Concat(head, parts[0], parts[1], tiles)
}

// Kinds of geometry in a vector tile.
const (
	point = iota + 1
	line
	polygon
)

type feature struct {
	kind int
	at   [][2]float64 // thousandths of a degree east and north of the middle
	tags []string     // key, value, key, value
}

func blob(east, north, wide, high float64) (ring [][2]float64) {
	for a := 2 * math.Pi; a > 0.01; a -= math.Pi / 16 {
		r := 1 + 0.14*math.Sin(3*a+east) + 0.07*math.Cos(5*a)
		ring = append(ring, [2]float64{east + wide*r*math.Cos(a), north + high*r*math.Sin(a)})
	}
	return ring
}

func box(x, y, w, h float64) [][2]float64 {
	return [][2]float64{{x, y}, {x, y + h}, {x + w, y + h}, {x + w, y}}
}

func valley(z, x, y int) (tile []byte) {
	var river, road [][2]float64
	for v := -40.0; v <= 40; v++ {
		river = append(river, [2]float64{-12 + 3*math.Sin(v/4), v})
		road = append(road, [2]float64{v, 6 + v/5 + 1.5*math.Sin(v/7)})
	}
	roads := []feature{{line, road, []string{"kind", "major_road", "name", "Talstraße"}}, {line, [][2]float64{{2, -40}, {5, -12}, {3, 0}, {6, 9}, {14, 40}}, []string{"kind", "highway"}}}
	var houses []feature
	for i := range 5 {
		v := float64(i)
		roads = append(roads, feature{line, [][2]float64{{7 + 2*v, 1}, {7 + 2*v, 9}}, []string{"kind", "minor_road"}}, feature{line, [][2]float64{{4, 1 + 1.2*v}, {15, 1 + 1.2*v}}, []string{"kind", "minor_road"}})
		for j := range 4 {
			houses = append(houses, feature{polygon, box(5.5+2*v, 1.3+1.2*float64(j), 1, 0.6), []string{"kind", "building"}})
		}
	}
	for _, l := range []struct {
		name     string
		features []feature
	}{
		{"earth", []feature{{polygon, box(-40, -40, 80, 80), []string{"kind", "earth"}}}},
		{"landuse", []feature{{polygon, blob(14, -9, 9, 5), []string{"kind", "forest"}}, {polygon, blob(-22, 13, 10, 5), []string{"kind", "forest"}}}},
		{"water", []feature{{polygon, blob(-12, 0, 6, 3), []string{"kind", "lake"}}, {line, river, []string{"kind", "river"}}}},
		{"roads", roads},
		{"buildings", houses},
		{"places", []feature{{point, [][2]float64{{11, 4}}, []string{"kind", "locality", "name", "Eichtal"}}}},
	} {
		tile = field(tile, 3, layer(z, x, y, l.name, l.features))
	}
	return tile
}

// field appends a length-delimited protocol buffer field.
func field(to []byte, number byte, data []byte) []byte {
	return append(binary.AppendUvarint(append(to, number<<3|2), uint64(len(data))), data...)
}

func layer(z, x, y int, name string, features []feature) []byte {
	const extent = 4096
	out, tags := field([]byte{15 << 3, 2}, 1, []byte(name)), uint64(0)
	for _, f := range features {
		var named, path []byte
		for pair := range slices.Chunk(f.tags, 2) {
			out = field(field(out, 3, []byte(pair[0])), 4, field(nil, 1, []byte(pair[1])))
			named, tags = binary.AppendUvarint(binary.AppendUvarint(named, tags), tags), tags+1
		}
		var cx, cy int64
		for i, p := range f.at {
			if i == 0 {
				path = append(path, 1<<3|1) // move to
			} else if i == 1 {
				path = binary.AppendUvarint(path, uint64(len(f.at)-1)<<3|2) // lines to
			}
			tx, ty := mercator(z, Lat+p[1]/1000, Lon+p[0]/1000)
			px, py := int64((tx-float64(x))*extent), int64((ty-float64(y))*extent)
			path = binary.AppendVarint(binary.AppendVarint(path, px-cx), py-cy)
			cx = px
			cy = py
		}
		if f.kind == polygon {
			path = append(path, 1<<3|7) // close
		}
		out = field(out, 2, field(field([]byte{3 << 3, byte(f.kind)}, 2, named), 4, path))
	}
	return binary.AppendUvarint(append(out, 5<<3), extent)
}
