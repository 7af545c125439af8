package photo

import (
	"bytes"
	"errors"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/jpeg"
	_ "image/png" // for image.Decode

	"outrider/mesh/envelope/content"
)

const maxScans = 100

// Decode decodes a JPEG or PNG, if the result fits into memory while otherBytes are in use for
// other things.
func Decode(data []byte, otherBytes int64) (image.Image, error) {
	s, ok := readStill(data)
	if !ok || s.mediaType != "image/jpeg" && s.mediaType != "image/png" {
		return nil, errors.New("it is not a complete JPEG or PNG")
	}
	return s.decode(budget(max(0, processBudget()-otherBytes-2*int64(len(data)))), "crop it or scale it down")
}

// decode estimates the memory for the pixels before it decodes them: a small file can expand to
// gigabytes.
func (s still) decode(left budget, advice string) (img image.Image, err error) {
	c, _, err := image.DecodeConfig(bytes.NewReader(s.clean))
	if err == nil && (int64(c.Width)*int64(c.Height) > MaxPixels || s.scans > maxScans) {
		return nil, fmt.Errorf("it has over %d million pixels or %d scans", MaxPixels/1_000_000, maxScans)
	}
	if err == nil {
		if cost := s.decodingCost(int64(c.Width), int64(c.Height)); cost > int64(left) {
			return nil, fmt.Errorf("decoding it needs %d MiB of memory, and %d are allowed (%s)", cost>>20, left>>20, advice)
		}
		img, _, err = image.Decode(bytes.NewReader(s.clean))
	}
	if err != nil || img.Bounds().Empty() {
		return nil, errors.New("its pixels cannot be read")
	}
	return img, nil
}

// shrunk composites a picture on white and scales it so that its longer side is at most maxSide
// pixels. Each output pixel is the mean of those that it covers. It works row by row, so it
// needs no second large picture.
func shrunk(src image.Image, maxSide int) *image.RGBA {
	b := src.Bounds()
	longer := max(b.Dx(), b.Dy(), maxSide)
	scale := func(n, by, of int) int { return int(int64(n) * int64(by) / int64(of)) }
	w, h := max(1, scale(b.Dx(), maxSide, longer)), max(1, scale(b.Dy(), maxSide, longer))
	out, row := image.NewRGBA(image.Rect(0, 0, w, h)), image.NewRGBA(image.Rect(0, 0, b.Dx(), 1))
	sums := make([][4]uint64, w) // red, green, blue, and the number of pixels
	for y := range h {
		clear(sums)
		for from := scale(y, b.Dy(), h); from < scale(y+1, b.Dy(), h); from++ {
			draw.Draw(row, row.Rect, src, b.Min.Add(image.Pt(0, from)), draw.Src)
			for x := range w {
				s := &sums[x]
				for p := row.Pix[4*scale(x, b.Dx(), w) : 4*scale(x+1, b.Dx(), w)]; len(p) >= 4; p = p[4:] {
					white := 255 - uint64(p[3])
					s[0] += uint64(p[0]) + white
					s[1] += uint64(p[1]) + white
					s[2] += uint64(p[2]) + white
					s[3]++
				}
			}
		}
		for x, s := range sums {
			out.SetRGBA(x, y, color.RGBA{uint8(s[0] / s[3]), uint8(s[1] / s[3]), uint8(s[2] / s[3]), 255})
		}
	}
	return out
}

// turned rotates or mirrors a picture according to its Exif orientation.
func turned(src *image.RGBA, up int) *image.RGBA {
	if up <= 1 {
		return src
	}
	w, h := src.Rect.Dx(), src.Rect.Dy()
	if up >= 5 {
		w, h = h, w
	}
	out := image.NewRGBA(image.Rect(0, 0, w, h))
	for y := range h {
		for x := range w {
			sx, sy := x, y
			if up == 2 || up == 3 || up == 6 || up == 7 {
				sx = w - 1 - x
			}
			if up == 3 || up == 4 || up == 7 || up == 8 {
				sy = h - 1 - y
			}
			if up >= 5 {
				sx, sy = sy, sx
			}
			out.SetRGBA(x, y, src.RGBAAt(sx, sy))
		}
	}
	return out
}

func encode(img *image.RGBA, quality int) []byte {
	var out bytes.Buffer
	_ = jpeg.Encode(&out, img, &jpeg.Options{Quality: quality}) // it fails only for sides over 65,535
	return out.Bytes()
}

// preview returns the best thumbnail that fits in a message, or nil.
func preview(img image.Image, up int) []byte {
	small := turned(shrunk(img, previewSide), up)
	for _, quality := range []int{50, 30, 15, 5} {
		if data := encode(small, quality); len(data) <= content.MaxPreview {
			return data
		}
	}
	return nil
}
