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
	MaxMembers   = 100 // who may send
	MaxListeners = 500 // who only receive
)

// Rights say what the node holds back of one user. The zero value allows all.
type Rights struct {
	Mute, NoCamera, NoScreen bool // what the user sends is dropped
	Blind                    bool // the user gets no video
	TCPOnly                  bool
}

// A Wish is what a participant wants to see.
type Wish struct {
	Pin    identity.UserID // shown first, and in the high layer if the link allows
	Hidden bool            // no video for now
}

// A View is what one participant gets now.
type View struct {
	Speaking []identity.UserID // on any node, loudest first when they last changed
	Audio    []identity.UserID // by slot; zero for an empty one
	Video    []Shown           // by slot
	Thin     bool              // video is held back, since a link is too slow
}

// Shown is what a slot of video shows.
type Shown struct {
	User         identity.UserID // zero for an empty slot
	Screen, High bool
}

// Enter connects a user to a conference and answers the client's offer, which
// may have MaxOffer bytes. Who is in already gets the new connection in place
// of the old one.
//
// The sections of the offer either send or receive. The first of video that
// sends is the camera, with one layer or two, the lower first; the second is
// the screen. Those that receive are the slots.
func (s *Server) Enter(ctx context.Context, call media.CallID, user identity.UserID, o media.Offer, rights Rights) (media.Answer, error) {
	return s.connect(ctx, roomID{call: call}, user, o, func(r *room, parsed *offer) error {
		if err := parsed.forConference(); err != nil {
			return err
		}
		sends := slices.ContainsFunc(parsed.sections, func(s section) bool { return s.sends })
		alike := 0
		for _, p := range r.all {
			alike += boolInt(p.user != user && (p.sender != nil) == sends)
		}
		if sends && alike >= MaxMembers || alike >= MaxListeners {
			return media.ErrFull
		}
		if err := r.become(conference); err != nil {
			return err
		}
		r.restrict(user, rights)
		return nil
	})
}

// Restrict changes a user's rights in a call at once. What a user of another
// node must not send is dropped when it arrives. The rights are kept until End.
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
		if p.rights = rights; rights.TCPOnly {
			p.conn.shutUDP()
		}
	}
	for _, s := range r.senders {
		if s.user == user {
			s.rights = rights
			if rights.Mute {
				r.unseat(s)
			}
		}
	}
	r.arrange(time.Now())
}

// Watch takes a participant's wish. It holds until the participant leaves.
func (s *Server) Watch(call media.CallID, user identity.UserID, w Wish) {
	s.change(roomID{call: call}, false, func(r *room) {
		if p := r.byUser[user]; p != nil {
			p.wish, r.stale = w, true
		}
	})
}

// View tells who speaks, and who is on a participant's slots.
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
