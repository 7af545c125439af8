package frameauth

import (
	"bytes"
	"slices"
	"testing"
	"time"
)

// rotated returns two endpoints that get a new secret at one minute, and one that does not.
func rotated(t *testing.T) (giver, holder, taker *Endpoint) {
	giver, giverTrust := startPacket(t, 1, &Packet{})
	holder, holderTrust := startPacket(t, 2, &Packet{})
	taker, _ = startPacket(t, 3, &Packet{})
	for now := time.Duration(0); now < 20*time.Second; now += 50 * time.Millisecond {
		broadcastAll(t, now, giver, holder, taker)
	}
	giverTrust.keys = append([][]byte{bytes.Repeat([]byte{1}, 32)}, giverTrust.keys...)
	holderTrust.keys = giverTrust.keys
	for _, e := range []*Endpoint{giver, holder} {
		if err := e.Recheck(time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	return giver, holder, taker
}

func broadcastAll(t *testing.T, now time.Duration, all ...*Endpoint) {
	for _, from := range all {
		frames, _, err := from.Poll(now)
		if err != nil {
			t.Fatal(err)
		}
		for _, frame := range frames {
			for _, to := range all {
				to.Open(now, now, frame)
			}
		}
	}
}

func TestDataPausesUntilItsReaderHasTheSecret(t *testing.T) {
	giver, holder, taker := rotated(t)
	var rekeyed []uint32
	holder.cfg.Packet.Rekeyed = func(name uint32) { rekeyed = append(rekeyed, name) }
	readers := []uint32{taker.Name()}
	now := time.Minute + shortWindow()
	if holder.PausedUntil(readers) <= now || holder.PausedUntil(nil) > 0 {
		t.Error("data must pause for a reader on the radio, and only for one")
	}
	holder.Open(now, now, giver.Seal([]byte("text")))
	if holder.PausedUntil([]uint32{taker.Name(), giver.Name()}) > 0 {
		t.Error("data pauses although one neighbour can read it")
	}
	flush(t, now, giver, taker)
	now += shortWindow()
	flush(t, now, taker, giver)
	if taker.PausedUntil([]uint32{giver.Name()}) <= now {
		t.Error("the taker sends while its grant is due")
	}
	flush(t, now, giver, taker)
	holder.Open(now, now, taker.Seal([]byte("text")))
	if holder.PausedUntil(readers) > 0 || taker.PausedUntil([]uint32{holder.Name()}) > 0 {
		t.Error("the pause outlasts the hand-over")
	}
	if !slices.Contains(rekeyed, taker.Name()) {
		t.Error("a holder that did not give the secret was not told of the hand-over")
	}
}

func TestRequestsCannotExtendAPauseForever(t *testing.T) {
	giver, _, taker := rotated(t)
	for now := time.Minute; now < 2*time.Minute; now += shortWindow() {
		giver.Open(now, now, taker.seal(taker.keys[0], kindRequest, nil))
	}
	if got, want := giver.PausedUntil([]uint32{taker.Name()}), time.Minute+maxPause*shortWindow(); got != want {
		t.Errorf("the pause ends at %v, want %v", got, want)
	}
}

func TestALostOfferIsRepeated(t *testing.T) {
	giver, holder, taker := rotated(t)
	now := time.Minute + shortWindow()
	flush(t, now, giver, holder)
	for end := now + 4*shortWindow(); now < end; now += 10 * time.Millisecond {
		broadcastAll(t, now, giver, holder, taker)
	}
	if len(taker.keys) != 2 {
		t.Error("a silent node that missed the first offer has no new secret")
	}
}
