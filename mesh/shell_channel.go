package mesh

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/frameauth"
	"outrider/mesh/internal/step"
)

const (
	minChannelFrame = 200
	assumedRate     = 9600
	// refetchPeriod ends pauses: of a piece that failed, or of a file after a disk error.
	refetchPeriod = 10 * time.Second
)

var airtimeKinds = [broadcast.Classes + 1]string{
	broadcast.Urgent: "urgent", broadcast.Mail: "messages", broadcast.Live: "positions", broadcast.Control: "keys", broadcast.Receipt: "receipts",
	broadcast.Large: "messages", broadcast.File: "files", broadcast.Kept: "messages", broadcast.Classes: "overhead",
}

// A channelPort is how other goroutines reach the one that serves a channel.
type channelPort struct {
	wake chan struct{}

	mu     sync.Mutex
	tasks  []func(*channelDriver)
	status ChannelStatus
	stats  broadcast.Stats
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
		c.RateBps, c.LoadPercent, c.LossPercent, c.QueueDelay = uint64(st.Rate)*8, st.Load, st.Loss, st.QueueDelay
		c.Backlog, c.BacklogBytes, c.BacklogAge = st.Backlog, st.BacklogBytes, st.BacklogAge
		c.Airtime, c.Neighbours = map[string]time.Duration{}, slices.Clone(c.Neighbours)
		c.LoadByKind, c.MessageAge = map[string]int{}, st.MessageAge
		for class, d := range st.Airtime {
			c.Airtime[airtimeKinds[class]] += d
			c.LoadByKind[airtimeKinds[class]] += st.LoadByClass[class]
		}
		list = append(list, c)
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
	reader.Go(func() { readMedium(ctx, c.Medium, frames) })
	if d.run(ctx, s.done, frames); d.err != nil && ctx.Err() == nil {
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
	raw []byte
	at  time.Time
	err error
}

func readMedium(ctx context.Context, m Medium, frames chan<- heardFrame) {
	for f := (heardFrame{}); f.err == nil; {
		f.raw, f.at, f.err = m.Recv(ctx)
		select {
		case frames <- f:
		case <-ctx.Done():
			return
		}
	}
}

// A channelDriver joins medium, authentication and engine in one goroutine.
type channelDriver struct {
	medium Medium
	auth   *frameauth.Endpoint
	engine *broadcast.Engine
	host   *channelHost
	port   *channelPort

	start             time.Time
	started           bool // the engine has its items
	refetch           time.Duration
	tx, rx, malformed uint64
	err               error
}

func newChannelDriver(ctx context.Context, s *Shell, c ChannelConfig) *channelDriver {
	if c.RateBps == 0 {
		c.RateBps = assumedRate
	}
	d := &channelDriver{medium: c.Medium, start: time.Now(), port: &channelPort{wake: make(chan struct{}, 1), status: ChannelStatus{Name: c.Name}}}
	chance := rand.NewPCG(rand.Uint64(), rand.Uint64())
	d.auth = frameauth.New(frameauth.Config{
		Key: c.Key, Trust: c.Trust, FrameSize: c.FrameSize, Rand: chance,
		Window:  func() time.Duration { return d.engine.Window() },
		Quiet:   func() time.Duration { return d.engine.QuietWindow() },
		Dropped: func(name uint32) { d.engine.Forget(broadcast.Name(name)) },
	})
	d.host = &channelHost{ctx: ctx, shell: s, nodeOf: d.auth.Node, notify: c.Contact, contacts: map[identity.NodeID]broadcast.Name{}}
	d.engine = broadcast.New(0, broadcast.Config{
		Self: broadcast.Name(d.auth.Name()), FrameSize: c.FrameSize - frameauth.Overhead, Overhead: c.Overhead + frameauth.Overhead,
		Rate: int64(c.RateBps / 8), Rand: chance, Host: d.host,
	})
	d.publish()
	return d
}

func (d *channelDriver) now() time.Duration { return time.Since(d.start) }

func (d *channelDriver) run(ctx context.Context, done <-chan struct{}, frames <-chan heardFrame) {
	alarm := time.NewTimer(time.Hour)
	defer alarm.Stop()
	var heard <-chan heardFrame // nil until started
	for d.err == nil {
		select {
		case <-ctx.Done():
			return
		case <-done:
			return
		case <-alarm.C:
		case <-d.port.wake:
		case f := <-heard:
			d.runTasks() // a revocation holds from the next frame on
			d.receive(f)
		}
		if d.runTasks(); d.started && d.err == nil {
			for range len(frames) { // they may make our requests needless
				d.receive(<-frames)
			}
			heard = frames
			alarm.Reset(d.transmit() - d.now())
			d.publish()
		}
	}
}

func (d *channelDriver) runTasks() {
	d.port.mu.Lock()
	tasks := d.port.tasks
	d.port.tasks = nil
	d.port.mu.Unlock()
	for _, task := range tasks {
		task(d)
	}
}

func (d *channelDriver) fail(err error) {
	if d.err == nil {
		d.err = err
	}
}

func (d *channelDriver) recheck() { d.fail(d.auth.Recheck(d.now())) }

// apply brings the engine up to date with the machine.
func (d *channelDriver) apply(n step.ChannelUpdate) {
	now := d.now()
	if n.Reset {
		d.started = true
		d.recheck()
		d.engine.Reset(now, n.All)
	}
	for _, c := range n.Changes {
		if c.Purged {
			d.engine.Purged(now, c.Key)
		}
		if c.Offered {
			d.engine.Add(now, c.Item)
		} else {
			d.engine.Remove(now, c.Key)
		}
	}
	if n.Reset || n.Pieces {
		d.refetch = min(d.refetch, now+20*time.Millisecond)
	}
}

func (d *channelDriver) receive(f heardFrame) {
	if d.fail(f.err); d.err != nil {
		return
	}
	now := d.now()
	at := now - min(max(time.Since(f.at), 0), 10*time.Second) // a kernel timestamp follows the wall clock
	payloads, member := d.auth.Open(now, at, f.raw)
	if member {
		if d.rx += uint64(len(f.raw)); len(payloads) == 0 {
			d.engine.Foreign(at, len(f.raw)-frameauth.Overhead, false)
		}
	}
	for _, p := range payloads {
		if d.engine.Receive(now, p.At, broadcast.Name(p.From), p.Data) != nil {
			d.malformed++
		}
	}
	for _, name := range d.host.replaced {
		d.engine.Forget(name)
	}
	d.host.replaced = nil
}

// transmit sends what is due, and returns when more may be.
func (d *channelDriver) transmit() time.Duration {
	if d.now() >= d.refetch {
		d.refetch = d.now() + refetchPeriod
		pieces, kept, archive := d.host.missing()
		d.engine.SetArchive(archive)
		d.engine.Fetch(d.now(), broadcast.File, pieces)
		d.engine.Fetch(d.now(), broadcast.Kept, kept)
	}
	frames, next, err := d.auth.Poll(d.now())
	d.fail(err)
	for _, f := range frames {
		d.engine.Foreign(d.now(), len(f)-frameauth.Overhead, true)
	}
	for {
		if opening := d.auth.Opening(); d.now() < opening {
			next = min(next, opening)
			break
		}
		payload, again := d.engine.Poll(d.now())
		if next = min(next, again); payload == nil {
			break
		}
		if frames = append(frames, d.auth.Seal(payload)); !d.engine.Paired() {
			break
		}
	}
	for _, f := range frames { // together, or the gap in a pair would measure this processor
		if d.medium.Send(f) == nil { // otherwise it is lost, as on the air
			d.tx += uint64(len(f))
		}
	}
	return min(next, d.refetch)
}

func (d *channelDriver) publish() {
	stats := d.engine.Stats(d.now())
	d.host.rate = stats.Rate
	d.port.mu.Lock()
	defer d.port.mu.Unlock()
	d.port.stats = stats
	c := &d.port.status
	c.Tx, c.Rx, c.Rejected, c.Neighbours = d.tx, d.rx, d.malformed+d.auth.Rejected(), d.host.neighbours
}
