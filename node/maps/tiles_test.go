package maps

import (
	"bytes"
	"encoding/binary"
	"errors"
	"image/color"
	"image/png"
	"io"
	"slices"
	"testing"

	"outrider/node/maps/mapstest"
)

func tileOf(file []byte, z, x, y int) ([]byte, error) {
	r, _, err := readTile(io.NewSectionReader(bytes.NewReader(file), 0, int64(len(file))), z, x, y)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(r)
}

// withLeaf is an uncompressed map whose root points to one leaf directory from tile 1 on.
func withLeaf(leaf ...byte) []byte {
	parts := [][]byte{{1, 1, 0, byte(len(leaf)), 1}, nil, leaf, []byte("sealand")}
	head, at := []byte("PMTiles\x03"), headerSize
	for _, p := range parts {
		head, at = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(head, uint64(at)), uint64(len(p))), at+len(p)
	}
	head = append(head, make([]byte, headerSize-len(head))...)
	head[97], head[98], head[99] = packedNone, packedNone, 2
	return append(head, slices.Concat(parts...)...)
}

// coast has a run of tiles 1 and 2, and tile 4 directly behind them.
var coast = withLeaf(2, 1, 3, 2, 1, 3, 4, 1, 0)

func TestTiles(t *testing.T) {
	if id := tileID(12, 3423, 1763); id != 19078479 {
		t.Errorf("tile id %d", id)
	}
	for at, want := range map[[3]int]string{
		{1, 0, 0}: "sea", {1, 0, 1}: "sea", {1, 1, 0}: "land", {1, 1, 1}: "", {0, 0, 0}: "", {2, 0, 0}: "", {1, 2, 0}: "", {1, -1, 0}: "", {-1, 0, 0}: "", {99, 0, 0}: "",
	} {
		if got, err := tileOf(coast, at[0], at[1], at[2]); string(got) != want || errors.Is(err, ErrNoTile) != (want == "") {
			t.Errorf("%v: %q, %v", at, got, err)
		}
	}
	for name, file := range map[string][]byte{"a loop": withLeaf(1, 1, 0, 5, 1), "a short leaf": withLeaf(9, 1), "a short file": coast[:len(coast)-1]} {
		if _, err := tileOf(file, 1, 1, 0); !errors.Is(err, ErrNotMap) {
			t.Errorf("%s: %v", name, err)
		}
	}
	image, err := tileOf(mapstest.Raster(color.White), 14, 8692, 5695)
	if _, bad := png.Decode(bytes.NewReader(image)); err != nil || bad != nil {
		t.Errorf("the middle of the valley: %v, %v", err, bad)
	}
	if _, err := tileOf(mapstest.Vector(), 0, 0, 0); !errors.Is(err, ErrNoTile) {
		t.Errorf("a vector map: %v", err)
	}
}

func FuzzTile(f *testing.F) {
	f.Add(coast, 1, 1, 0)
	f.Fuzz(func(t *testing.T, file []byte, z, x, y int) {
		if tile, err := tileOf(file, z, x, y); err == nil && file[98] != packedGzip && !bytes.Contains(file, tile) {
			t.Error("a tile that is not in the file")
		}
	})
}
