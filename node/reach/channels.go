package reach

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/radio"
)

// A Broadcaster runs the broadcast link, as mesh.Shell does.
type Broadcaster interface {
	ServeChannel(context.Context, mesh.ChannelConfig) error
	ServeLive(context.Context, cla.Link) error
	Channels() []mesh.ChannelStatus
	RecheckChannels()
}

// Trust gives broadcast channels the admission and the secrets that links have.
type Trust interface {
	p2p.Admission
	p2p.Secrets
}

// channels runs the broadcast link on each thin interface and knows its neighbours.
type channels struct {
	agent   Broadcaster
	key     identity.PrivateKey
	trust   mesh.ChannelTrust
	near    *Near
	log     *slog.Logger
	changed chan struct{} // 1 deep: neighbours came or went

	running map[*radio.Channel]func() // stops it and waits

	mu         sync.Mutex
	neighbours map[onChannel]bool
	packet     map[onRadio]bool
}

type onChannel struct {
	peer    identity.NodeID
	channel *radio.Channel
}

// gated adds the operator's gate to the admission of a channel.
type gated struct {
	Trust
	gate *Gate
	near *Near
}

func (g gated) Keys() [][]byte { return g.near.allKeys() }

func (g gated) Admit(peer identity.NodeID, hello []byte) (time.Time, error) {
	if !g.gate.Allowed(peer) {
		return time.Time{}, cla.ErrRefused
	}
	return g.Trust.Admit(peer, hello)
}

func newChannels(d Deps, m Member) *channels {
	return &channels{
		agent: m.Broadcast, key: d.Key, trust: gated{m.Trust, d.Gate, d.Near}, near: d.Near, log: d.Log,
		changed: make(chan struct{}, 1), running: map[*radio.Channel]func(){}, neighbours: map[onChannel]bool{}, packet: map[onRadio]bool{},
	}
}

// follow runs the link on exactly the wanted channels. One goroutine calls it.
func (c *channels) follow(ctx context.Context, wanted []*radio.Channel) {
	for ch, stop := range c.running {
		if !slices.Contains(wanted, ch) {
			stop()
			delete(c.running, ch)
		}
	}
	for _, ch := range wanted {
		if c.running[ch] == nil {
			ctx, cancel := context.WithCancel(ctx)
			var served sync.WaitGroup
			served.Go(func() {
				for pause := retryFirst; ctx.Err() == nil; pause = min(2*pause, retryMost) {
					c.serve(ctx, ch)
					sleep.For(ctx, pause)
				}
			})
			c.running[ch] = func() { cancel(); served.Wait() }
		}
		for _, s := range c.agent.Channels() {
			if s.Name == ch.Name {
				ch.Observed(radio.Observation{RateBps: s.RateBps, Keying: s.Keying, QueueDelay: s.QueueDelay, LoadPercent: s.LoadPercent})
			}
		}
	}
}

func (c *channels) serve(ctx context.Context, ch *radio.Channel) {
	err := c.agent.ServeChannel(ctx, mesh.ChannelConfig{
		Name: ch.Name, Medium: ch, Fallback: ch, FrameSize: ch.FrameSize, Overhead: radio.Overhead, RateBps: ch.RateBps, Key: c.key, Trust: c.trust,
		Gate:    c.near.channelGate(ch.Interface),
		Contact: func(peer identity.NodeID, up bool) { c.contact(onChannel{peer, ch}, up) },
	})
	if err != nil && ctx.Err() == nil {
		c.log.Error("broadcast link ended", "interface", ch.Name, "err", err)
	}
	for peer := range c.peers() {
		c.contact(onChannel{peer, ch}, false)
	}
}

func (c *channels) contact(n onChannel, up bool) {
	n.channel.Contact(radio.Short(n.peer), up)
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.neighbours, n)
	if up {
		c.neighbours[n] = true
	}
	c.signal()
}

func (c *channels) signal() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// peers returns the neighbours, each with the name of an interface where it is heard.
func (c *channels) peers() map[identity.NodeID]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make(map[identity.NodeID]string, len(c.neighbours))
	for n := range c.neighbours {
		out[n.peer] = n.channel.Name
	}
	return out
}
