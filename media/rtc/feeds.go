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

// ErrNoFeed is returned to a viewer while the feed has no publisher.
var ErrNoFeed = errors.New("rtc: the feed is not being published")

// A Session is the unguessable ID of one connection to a feed.
type Session [16]byte

// A Feed describes a stream from a camera or another machine. Unlike a call, it is not end-to-end
// encrypted, so the node could decode it.
type Feed struct {
	Name    string
	Since   time.Time
	Video   string // the codec, such as "VP8" or "H264", or empty
	Audio   bool
	Rate    int // of the video, in bit/s
	Viewers int
}

// publisher returns the sending participant of a feed's room, or nil.
func (r *room) publisher() *participant {
	if len(r.senders) == 0 {
		return nil
	}
	return r.senders[0].local
}

// Publish answers the WHIP offer (RFC 9725) of a machine that sends Opus, VP8 or H.264. It replaces
// the feed's previous publisher. Viewers stay connected if the video codec is unchanged.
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

// replacePublisher removes the current publisher. It also removes the viewers if the new
// publisher's offer has another video codec.
func (r *room) replacePublisher(next *offer) {
	if old := r.publisher(); old != nil && old.offer.video().codec == next.video().codec {
		r.drop(old)
	} else {
		r.empty()
	}
}

// Play answers the WHEP offer of a feed's viewer.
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
			// Decoders support more profiles than they list, so a different profile is better than
			// none.
			return 1 + boolInt(profile(f) == profile(sent))
		})
	})
}

// profile returns the H.264 profile of a format, without the constraint flags and the level.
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

// forFeed checks that an offer has at most one audio and one video section, all in the given
// direction, and selects the formats. A sendrecv section is narrowed to that direction.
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
	return o.selectFormats(rank, "Opus, and for video VP8 or H.264 as the feed has it")
}

// video returns the agreed format of a feed's video. Without video it returns the zero format,
// whose codec is opus.
func (o *offer) video() format {
	if i := slices.IndexFunc(o.sections, func(s section) bool { return s.video }); i >= 0 {
		return o.sections[i].format
	}
	return format{}
}

// HasSession reports whether a connection to a feed exists.
func (s *Server) HasSession(name string, id Session) (found bool) {
	s.change(roomID{feed: name}, false, func(r *room) { found = name != "" && r.byUser[identity.UserID(id)] != nil })
	return found
}

// EndSession ends one connection to a feed. Ending the publisher's connection ends all.
func (s *Server) EndSession(name string, id Session) (found bool) {
	return name != "" && s.leave(roomID{feed: name}, identity.UserID(id))
}

// EndFeed disconnects a feed's publisher and viewers.
func (s *Server) EndFeed(name string) {
	if name != "" {
		s.change(roomID{feed: name}, false, (*room).empty)
	}
}

// Feeds lists the feeds that are being published, sorted by name.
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
				f.Video = e.format.Video
				f.Rate = cmp.Or(f.Rate, e.rate)
				f.Viewers = f.Viewers + e.viewers
			}
			out = append(out, f)
		}
		r.unlock()
	}
	slices.SortFunc(out, func(a, b Feed) int { return strings.Compare(a.Name, b.Name) })
	return out
}
