package content

import (
	"encoding/hex"
	"errors"
	"reflect"
	"testing"

	"outrider/mesh/envelope/internal/format"
)

var sampleTally = Tally{Removal: [8]byte{9, 9, 9, 9, 9, 9, 9, 9}, Ticks: []Tick{
	{TypeReceipt, format.ChainRanges{Epoch: format.EpochID{1}, Slot: 0, Ranges: []format.Range{{From: 0, To: 2}, {From: 5, To: 5}}}},
	{TypeReceipt, format.ChainRanges{Epoch: format.EpochID{1}, Slot: 300, Ranges: []format.Range{{From: 1 << 31, To: 1 << 31}}}},
	{TypeRead, format.ChainRanges{Epoch: format.EpochID{1}, Slot: 7, Ranges: []format.Range{{From: 3, To: 4}}}},
}}

// The example of LARGE.md.
const sampleTallyHex = "a20182" + "8304480100000000000000" + "4e" + "000002" + "000200" + "ac02" + "8080808008" + "00" +
	"8306480100000000000000" + "43" + "070301" + "02480909090909090909"

func TestTally(t *testing.T) {
	body, err := sampleTally.Encode()
	if err != nil || hex.EncodeToString(body) != sampleTallyHex {
		t.Fatalf("%x, %v", body, err)
	}
	if got, err := ParseTally(body); err != nil || !reflect.DeepEqual(got, sampleTally) {
		t.Fatalf("%v, %v", got, err)
	}
	const list = "8304480100000000000000"
	for name, bad := range map[string]string{
		"a range cut short": "a10181" + list + "420000",
		"no range":          "a10181" + list + "40",
		"slot 1,024":        "a10181" + list + "4480080000",
		"beyond 32 bits":    "a10181" + list + "4700ffffffff0f01",
		"a list twice":      "a10182" + list + "43000000" + list + "43010000",
		"a short epoch":     "a1018183044101" + "43000000",
		"a short removal":   "a1024109",
	} {
		raw, _ := hex.DecodeString(bad)
		if _, err := ParseTally(raw); !errors.Is(err, format.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func FuzzTally(f *testing.F) {
	body, _ := sampleTally.Encode()
	f.Add(body)
	f.Fuzz(func(t *testing.T, body []byte) {
		tally, err := ParseTally(body)
		if err != nil {
			return
		}
		again, err := tally.Encode()
		if got, bad := ParseTally(again); err != nil || bad != nil || !reflect.DeepEqual(got, tally) {
			t.Fatal(err, bad)
		}
	})
}
