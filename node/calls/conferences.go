package calls

import (
	"context"
	"slices"
	"time"

	"outrider/media"
	"outrider/media/conference"
	"outrider/media/rtc"
	"outrider/mesh/envelope/content"
	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/api/conferences"
	"outrider/node/chat"
	"outrider/node/chat/users"
)

// Conferences returns the service behind the conference endpoints.
func (c *Calls) Conferences() conferences.Service { return conferenceService{c} }

// A conferenceService implements conferences.Service. It checks policies and membership, and
// leaves the rest to the conference manager.
type conferenceService struct{ calls *Calls }

func (m conferenceService) Name(id identity.UserID) string { return m.calls.name(id) }

// Seats returns the conference manager, or ErrCallsOff.
func (m conferenceService) Seats() (*conference.Manager, error) {
	if m.calls == nil {
		return nil, ErrCallsOff
	}
	return m.calls.conferences, nil
}

// availableUser returns the user with the given ID, or the reason why that user cannot enter a
// conference now.
func (m conferenceService) availableUser(id identity.UserID) (user, error) {
	calls, err := m.calls.Of(id)
	if err != nil {
		return user{}, err
	}
	s, ok := m.calls.node.Session(id)
	switch {
	case !ok:
		return user{}, chat.ErrLocked
	case slices.ContainsFunc(calls, func(c Call) bool { return c.Outgoing || c.State == media.StateAccepted }):
		return user{}, media.ErrBusy
	}
	return user{users.CallerOf(s), s}, m.calls.mayTalk(id, id)
}

func (m conferenceService) Start(ctx context.Context, id identity.UserID, in identity.Conversation, broadcast, video bool) (chat.Message, error) {
	u, err := m.availableUser(id)
	if err != nil {
		return chat.Message{}, err
	}
	if g := m.calls.node.Policies.Policy(id).NoVideo; video && g != "" {
		return chat.Message{}, &chat.PolicyError{Group: g, Switch: "video"}
	}
	if in.Kind == identity.Direct {
		err = m.calls.mayCall(ctx, id, in.User())
	} else {
		err = m.mayStart(u, in)
	}
	if err != nil {
		return chat.Message{}, err
	}
	message, err := m.calls.conferences.Start(context.WithoutCancel(ctx), u, in, broadcast, video)
	if err != nil {
		return chat.Message{}, err
	}
	return u.session.Message(ctx, message)
}

// mayStart returns an error unless the user is a member of the group or room.
func (m conferenceService) mayStart(u user, in identity.Conversation) error {
	members, err := u.Room(in)
	if _, inside := members[u.ID()]; err == nil && !inside {
		return conference.ErrOutside
	}
	return err
}

func (m conferenceService) Invite(ctx context.Context, at conference.Seat, guest identity.UserID) error {
	if err := m.calls.mayCall(ctx, at.User, guest); err != nil {
		return err
	}
	return m.calls.conferences.Invite(context.WithoutCancel(ctx), at, guest)
}

// Join adds a user to the conference that the given chat message announces.
func (m conferenceService) Join(ctx context.Context, id identity.UserID, call media.CallID, message chat.MessageID, key []byte, flags conference.Flags) (conference.Joined, error) {
	u, err := m.availableUser(id)
	if err != nil {
		return conference.Joined{}, err
	}
	msg, err := u.session.Message(ctx, message)
	if err != nil {
		return conference.Joined{}, err
	}
	if msg.Call == nil || msg.Call.Conference == nil || msg.Call.ID != call {
		return conference.Joined{}, media.ErrNotFound
	}
	k := msg.Call.Conference
	r := conference.Record{
		Record:  media.Record{Call: call, Status: media.Status(msg.Call.Status), Began: msg.Call.Began},
		Meeting: conference.Meeting{Host: msg.From.ID, Broadcast: k.Broadcast}, Video: k.Video, Pass: k.Pass,
	}
	copy(r.Meeting.Secret[:], k.Secret)
	if msg.In.Kind != identity.Direct {
		r.Meeting.Room = msg.In
	}
	return m.calls.conferences.Join(u, r, key, flags)
}

// A user adapts a chat session to conference.User.
type user struct {
	users.Caller
	session *users.Session
}

func (u user) ID() identity.UserID { return u.session.User }

// Room implements conference.User. It maps each member to whether that member is a moderator.
// All members of a group count as moderators, because they have equal rights.
func (u user) Room(in identity.Conversation) (map[identity.UserID]bool, error) {
	r, err := u.session.Room(context.Background(), in)
	members := make(map[identity.UserID]bool, len(r.Members))
	for _, m := range r.Members {
		members[m.ID] = r.Group || m.Role >= room.Moderator
	}
	return members, err
}

// Keep posts a conference's record as a message in the conversation, and returns the message's ID.
func (u user) Keep(ctx context.Context, in identity.Conversation, r conference.Record) ([16]byte, error) {
	k := &content.Conference{Pass: r.Pass, Invite: r.Invite, Broadcast: r.Meeting.Broadcast, Video: r.Video}
	if r.Status == media.StatusStarting {
		k.Secret = r.Meeting.Secret[:]
	}
	m, err := u.Caller.Keep(ctx, in, content.CallRecord{
		Call: r.Call, Status: content.CallStatus(r.Status), Began: uint64(max(0, r.Began.UnixMilli())), Duration: uint32(r.Duration / time.Second), Conference: k,
	})
	return m.ID, err
}

// A forwarder adapts the SFU, which relays the media, to conference.Forwarder.
type forwarder struct{ *rtc.Server }

func (f forwarder) Enter(ctx context.Context, id media.CallID, user identity.UserID, o media.Offer, r conference.Rights) (media.Answer, error) {
	return f.Server.Enter(ctx, id, user, o, rtc.Rights(r))
}

func (f forwarder) Restrict(id media.CallID, user identity.UserID, r conference.Rights) {
	f.Server.Restrict(id, user, rtc.Rights(r))
}

func (f forwarder) Thin(id media.CallID, user identity.UserID) bool { return f.View(id, user).Thin }

func (f forwarder) Hide(id media.CallID, user identity.UserID, hidden bool) {
	f.Watch(id, user, rtc.Wish{Hidden: hidden})
}
