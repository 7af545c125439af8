package users

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"testing"
)

func TestFileSumTellsFilesApart(t *testing.T) {
	sum := func(b []byte, step int) []byte {
		s := newFileSum()
		for piece := range slices.Chunk(b, step) {
			s.Write(piece)
		}
		return s.Sum(nil)
	}
	file := make([]byte, summedWhole+5000)
	if first := sha256.Sum256(file[:summedWhole]); !bytes.Equal(sum(file[:summedWhole], 777), first[:]) {
		t.Error("a small file is not summed up as the first version did")
	}
	want := sum(file, len(file))
	if !bytes.Equal(sum(file, 777), want) {
		t.Error("the sum depends on how the file is read")
	}
	if bytes.Equal(sum(file[1:], 777), want) {
		t.Error("a shorter file has the same sum")
	}
	for _, at := range []int{0, summedWhole - 1, summedWhole, len(file) - 1} {
		file[at]++
		if bytes.Equal(sum(file, 777), want) {
			t.Errorf("byte %d does not count", at)
		}
		file[at]--
	}
}
