package bundle

import (
	"encoding/hex"
	"slices"
	"testing"
	"time"
)

func TestSerialInAHeader(t *testing.T) {
	plain := must(Header{Version: 1, Lifetime: time.Minute}.Encode())
	h := plain
	h.Serial = Serial{Number: 3, Key: PurgeKey{1}}
	raw := must(h.Encode()).Raw()
	if got := must(ParseHeader(raw)).Serial; got != h.Serial || len(raw) != len(plain.Raw())+19 {
		t.Errorf("read %v from %x", got, raw)
	}
	if key := h.Serial.Back(1).Key; hex.EncodeToString(key[:]) != "4760512e98b69ceb9973304605f13452" {
		t.Errorf("two steps back give %x", key[:])
	}
	head := raw[:len(raw)-18]
	for _, value := range [][]byte{{0x07}, {0xf6}, {0x41, 1}, append([]byte{serialHead, 0}, h.Serial.Key[:]...), append([]byte{serialHead, MaxSerial + 1}, h.Serial.Key[:]...)} {
		if got, err := ParseHeader(slices.Concat(head, value)); err != nil || got.Serial != (Serial{}) {
			t.Errorf("value %x gives %v, %v", value, got.Serial, err)
		}
	}
}
