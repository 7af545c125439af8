package rtc

import (
	"context"
	"slices"
	"time"

	"outrider/media"
	"outrider/mesh/identity"
)

// Limits of one conference on one node.
const (
	MaxMembers   = 100 // participants who may send
	MaxListeners = 500 // participants who only receive
)

// Rights are the restrictions that the node enforces on one user. The zero value allows everything.
type Rights struct {
	Mute, NoCamera, NoScreen bool // drop the user's audio, camera or screen
	Blind                    bool // send the user no video
	TCPOnly                  bool // exchange media only over TCP
}

// A Wish holds a participant's preferences for the video that they receive.
type Wish struct {
	Pin    identity.UserID // shown first, and in the high layer if the link allows
	Hidden bool            // send no video for now
}

// A View describes the media that one participant currently receives. A slot is one of the
// participant's incoming streams, which the node switches between senders.
type View struct {
	Speaking []identity.UserID // active speakers on any node, loudest first as of the last change
	Audio    []identity.UserID // by slot; zero for an empty slot
	Video    []Shown           // by slot
	Thin     bool              // video is withheld because a link is too slow
}

// Shown describes the content of a video slot.
type Shown struct {
	User         identity.UserID // zero for an empty slot
	Screen, High bool            // a shared screen; the camera's high layer
}

// Enter connects a user to a conference and answers the client's offer, which may have up to
// MaxOffer bytes. The new connection replaces any earlier one of that user.
//
// Each section of the offer must either send or receive. The first sending video section is the
// camera, with one or two layers, the lower first. The second is the screen. The receiving sections
// become the slots.
func (s *Server) Enter(ctx context.Context, call media.CallID, user identity.UserID, o media.Offer, rights Rights) (media.Answer, error) {
	return s.connect(ctx, roomID{call: call}, user, o, func(r *room, parsed *offer) error {
		if err := parsed.forConference(); err != nil {
			return err
		}
		sends := slices.ContainsFunc(parsed.sections, func(s section) bool { return s.sends })
		sameRole := 0
		for _, p := range r.all {
			sameRole += boolInt(p.user != user && (p.sender != nil) == sends)
		}
		if sends && sameRole >= MaxMembers || sameRole >= MaxListeners {
			return media.ErrFull
		}
		if err := r.setUse(conference); err != nil {
			return err
		}
		r.restrict(user, rights)
		return nil
	})
}

// Restrict changes a user's rights in a call, with immediate effect. For a user on another node,
// forbidden media is dropped on arrival. The rights are kept until End.
func (s *Server) Restrict(call media.CallID, user identity.UserID, rights Rights) {
	s.change(roomID{call: call}, true, func(r *room) {
		r.held = true
		r.restrict(user, rights)
	})
}

func (r *room) restrict(user identity.UserID, rights Rights) {
	if r.rights[user] == rights {
		return
	}
	r.rights[user] = rights
	if rights == (Rights{}) {
		delete(r.rights, user)
	}
	if p := r.byUser[user]; p != nil {
		p.rights = rights
		if rights.TCPOnly {
			p.conn.shutUDP()
		}
	}
	for _, s := range r.senders {
		if s.user == user {
			s.rights = rights
			if rights.Mute {
				r.deactivateSpeaker(s)
			}
		}
	}
	r.arrange(time.Now())
}

// Watch sets a participant's video preferences. They last until the participant leaves.
func (s *Server) Watch(call media.CallID, user identity.UserID, w Wish) {
	s.change(roomID{call: call}, false, func(r *room) {
		if p := r.byUser[user]; p != nil {
			p.wish, r.stale = w, true
		}
	})
}

// View returns the active speakers and the content of a participant's slots.
func (s *Server) View(call media.CallID, user identity.UserID) (v View) {
	s.change(roomID{call: call}, false, func(r *room) {
		v.Speaking = slices.Clone(r.speaking)
		p := r.byUser[user]
		if p == nil {
			return
		}
		v.Thin = p.thin
		for _, sl := range p.slots {
			var on Shown
			if t := sl.from; t != nil {
				on = Shown{t.sender.user, t.kind == screen, t.kind == high}
			}
			if sl.video {
				v.Video = append(v.Video, on)
			} else {
				v.Audio = append(v.Audio, on.User)
			}
		}
	})
	return v
}
