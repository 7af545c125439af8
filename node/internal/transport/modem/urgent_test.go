package modem

import (
	"bytes"
	"testing"
	"time"

	"outrider/field-tests/modems"
)

func TestAnUrgentFrameOvertakesTheDevicesQueue(t *testing.T) {
	for _, queued := range []int{maxDeviceQueue, 16} {
		onAir(t, func(t *testing.T, channel *modems.Air) {
			s := attachMeshtastic(t, channel, deviceConfig{}, Config{})
			channel.Jam(30 * time.Second)
			pass(time.Second)
			for i := range queued {
				s.end.SendData(0, []int{portText, portRouting}[i%2], pattern(100, i))
			}
			s.send([]byte("routine 1"))
			s.send([]byte("routine 2"))
			pass(10 * time.Second)
			if _, hold := s.Wait(200, false); hold != HoldBusy {
				t.Errorf("%d queued: a routine frame has hold %q, want busy", queued, hold)
			}
			if wait, _ := s.Wait(200, true); wait != 0 {
				t.Errorf("%d queued: an urgent frame waits %v, want 0", queued, wait)
			}
			if err := s.SendUrgent([]byte("flash")); err != nil {
				t.Fatal(err)
			}
			pass(2 * time.Minute)
			if first := transmissions(channel, s)[0].Data; !bytes.Contains(first, []byte("flash")) {
				t.Errorf("%d queued: first transmission = %q, want the urgent frame", queued, first)
			}
			if !channel.Contains([]byte("routine 1")) || !channel.Contains([]byte("routine 2")) {
				t.Errorf("%d queued: a routine frame was lost, want both sent", queued)
			}
		})
	}
}

func TestAnUrgentFrameOvertakesAFullModemQueue(t *testing.T) {
	eachPair(t, func(t *testing.T, _ *modems.Air, a, b *station) {
		for a.Send(pattern(200, 0)) == nil {
			pass(0)
		}
		if err := a.SendUrgent([]byte("flash")); err != nil {
			t.Fatal(err)
		}
		pass(time.Minute)
		if got := bytes.Join(recorded(b, &b.frames)[:2], nil); !bytes.Contains(got, []byte("flash")) {
			t.Errorf("first two frames = %q, want the urgent one among them", got)
		}
	})
}
