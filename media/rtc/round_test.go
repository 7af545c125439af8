package rtc

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media/rtc/rtctest"
)

// hall is a room of receivers that are not connected, so that a round ends before the library.
type hall struct {
	*room
	voices [3]*track
	camera *track
	sent   byte
}

func newHall(receivers int) *hall {
	h := &hall{room: newRoom(New(Config{}), roomID{call: theCall})}
	h.use = conference
	for i := range h.voices {
		s := &sender{room: h.room}
		h.voices[i], h.senders, h.seated = s.newTrack(voice), append(h.senders, s), append(h.seated, s)
	}
	h.camera = h.senders[0].newTrack(low)
	for range receivers {
		p := &participant{room: h.room}
		for _, t := range append(h.voices[:], h.camera) {
			p.slots = append(p.slots, &slot{to: p, from: t, video: t.kind != voice})
		}
		h.all = append(h.all, p)
	}
	h.rewire()
	return h
}

// send gives a track a packet in a buffer that is used again at once, as a reader's is.
func (h *hall) send(t *track, size int, last bool) {
	h.mu.Lock()
	defer h.unlock()
	h.sent++
	buf := slices.Repeat([]byte{h.sent}, size)
	t.take(packet{seq: uint16(t.newest) + 1, marker: last, level: spoken, payload: buf}, time.Now())
	clear(buf)
}

// waiting is the first byte of each packet that waits for the last receiver.
func (h *hall) waiting() (first []byte) {
	synctest.Wait()
	h.mu.Lock()
	defer h.unlock()
	for _, pa := range h.all[len(h.all)-1].parcels {
		first = append(first, pa.payload[0])
	}
	return first
}

func TestC01RoundsWaitOnlyInACrowdAndBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHall(crowd - 1)
		holds := func(when string, want ...byte) {
			t.Helper()
			if got := h.waiting(); !slices.Equal(got, want) {
				t.Errorf("%s: packets %v wait, want %v", when, got, want)
			}
		}
		h.send(h.voices[0], 80, false)
		h.send(h.camera, 1100, false)
		holds("in a small call")

		h = newHall(crowd)
		h.send(h.voices[0], 80, false)
		h.send(h.voices[1], 80, false)
		holds("after two of three voices", 1, 2)
		h.send(h.voices[2], 80, false)
		holds("after the third")

		h.send(h.camera, 1100, false)
		holds("in a picture", 4)
		h.send(h.camera, 300, true)
		holds("at its end")

		for range 2 { // the timer serves again
			h.send(h.voices[0], 80, false)
			time.Sleep(roundTime - time.Millisecond)
			h.send(h.camera, 1100, false)
			holds("just before the time is over", h.sent-1, h.sent)
			time.Sleep(time.Millisecond)
			holds("when the rest has not come")
		}

		for range roundBytes/1100 + 1 {
			h.send(h.camera, 1100, false)
		}
		holds("in a large picture")

		h.seated = h.seated[:1]
		h.send(h.voices[0], 80, false)
		holds("with one voice seated")

		h = newHall(largeCrowd)
		h.seated = h.seated[:1]
		h.send(h.voices[0], 80, false)
		time.Sleep(frameTime)
		holds("after one frame in a large call", 1)
		h.send(h.voices[0], 80, false)
		holds("after the second")
		h.send(h.voices[0], 80, false)
		time.Sleep(roundTime + frameTime)
		holds("when the second has not come")
	})
}

func TestC01ACrowdGetsAllPacketsInOrder(t *testing.T) {
	t.Parallel()
	p := newPlace(t, untapped)
	var listeners []*guest
	for i := range byte(crowd) {
		listeners = append(listeners, p.enter(10+i, options{NoVoice: true, VideoSlots: 1}))
	}
	shows, talks := p.enter(1, options{Layers: 1}), p.enter(2, options{})
	shows.sizes[rtctest.Low].Store(2400) // two packets of one size and a shorter one
	shows.level.Store(rtctest.Loud)
	talks.level.Store(rtctest.Loud)
	for _, g := range listeners {
		g.gets(t, shows, rtctest.Low)
		g.gets(t, shows, rtctest.Voice)
		g.gets(t, talks, rtctest.Voice)
		g.decodable(t)
	}
}
