package rtc

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
)

// ErrNoFeed is the answer to a viewer while nothing is published.
var ErrNoFeed = errors.New("rtc: the feed is not being published")

// A Session names one connection to a feed. It cannot be guessed.
type Session [16]byte

// A Feed is a machine's stream. Unlike a call it is not sealed: the node could
// decode it.
type Feed struct {
	Name    string
	Since   time.Time
	Video   string // the codec, such as "VP8" or "H264", or empty
	Audio   bool
	Rate    int // of the video, in bit/s
	Viewers int
}

// publisher is who sends in the room of a feed.
func (r *room) publisher() *participant {
	if len(r.senders) == 0 {
		return nil
	}
	return r.senders[0].local
}

// Publish answers the offer of a machine that sends Opus, VP8 or H.264, as WHIP
// asks (RFC 9725). It takes the place of whoever published the feed before; the
// viewers stay if the codec does.
func (s *Server) Publish(ctx context.Context, name string, o media.Offer) (Session, media.Answer, error) {
	return s.connectFeed(ctx, name, o, func(r *room, parsed *offer) error {
		if err := parsed.forFeed(true, func(f format) int {
			return 1 + boolInt(f.codec != h264 || parameter(f.parameters, "packetization-mode") == "1")
		}); err != nil {
			return err
		}
		r.replacePublisher(parsed)
		return nil
	})
}

// replacePublisher makes room for a new publisher.
func (r *room) replacePublisher(next *offer) {
	if old := r.publisher(); old != nil && old.offer.video().codec == next.video().codec {
		r.drop(old)
	} else {
		r.empty()
	}
}

// Play answers the offer of a feed's viewer, as WHEP asks.
func (s *Server) Play(ctx context.Context, name string, o media.Offer) (Session, media.Answer, error) {
	return s.connectFeed(ctx, name, o, func(r *room, parsed *offer) error {
		from := r.publisher()
		if from == nil {
			return ErrNoFeed
		}
		if len(r.all) > MaxListeners {
			return media.ErrFull
		}
		sent := from.offer.video()
		return parsed.forFeed(false, func(f format) int {
			switch {
			case f.codec == opus || sent.codec == opus:
				return 1
			case f.codec != sent.codec || f.codec == h264 && parameter(f.parameters, "packetization-mode") != "1":
				return 0
			}
			// Decoders take more profiles than they name, so another is better than none.
			return 1 + boolInt(profile(f) == profile(sent))
		})
	})
}

// profile is that of H.264, without its constraints and level.
func profile(f format) string {
	id := strings.ToLower(parameter(f.parameters, "profile-level-id"))
	return id[:min(len(id), 2)]
}

func (s *Server) connectFeed(ctx context.Context, name string, o media.Offer, admit func(*room, *offer) error) (Session, media.Answer, error) {
	if name == "" {
		return Session{}, media.Answer{}, ErrNoFeed
	}
	var id Session
	_, _ = rand.Read(id[:]) // it does not fail
	answer, err := s.connect(ctx, roomID{feed: name}, identity.UserID(id), o, func(r *room, parsed *offer) error {
		r.use = feed
		return admit(r, parsed)
	})
	return id, answer, err
}

// forFeed holds an offer to one direction, with audio, video or both. Sections
// that offer both directions are taken for the one that is meant.
func (o *offer) forFeed(sends bool, rank func(format) int) error {
	for i := range o.sections {
		s := &o.sections[i]
		if sends && !s.sends || !sends && !s.receives {
			return errOffer("a publisher only sends, and a viewer only receives")
		}
		s.sends, s.receives = sends, !sends
	}
	if len(o.sections) > 2 || len(o.sections) == 2 && o.sections[0].video == o.sections[1].video {
		return errOffer("a feed has one track of audio and one of video at most")
	}
	return o.agree(rank, "Opus, and for video VP8 or H.264 as the feed has it")
}

// video is the agreed format of a feed's video. Without any, its codec is opus.
func (o *offer) video() format {
	if i := slices.IndexFunc(o.sections, func(s section) bool { return s.video }); i >= 0 {
		return o.sections[i].format
	}
	return format{}
}

// HasSession tells whether a connection to a feed is there.
func (s *Server) HasSession(name string, id Session) (found bool) {
	s.change(roomID{feed: name}, false, func(r *room) { found = name != "" && r.byUser[identity.UserID(id)] != nil })
	return found
}

// EndSession ends one connection to a feed. With the publisher's, all end.
func (s *Server) EndSession(name string, id Session) (found bool) {
	return name != "" && s.leave(roomID{feed: name}, identity.UserID(id))
}

// EndFeed puts out a feed's publisher and viewers.
func (s *Server) EndFeed(name string) {
	if name != "" {
		s.change(roomID{feed: name}, false, (*room).empty)
	}
}

// Feeds lists what is being published, by name.
func (s *Server) Feeds() (out []Feed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, r := range s.rooms {
		if id.feed == "" {
			continue
		}
		r.mu.Lock()
		if p := r.publisher(); p != nil && p.ready {
			f := Feed{Name: id.feed, Since: p.began, Audio: p.sender.tracks[voice] != nil, Viewers: len(r.all) - 1}
			if t := cmp.Or(p.sender.tracks[high], p.sender.tracks[low]); t != nil {
				f.Video, f.Rate = t.codec().videoName(), t.rate
			}
			if e := p.endpoint; e != nil {
				f.Video, f.Rate, f.Viewers = e.format.Video, cmp.Or(f.Rate, e.rate), f.Viewers+e.viewers
			}
			out = append(out, f)
		}
		r.unlock()
	}
	slices.SortFunc(out, func(a, b Feed) int { return strings.Compare(a.Name, b.Name) })
	return out
}
