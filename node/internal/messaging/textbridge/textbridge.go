// Package textbridge joins a plain Meshtastic channel to a room, for people who have only
// Meshtastic. Start with [New], which returns the [Service].
//
// A policy names the channel, the room and the one node that may do it. There a member lends their
// account: the bridge reads the room and posts the channel's texts while that member is logged in.
// Only texts that their author's node marked as public leave. What the bridge posts has no such
// mark, so nothing loops.
package textbridge

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/transport/modem"
	"outrider/store/keep"
)

// A Session is a logged-in user.
type Session interface {
	Room(context.Context, identity.Conversation) (chat.Room, error)
	Messages(ctx context.Context, in chat.ConversationID, before chat.MessageID, limit int) ([]chat.Message, error)
	Send(context.Context, chat.Draft) (chat.Message, error)
}

// Radios are the node's packet radios.
type Radios interface {
	List() []wire.Radio
	// SendText returns a wait above 0 while silence, hours or the duty cycle hold the text back.
	SendText(radio, channel, text string) (wait time.Duration, err error)
}

// Deps is what the service needs of its node.
type Deps struct {
	Node    identity.NodeID
	Allowed func(channel string) []identity.Conversation // the rooms that policies name for it here
	Session func(identity.UserID) (Session, bool)
	Radios  Radios
	File    string // in a directory that exists once there is a radio
	Shelf   *keep.Shelf
	Log     *slog.Logger
}

// A Service runs the bridges of a node.
type Service struct {
	d     Deps
	heard chan modem.Text
	wake  chan struct{}
	radio chan struct{}

	mu      sync.Mutex // held while calling chat, so Hear and Update do not take it
	bridges []*bridge
}

// New loads the bridges that were started before.
func New(d Deps) *Service {
	return &Service{d: d, heard: make(chan modem.Text, maxHeld), wake: make(chan struct{}, 1), radio: make(chan struct{}, 1), bridges: load(d)}
}

// Hear takes a text from a radio. It does not block.
func (s *Service) Hear(_ string, t modem.Text) {
	select {
	case s.heard <- t:
	default: // far beyond the rate limit
	}
}

// Update takes what chat tells a user's screens. It does not block.
func (s *Service) Update(u chat.Update) {
	if u.Kind == chat.UpdateMessage && u.Message != nil && u.Message.Public {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// RadioChanged makes the bridges try the texts that a radio has held back. It does not block.
func (s *Service) RadioChanged() {
	select {
	case s.radio <- struct{}{}:
	default:
	}
}

// retryAfter is the longest time until a bridge that is held up tries again.
const retryAfter = 10 * time.Second

// Run moves texts until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	for {
		var retry <-chan time.Time
		if left, wait := s.work(ctx); left {
			retry = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-retry:
		case <-s.radio:
		case <-s.wake:
			s.each(func(b *bridge) { b.behind = true })
		case t := <-s.heard:
			s.each(func(b *bridge) {
				if t.On(b.Channel) && s.allowed(b) {
					b.hold(t)
				}
			})
		}
	}
}

func (s *Service) each(do func(*bridge)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, b := range s.bridges {
		do(b)
	}
}

func (s *Service) allowed(b *bridge) bool { return slices.Contains(s.d.Allowed(b.Channel), b.in()) }

// radioFor returns the radio that has a channel, a working one if possible; "" if there is none.
func (s *Service) radioFor(channel string) (name string) {
	for _, r := range s.d.Radios.List() {
		if (name == "" || r.Up) && slices.ContainsFunc(r.DeviceChannels, func(c string) bool { return strings.EqualFold(c, channel) }) {
			name = r.Name
		}
	}
	return name
}

// The states of a bridge.
const (
	running   = "running"
	forbidden = "not-allowed"
	loggedOut = "logged-out"
	outside   = "not-in-room"
	noRadio   = "no-radio"
)

// open returns the session and the room of a bridge. They are of use only in the state running.
func (s *Service) open(ctx context.Context, b *bridge) (Session, chat.Room, string) {
	if !s.allowed(b) {
		return nil, chat.Room{}, forbidden
	}
	user, ok := s.d.Session(b.User)
	if !ok {
		return nil, chat.Room{}, loggedOut
	}
	room, err := user.Room(ctx, b.in())
	switch {
	case err != nil || !room.MayWrite:
		return nil, room, outside
	case s.radioFor(b.Channel) == "":
		return nil, room, noRadio
	}
	return user, room, running
}

// work moves what can be moved now, and reports whether anything is left and when to try it.
func (s *Service) work(ctx context.Context) (left bool, wait time.Duration) {
	wait = retryAfter
	s.each(func(b *bridge) {
		if !b.busy() {
			return
		}
		if user, room, state := s.open(ctx, b); state == running {
			b.post(ctx, user)
			if b.behind {
				held := s.transmit(ctx, b, user, room)
				b.behind, wait = held > 0, min(wait, cmp.Or(held, wait))
			}
		}
		left = left || b.busy()
	})
	return left, wait
}

// transmit sends the room's new texts in their order. It returns how long the rest must wait, 0 if all are out.
func (s *Service) transmit(ctx context.Context, b *bridge, user Session, room chat.Room) time.Duration {
	texts, err := b.unsent(ctx, user, room)
	for _, m := range texts {
		if b.outRate.Tokens() < 1 {
			return retryAfter
		}
		if wait, err := s.d.Radios.SendText(s.radioFor(b.Channel), b.Channel, plainText(m)); wait > 0 || err != nil {
			return cmp.Or(wait, retryAfter)
		}
		b.noteSent(m)
		if err := save(s.d, s.bridges); err != nil {
			s.d.Log.Warn("a Meshtastic bridge may repeat a text after a restart", "err", err)
		}
	}
	if err != nil {
		return retryAfter
	}
	return 0
}

func (s *Service) find(channel string) int {
	return slices.IndexFunc(s.bridges, func(b *bridge) bool { return strings.EqualFold(b.Channel, channel) })
}

// Start runs a bridge as a user, in place of whoever ran it before. Earlier texts are not sent.
func (s *Service) Start(ctx context.Context, as identity.UserID, channel string) (wire.RadioBridge, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	refusal := &chat.Plain{Is: chat.ErrState, Text: fmt.Sprintf(
		"no policy lets this node bridge that channel; ask an admin for the policy option --meshtastic-bridge %s", clip(channel, maxName)+"@"+s.d.Node.Short())}
	for _, in := range s.d.Allowed(channel) {
		b := newBridge(stored{Channel: channel, Room: in.ID, User: as})
		switch user, room, state := s.open(ctx, b); state {
		case running:
			return s.add(ctx, b, user, room)
		case noRadio:
			return wire.RadioBridge{}, &chat.Plain{Is: chat.ErrState, Text: "no Meshtastic radio of this node has that channel; unplug and restart the device, add the channel in the Meshtastic app, and see outrider radio list"}
		}
		refusal.Text = "you are not in the room of that channel; ask an admin to add you to its security group"
	}
	return wire.RadioBridge{}, refusal
}

func (s *Service) add(ctx context.Context, b *bridge, user Session, room chat.Room) (wire.RadioBridge, error) {
	next := slices.Clone(s.bridges)
	if i := s.find(b.Channel); i >= 0 && next[i].User == b.User && next[i].Room == b.Room {
		return s.view(ctx, next[i]), nil
	} else if i >= 0 {
		next = slices.Delete(next, i, i+1)
	}
	if err := b.skipHistory(ctx, user, room); err != nil {
		return wire.RadioBridge{}, err
	}
	return s.view(ctx, b), s.replace(append(next, b), "a Meshtastic bridge was started")
}

// Stop ends a bridge.
func (s *Service) Stop(channel string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := s.find(channel)
	if i < 0 {
		return &chat.Plain{Is: chat.ErrNotFound, Text: "this node does not bridge that channel; see outrider radio bridge list"}
	}
	return s.replace(slices.Delete(slices.Clone(s.bridges), i, i+1), "a Meshtastic bridge was stopped")
}

func (s *Service) replace(next []*bridge, event string) error {
	err := save(s.d, next)
	if err == nil {
		s.bridges = next
		s.d.Log.Info(event)
	}
	return err
}

// List describes the bridges.
func (s *Service) List(ctx context.Context) []wire.RadioBridge {
	list := []wire.RadioBridge{}
	s.each(func(b *bridge) { list = append(list, s.view(ctx, b)) })
	return list
}

func (s *Service) view(ctx context.Context, b *bridge) wire.RadioBridge {
	_, _, state := s.open(ctx, b)
	return wire.RadioBridge{Channel: b.Channel, In: b.in().String(), User: b.User.String(), State: state, Sent: b.sent, Received: b.received, Dropped: b.dropped}
}
