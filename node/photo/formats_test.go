package photo

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/tier"
)

// tool runs a program that .ci/setup installs.
func tool(t *testing.T, line string) string {
	t.Helper()
	args := strings.Fields(line)
	out, err := exec.CommandContext(t.Context(), args[0], args[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

func save(name string, data []byte) { must(0, os.WriteFile(name, data, 0o600)) }

func TestExiftoolFindsNoLocationInHEICAVIFAndWebP(t *testing.T) {
	tier.Needs(t, "exiftool")
	t.Chdir(t.TempDir())
	save("in.jpg", encode(scene(192, 96), 90))
	tool(t, "heif-enc -p preset=ultrafast -o a.heic in.jpg")
	tool(t, "ffmpeg -v error -i in.jpg a.webp -cpu-used 8 a.avif")
	tool(t, "exiftool -GPSLatitude=48.137 -GPSLatitudeRef=N -XMP:GPSLongitude=11.575 -Model="+place+" a.heic a.avif a.webp")
	for kind, decoder := range map[string]string{"heic": "heif-convert", "avif": "heif-convert", "webp": "ffmpeg -y -i"} {
		m, out := made(t, must(os.ReadFile("a."+kind)), Full)
		save("b."+kind, out)
		tool(t, decoder+" a."+kind+" a.y4m")
		tool(t, decoder+" b."+kind+" b.y4m")
		if m.MediaType != "image/"+kind || !bytes.Equal(must(os.ReadFile("a.y4m")), must(os.ReadFile("b.y4m"))) {
			t.Errorf("%s has other pixels, or the type %s", kind, m.MediaType)
		}
		if kind != "heic" && !IsPreview(m.Preview) { // HEIC takes ffmpeg 7
			t.Errorf("%s: %q", kind, m.Notes)
		}
	}
	const read = "exiftool -q -a -s -ee -GPSLatitude -GPSLongitude -Model -Warning "
	if before, after := tool(t, read+"a.heic a.avif a.webp"), tool(t, read+"b.heic b.avif b.webp"); strings.Count(before, "GPSLongitude") < 3 || after != "" {
		t.Errorf("before:\n%safter:\n%s", before, after)
	}
	made(t, must(os.ReadFile("a.webp")), Small)
}

// tiled is a HEIC with the place in Exif, an item's name, a property, unused data and a film.
func tiled() []byte {
	item := func(id uint16, kind string) []byte { return box("infe", []uint16{0x200, 0, id, 0}, kind, place) }
	const n = uint32(len(place))
	return slices.Concat(box("ftyp", "heic"), box("mdat", place, "TILE", place), box("uuid", place), box("meta", uint32(0),
		box("pitm", []uint16{0, 0, 1}), box("iinf", []uint16{0, 0, 3}, item(1, "grid"), item(2, "hvc1"), item(3, "Exif")),
		box("iprp", box("ipco", box("irot", "\x01"), box("udes", place))), box("idat", "GRID", place), box("xml ", place),
		box("iloc", []uint16{0x100, 0, 0x4400, 3}, []uint16{1, 1, 0, 1}, []uint32{0, 4}, []uint16{2, 0, 0, 1}, []uint32{20 + n, 4}, []uint16{3, 0, 0, 1}, []uint32{20, n}),
	), box("mpvd", filmed()))
}

// animated is a WebP with the place in Exif, XMP, a frame and behind its end.
func animated() []byte {
	chunk := func(name, body string) string { return string(le.AppendUint32([]byte(name), uint32(len(body)))) + body }
	return []byte(chunk("RIFF", "WEBP"+chunk("VP8X", "\x0e.........")+chunk("ANMF", strings.Repeat(".", 16)+chunk("VP8L", "TILE")+chunk("note", place))+
		chunk("EXIF", string(upright(6))+place)+chunk("XMP ", place)) + place)
}

func TestOnlyThePictureStaysInAContainer(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for data, stay := range map[string][]string{string(tiled()): {"TILE", "GRID", "irot\x01"}, string(animated()): {"TILE", string(upright(6))}} {
		_, out := made(t, []byte(data), Full)
		for _, part := range stay {
			if !strings.Contains(string(out), part) {
				t.Errorf("%q lacks %q", out, part)
			}
		}
		for n := range len(data) {
			if s, ok := readStill([]byte(data[:n])); ok && !bytes.Equal(s.clean, out) {
				t.Errorf("cut at %d it becomes %q", n, s.clean)
			}
		}
	}
}

func TestALocationInsideFramesIsNotSent(t *testing.T) {
	tier.Needs(t, "ffmpeg")
	t.Chdir(t.TempDir())
	save("frame.jpg", photographed(16, 16, 1))
	tool(t, "ffmpeg -v error -i frame.jpg -c copy a.mov -c copy a.mp4")
	for _, name := range []string{"a.mov", "a.mp4"} {
		if _, _, err := try(t, must(os.ReadFile(name)), Full); !errors.Is(err, errPhotoFrames) {
			t.Errorf("%s in full: %v", name, err)
		}
	}
	made(t, must(os.ReadFile("a.mov")), Small)
}

func TestTheWebAppCleansHEIFAsTheNodeDoes(t *testing.T) {
	files := [][]byte{tiled(), slices.Concat(tiled(), box("moov"))}
	for n := range tiled() {
		files = append(files, tiled()[:n])
	}
	must(os.ReadDir("../web/static/photo")) // so that the test cache notices a change of these modules
	cmd := exec.CommandContext(t.Context(), "node", "--input-type=module", "-e", `
		import { readFileSync } from 'node:fs';
		import { strippedHEIF } from '../web/static/photo/heif.mjs';
		console.log(JSON.stringify(JSON.parse(readFileSync(0)).map((f) => Buffer.concat(strippedHEIF(Buffer.from(f, 'base64')) ?? []).toString('base64'))));`)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(must(json.Marshal(files))), t.Output()
	var got [][]byte
	must(0, json.Unmarshal(must(cmd.Output()), &got))
	for i, data := range files {
		if want, _ := readStill(data); !bytes.Equal(got[i], want.clean) {
			t.Errorf("%q becomes %q, not %q", data, got[i], want.clean)
		}
	}
}
