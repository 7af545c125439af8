package users

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"hash"
	"slices"
	"testing"

	"outrider/node/chat/delivery"
	"outrider/node/chat/internal/chat"
)

func TestFileSumTellsFilesApart(t *testing.T) {
	sum := func(b []byte, step int) []byte {
		s := newFileSum()
		for piece := range slices.Chunk(b, step) {
			s.Write(piece)
		}
		return s.Sum(nil)
	}
	file := make([]byte, sha256Prefix+5000)
	if first := sha256.Sum256(file[:sha256Prefix]); !bytes.Equal(sum(file[:sha256Prefix], 777), first[:]) {
		t.Error("a small file is not summed up as the first version did")
	}
	want := sum(file, len(file))
	if !bytes.Equal(sum(file, 777), want) {
		t.Error("the sum depends on how the file is read")
	}
	if bytes.Equal(sum(file[1:], 777), want) {
		t.Error("a shorter file has the same sum")
	}
	for _, at := range []int{0, sha256Prefix - 1, sha256Prefix, len(file) - 1} {
		file[at]++
		if bytes.Equal(sum(file, 777), want) {
			t.Errorf("byte %d does not count", at)
		}
		file[at]--
	}
}

func TestALargeFileIsRepeatedWhicheverVersionSentIt(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		s, file := p.da.session(), make([]byte, sha256Prefix+5000)
		for once, sum := range map[string]hash.Hash{"now": newFileSum(), "first version": sha256.New()} {
			d := chat.FileDraft{To: with(p.bob.id), Name: once, Once: once}
			a := delivery.Address{To: d.To}
			sum.Write(file)
			first, err := s.postFile(t.Context(), d, a, bytes.NewReader(file), func() (delivery.Act, error) { return delivery.FileAct(d, a, sum) })
			if err != nil {
				t.Fatal(err)
			}
			if again, err := s.SendFile(t.Context(), d, bytes.NewReader(file)); err != nil || again.ID != first.ID {
				t.Errorf("%s: the same file again: %v", once, err)
			}
			file[len(file)-1]++
			if _, err := s.SendFile(t.Context(), d, bytes.NewReader(file)); !errors.Is(err, chat.ErrRepeat) {
				t.Errorf("%s: a file with another end: %v", once, err)
			}
		}
	})
}
