package mesh

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/files"
	"outrider/mesh/internal/frameauth"
)

// A channelDriver joins medium, authentication and engine in one goroutine.
type channelDriver struct {
	medium   Medium
	fallback Fallback // may be nil
	auth     *frameauth.Endpoint
	engine   *broadcast.Engine
	host     *channelHost
	packet   *packetHost // nil on an IP channel
	port     *channelPort
	talk     *channelTalk // nil on a packet radio, and if nothing consumes live traffic

	overhead int      // of authentication
	pending  [][]byte // frames of auth that wait for the radio
	urgent   bool     // the frame that pollPacket returned last

	start             time.Time
	started           bool // the engine has its items
	refetch           time.Duration
	covered           time.Duration // when the packet radio last looked at the faster paths
	notedKey          time.Duration // when Shell.noteKeyPart was last called
	tx, rx, malformed uint64
	err               error
}

// keyNotePause spaces a driver's calls of Shell.noteKeyPart.
const keyNotePause = 10 * time.Second

// A fanoutMedium is a Medium that may send a copy of each frame to each neighbour.
type fanoutMedium interface {
	// Fanout returns the number of copies and the rate of one path, or zeros if frames are broadcast.
	Fanout() (copies int, pathBps uint64)
}

func newChannelDriver(ctx context.Context, s *Shell, c ChannelConfig) *channelDriver {
	var probeAirtime time.Duration
	if c.RateBps == 0 {
		c.RateBps = assumedRate
	} else if c.Packet == nil { // a packet radio is not probed: its modem tells the airtime
		probeAirtime = smallestProbe * 8 * time.Second / time.Duration(c.RateBps)
	}
	d := &channelDriver{medium: c.Medium, fallback: c.Fallback, start: time.Now(), port: &channelPort{wake: make(chan struct{}, 1), status: ChannelStatus{Name: c.Name, Packet: c.Packet != nil}}}
	chance := rand.NewPCG(rand.Uint64(), rand.Uint64())
	auth := frameauth.Config{
		Key: c.Key, Trust: c.Trust, FrameSize: c.FrameSize, Rand: chance,
		Window: func() time.Duration { return d.engine.Window() },
		Quiet:  func() time.Duration { return d.engine.QuietWindow() },
		Dropped: func(name uint32) {
			d.pending = nil // it may be a secret for that node
			d.engine.Forget(broadcast.Name(name))
		},
	}
	d.host = &channelHost{ctx: ctx, shell: s, notify: c.Contact, on: files.Channel{ID: rand.Uint64()}, contacts: map[identity.NodeID]broadcast.Name{}}
	engine := broadcast.Config{Rate: int64(c.RateBps / 8), ProbeAirtime: probeAirtime, Rand: chance, Host: d.host, MailWaits: s.urgentMailWaits}
	d.overhead = frameauth.Overhead
	if c.Packet != nil {
		d.overhead, d.packet = frameauth.PacketOverhead, &packetHost{channelHost: d.host, radio: c.Packet}
		engine.Host, engine.Packet = d.packet, d.packet.engineConfig()
		auth.Packet = &frameauth.Packet{
			Known: c.Packet.Known, State: c.Packet.State, Save: c.Packet.Save,
			Period:  func() time.Duration { return d.engine.FramePeriod() },
			Met:     func(name uint32) { d.engine.Met(d.now(), broadcast.Name(name)) },
			Rekeyed: func(name uint32) { d.engine.Rekeyed(d.now(), broadcast.Name(name)) },
		}
	}
	if live, ok := s.cfg.Live.(cla.SharedLive); ok && c.Packet == nil {
		d.talk = &channelTalk{port: talkPort{wake: d.port.wake}, host: d.host, stated: map[broadcast.Name]identity.NodeID{}}
		d.talk.handler = live.AttachShared(&d.talk.port)
		engine.Listener = d.talk
	}
	if c.Gate != nil {
		engine.Gate = func(size int, urgent bool) time.Duration { return c.Gate(size+d.overhead, urgent) }
	}
	d.auth = frameauth.New(auth)
	engine.Self = broadcast.Name(d.auth.Name())
	engine.FrameSize = c.FrameSize - d.overhead
	engine.Overhead = c.Overhead + d.overhead
	d.host.nodeOf, d.engine = d.auth.Node, broadcast.New(0, engine)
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
		d.runTasks()
		if d.started && d.err == nil {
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

func (d *channelDriver) receive(f heardFrame) {
	d.fail(f.err)
	if d.err != nil {
		return
	}
	now := d.now()
	at := now - min(max(time.Since(f.at), 0), 10*time.Second) // a kernel timestamp follows the wall clock
	payloads, member := d.auth.Open(now, at, f.raw)
	if member {
		d.rx += uint64(len(f.raw))
		if len(payloads) == 0 {
			d.engine.Foreign(at, len(f.raw)-d.overhead, false)
		}
	}
	if len(payloads) > 0 && d.fallback != nil {
		d.fallback.Heard(d.host.node(broadcast.Name(payloads[0].From)), f.from)
	}
	d.deliver(now, payloads)
}

// deliver gives the engine the payloads of authentic frames.
func (d *channelDriver) deliver(now time.Duration, payloads []frameauth.Payload) {
	for _, p := range payloads {
		if d.packet != nil {
			p.Data = openedPacket(p)
		}
		if d.engine.Receive(now, p.At, broadcast.Name(p.From), p.Data) != nil {
			d.malformed++
		}
	}
	for _, name := range d.host.replaced {
		d.engine.Forget(name)
	}
	d.host.replaced = nil
	if d.engine.KeyPartHeard() >= d.notedKey+keyNotePause {
		d.notedKey = now
		d.host.shell.noteKeyPart()
	}
}

func (d *channelDriver) cover() {
	d.covered = d.now()
	d.engine.Cover(d.covered, d.packet.covered(d.engine.CoverGrace()))
}

// transmit sends what is due, and returns when more may be.
func (d *channelDriver) transmit() time.Duration {
	if d.now() >= d.refetch {
		d.refresh()
	}
	if d.engine.Withholds() && d.now() >= d.covered+coverPeriod {
		d.cover()
	}
	if m, ok := d.medium.(fanoutMedium); ok {
		copies, pathBps := m.Fanout()
		d.engine.SetFanout(copies, int64(pathBps/8))
	}
	poll := d.pollIP
	if d.packet != nil {
		poll = d.pollPacket
	}
	if d.talk != nil {
		d.talk.feed(d.now(), d.engine)
	}
	frames, next := poll()
	d.send(frames)
	if d.talk != nil {
		next = min(next, d.talk.report(d.now(), d.engine))
	}
	if d.engine.Withholds() {
		next = min(next, d.covered+coverPeriod)
	}
	return min(next, d.refetch)
}

// send hands over frames together, or the gap in a pair would measure this processor.
func (d *channelDriver) send(frames [][]byte) {
	send := d.medium.Send
	if d.urgent && d.packet.radio.SendUrgent != nil {
		send = d.packet.radio.SendUrgent
	}
	for _, f := range frames {
		if d.err == nil && send(f) == nil { // otherwise it is lost, as on the air
			d.tx += uint64(len(f))
		}
	}
}

// sendRedundant sends a frame by all methods, and counts the further copies as load.
func (d *channelDriver) sendRedundant(frame []byte, c broadcast.Copies) {
	if d.err != nil {
		return
	}
	to := d.host.nodes(c.To)
	if c.Missing {
		to = append(to, d.fallback.Missing()...)
	}
	if c.Check {
		d.fallback.Check(to)
	}
	copies := d.fallback.SendRedundant(frame, to)
	d.tx += uint64(copies * len(frame))
	for range copies - 1 {
		d.engine.Foreign(d.now(), len(frame)-d.overhead, true)
	}
}

// pollAuth fetches the due frames of auth, unless earlier ones are pending. It returns when auth next has work.
func (d *channelDriver) pollAuth(now time.Duration) (next time.Duration) {
	if len(d.pending) == 0 {
		var err error
		d.pending, next, err = d.auth.Poll(now)
		d.fail(err)
	}
	if len(d.pending) > 0 {
		return now
	}
	return next
}

// takePending returns the first pending frame, and counts it as sent.
func (d *channelDriver) takePending(now time.Duration) []byte {
	frame := d.pending[0]
	d.pending = d.pending[1:]
	d.engine.Foreign(now, len(frame)-d.overhead, true)
	return frame
}

// pollPacket returns one frame at most, since the gate has to be asked for each.
func (d *channelDriver) pollPacket() (frames [][]byte, next time.Duration) {
	now := d.now()
	next = d.engine.Open(now)
	if next <= now {
		next = d.pollAuth(now)
	}
	if next <= now && len(d.pending) > 0 {
		frames = append(frames, d.takePending(now))
		d.urgent = d.engine.Alerting() // the alert waits for this frame
		return frames, now
	}
	if d.err != nil || !d.auth.Introduced() {
		return nil, next
	}
	if until := d.pausedUntil(); until > now {
		return nil, min(next, until)
	}
	payload, again := d.engine.Poll(now)
	if payload != nil {
		frames = [][]byte{sealPacket(d.auth, payload)}
		d.urgent = d.engine.PolledUrgent()
	}
	return frames, min(next, again)
}

// pausedUntil is when a hand-over of the network secret lets data frames pass again.
func (d *channelDriver) pausedUntil() time.Duration {
	var readers []uint32
	for _, name := range d.engine.Uncovered() {
		readers = append(readers, uint32(name))
	}
	return d.auth.PausedUntil(readers)
}

func (d *channelDriver) pollIP() ([][]byte, time.Duration) {
	now := d.now()
	handover, outdated := d.auth.Handover()
	d.engine.Handover(handover)
	if open := max(d.engine.Open(now), d.engine.RadioFree()); open > now {
		return nil, min(open, d.engine.Tidy(now))
	}
	next := d.pollAuth(d.now())
	// Each frame waits for the radio, since a slow one would drop all but the first.
	var frames [][]byte
	for len(d.pending) > 0 && d.engine.RadioFree() <= d.now() {
		frames = append(frames, d.takePending(d.now()))
	}
	if free := d.engine.RadioFree(); free > d.now() || len(d.pending) > 0 {
		return frames, free
	}
	if now < handover && outdated {
		return frames, min(next, handover, d.engine.Tidy(now))
	}
	for {
		alert := d.auth.Introduced() && d.engine.Alerting() // it needs only our own hello before it
		if opening := d.auth.Opening(); d.now() < opening && !alert {
			next = min(next, opening)
			break
		}
		payload, again := d.engine.Poll(d.now())
		next = min(next, again)
		if payload == nil {
			break
		}
		if alert && d.engine.AlertsUnknown() {
			d.auth.RepeatHello(d.now())
		}
		frame := d.auth.Seal(payload)
		if copies, redundant := d.engine.Redundant(); redundant && d.fallback != nil {
			d.send(frames)
			d.sendRedundant(frame, copies)
			return nil, next
		}
		frames = append(frames, frame)
		if !d.engine.Paired() {
			break
		}
	}
	return frames, next
}

func (d *channelDriver) publish() {
	stats := d.engine.Stats(d.now())
	d.host.on.Rate = stats.Rate
	answering := d.host.neighbours
	if doubted := d.host.nodes(d.engine.Doubted()); len(doubted) > 0 {
		answering = slices.DeleteFunc(slices.Clone(answering), func(id identity.NodeID) bool { return slices.Contains(doubted, id) })
	}
	d.port.mu.Lock()
	defer d.port.mu.Unlock()
	d.port.stats, d.port.answering = stats, answering
	c := &d.port.status
	c.Held = d.engine.Held()
	if d.talk != nil {
		c.SpeechPercent = d.talk.status.Streams
		c.TalkOpen = d.talk.announces || len(d.talk.stated) > 0
	}
	c.Tx = d.tx
	c.Rx = d.rx
	c.Rejected = d.malformed + d.auth.Rejected()
	c.Neighbours = d.host.neighbours
}
