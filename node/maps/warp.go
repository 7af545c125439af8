package maps

import (
	"bytes"
	"cmp"
	"image"
	"image/draw"
	"image/jpeg"
	"image/png"
	"maps"
	"math"
	"slices"
	"sort"
)

const (
	tilePixels     = 256
	maxWarped      = 20_000 // tiles; each is decoded and encoded, which is slow on a small machine
	maxSourceSide  = 1024   // pixels
	maxCachedBytes = 16 << 20
)

var (
	errManyWarped = unusableError("reprojecting it takes more than 20,000 tiles: export it in EPSG:3857 with the tiling scheme GoogleMapsCompatible")
	errWarpedTile = unusableError("a tile that needs reprojecting is not a whole PNG or JPEG of at most 1,024 pixels a side")
)

// A projection is cylindrical: x depends on the longitude alone, and y on the latitude.
type projection struct {
	around float64 // the length of the equator
	y      func(radians float64) float64
}

var projections = map[int]projection{
	4326:        {360, func(lat float64) float64 { return lat * 180 / math.Pi }},
	webMercator: {equator, func(lat float64) float64 { return math.Asinh(math.Tan(lat)) * equator / (2 * math.Pi) }},
	3395: {equator, func(lat float64) float64 {
		const e = 0.0818191908426 // the eccentricity of WGS 84
		return (math.Asinh(math.Tan(lat)) - e*math.Atanh(e*math.Sin(lat))) * equator / (2 * math.Pi)
	}},
}

// A warper reprojects pyramids to the Web Mercator tile grid.
type warper struct {
	out    *tileWriter
	left   int // tiles that it may still draw
	cache  map[tileAddress]*image.RGBA
	cached int // bytes
}

func newWarper(out *tileWriter, most int) *warper {
	return &warper{out: out, left: most, cache: map[tileAddress]*image.RGBA{}}
}

// A source is one level of a pyramid, with its tiles.
type source struct {
	pyramid
	level
	rows map[image.Point]tileAddress
}

// zoom returns the Web Mercator zoom level that preserves the source's detail.
func (s source) zoom() int {
	return int(min(max(0, math.Ceil(math.Log2(projections[s.epsg].around/s.width*float64(s.pixels)/tilePixels)-0.1)), maxZoom))
}

// column and row convert a position in tiles of a web map into tiles of the source.
func (s source) column(z int, x float64) float64 {
	return ((math.Ldexp(x, -z)-0.5)*projections[s.epsg].around - s.left) / s.width
}

func (s source) row(z int, y float64) float64 {
	return (s.top - projections[s.epsg].y(latitude(math.Ldexp(y, -z)))) / s.height
}

// covering returns the range of web tiles that overlap column or row n of a source.
func covering(z, n int, convert func(int, float64) float64) (from, to int) {
	const sliver = 1e-4
	return sort.Search(1<<z, func(i int) bool { return convert(z, float64(i+1)) > float64(n)+sliver }),
		sort.Search(1<<z, func(i int) bool { return convert(z, float64(i)) >= float64(n+1)-sliver })
}

// sources returns the levels that have tiles, the coarsest first.
func (w *warper) sources(p pyramid) ([]source, error) {
	all, count := map[int]source{}, 0
	_, err := p.tiles.addresses(func(at tileAddress) error {
		count++
		if count > w.left {
			return errManyWarped
		}
		if all[at.z].rows == nil {
			all[at.z] = source{p, p.levels[at.z], map[image.Point]tileAddress{}}
		}
		all[at.z].rows[image.Pt(at.x, at.y)] = at
		return nil
	})
	return slices.SortedFunc(maps.Values(all), func(a, b source) int { return cmp.Or(a.zoom()-b.zoom(), cmp.Compare(a.width, b.width)) }), err
}

// warp plans all tiles first, so that too many are refused before any is drawn.
func (w *warper) warp(p pyramid) error {
	clear(w.cache) // its addresses belong to the previous pyramid
	w.cached = 0
	sources, err := w.sources(p)
	if err != nil || len(sources) == 0 {
		return err
	}
	plan, z := map[tileAddress]*source{}, sources[0].zoom()
	for _, s := range sources {
		for ; z <= s.zoom(); z++ {
			for at := range s.rows {
				x0, x1 := covering(z, at.X, s.column)
				y0, y1 := covering(z, at.Y, s.row)
				for y := y0; y < y1 && x0 < x1; y++ {
					for x := x0; x < x1; x++ {
						plan[tileAddress{z, x, y}] = &s
						if len(plan) > w.left {
							return errManyWarped
						}
					}
				}
			}
		}
	}
	w.left -= len(plan)
	nearby := func(a, b tileAddress) int { return cmp.Compare(tileID(a.z, a.x, a.y), tileID(b.z, b.x, b.y)) } // for the cache
	for _, at := range slices.SortedFunc(maps.Keys(plan), nearby) {
		if err := w.draw(plan[at], at); err != nil {
			return err
		}
	}
	return nil
}

// samples groups the pixels along one side of a web tile by the source tile that they fall in, and
// returns each pixel's fractional position within that tile.
func samples(z, n int, convert func(int, float64) float64) (pixels map[int][]int, within [tilePixels]float64) {
	pixels = map[int][]int{}
	for i := range tilePixels {
		if v := convert(z, float64(n)+(float64(i)+0.5)/tilePixels); v >= 0 && v < math.MaxInt32 {
			pixels[int(v)] = append(pixels[int(v)], i)
			within[i] = v - math.Floor(v)
		}
	}
	return pixels, within
}

func (w *warper) draw(s *source, at tileAddress) (err error) {
	tile := image.NewRGBA(image.Rect(0, 0, tilePixels, tilePixels))
	columns, across := samples(at.z, at.x, s.column)
	rows, down := samples(at.z, at.y, s.row)
	for row, ys := range rows {
		for column, xs := range columns {
			ref, ok := s.rows[image.Pt(column, row)]
			if !ok {
				continue
			}
			from, err := w.decode(s.tiles, ref)
			if err != nil {
				return err
			}
			for _, y := range ys {
				for _, x := range xs {
					tile.SetRGBA(x, y, from.RGBAAt(int(across[x]*float64(from.Rect.Dx())), int(down[y]*float64(from.Rect.Dy()))))
				}
			}
		}
	}
	var b bytes.Buffer
	if tile.Opaque() {
		err = jpeg.Encode(&b, tile, &jpeg.Options{Quality: 90})
	} else {
		err = png.Encode(&b, tile)
	}
	if err != nil {
		return err
	}
	return w.out.add(at.z, at.x, at.y, b.Bytes())
}

func (w *warper) decode(tiles tileTable, ref tileAddress) (*image.RGBA, error) {
	if img := w.cache[ref]; img != nil {
		return img, nil
	}
	data, err := tiles.content(ref)
	if err != nil {
		return nil, err
	}
	if c, _, err := image.DecodeConfig(bytes.NewReader(data)); err != nil || max(c.Width, c.Height) > maxSourceSide {
		return nil, errWarpedTile
	}
	decoded, _, err := image.Decode(bytes.NewReader(data))
	if err != nil {
		return nil, errWarpedTile
	}
	img := image.NewRGBA(decoded.Bounds())
	draw.Draw(img, img.Rect, decoded, img.Rect.Min, draw.Src)
	w.cached += len(img.Pix)
	if w.cached > maxCachedBytes {
		clear(w.cache)
		w.cached = len(img.Pix)
	}
	w.cache[ref] = img
	return img, nil
}
