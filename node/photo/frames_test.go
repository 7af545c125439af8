package photo

import (
	"bytes"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/tier"
)

func withCleanFrames(t *testing.T, data []byte) ([]byte, error) {
	clean, ix, err := cleanMovie(bytes.NewReader(data), int64(len(data)), new(budget(minBudget)))
	if err == nil {
		clean, err = ix.cleanFrames(t.Context(), clean)
	}
	if err != nil {
		return nil, err
	}
	return io.ReadAll(clean)
}

func TestALocationInSEIIsRemovedAndThePicturesStay(t *testing.T) {
	tier.Needs(t, "ffmpeg")
	t.Chdir(t.TempDir())
	const h264 = " -c:v libx264 -g 2 -bsf:v h264_metadata=sei_user_data=086f3693b7b34f2c965321492feee5b8+" + place
	const h265 = " -c:v libx265 -x265-params log-level=none:pools=none" // it writes its address as user data
	tool(t, "ffmpeg -v error -f lavfi -i testsrc2=s=64x64:d=0.5:r=10 -f lavfi -i sine=d=0.5"+h264+" a.mp4"+h264+" -movflags frag_keyframe+empty_moov b.mp4"+
		h264+" -map 1 -map 0 -movflags frag_keyframe+empty_moov+omit_tfhd_offset c.mp4"+h265+" d.mp4"+h265+":repeat-headers=1 -movflags dash e.mp4 -c:v mpeg4 other.mp4")
	tells := func(b []byte) bool { return bytes.Contains(b, []byte(place)) || bytes.Contains(b, []byte("x265.org")) }
	var inputs string
	for _, name := range []string{"a.mp4", "b.mp4", "c.mp4", "d.mp4", "e.mp4"} {
		data := must(os.ReadFile(name))
		out, err := withCleanFrames(t, data)
		if err != nil || !tells(data) || tells(out) {
			t.Fatalf("%s: user data before: %v, after: %v; %v", name, tells(data), tells(out), err)
		}
		save("clean-"+name, out)
		inputs += " -err_detect explode -i clean-" + name
	}
	decode := "ffmpeg -v error -xerror" + inputs + " -map 0:v -map 1:v -map 2:v -map 3:v -map 4:v -f streamhash clean-sums"
	tool(t, decode)
	tool(t, strings.ReplaceAll(decode, "clean-", ""))
	if !bytes.Equal(must(os.ReadFile("clean-sums")), must(os.ReadFile("sums"))) {
		t.Error("the pictures have changed")
	}
	t.Setenv("PATH", "")
	data := must(os.ReadFile("a.mp4"))
	made(t, data, Full)
	if _, _, err := try(t, must(os.ReadFile("other.mp4")), Full); !errors.Is(err, errFrames) {
		t.Errorf("with another codec: %v", err)
	}
	data[bytes.Index(data, []byte("\x06\x05"))-4] = 0x7f // the length of the first SEI
	if _, _, err := try(t, data, Full); !errors.Is(err, errFrames) {
		t.Errorf("with a damaged frame: %v", err)
	}
}

func TestSEIOfAnyLengthKeepsWhatDisplaysNeed(t *testing.T) {
	light := []byte{144, 4, 0, 0, 0, 0}
	for n := 16; n < 600; n++ {
		user := slices.Concat([]byte{5}, bytes.Repeat([]byte{0xff}, n/255), []byte{byte(n % 255)}, bytes.Repeat([]byte("N"), n))
		unit := escaped(slices.Concat([]byte{6}, user, light, []byte{stopBit}))
		nalFormat{4, 1}.clean(unit)
		rest, ok := bytes.CutPrefix(bytes.ReplaceAll(unit[1:], []byte{0, 0, 3}, []byte{0, 0}), light)
		for rest[0] == fillerSEI {
			size, after := seiNumber(rest[1:])
			rest = after[size:]
		}
		if !ok || len(rest) != 1 || bytes.Contains(unit, []byte("NN")) {
			t.Fatalf("%d bytes of user data leave %x", n, unit)
		}
	}
}

func FuzzFrames(f *testing.F) {
	for _, config := range [][]byte{box("avcC", [5]byte{}), box("hvcC", [22]byte{}, "\x01\x27\x00\x01\x00\x06\x4e\x01\x05\x01N\x80")} {
		tables := box("stbl", box("stsd", [2]uint32{}, box("avc1", [visualEntry]byte{}, config)), box("stsc", [2]uint32{}), box("stsz", [3]uint32{}))
		f.Add(slices.Concat(box("mdat", "\x08\x06\x05\x01N\x06\x01\x00\x80"),
			box("moov", box("mvex", box("trex", [6]uint32{})), box("trak", box("tkhd", [6]uint32{}), box("mdia", box("hdlr", [2]uint32{}, "vide"), box("minf", tables)))),
			box("moof", box("traf", box("tfhd", []uint32{1, 0, 0, 8}), box("trun", []uint32{0x200, 1, 9})))))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		out, err := withCleanFrames(t, data)
		if _, refused := errors.AsType[Refusal](err); err != nil && !refused || len(out) > len(data) {
			t.Fatalf("%d bytes of %d: %v", len(out), len(data), err)
		}
	})
}
