package photo

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"image"
	"image/color"
	"image/png"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/tier"
)

const place = "+48.1370+011.5750/"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func try(t *testing.T, data []byte, size Size) (*Made, []byte, error) {
	f := must(Memory())
	defer f.Close()
	must(f.Write(data))
	m, err := Make(t.Context(), f, "taken.x", size)
	if err != nil {
		return nil, nil, err
	}
	defer m.Close()
	return m, must(io.ReadAll(m)), nil
}

func made(t *testing.T, data []byte, size Size) (*Made, []byte) {
	t.Helper()
	m, out, err := try(t, data, size)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(out, []byte(place)) != (size == Original) {
		t.Errorf("%s: the place is inside: %v", size, size != Original)
	}
	return m, out
}

// scene is noise with a red corner at the top left.
func scene(w, h int) *image.RGBA {
	img := image.NewRGBA(image.Rect(0, 0, w, h))
	for y := range h {
		for x := range w {
			c := color.RGBA{0, uint8(rand.N(256)), 200, 255}
			if x < w/4 && y < h/4 {
				c = color.RGBA{255, 0, 0, 255}
			}
			img.SetRGBA(x, y, c)
		}
	}
	return img
}

// photographed has the place in Exif, XMP, a comment and behind its end.
func photographed(w, h, up int) []byte {
	segment := func(marker byte, body string) []byte {
		return append(be.AppendUint16([]byte{0xff, marker}, uint16(len(body)+2)), body...)
	}
	plain := encode(scene(w, h), 90)
	return slices.Concat(plain[:2], segment(app1, "Exif\x00\x00"+string(upright(up))+place), segment(app1, "http://ns.adobe.com/xap/1.0/\x00"+place),
		segment(comment, place), plain[2:], []byte(place))
}

func drawn(w, h int) []byte {
	var b bytes.Buffer
	if err := png.Encode(&b, scene(w, h)); err != nil {
		panic(err)
	}
	chunk := func(s string) []byte {
		return be.AppendUint32(append(be.AppendUint32(nil, uint32(len(s)-4)), s...), crc32.ChecksumIEEE([]byte(s)))
	}
	return slices.Concat(b.Bytes()[:33], chunk("tEXtGPS\x00"+place), chunk("eXIf"+string(upright(6))+place), b.Bytes()[33:])
}

func decoded(data []byte) image.Image {
	img, _, err := image.Decode(bytes.NewReader(data))
	return must(img, err)
}

func TestAPhotoGoesInEachSizeWithoutItsPlace(t *testing.T) {
	for kind, data := range map[string][]byte{"jpeg": photographed(1400, 700, 6), "png": drawn(1400, 700)} {
		for size, want := range map[Size]image.Point{Small: {320, 640}, Medium: {640, 1280}, Full: {1400, 700}, Original: {1400, 700}} {
			m, out := made(t, data, size)
			if got := decoded(out).Bounds().Max; got != want || !IsPreview(m.Preview) || decoded(m.Preview).Bounds().Max != image.Pt(80, 160) {
				t.Errorf("%s, %s: %v with a preview of %d bytes", kind, size, got, len(m.Preview))
			}
			if s, _ := readStill(out); size == Full && (s.up != 6 || m.MediaType != "image/"+kind || decoded(out).At(900, 600) != decoded(data).At(900, 600)) {
				t.Errorf("%s in full has other pixels, or side %d up", m.MediaType, s.up)
			}
		}
	}
}

func TestEveryOrientationComesOutUpright(t *testing.T) {
	// Where the first stored pixel is shown, as Exif has it, and whether the sides swap.
	for up, want := range map[int][3]int{1: {0, 0, 0}, 2: {1, 0, 0}, 3: {1, 1, 0}, 4: {0, 1, 0}, 5: {0, 0, 1}, 6: {1, 0, 1}, 7: {1, 1, 1}, 8: {0, 1, 1}} {
		img := turned(scene(8, 4), up)
		if end := img.Rect.Max; img.RGBAAt(want[0]*(end.X-1), want[1]*(end.Y-1)).R != 255 || (end.X == 4) != (want[2] == 1) {
			t.Errorf("orientation %d", up)
		}
	}
}

func TestWhatCannotBeCleanedGoesOnlyAsTheOriginal(t *testing.T) {
	jpeg := photographed(16, 16, 1)
	for _, data := range [][]byte{jpeg[:len(jpeg)/2], []byte("RIFF....WEBP" + place), slices.Concat(box("ftyp", "heic"), box("meta", place), box("mdat", place))} {
		if _, _, err := try(t, data, Full); !errors.Is(err, errUnknown) {
			t.Errorf("%.12q: %v", data, err)
		}
		if m, out := made(t, data, Original); !bytes.Equal(out, data) || len(m.Notes) != 2 {
			t.Errorf("the original has changed, or says %q", m.Notes)
		}
	}
}

func TestABombIsNotDecoded(t *testing.T) {
	bomb := drawn(4, 4)
	be.PutUint64(bomb[16:], 60_000<<32|60_000)
	be.PutUint32(bomb[29:], crc32.ChecksumIEEE(bomb[12:29]))
	if _, _, err := try(t, bomb, Small); err == nil || !strings.Contains(err.Error(), "51 million pixels") {
		t.Error(err)
	}
}

func box(name string, inside ...any) []byte {
	var body []byte
	for _, part := range inside {
		if s, is := part.(string); is {
			part = []byte(s)
		}
		body = must(binary.Append(body, be, part))
	}
	return slices.Concat(be.AppendUint32(nil, uint32(8+len(body))), []byte(name), body)
}

// filmed has the place wherever cameras put it, and the frames "FRAME1" and "FRAME-2".
func filmed() []byte {
	trak := func(handler string, starts, sizes []uint32) []byte {
		return box("trak", box("udta", place), box("mdia", box("hdlr", [2]uint32{}, handler), box("minf", box("stbl",
			box("stsc", []uint32{0, 1, 1, 1, 1}), box("stsz", []uint32{0, 0, uint32(len(sizes))}, sizes), box("stco", []uint32{0, uint32(len(starts))}, starts)))))
	}
	const first, n = 12 + 8, uint32(len(place))
	return slices.Concat(box("ftyp", "isom"), box("mdat", "FRAME1", place, "FRAME-2", place), box("uuid", place),
		box("moov", box("mvhd", uint32(0), "WHENWHEN", [4]uint32{}), box("udta", box("\xa9xyz", place)), box("meta", place),
			trak("vide", []uint32{first, first + 6 + n}, []uint32{6, 7}), trak("meta", []uint32{first + 6}, []uint32{n})), []byte(place))
}

func TestWithoutFfmpegAVideoLosesItsPlaceAndTheSenderIsTold(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	data := filmed()
	m, out := made(t, data, Full)
	if bytes.Index(out, []byte("FRAME1")) != 20 || bytes.Index(out, []byte("FRAME-2")) != bytes.Index(data, []byte("FRAME-2")) || bytes.Contains(out, []byte("WHEN")) {
		t.Errorf("it is %q", out)
	}
	if m.Preview != nil || m.MediaType != "video/mp4" || !strings.Contains(m.Notes[0], "no ffmpeg") {
		t.Errorf("%s: %q", m.MediaType, m.Notes)
	}
	if _, _, err := try(t, data, Small); err == nil || !strings.Contains(err.Error(), "has none") {
		t.Errorf("smaller: %v", err)
	}
}

func TestVideosOfFfmpegPlayAsBefore(t *testing.T) {
	tier.Needs(t, "ffmpeg")
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Fatal("this test needs ffmpeg: apt-get install ffmpeg")
	}
	dir := t.TempDir()
	run := func(args string) string {
		cmd := exec.CommandContext(t.Context(), "ffmpeg", strings.Fields("-v error -y "+args)...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", args, err, out)
		}
		return string(out)
	}
	write := func(name string, data []byte) { must(0, os.WriteFile(filepath.Join(dir, name), data, 0o600)) }
	write("track.srt", []byte("1\n00:00:00,000 --> 00:00:01,000\n"+place+"\n"))
	for name, how := range map[string]string{
		"drone.mp4": "-i track.srt -c:s mov_text -c:a aac", "phone.mov": "-c:a pcm_s16le -movflags +faststart+use_metadata_tags",
		"stream.mp4": "-c:a aac -movflags frag_keyframe+empty_moov",
	} {
		run("-f lavfi -i testsrc2=s=800x400:d=1:r=10 -f lavfi -i sine=d=1 " + how + " -c:v libx264 -preset ultrafast -crf 1 -bsf:v filter_units=remove_types=6 -metadata location=" + place + " -metadata comment=" + place + " " + name)
		data := must(os.ReadFile(filepath.Join(dir, name)))
		made(t, data, Original)
		m, out := made(t, data, Full)
		write("clean", out)
		if packets := " -map 0:v -map 0:a -c copy -f framecrc -"; run("-i clean"+packets) != run("-i "+name+packets) || strings.Contains(run("-i clean -f ffmetadata -"), "48.1") {
			t.Errorf("%s has other packets, or a place", name)
		}
		if !IsPreview(m.Preview) || decoded(m.Preview).Bounds().Dx() != previewSide {
			t.Errorf("%s: a preview of %d bytes; %q", name, len(m.Preview), m.Notes)
		}
		if name == "phone.mov" {
			m, out := made(t, data, Small)
			write("small", out)
			if frames := run("-i small -an -f framecrc -"); len(out) > len(data)/2 || m.Name != "taken.mp4" || !strings.Contains(frames, "640x320") || strings.Count(frames, "\n0,") != 10 {
				t.Errorf("%s has %d bytes of %d:\n%s", m.Name, len(out), len(data), frames)
			}
		}
	}
}

func FuzzStill(f *testing.F) {
	f.Add(photographed(8, 8, 6))
	f.Add(drawn(4, 4))
	f.Add(tiled())
	f.Add(animated())
	f.Fuzz(func(t *testing.T, data []byte) {
		if s, ok := readStill(data); ok {
			if again, ok := readStill(s.clean); !ok || !bytes.Equal(again.clean, s.clean) {
				t.Fatal("what is clean changes when it is cleaned")
			}
		}
	})
}

func FuzzMovie(f *testing.F) {
	f.Add(filmed())
	f.Fuzz(func(t *testing.T, data []byte) {
		if clean, _, err := cleanMovie(bytes.NewReader(data), int64(len(data)), new(budget(minBudget))); err == nil {
			if out, err := io.ReadAll(clean); err != nil || len(out) > len(data) {
				t.Fatalf("%d bytes of %d: %v", len(out), len(data), err)
			}
		}
	})
}
