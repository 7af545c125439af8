// Package calls connects the call state machine (media), the encrypted messages that
// carry its signals (chat), the SFU (media/rtc) and the web app (api).
package calls

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/media/conference"
	"outrider/media/rtc"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/config"
	"outrider/node/internal/httpd"
)

// Deps are what calls need of the node.
type Deps struct {
	Settings config.Config
	Node     identity.NodeID
	Hosted   func() ([]identity.UserID, error)                            // the users whose keys lie here
	Name     func(identity.UserID) (name string, ok bool)                 // ok: the network knows the user
	Session  func(identity.UserID) (*users.Session, bool)                 // of a user who is unlocked
	Now      func() time.Time                                             // by the node's clock
	Changed  func(Call)                                                   // tells screens
	Seated   func(user identity.UserID, conference media.CallID, in bool) // too
	Bus      *cascade.Bus
	Roster   chat.Roster
	Policies chat.Policies
	Log      *slog.Logger
}

// Calls are the calls of this node's users. A nil one is that of a node that takes
// none.
type Calls struct {
	node        Deps
	rtc         *rtc.Server
	conferences *conference.Manager
	heard       chan heardSignal

	mu      sync.Mutex // one step at a time, with all that comes of it
	machine *media.Calls
	lines   map[media.CallID]*line
	tcp     map[identity.UserID]bool // whom the forwarder holds to TCP
}

type heardSignal struct {
	user   identity.UserID
	in     identity.Conversation
	signal media.Signal
}

// maxHeard is how many signals wait for their step. One that finds no place is
// lost, as on a bad link; calls then end by their own time.
const maxHeard = 256

// New makes the calls when the settings have them on.
func New(d Deps) *Calls {
	if !d.Settings.Calls.Enabled {
		return nil
	}
	c := &Calls{node: d, heard: make(chan heardSignal, maxHeard), machine: media.NewCalls(d.Node), lines: map[media.CallID]*line{}, tcp: map[identity.UserID]bool{}}
	c.rtc = rtc.New(rtc.Config{
		Listen: d.Settings.CallsAddr(), ForceTCP: d.Settings.Calls.ForceTCP, Log: d.Log, Connected: c.connected, Gone: c.gone, Tap: tap, Bus: d.Bus,
	})
	c.conferences = conference.New(conference.Config{Bus: d.Bus, Forwarder: forwarder{c.rtc}, Policy: c.policy, Seated: d.Seated, Now: d.Now, Log: d.Log})
	c.machine.Engaged = c.conferences.In
	return c
}

// Forwarder is what carries the frames; nil while calls are off.
func (c *Calls) Forwarder() *rtc.Server {
	if c == nil {
		return nil
	}
	return c.rtc
}

// Run serves until ctx ends.
func (c *Calls) Run(ctx context.Context) error {
	if c == nil {
		return nil
	}
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return c.rtc.Run(ctx) })
	g.Go(func() error { return c.conferences.Run(ctx) })
	g.Go(func() error { return c.listen(ctx) })
	return g.Wait()
}

func (c *Calls) listen(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case h := <-c.heard:
			c.step(ctx, func(now time.Time) []media.Effect { return c.take(now, h) })
		case <-tick.C:
			c.step(ctx, func(now time.Time) []media.Effect { return append(c.machine.Tick(now), c.rule(now)...) })
		case <-ctx.Done():
			return nil
		}
	}
}

// Hear takes a step of a call from chat. It does not block.
func (c *Calls) Hear(user, peer identity.UserID, s chat.CallSignal) {
	if c == nil {
		return
	}
	h := heardSignal{user, identity.With(peer), media.Signal{
		Call: s.Call, Kind: media.Kind(s.Kind), Node: s.Node, Commit: s.Commit, Key: s.Key, Random: s.Random, Reason: media.Reason(s.Reason),
	}}
	select {
	case c.heard <- h:
	default:
		c.node.Log.Warn("calls: too many steps at once, one is lost")
	}
}

// step runs one step of the machine and what comes of it.
func (c *Calls) step(ctx context.Context, do func(now time.Time) []media.Effect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.carryOut(ctx, do(time.Now())...)
}

// carryOut does what the machine asks for. The caller holds mu.
func (c *Calls) carryOut(ctx context.Context, effects ...media.Effect) {
	for _, e := range effects {
		c.node.Changed(c.view(e.Call))
		if e.Call.State.Over() {
			c.rtc.Leave(e.Call.ID, e.Call.User)
			delete(c.tcp, e.Call.User)
		}
		c.follow(e.Call)
		if err := c.tell(ctx, e); err != nil && !errors.Is(err, chat.ErrLocked) {
			c.node.Log.Warn("calls: cannot signal the other side", "err", err)
		}
		if e.Record != nil {
			if err := c.keep(ctx, e); err != nil {
				c.node.Log.Warn("calls: cannot save the call record", "err", err)
			}
		}
	}
}

// tell sends an effect's signal as a sealed message.
func (c *Calls) tell(ctx context.Context, e media.Effect) error {
	if e.Send == nil {
		return nil
	}
	s, ok := c.node.Session(e.Call.User)
	if !ok {
		return chat.ErrLocked
	}
	m := e.Send
	return s.SendCall(ctx, e.Call.In.User(), chat.CallSignal{
		Call: m.Call, Kind: content.CallKind(m.Kind), Node: m.Node, Commit: m.Commit, Key: m.Key, Random: m.Random, Reason: uint8(m.Reason),
	})
}

// keep puts a call's record into the conversation. Its time is by the node's
// clock, which the machine's is not.
func (c *Calls) keep(ctx context.Context, e media.Effect) error {
	s, ok := c.node.Session(e.Call.User)
	if !ok {
		return chat.ErrLocked
	}
	r := e.Record
	_, err := s.SendCallRecord(ctx, e.Call.In.User(), chat.Call{
		ID: r.Call, Status: content.CallStatus(r.Status), Began: c.node.Now().Add(-time.Since(r.Began)), Duration: r.Duration,
	})
	return err
}

func (c *Calls) view(m media.Call) Call {
	return Call{Call: m, With: chat.Person{ID: m.In.User(), Name: c.name(m.In.User())}}
}

func (c *Calls) name(id identity.UserID) string {
	if name, ok := c.node.Name(id); ok && name != "" {
		return name
	}
	return "user " + id.String()[:8]
}

// connected and gone come from the media server.
func (c *Calls) connected(id media.CallID, user identity.UserID) {
	c.step(context.Background(), func(time.Time) []media.Effect {
		if e, ok := c.machine.Connected(user, id); ok {
			return []media.Effect{e}
		}
		return nil
	})
}

func (c *Calls) gone(id media.CallID, user identity.UserID, left bool) {
	c.step(context.Background(), func(now time.Time) []media.Effect {
		c.machine.Lost(now, user, id, left)
		return nil
	})
}

// leave ends the calls of a user whose keys are about to be locked.
func (c *Calls) leave(user identity.UserID) {
	if c != nil {
		c.step(context.Background(), func(now time.Time) []media.Effect { return c.machine.EndAll(now, user) })
		c.conferences.Quit(user)
	}
}

// act is a step that a user asked for.
func (c *Calls) act(ctx context.Context, do func(now time.Time) (media.Effect, error)) (Call, error) {
	if c == nil {
		return Call{}, ErrCallsOff
	}
	ctx = context.WithoutCancel(ctx) // a step is not done by half
	c.mu.Lock()
	defer c.mu.Unlock()
	e, err := do(time.Now())
	if err != nil {
		return Call{}, err
	}
	c.carryOut(ctx, e)
	return c.view(e.Call), nil
}

var _ Service = (*Calls)(nil)

// Start calls a user. That the invitation cannot be sent is the
// caller's to know at once.
func (c *Calls) Start(ctx context.Context, user identity.UserID, in identity.Conversation, id media.CallID, commit, random []byte) (Call, error) {
	if c == nil {
		return Call{}, ErrCallsOff
	}
	if in.Kind != identity.Direct {
		return Call{}, media.ErrOnePerson
	}
	if err := c.mayCall(ctx, user, in.User()); err != nil {
		return Call{}, err
	}
	ctx = context.WithoutCancel(ctx)
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	e, err := c.machine.Start(now, user, in, id, commit, random)
	if err != nil {
		return Call{}, err
	}
	if err := c.tell(ctx, e); err != nil {
		_, _ = c.machine.End(now, user, e.Call.ID, media.ReasonLost) // it never rang, so there is no record
		return Call{}, err
	}
	e.Send = nil
	c.carryOut(ctx, e)
	return c.view(e.Call), nil
}

func (c *Calls) Answer(ctx context.Context, user identity.UserID, id media.CallID, key, random []byte) (Call, error) {
	return c.act(ctx, func(now time.Time) (media.Effect, error) { return c.machine.Answer(now, user, id, key, random) })
}

func (c *Calls) Reveal(ctx context.Context, user identity.UserID, id media.CallID, key []byte) (Call, error) {
	return c.act(ctx, func(time.Time) (media.Effect, error) { return c.machine.Reveal(user, id, key) })
}

func (c *Calls) End(ctx context.Context, user identity.UserID, id media.CallID, reason media.Reason) (Call, error) {
	return c.act(ctx, func(now time.Time) (media.Effect, error) { return c.machine.End(now, user, id, reason) })
}

// Media connects a participant of an accepted call.
func (c *Calls) Media(ctx context.Context, user identity.UserID, id media.CallID, o media.Offer) (media.Answer, error) {
	if c == nil {
		return media.Answer{}, ErrCallsOff
	}
	accepted := func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		call, err := c.machine.Get(user, id)
		if err == nil && call.State != media.StateAccepted {
			err = media.ErrState
		}
		return err
	}
	if err := accepted(); err != nil {
		return media.Answer{}, err
	}
	o.TCPOnly = o.TCPOnly || c.policy(user).TCPOnly
	answer, err := c.rtc.Join(ctx, id, user, o)
	if err == nil {
		if err = accepted(); err != nil {
			c.rtc.Leave(id, user) // it ended meanwhile
		}
	}
	return answer, err
}

// Of lists a user's calls.
func (c *Calls) Of(user identity.UserID) ([]Call, error) {
	if c == nil {
		return nil, ErrCallsOff
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	var out []Call
	for _, m := range c.machine.Of(user) {
		out = append(out, c.view(m))
	}
	return out, nil
}

// Health counts for figures.
func (c *Calls) Health() wire.HealthCalls {
	if c == nil {
		return wire.HealthCalls{}
	}
	c.mu.Lock()
	running := c.machine.Running() + c.conferences.Running()
	c.mu.Unlock()
	f := c.rtc.Figures()
	return wire.HealthCalls{Running: running, Participants: f.Participants, Forwarded: f.Forwarded, Dropped: f.Dropped}
}

// Chat is the API's chat that ends a user's calls before the keys that seal their
// signals are locked.
func (c *Calls) Chat(chat httpd.Chat) httpd.Chat { return callingChat{chat, c} }

type callingChat struct {
	httpd.Chat
	calls *Calls
}

func (c callingChat) Lock(user identity.UserID) {
	c.calls.leave(user)
	c.Chat.Lock(user)
}
