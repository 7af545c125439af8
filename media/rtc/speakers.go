package rtc

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Levels, in dB under the loudest that can be. The client states them, so no
// claim counts for more than loud speech does.
const (
	loudest  = 20
	ordinary = 40 // taken for who states none
	spoken   = 50 // from here on it is speech, and not the room's noise
	audible  = 70
)

const (
	seats     = MaxAudioSlots
	margin    = 6                      // dB by which a voice must be louder to take another's seat
	seatTime  = 500 * time.Millisecond // a seat is kept at least
	pauseTime = 2 * time.Second        // of silence, until it is given up
	speakTime = 1200 * time.Millisecond
)

// loudness is how a sender has sounded of late.
type loudness struct {
	score                float64 // dB over audible, smoothed
	sounded, spoke, took time.Time
}

// hear weighs a packet of a voice, and tells whether it is one of the loudest.
func (r *room) hear(s *sender, level uint8, now time.Time) bool {
	if r.use != conference {
		level = ordinary
	}
	loud := float64(audible - min(max(level, loudest), audible))
	if loud > s.score {
		s.score += (loud - s.score) / 5 // a first syllable counts, a click does not
	} else {
		s.score += (loud - s.score) / 25
	}
	if level < audible {
		s.sounded = now
	}
	if level < spoken {
		s.spoke = now
	}
	if slices.Contains(r.seated, s) {
		return true
	}
	if level >= audible {
		return false
	}
	if len(r.seated) == seats {
		weakest := slices.MinFunc(r.seated, byScore)
		if s.score < weakest.score+margin || now.Sub(weakest.took) < seatTime {
			return false
		}
		r.seated = slices.DeleteFunc(r.seated, func(o *sender) bool { return o == weakest })
	}
	s.took = now
	r.seated = append(r.seated, s)
	r.reseat()
	return true
}

func byScore(a, b *sender) int { return cmp.Compare(a.score, b.score) }

func (r *room) unseat(s *sender) {
	s.score = 0
	if i := slices.Index(r.seated, s); i >= 0 {
		r.seated = slices.Delete(r.seated, i, i+1)
		r.reseat()
	}
}

// reseat puts the seated voices on everybody's slots. A voice stays on its
// slot, and nobody gets their own.
func (r *room) reseat() {
	for _, p := range r.all {
		for _, sl := range p.slots {
			if !sl.video && sl.from != nil && !slices.Contains(r.seated, sl.from.sender) {
				sl.show(nil)
			}
		}
		for _, s := range r.seated {
			t := s.tracks[voice]
			if s.user == p.user || !p.ready || slices.ContainsFunc(p.slots, func(sl *slot) bool { return sl.from == t }) {
				continue
			}
			if i := slices.IndexFunc(p.slots, func(sl *slot) bool { return !sl.video && sl.from == nil }); i >= 0 {
				p.slots[i].show(t)
			}
		}
	}
	r.rewire()
	r.changed = true
}

// listen frees the seats of who has fallen silent, and notes who speaks.
func (r *room) listen(now time.Time) {
	for _, s := range r.senders {
		if t := s.tracks[voice]; t != nil && now.Sub(t.last) > tickTime {
			s.score *= 0.8 // as if it had sent silence
		}
	}
	var speaking []identity.UserID
	for _, s := range slices.Backward(slices.SortedFunc(slices.Values(r.seated), byScore)) {
		if now.Sub(s.sounded) > pauseTime || now.Sub(s.tracks[voice].last) > stillAfter[voice] {
			r.unseat(s)
		} else if now.Sub(s.spoke) < speakTime && r.use == conference {
			speaking = append(speaking, s.user)
		}
	}
	if len(speaking) != len(r.speaking) || slices.ContainsFunc(speaking, func(u identity.UserID) bool { return !slices.Contains(r.speaking, u) }) {
		r.speaking, r.changed = speaking, true
	}
	r.promote(now)
}

// promote moves who speaks to the head of those that are shown, behind any who
// have spoken of late: a remark does not turn everybody's screen over.
func (r *room) promote(now time.Time) {
	for _, s := range r.seated {
		if now.Sub(s.spoke) > tickTime {
			continue
		}
		at := slices.Index(r.senders, s)
		if to := slices.IndexFunc(r.senders[:at], func(o *sender) bool { return now.Sub(o.spoke) > pauseTime || !slices.Contains(r.seated, o) }); to >= 0 {
			copy(r.senders[to+1:], r.senders[to:at])
			r.senders[to], r.stale = s, true
		}
	}
}
