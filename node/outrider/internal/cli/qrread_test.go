package cli

import (
	"bytes"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/tier"
	"outrider/offline/deeplink"
)

func qrPicture(t testing.TB, text string) []byte {
	t.Helper()
	code, err := deeplink.QR(text)
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	if err := qrPNG(&b, code); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestP02EveryPictureThatWeWriteIsRead(t *testing.T) {
	tier.Sweep(t)
	noise, link := rand.NewChaCha8([32]byte{}), make([]byte, 560)
	for i := range 60 {
		_, _ = noise.Read(link)
		text := "outrider://c/#" + base32.StdEncoding.EncodeToString(link)
		if got, err := readQR(bytes.NewReader(qrPicture(t, text))); err != nil || got != text {
			t.Errorf("link %d: %v", i, err)
		}
	}
}

// What a picture of a code says is what was written into it, up to the largest
// code there is (P02).
func TestP02PicturesAreRead(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"short": "outrider://c/#AB", "largest": "outrider://c/#" + strings.Repeat("ABCDEFGHIJKLMNOPQRSTUVWXYZ234567", 29),
		"for a phone": "https://192.0.2.17:7443/c/#" + strings.Repeat("A7", 300),
	} {
		raw := qrPicture(t, text)
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, raw, 0o600); err != nil {
			t.Fatal(err)
		}
		if got, pictured, err := ReadLinkFile(path, 10); err != nil || !pictured || string(got) != text {
			t.Errorf("%s: %.40q, %v", name, got, err)
		}
		img, err := png.Decode(bytes.NewReader(raw))
		if err != nil {
			t.Fatal(err)
		}
		var photo bytes.Buffer
		if err := jpeg.Encode(&photo, img, &jpeg.Options{Quality: 30}); err != nil {
			t.Fatal(err)
		}
		if got, err := readQR(&photo); err != nil || got != text {
			t.Errorf("%s as JPEG: %.40q, %v", name, got, err)
		}
	}
	plain := filepath.Join(dir, "link")
	if err := os.WriteFile(plain, []byte("outrider://c/#AB\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, pictured, err := ReadLinkFile(plain, linkMax); err != nil || pictured || string(got) != "outrider://c/#AB\n" {
		t.Errorf("a file without a picture: %q, %v", got, err)
	}
}

func TestP02PicturesWithoutACode(t *testing.T) {
	sound := qrPicture(t, "outrider://c/#AB")
	var blank bytes.Buffer
	if err := png.Encode(&blank, image.NewGray(image.Rect(0, 0, 200, 200))); err != nil {
		t.Fatal(err)
	}
	vast := bytes.Clone(sound) // of which nothing but the head is right
	binary.BigEndian.PutUint32(vast[16:], 1<<15)
	binary.BigEndian.PutUint32(vast[20:], pixelsMax>>15+1)
	binary.BigEndian.PutUint32(vast[29:], crc32.ChecksumIEEE(vast[12:29]))
	for name, raw := range map[string][]byte{
		"blank": blank.Bytes(), "truncated": sound[:len(sound)/2], "only a head": sound[:8], "too many pixels": vast,
		"too long": append(bytes.Clone(sound), make([]byte, pictureMax)...),
	} {
		path := filepath.Join(t.TempDir(), "x")
		if err := os.WriteFile(path, raw, 0o600); err != nil {
			t.Fatal(err)
		}
		_, _, err := ReadLinkFile(path, linkMax)
		if f, ok := errors.AsType[*Failure](err); !ok || f.Exit != ExitUsage || f.Hint == "" {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzReadQR(f *testing.F) {
	f.Add(qrPicture(f, "outrider://c/#AB"))
	f.Add([]byte("\xff\xd8\xff\xe0"))
	f.Fuzz(func(t *testing.T, raw []byte) {
		text, err := readQR(bytes.NewReader(raw))
		if err != nil && text != "" {
			t.Errorf("%q with %v", text, err)
		}
	})
}

// screenshot draws a code of a given width on a phone's dark page, without smoothing.
func screenshot(t *testing.T, code deeplink.Code, width int) *bytes.Buffer {
	t.Helper()
	const left, top = 16, 120
	page := image.NewGray(image.Rect(0, 0, 390, 844))
	module := func(pixel int) int { return (2*pixel+1)*(code.Size+2*quietZone)/(2*width) - quietZone }
	inside := func(module int) bool { return module >= 0 && module < code.Size }
	for y := range width {
		for x := range width {
			if mx, my := module(x), module(y); !inside(mx) || !inside(my) || !code.Black(mx, my) {
				page.SetGray(left+x, top+y, color.Gray{Y: 255})
			}
		}
	}
	var b bytes.Buffer
	if err := png.Encode(&b, page); err != nil {
		t.Fatal(err)
	}
	return &b
}

// The page scales a code to the phone, so its modules are rarely a whole number of pixels wide.
func TestScreenshotsAreRead(t *testing.T) {
	noise := rand.NewChaCha8([32]byte{})
	r := rand.New(noise)
	for i := range 150 {
		link := make([]byte, 100+r.IntN(460))
		_, _ = noise.Read(link)
		text := "outrider://c/#" + base32.StdEncoding.WithPadding(base32.NoPadding).EncodeToString(link)
		code, err := deeplink.QR(text)
		if err != nil {
			t.Fatal(err)
		}
		narrowest := 3 * (code.Size + 2*quietZone)
		width := narrowest + r.IntN(370-narrowest)
		if got, err := readQR(screenshot(t, code, width)); err != nil || got != text {
			t.Errorf("link %d, %d modules in %d pixels: %.40q, %v", i, code.Size, width, got, err)
		}
	}
}

func TestAPictureOfFinderPatternsIsRefusedCheaply(t *testing.T) {
	const pixels, tile, tiles = 3, 10, 30
	img := image.NewGray(image.Rect(0, 0, pixels*tile*tiles, pixels*tile*tiles))
	for y := range img.Rect.Dy() {
		for x := range img.Rect.Dx() {
			dx, dy := x/pixels%tile-4, y/pixels%tile-4
			if ring := max(dx, -dx, dy, -dy); ring == 2 || ring > 3 {
				img.SetGray(x, y, color.Gray{Y: 255})
			}
		}
	}
	var b bytes.Buffer
	if err := png.Encode(&b, img); err != nil {
		t.Fatal(err)
	}
	var err error
	allocations := testing.AllocsPerRun(1, func() { _, err = readQR(bytes.NewReader(b.Bytes())) })
	if !errors.Is(err, errNoQR) || allocations > 100_000 {
		t.Errorf("%v after %.0f allocations", err, allocations)
	}
}
