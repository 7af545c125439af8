package keep

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"
	"image"
	"image/color"
	"image/jpeg"
	"image/png"
	"math"
	"slices"
	"strconv"
	"testing"

	"outrider/field-tests/browser/rig"
)

// landscape is sky, a ridge and a grainy meadow.
func landscape(width, height int) *image.RGBA {
	img := image.NewRGBA(image.Rect(0, 0, width, height))
	for y := range height {
		for x := range width {
			u, v, grain := float64(x)/float64(width), float64(y)/float64(height), uint8((x*7919^y*104729)%23)
			c := color.RGBA{uint8(110 + 160*v), uint8(160 + 110*v), 235, 255}
			if v > 0.66+0.04*math.Sin(5*u) {
				c = color.RGBA{70 + grain, 120 + grain, 50 + grain, 255}
			} else if v > 0.42+0.1*math.Sin(9*u)+0.03*math.Sin(31*u) {
				c = color.RGBA{80 + grain, 90 + grain, 110 + grain, 255}
			}
			img.SetRGBA(x, y, c)
		}
	}
	return img
}

func segment(marker byte, body string) []byte {
	return append(binary.BigEndian.AppendUint16([]byte{0xff, marker}, uint16(len(body)+2)), body...)
}

// taken is a photo as a phone writes it: with the side that is up, its place, and a film behind it.
func taken(tb testing.TB, width, height int, up byte) []byte {
	var b bytes.Buffer
	rig.Must(tb, jpeg.Encode(&b, landscape(width, height), &jpeg.Options{Quality: 92}))
	exif := "Exif\x00\x00II*\x00\x08\x00\x00\x00\x02\x00" + "\x12\x01\x03\x00\x01\x00\x00\x00" + string([]byte{up, 0, 0, 0}) +
		"\x25\x88\x04\x00\x01\x00\x00\x00\x26\x00\x00\x00" + "\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00QZ-place"
	end := b.Len() - 2
	return slices.Concat(b.Bytes()[:2], segment(0xe1, exif), segment(0xe1, "http://ns.adobe.com/xap/1.0/\x00QZ-xmp"), segment(0xed, "QZ-iptc"),
		b.Bytes()[2:end], segment(0xfe, "QZ-comment"), b.Bytes()[end:], []byte("QZ-film"))
}

func chunk(name, body string) []byte {
	b := append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), name+body...)
	return binary.BigEndian.AppendUint32(b, crc32.ChecksumIEEE(b[4:]))
}

func sketch(tb testing.TB) []byte {
	var b bytes.Buffer
	rig.Must(tb, png.Encode(&b, landscape(64, 48)))
	return slices.Concat(b.Bytes()[:33], chunk("tEXt", "Comment\x00QZ-text"), b.Bytes()[33:], []byte("QZ-tail"))
}

func decoded(tb testing.TB, data []byte) image.Image {
	tb.Helper()
	if bytes.Contains(data, []byte("QZ-")) {
		tb.Error("the photo still has its metadata")
	}
	img, _, err := image.Decode(bytes.NewReader(data))
	rig.Must(tb, err)
	return img
}

func shown(name string, width int) string {
	return `[...document.querySelectorAll('.photo-frame img')].some((i) => i.alt.includes('` + name + `') && i.naturalWidth === ` + strconv.Itoa(width) + `)`
}

func TestPhotos(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	s, far := phone(alice, alice.PageURL(), "bob"), phone(bob, bob.PageURL(), "alice")
	original := taken(t, 2000, 1500, 1)

	// The choice lives through a reload, and says size, time and place.
	s.Must(s.Choose("#compose-photos", file(t, "ridge.jpeg", original)))
	s.Shows(".photo-choose", "The file says where it was taken")
	s.Shows(".photo-choose", "this node’s fast link")
	s.Shows(".choice-key:has(:checked)", "kB≈ 1")
	s.Judge("photo-choose")
	s.Tap(".photo-choose .close", "")
	s.Shows(".upload[data-kept]", "Not sent yet")
	s.Reload()
	s.Tap(".upload .button", "Choose a size")
	s.Tap("#photo-send", "")
	if _, data := received(bob, "alice", "ridge.jpg"); decoded(t, data).Bounds().Size() != image.Pt(1280, 960) || len(data) > len(original)/3 {
		t.Errorf("%d bytes of %d came, as %v", len(data), len(original), decoded(t, data).Bounds())
	}
	s.Lacks(".upload", "")
	far.Must(far.Wait("the photo by itself", shown("ridge", 1280)))
	far.Judge("photo-chat")
	far.Tap(".photo-frame", "")
	far.Must(far.Wait("the whole screen", `document.querySelector('.photo-view img')?.naturalWidth === 1280 && document.querySelector('.photo-view').offsetWidth === innerWidth`))
	far.Judge("photo-view")
	far.Must(far.SetTheme("red"))
	picture, err := far.Screenshot()
	far.Must(err)
	lit, light := decoded(t, picture), uint32(0)
	for y := range lit.Bounds().Dy() {
		r, g, b, _ := lit.At(180, y).RGBA()
		if light += r >> 8; g|b != 0 {
			t.Fatalf("in red light the photo has %v", lit.At(180, y))
		}
	}
	if light < 10_000 {
		t.Errorf("in red light nothing is seen of it: %d", light)
	}
	far.Fits("photo-red")
	far.Tap(".photo-view .close", "")

	// At full size the pixels are the same, the right side is up, and all else is gone.
	upright := taken(t, 400, 300, 6)
	s.Must(s.Attach(file(t, "mast.jpg", upright), file(t, "sketch.png", sketch(t))))
	s.Tap(".photo-choose .choice-key", "Full size")
	s.Tap("#photo-send", "")
	_, data := received(bob, "alice", "mast.jpg")
	want, err := jpeg.Decode(bytes.NewReader(upright))
	rig.Must(t, err)
	if !bytes.Equal(decoded(t, data).(*image.YCbCr).Y, want.(*image.YCbCr).Y) {
		t.Error("the pixels have changed")
	}
	if _, data = received(bob, "alice", "sketch.png"); decoded(t, data).Bounds().Dx() != 64 {
		t.Error("the sketch has changed")
	}
	far.Must(far.Wait("the photo upright", shown("mast", 300)))
	far.Tap(".photo-frame", "sketch.png") // a stranger's PNG waits for a touch
	far.Must(far.Wait("the sketch", shown("sketch", 64)))

	// Kept on purpose, it goes as it is. So does, and only so, what cannot be cleaned.
	for name, c := range map[string]struct {
		data []byte
		says string
	}{"kept.jpg": {upright, "learns where it was taken"}, "other.heic": {[]byte("QZ-no browser reads this"), "is sent unchanged"}} {
		s.Must(s.Attach(file(t, name, c.data)))
		s.Shows("#photo-send", "")
		if name == "other.heic" {
			s.Shows("#photo-send:disabled", "")
		}
		s.Tap("#photo-keep", "")
		s.Shows(".photo-choose .notice", c.says)
		s.Tap("#photo-send", "")
		if _, data := received(bob, "alice", name); !bytes.Equal(data, c.data) {
			t.Errorf("%s has changed", name)
		}
	}

	// What only calls itself a JPEG, or would unfold to gigabytes, is not decoded by itself.
	bomb := taken(t, 16, 16, 1)
	copy(bomb[bytes.Index(bomb, []byte{0xff, 0xc0})+5:], []byte{0xf0, 0, 0xf0, 0})
	alice.Run("file", "send", "bob", file(t, "false.jpg", sketch(t)))
	alice.Run("file", "send", "bob", file(t, "bomb.jpg", bomb))
	far.Shows(".photo:has(.file)", "bomb.jpg")
	far.Shows(".photo", "cannot be shown")
	far.Shows(".photo-frame", "false.jpg")

	// The reader of files, under changed and cut ones: it ends, throws nothing, and makes nothing larger.
	seeds := `['` + base64.StdEncoding.EncodeToString(taken(t, 16, 16, 6)) + `', '` + base64.StdEncoding.EncodeToString(sketch(t)) + `', btoa('RIFF....WEBPVP8L..............'), btoa('GIF89a....')]`
	if n := rig.Eval[int](s, async(`const { inspect, stripped, hasPlace } = await import(`+module("photo/bytes.mjs")+`);
		let state = 1, cleaned = 0;
		const random = (n) => (state = state * 48271 % 2147483647) % n;
		for (const seed of `+seeds+`.map((x) => Uint8Array.from(atob(x), (c) => c.charCodeAt(0)))) {
			for (let i = 0; i < 5000; i++) {
				const b = seed.slice(0, random(4) ? seed.length : random(seed.length));
				for (let k = random(4); k >= 0; k--) b[random(random(2) ? 200 : seed.length)] = [0, 0xff, random(256)][random(3)];
				const [is, parts] = [inspect(b), stripped(b)];
				hasPlace(b);
				if (is && !(is.pixels > 0)) throw new Error('no size: ' + b);
				if (!parts) continue;
				const out = Uint8Array.from(parts.flatMap((p) => [...p]));
				if (out.length > b.length + 36 || hasPlace(out)) throw new Error('not clean: ' + b);
				cleaned++;
			}
		}
		return cleaned;`)); n < 1000 {
		t.Errorf("only %d of the changed files were pictures", n)
	}
}
