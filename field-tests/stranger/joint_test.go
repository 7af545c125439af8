package stranger

import (
	"bytes"
	"encoding/json"
	"errors"
	"testing"
)

func TestLargePairs(t *testing.T) { largePlay(t, "pairs.json", 12) }

func TestLargeJointMessages(t *testing.T) {
	d, raw := largePlay(t, "joint.json", 3)
	var v struct {
		Joint []struct {
			largeStep
			Signers []struct {
				Slot  int
				Says  largeHex
				Class string
			}
		}
	}
	if err := json.Unmarshal(raw, &v); err != nil || len(v.Joint) < 8 {
		t.Fatalf("%d messages: %v", len(v.Joint), err)
	}
	is := func(err error, class string) bool {
		return err == nil && class == "ok" || errors.Is(err, largeClass(class))
	}
	for _, m := range v.Joint {
		voices, err := d.joint(m.Tag, m.Header, m.Payload)
		if !is(err, m.Class) || len(voices) != len(m.Signers) {
			t.Fatalf("%s: %d signers, %v", m.Name, len(voices), err)
		}
		for i, want := range m.Signers {
			if got := voices[i]; got.slot != want.Slot || !bytes.Equal(got.says, want.Says) || !is(got.err, want.Class) {
				t.Errorf("%s: slot %d says %x, %v; want %+v", m.Name, got.slot, got.says, got.err, want)
			}
		}
	}
}
