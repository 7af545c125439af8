// Package calls runs calls and conferences on a node. It connects the call state machine
// (media), the encrypted messages that carry its signals (chat), the selective forwarding unit
// or SFU that relays the media (media/rtc), and the web app (api).
//
// Start with [New] and [Calls.Run]. [Routes] returns the HTTP endpoints for one-to-one calls, and
// [Calls.Conferences] the service behind those for conferences.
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
	"outrider/mesh"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/config"
	"outrider/node/internal/httpapi/httpd"
)

// Deps holds the parts of the node that calls depend on.
type Deps struct {
	Settings config.Config
	Node     identity.NodeID
	Hosted   func() ([]identity.UserID, error)                            // the users whose keys are on this node
	Name     func(identity.UserID) (name string, ok bool)                 // ok is false for an unknown user
	Session  func(identity.UserID) (*users.Session, bool)                 // false if the user is locked
	Now      func() time.Time                                             // the node's clock
	Changed  func(Call)                                                   // notifies the user's browsers of a call's change
	Seated   func(user identity.UserID, conference media.CallID, in bool) // notifies the browsers of a conference join or leave
	Bus      *cascade.Bus
	Roster   chat.Roster
	Policies chat.Policies
	Log      *slog.Logger
	// Radios returns the shared channels, and whether the node also has ordinary links. It may be nil.
	Radios func() (channels []mesh.ChannelStatus, linked bool)
}

// Calls runs the calls of this node's users. A nil *Calls stands for a node on which calls are
// disabled.
type Calls struct {
	node        Deps
	rtc         *rtc.Server
	conferences *conference.Manager
	signals     chan receivedSignal
	started     chan struct{} // signals that a local user has started a call

	mu      sync.Mutex // held during each step of machine and the handling of its effects
	machine *media.Calls
	topics  map[media.CallID]*callTopic
	tcpOnly map[identity.UserID]bool // users whom the SFU restricts to TCP
}

type receivedSignal struct {
	user   identity.UserID
	in     identity.Conversation
	signal media.Signal
}

// maxQueuedSignals limits the signals that wait to be processed. Further ones are dropped, as on a
// lossy link, and the affected calls time out.
const maxQueuedSignals = 256

// New returns the node's calls, or nil if the settings disable calls.
func New(d Deps) *Calls {
	if !d.Settings.Calls.Enabled {
		return nil
	}
	c := &Calls{node: d, signals: make(chan receivedSignal, maxQueuedSignals), machine: media.NewCalls(d.Node), topics: map[media.CallID]*callTopic{}, tcpOnly: map[identity.UserID]bool{}}
	c.started = make(chan struct{}, 1)
	c.rtc = rtc.New(rtc.Config{
		Listen: d.Settings.CallsAddr(), ForceTCP: d.Settings.Calls.ForceTCP, Log: d.Log, Connected: c.connected, Gone: c.gone, Tap: tap, Bus: d.Bus,
	})
	c.conferences = conference.New(conference.Config{Bus: d.Bus, Forwarder: forwarder{c.rtc}, Policy: c.policy, Seated: d.Seated, Now: d.Now, Log: d.Log})
	c.machine.Engaged = c.conferences.In
	return c
}

// Forwarder returns the SFU, or nil if calls are disabled.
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
	g.Go(func() error { return c.runMachine(ctx) })
	return g.Wait()
}

// runMachine feeds received signals to the state machine, and a one-second tick while it has a call.
func (c *Calls) runMachine(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		var due <-chan time.Time
		if c.hasCalls() {
			due = tick.C // a ticker that nobody waits for wakes no thread
		}
		select {
		case <-c.started:
		case h := <-c.signals:
			c.step(ctx, func(now time.Time) []media.Effect { return c.handleSignal(now, h) })
		case at := <-due:
			if time.Since(at) > time.Second {
				continue // from before the call
			}
			c.step(ctx, func(now time.Time) []media.Effect { return append(c.machine.Tick(now), c.enforcePolicies(now)...) })
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *Calls) hasCalls() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.machine.Len() > 0
}

// Hear queues a call signal that user received from peer. It does not block.
func (c *Calls) Hear(user, peer identity.UserID, s chat.CallSignal) {
	if c == nil {
		return
	}
	h := receivedSignal{user, identity.With(peer), media.Signal{
		Call: s.Call, Kind: media.Kind(s.Kind), Node: s.Node, Commit: s.Commit, Key: s.Key, Random: s.Random, Reason: media.Reason(s.Reason),
	}}
	select {
	case c.signals <- h:
	default:
		c.node.Log.Warn("calls: too many steps at once, one is lost")
	}
}

// step runs one step of the state machine under the lock, and carries out its effects.
func (c *Calls) step(ctx context.Context, do func(now time.Time) []media.Effect) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.carryOut(ctx, do(time.Now())...)
}

// carryOut performs the actions that the state machine returned. The caller holds mu.
func (c *Calls) carryOut(ctx context.Context, effects ...media.Effect) {
	for _, e := range effects {
		c.node.Changed(c.view(e.Call))
		if e.Call.State.Over() {
			c.rtc.Leave(e.Call.ID, e.Call.User)
			delete(c.tcpOnly, e.Call.User)
		}
		c.updateTopic(e.Call)
		if err := c.sendSignal(ctx, e); err != nil && !errors.Is(err, chat.ErrLocked) {
			c.node.Log.Warn("calls: cannot signal the other side", "err", err)
		}
		if e.Record != nil {
			if err := c.saveRecord(ctx, e); err != nil {
				c.node.Log.Warn("calls: cannot save the call record", "err", err)
			}
		}
	}
}

// sendSignal sends an effect's signal, if it has one, as an encrypted message.
func (c *Calls) sendSignal(ctx context.Context, e media.Effect) error {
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

// saveRecord posts a call's record in the conversation. It converts the start time from the system
// clock, which the state machine uses, to the node's clock.
func (c *Calls) saveRecord(ctx context.Context, e media.Effect) error {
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

// view converts a call's times from the system clock to the node's.
func (c *Calls) view(m media.Call) Call {
	skew := time.Until(c.node.Now().Round(0)).Round(time.Second)
	for _, t := range []*time.Time{&m.Began, &m.Accepted, &m.Over} {
		if !t.IsZero() {
			*t = t.Add(skew)
		}
	}
	return Call{Call: m, With: chat.Person{ID: m.In.User(), Name: c.name(m.In.User())}}
}

func (c *Calls) name(id identity.UserID) string {
	if name, ok := c.node.Name(id); ok && name != "" {
		return name
	}
	return "user " + id.String()[:8]
}

// connected is the SFU's callback for a user whose media has connected.
func (c *Calls) connected(id media.CallID, user identity.UserID) {
	c.step(context.Background(), func(time.Time) []media.Effect {
		if e, ok := c.machine.Connected(user, id); ok {
			return []media.Effect{e}
		}
		return nil
	})
}

// gone is the SFU's callback for a user whose media has stopped. closed is true if the client
// closed the connection, and false if the connection broke.
func (c *Calls) gone(id media.CallID, user identity.UserID, closed bool) {
	c.step(context.Background(), func(now time.Time) []media.Effect {
		c.machine.Lost(now, user, id, closed)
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

// userStep runs a step that a user requested, and returns the resulting call.
func (c *Calls) userStep(ctx context.Context, do func(now time.Time) (media.Effect, error)) (Call, error) {
	if c == nil {
		return Call{}, ErrCallsOff
	}
	ctx = context.WithoutCancel(ctx) // a cancelled request must not leave a step half done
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

// Start calls a user. If the invitation cannot be sent, it returns the error and no call is left
// behind.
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
	select {
	case c.started <- struct{}{}:
	default:
	}
	if err != nil {
		return Call{}, err
	}
	if err := c.sendSignal(ctx, e); err != nil {
		_, _ = c.machine.End(now, user, e.Call.ID, media.ReasonLost) // it never rang, so there is no record
		return Call{}, err
	}
	e.Send = nil
	c.carryOut(ctx, e)
	return c.view(e.Call), nil
}

// Answer implements Service.
func (c *Calls) Answer(ctx context.Context, user identity.UserID, id media.CallID, key, random []byte) (Call, error) {
	return c.userStep(ctx, func(now time.Time) (media.Effect, error) { return c.machine.Answer(now, user, id, key, random) })
}

// Reveal implements Service.
func (c *Calls) Reveal(ctx context.Context, user identity.UserID, id media.CallID, key []byte) (Call, error) {
	return c.userStep(ctx, func(time.Time) (media.Effect, error) { return c.machine.Reveal(user, id, key) })
}

// End implements Service.
func (c *Calls) End(ctx context.Context, user identity.UserID, id media.CallID, reason media.Reason) (Call, error) {
	return c.userStep(ctx, func(now time.Time) (media.Effect, error) { return c.machine.End(now, user, id, reason) })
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
			c.rtc.Leave(id, user) // the call ended during Join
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

// Health returns the counters for the node's health report.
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

// Chat wraps the API's chat so that locking a user first ends that user's calls, while the keys
// needed to send the end signals are still available.
func (c *Calls) Chat(chat httpd.Chat) httpd.Chat { return callingChat{chat, c} }

type callingChat struct {
	httpd.Chat
	calls *Calls
}

func (c callingChat) Lock(user identity.UserID) {
	c.calls.leave(user)
	c.Chat.Lock(user)
}
