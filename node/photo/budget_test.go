package photo

import (
	"bytes"
	"errors"
	"hash/crc32"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
)

// blank is a JPEG of one colour. Its Huffman tables have a single code, so its scan is all zeros.
func blank(frame byte, side uint16, components string) []byte {
	segment := func(marker byte, body ...byte) []byte {
		return append([]byte{0xff, marker, 0, byte(len(body) + 2)}, body...)
	}
	n, hi, lo := byte(len(components)/3), byte(side>>8), byte(side)
	header := []byte{n}
	for c := range slices.Chunk([]byte(components), 3) {
		header = append(header, c[0], 0)
	}
	return slices.Concat(jpegBegins[:2], segment(frame, append([]byte{8, hi, lo, hi, lo, n}, components...)...),
		segment(0xc4, []byte{1: 1, 18: 0x10, 19: 1, 35: 0}...), segment(scan, append(header, 0, 0, 0)...),
		make([]byte, int(side)*int(side)/60), []byte{0xff, endOfImage})
}

const subsampled, fullColour, rgb = "1\x22\x002\x11\x003\x11\x00", "1\x11\x002\x11\x003\x11\x00", "R\x11\x00G\x11\x00B\x11\x00"

func allocated(work func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

func TestTheDecoderTakesNoMoreThanEstimated(t *testing.T) {
	for _, frame := range []byte{baselineFrame, progressiveFrame} {
		for _, components := range []string{subsampled, fullColour, rgb, "1\x22\x00"} {
			s, _ := readStill(blank(frame, 800, components))
			if got, want := allocated(func() { must(s.decode(minBudget, "")) }), s.jpegBytes(800*800); got > want+256<<10 || got < want/2 {
				t.Errorf("%x, %q: %d bytes, estimated %d", frame, components, got, want)
			}
		}
	}
}

func TestSmallFilesCannotTakeMuchMemory(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(128 << 20)) // a node's default
	png := func(w, h uint64, depth, interlaced byte) []byte {
		b := drawn(4, 4)
		be.PutUint64(b[16:], w<<32|h)
		b[24], b[28] = depth, interlaced
		be.PutUint32(b[29:], crc32.ChecksumIEEE(b[12:29]))
		return b
	}
	for name, data := range map[string][]byte{
		"progressive": blank(progressiveFrame, 5000, subsampled), "RGB": blank(baselineFrame, 5000, rgb),
		"deep": png(5000, 5000, 16, 0), "interlaced": png(5000, 5000, 8, 1), "wide": png(20_000_000, 1, 8, 0),
	} {
		if n := allocated(func() {
			if _, _, err := try(t, data, Small); err == nil || !strings.Contains(err.Error(), "MiB of memory") {
				t.Errorf("%s: %v", name, err)
			}
			made(t, data, Full)
		}); n > 16<<20 {
			t.Errorf("%s took %d bytes", name, n)
		}
	}
	chunks := box("stco", []uint32{0, 1 << 19}, bytes.Repeat([]byte{1}, 4<<19))
	if _, _, err := try(t, box("moov", box("trak", box("mdia", box("minf", box("stbl", chunks))))), Full); !errors.Is(err, errLargeIndex) {
		t.Errorf("a video of many chunks: %v", err)
	}
	f := must(Memory())
	defer f.Close()
	if left := budgetFor(f, 128<<20); left != 32<<20 {
		t.Errorf("an upload of 128 MiB leaves %d bytes", left)
	}
}
