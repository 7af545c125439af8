package content

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"outrider/mesh/envelope/internal/format"
)

func tickOf(kind format.Type, slot uint16, from, to uint32) Tick {
	return Tick{kind, format.ChainRanges{Epoch: format.EpochID{1}, Slot: slot, Ranges: []format.Range{{From: from, To: to}}}}
}

// The example of LARGE.md.
const sampleTalliesHex = "a20182" + "85000300480100000000000000" + "43070300" + "85020100480100000000000000" + "43070400" + "02818201480909090909090909"

// joinAndSplit returns the body, if it gives each signer's tally back.
func joinAndSplit(t *testing.T, tallies []Tally) []byte {
	t.Helper()
	body, err := JoinTallies(tallies)
	said, bad := SplitTallies(body, len(tallies))
	if err != nil || bad != nil {
		t.Fatal(err, bad)
	}
	for i, tally := range tallies {
		if want, err := tally.Signed(); err != nil || !bytes.Equal(said[i], want) {
			t.Fatalf("signer %d says %x, want %x: %v", i, said[i], want, err)
		}
	}
	return body
}

func TestTalliesOfANode(t *testing.T) {
	body := joinAndSplit(t, []Tally{
		{Removal: sampleTally.Removal, Ticks: []Tick{tickOf(TypeRead, 7, 3, 4)}},
		{Ticks: []Tick{tickOf(TypeReceipt, 7, 4, 4), tickOf(TypeRead, 7, 3, 3)}},
	})
	if got := hex.EncodeToString(body); got != sampleTalliesHex {
		t.Errorf("%s", got)
	}
	const epoch = "480100000000000000"
	for name, bad := range map[string]string{
		"a third signer":       "a10181" + "85040000" + epoch + "43070300",
		"an index twice":       "a10182" + "85010000" + epoch + "43070301" + "85030000" + epoch + "43070400",
		"no range":             "a10181" + "85010000" + epoch + "40",
		"a short removal":      "a10281" + "82014109",
		"two removals of one":  "a10282" + "8201" + epoch + "8203" + epoch,
		"a removal of a third": "a10281" + "8204" + epoch,
	} {
		raw, _ := hex.DecodeString(bad)
		if _, err := SplitTallies(raw, 2); !errors.Is(err, format.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Ten people have 500 texts that any of 500 wrote, in five epochs.
func TestTalliesNameAMessageOnce(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var texts []Tick
	written := map[[2]int]uint32{}
	for i := range 500 {
		by := [2]int{i / 100, r.IntN(500)}
		m := tickOf(TypeRead, uint16(by[1]), written[by], written[by])
		m.Epoch[0] = byte(by[0])
		texts = append(texts, m)
		written[by]++
	}
	size := func(unread func(person, text int) bool) (joint, apart int) {
		tallies := make([]Tally, 10)
		for person := range tallies {
			ticks := slices.Clone(texts)
			for i := range ticks {
				if unread(person, i) {
					ticks[i].Kind = TypeReceipt
				}
			}
			tallies[person].Ticks = ticks
			own, _ := tallies[person].Signed()
			apart += len(own)
		}
		return len(joinAndSplit(t, tallies)), apart
	}
	if joint, _ := size(func(person, text int) bool { return text > 47*person }); joint > 4*len(texts) {
		t.Errorf("each has read up to another text: %d B", joint)
	}
	if joint, apart := size(func(int, int) bool { return r.IntN(2) == 0 }); joint > apart*21/20 {
		t.Errorf("each has read other texts: %d B, one by one %d B", joint, apart)
	}
}

func FuzzTallies(f *testing.F) {
	body, _ := hex.DecodeString(sampleTalliesHex)
	f.Add(body, uint8(2))
	f.Fuzz(func(t *testing.T, body []byte, signers uint8) {
		said, _ := SplitTallies(body, int(signers))
		for _, body := range said {
			tally, err := ParseTally(body)
			if again, bad := tally.Signed(); err != nil || bad != nil || !bytes.Equal(again, body) {
				t.Fatal(err, bad)
			}
		}
	})
}
