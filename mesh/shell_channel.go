package mesh

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
)

const (
	minChannelFrame = 200
	assumedRate     = 9600
	smallestProbe   = 104 // bytes on the air; the first rate was measured with no shorter datagram
	// refetchPeriod ends pauses: of a piece that failed, or of a file after a disk error.
	refetchPeriod = 10 * time.Second
	// coverPeriod is how often a packet radio looks at the faster paths while urgent messages depend on them.
	coverPeriod = 200 * time.Millisecond
)

var airtimeKinds = [broadcast.Uses]string{
	broadcast.Urgent: "urgent", broadcast.Mail: "messages", broadcast.Live: "positions", broadcast.Control: "keys", broadcast.Receipt: "receipts",
	broadcast.Large: "messages", broadcast.File: "files", broadcast.Kept: "messages",
	broadcast.OverheadUse: "overhead", broadcast.TalkUse: "speech", broadcast.CallUse: "calls",
}

// A channelPort is how other goroutines reach the one that serves a channel.
type channelPort struct {
	wake chan struct{}

	mu     sync.Mutex
	tasks  []func(*channelDriver)
	status ChannelStatus
	stats  broadcast.Stats
	// answering are the neighbours, without those that have left an urgent message unconfirmed.
	answering []identity.NodeID
}

// onChannels has every channel's goroutine run a task. It does not block.
func (s *Shell) onChannels(task func(*channelDriver)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.channels {
		p.mu.Lock()
		p.tasks = append(p.tasks, task)
		p.mu.Unlock()
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
}

// RecheckChannels judges the nodes on all channels again, as after a revocation.
func (s *Shell) RecheckChannels() { s.onChannels((*channelDriver).recheck) }

// WakeChannels has all channels ask their gates and read their confirmed files again.
func (s *Shell) WakeChannels() { s.onChannels(func(d *channelDriver) { d.refetch = 0 }) }

// Channels returns the measurements of the channels that are being served.
func (s *Shell) Channels() (list []ChannelStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.channels {
		p.mu.Lock()
		c, st := p.status, p.stats
		p.mu.Unlock()
		c.RateBps = uint64(st.Rate) * 8
		c.LoadPercent = st.Load
		c.LossPercent = st.Loss
		c.QueueDelay = st.QueueDelay
		c.Keying = st.Keying
		c.Backlog = st.Backlog
		c.BacklogBytes = st.BacklogBytes
		c.BacklogAge = st.BacklogAge
		c.Airtime, c.Neighbours = map[string]time.Duration{}, slices.Clone(c.Neighbours)
		c.LoadByKind, c.MessageAge = map[string]int{}, st.MessageAge
		c.Wait = st.Wait
		c.CallPercent = st.Calls
		for class, d := range st.Airtime {
			if class > broadcast.OverheadUse && d == 0 {
				continue
			}
			c.Airtime[airtimeKinds[class]] += d
			c.LoadByKind[airtimeKinds[class]] += st.LoadByClass[class]
		}
		c.Waiting = map[string]int{}
		for class, n := range st.Waiting {
			if n > 0 {
				c.Waiting[airtimeKinds[class]] += n
			}
		}
		list = append(list, c)
	}
	return list
}

// answeringOverIP lists the nodes that an IP channel is believed to reach now.
func (s *Shell) answeringOverIP() (list []identity.NodeID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range s.channels {
		p.mu.Lock()
		if !p.status.Packet && !p.status.Held {
			list = append(list, p.answering...)
		}
		p.mu.Unlock()
	}
	return list
}

// ServeChannel exchanges bundles and files with all admitted nodes on a shared medium. It
// returns nil when ctx or the agent ends, and an error when the medium cannot be read.
func (s *Shell) ServeChannel(ctx context.Context, c ChannelConfig) error {
	if c.FrameSize < minChannelFrame {
		return fmt.Errorf("mesh: channel %s: frames of %d bytes are too small, at least %d are needed", c.Name, c.FrameSize, minChannelFrame)
	}
	select {
	case <-s.ready:
	case <-s.done:
		return nil
	case <-ctx.Done():
		return nil
	}
	var reader sync.WaitGroup
	defer reader.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	d := newChannelDriver(ctx, s, c)
	if d.talk != nil {
		defer d.talk.handler.Detach()
	}
	s.mu.Lock()
	if s.state != shellRunning {
		s.mu.Unlock()
		return nil
	}
	s.users.Add(1)
	s.channels = append(s.channels, d.port)
	s.mu.Unlock()
	defer s.closeChannel(d)
	s.post(channelsChanged{+1})
	frames := make(chan heardFrame, 64)
	reader.Go(func() { readMedium(ctx, c, frames) })
	d.run(ctx, s.done, frames)
	if d.err != nil && ctx.Err() == nil {
		return fmt.Errorf("mesh: channel %s: %w", c.Name, d.err)
	}
	return nil
}

func (s *Shell) closeChannel(d *channelDriver) {
	s.mu.Lock()
	s.channels = slices.DeleteFunc(s.channels, func(p *channelPort) bool { return p == d.port })
	s.mu.Unlock()
	for _, name := range d.host.contacts {
		d.engine.Forget(name)
	}
	s.post(channelsChanged{-1})
	s.users.Done()
}

type heardFrame struct {
	raw  []byte
	from netip.Addr // if the medium has a Fallback
	at   time.Time
	err  error
}

func readMedium(ctx context.Context, c ChannelConfig, frames chan<- heardFrame) {
	for f := (heardFrame{}); f.err == nil; {
		if c.Fallback != nil {
			f.raw, f.from, f.at, f.err = c.Fallback.RecvFrom(ctx)
		} else {
			f.raw, f.at, f.err = c.Medium.Recv(ctx)
		}
		select {
		case frames <- f:
		case <-ctx.Done():
			return
		}
	}
}
