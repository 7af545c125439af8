package journal

import (
	"bytes"
	"slices"
	"testing"

	"outrider/store/internal/segment"
)

func FuzzRecord(f *testing.F) {
	r := record{payloads: []segment.Run{{Place: segment.Place{Segment: 1}, Frames: []byte("frames")}}}
	r.put(&change{key: []byte("set"), value: []byte("value")})
	r.put(&change{key: []byte("deleted"), deleted: true})
	f.Add(r.encode())
	f.Fuzz(func(t *testing.T, entries []byte) {
		r, _ := parseRecord(entries)
		again, ok := parseRecord(r.encode())
		if got, want := again.encode(), r.encode(); !ok || !bytes.Equal(got, want) {
			t.Fatalf("record after a round trip = %x, want %x", got, want)
		}
	})
}

// Whatever overwrites a part of the journal, only records that were written are read.
func FuzzBlocks(f *testing.F) {
	f.Add(uint16(8), []byte{0xff, 0xff, 0xff, 0xff})
	f.Add(uint16(blockSize), make([]byte, 512))
	f.Fuzz(func(t *testing.T, at uint16, damage []byte) {
		long, short := bytes.Repeat([]byte("long"), 1500), []byte("short")
		raw := slices.Concat(encodeBlocks(2, long), encodeBlocks(2, short))
		copy(raw[int(at)%len(raw):], damage)
		_, bodies, _ := parseBlocks(raw, 2)
		for _, got := range bodies {
			if !bytes.Equal(got, long) && !bytes.Equal(got, short) {
				t.Fatalf("got record %q, want one that was written", got)
			}
		}
	})
}

func TestEveryTearOfARecordLeavesTheEarlierOnes(t *testing.T) {
	first, second := []byte("first"), bytes.Repeat([]byte{2}, pageBlocks*blockData)
	old := encodeBlocks(1, bytes.Repeat([]byte{1}, pageBlocks*blockData))
	for written := range 1 << pageBlocks {
		raw := slices.Concat(encodeBlocks(2, first), old, old)
		for i, part := range slices.Collect(slices.Chunk(encodeBlocks(2, second), blockSize)) {
			if written>>i&1 == 1 {
				copy(raw[pageSize+i*blockSize:], part)
			}
		}
		want := [][]byte{first}
		if written == 0xff {
			want = append(want, second)
		}
		if _, got, damage := parseBlocks(raw, 2); damage || !slices.EqualFunc(got, want, bytes.Equal) {
			t.Errorf("sectors %08b: got %d records and damage %v, want %d and none", written, len(got), damage, len(want))
		}
	}
}

func TestZeroedLastRecordIsDamage(t *testing.T) {
	if _, _, damaged := parseBlocks(append(encodeBlocks(1, []byte("first")), make([]byte, pageSize)...), 1); !damaged {
		t.Error("damaged = false, want true")
	}
}
