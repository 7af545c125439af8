package nodecmd

import (
	"bytes"
	"encoding/binary"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestButtonMustBeHeld(t *testing.T) {
	for name, c := range map[string]struct {
		key  uint16
		hold time.Duration
		want bool
	}{
		"held":         {keyProg1, 4 * time.Second, true},
		"bumped twice": {keyProg1, 2 * time.Second, false},
		"another key":  {keyProg1 + 1, time.Minute, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			device, keys := io.Pipe()
			result := make(chan error)
			go func() { result <- awaitButton(t.Context(), device, keyProg1) }()
			for _, value := range []int32{keyPressed, keyReleased, keyPressed, keyReleased} {
				_ = binary.Write(keys, binary.NativeEndian, inputEvent{Type: eventKey, Code: c.key, Value: value}) // fails once it was held
				time.Sleep(c.hold)
			}
			keys.Close()
			if err := <-result; (err == nil) != c.want {
				t.Errorf("%s: awaitButton = %v, want erasing: %v", name, err, c.want)
			}
		})
	}
}

func FuzzButton(f *testing.F) {
	pressed, _ := binary.Append(nil, binary.NativeEndian, inputEvent{Type: eventKey, Code: keyProg1, Value: keyPressed})
	f.Add(pressed)
	f.Fuzz(func(t *testing.T, events []byte) {
		synctest.Test(t, func(t *testing.T) {
			if awaitButton(t.Context(), io.NopCloser(bytes.NewReader(events)), keyProg1) == nil {
				t.Error("awaitButton = nil for a device that is unplugged at once, want an error")
			}
		})
	})
}
