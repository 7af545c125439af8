package rtc

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Audio levels, in dB below the maximum, so a lower number is louder. Clients report their own
// levels, so the node caps them.
const (
	loudest  = 20 // the cap
	ordinary = 40 // assumed for a client that reports no level
	spoken   = 50 // anything louder is speech, not background noise
	audible  = 70
)

const (
	seats     = MaxAudioSlots           // number of active speakers
	margin    = 6                       // dB by which a speaker must be louder to replace an active one
	seatTime  = 500 * time.Millisecond  // minimum time before an active speaker can be replaced
	pauseTime = 2 * time.Second         // silence after which a speaker stops being active
	speakTime = 1200 * time.Millisecond // how long a user is listed as speaking after the last speech
)

// loudness holds a sender's recent audio level.
type loudness struct {
	score                                float64 // smoothed dB above the threshold of audibility
	lastAudible, lastSpeech, activeSince time.Time
}

// hear updates a sender's loudness with one audio packet, makes the sender an active speaker if it
// qualifies, and reports whether it is one.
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
		s.lastAudible = now
	}
	if level < spoken {
		s.lastSpeech = now
	}
	if slices.Contains(r.seated, s) {
		return true
	}
	if level >= audible {
		return false
	}
	if len(r.seated) == seats {
		weakest := slices.MinFunc(r.seated, byScore)
		if s.score < weakest.score+margin || now.Sub(weakest.activeSince) < seatTime {
			return false
		}
		r.seated = slices.DeleteFunc(r.seated, func(o *sender) bool { return o == weakest })
	}
	s.activeSince = now
	r.seated = append(r.seated, s)
	r.assignAudioSlots()
	return true
}

func byScore(a, b *sender) int { return cmp.Compare(a.score, b.score) }

func (r *room) deactivateSpeaker(s *sender) {
	s.score = 0
	if i := slices.Index(r.seated, s); i >= 0 {
		r.seated = slices.Delete(r.seated, i, i+1)
		r.assignAudioSlots()
	}
}

// assignAudioSlots puts the active speakers on every participant's audio slots (outgoing
// streams). A speaker keeps the same slot, and no participant receives their own audio.
func (r *room) assignAudioSlots() {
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

// updateSpeakers deactivates speakers who have fallen silent, and updates the list of users who are
// speaking.
func (r *room) updateSpeakers(now time.Time) {
	for _, s := range r.senders {
		if t := s.tracks[voice]; t != nil && now.Sub(t.last) > tickTime {
			s.score *= 0.8 // as if it had sent silence
		}
	}
	var speaking []identity.UserID
	for _, s := range slices.Backward(slices.SortedFunc(slices.Values(r.seated), byScore)) {
		if now.Sub(s.lastAudible) > pauseTime || now.Sub(s.tracks[voice].last) > stillAfter[voice] {
			r.deactivateSpeaker(s)
		} else if now.Sub(s.lastSpeech) < speakTime && r.use == conference {
			speaking = append(speaking, s.user)
		}
	}
	if len(speaking) != len(r.speaking) || slices.ContainsFunc(speaking, func(u identity.UserID) bool { return !slices.Contains(r.speaking, u) }) {
		r.speaking, r.changed = speaking, true
	}
	r.promote(now)
}

// promote moves current speakers to the front of the video order, but behind active speakers who
// spoke recently. A brief remark therefore does not rearrange everyone's screen.
func (r *room) promote(now time.Time) {
	for _, s := range r.seated {
		if now.Sub(s.lastSpeech) > tickTime {
			continue
		}
		at := slices.Index(r.senders, s)
		if to := slices.IndexFunc(r.senders[:at], func(o *sender) bool { return now.Sub(o.lastSpeech) > pauseTime || !slices.Contains(r.seated, o) }); to >= 0 {
			copy(r.senders[to+1:], r.senders[to:at])
			r.senders[to], r.stale = s, true
		}
	}
}
