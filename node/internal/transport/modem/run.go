package modem

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"outrider/mesh/sim/air"
	"outrider/node/internal/base/sleep"
)

const (
	minPause, maxPause = time.Second, time.Minute // between attempts to open the device
	writeTimeout       = 30 * time.Second
	maxTries           = 3 // for a frame that the device refuses
)

var (
	errDisconnected = &Problem{"disconnected", "the connection to the radio was lost", "Check its cable and power. The node reconnects by itself."}
	errStalled      = &Problem{"stalled", "the radio takes no data", "Switch it off and on."}
)

// Run serves the device until ctx ends, and opens it again whenever it fails.
func (m *Modem) Run(ctx context.Context) {
	for pause := minPause; ctx.Err() == nil; pause = min(2*pause, maxPause) {
		port, err := m.config.open(ctx)
		if err == nil {
			opened := time.Now()
			if err = m.serve(ctx, port); time.Since(opened) > maxPause {
				pause = minPause
			}
		}
		if m.fail(err).Code == "missing" {
			pause = min(pause, 4*time.Second) // looking for a file disturbs nobody
		}
		sleep.For(ctx, pause)
	}
	m.mu.Lock()
	refund := m.account.prepaid > 0
	m.account.prepaid = 0
	m.mu.Unlock()
	if refund {
		m.save()
	}
}

func (m *Modem) fail(err error) *Problem {
	var p *Problem
	if !errors.As(err, &p) {
		p = diagnoseOpen(m.config.Device, err)
	}
	m.mu.Lock()
	d := &m.device
	d.up = false
	d.problem = p
	d.out = nil
	d.busyUntil, d.urgentOnlyUntil = time.Time{}, time.Time{}
	d.findings = slices.DeleteFunc(d.findings, func(f Finding) bool { return f.Level != Disclosure }) // those go on without the node
	m.health.failure = p
	d.autonomous = m.config.Kind == Meshtastic // it may run on its battery
	if p == errDisconnected {
		m.health.disconnected(time.Now())
	}
	m.mu.Unlock()
	m.notify()
	return p
}

func (m *Modem) notify() {
	m.mu.Lock()
	close(m.changed)
	m.changed = make(chan struct{})
	m.mu.Unlock()
	if m.config.Changed != nil {
		m.config.Changed()
	}
}

// serve runs one connection. Reading has its own goroutine, because a device loses the
// frames that nobody collects.
func (m *Modem) serve(ctx context.Context, port io.ReadWriteCloser) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	m.mu.Lock()
	m.health.opened++
	m.health.failure = nil
	m.driver.start(time.Now())
	m.mu.Unlock()
	workers.Go(func() { end(m.read(port)) })
	workers.Go(func() {
		<-ctx.Done()
		port.Close()
	})
	for ctx.Err() == nil {
		s, err := m.step(time.Now())
		if err != nil {
			return err
		}
		if s.save {
			m.save()
		}
		if len(s.out) > 0 {
			stalled := time.AfterFunc(writeTimeout+s.airtime, func() { end(errStalled) })
			if _, err := port.Write(s.out); err != nil {
				end(errDisconnected)
			}
			stalled.Stop()
		}
		m.written(s)
		select {
		case <-ctx.Done():
		case <-m.wake:
		case <-time.After(time.Until(s.next)):
		}
	}
	return context.Cause(ctx)
}

// A step is the I/O that one turn of the loop does outside the lock.
type step struct {
	save    bool // before out is written
	out     []byte
	airtime time.Duration // of the frames in out
	next    time.Time
}

func (m *Modem) step(now time.Time) (s step, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	d, muted := &m.device, m.device.muted
	if s.next, err = m.driver.tick(now); err != nil {
		return s, err
	}
	s.airtime = m.transmit(now)
	if s.airtime > 0 {
		s.next = now // the driver may have a new timer
		m.health.writing = true
		m.pacer.sent(now, d.access+s.airtime)
		s.save = m.account.charge(now, s.airtime, air.Budget(m.duty())/30) && m.duty() < 100
	}
	if len(m.queue) > 0 {
		s.next = earlier(s.next, now.Add(m.headWait(now, 0)))
	} else if d.silent && m.pacer.free.After(now) { // Status changes then
		s.next = earlier(s.next, m.pacer.free)
	}
	s.save = s.save || d.muted != muted
	s.out, d.out = d.out, nil
	return s, nil
}

// written ends a step. It also delivers the frames that a tick found behind a broken one.
func (m *Modem) written(s step) {
	m.mu.Lock()
	m.health.writing = false
	if s.airtime > 0 && !m.config.KeyRTS { // the save may have been slow
		m.pacer.free = later(m.pacer.free, time.Now().Add(s.airtime))
	}
	m.mu.Unlock()
	m.deliver()
	m.notify()
}

// headWait returns how long the first packet must wait, given airtime that is not yet charged.
func (m *Modem) headWait(now time.Time, uncharged time.Duration) time.Duration {
	wait, _ := m.barred(now, uncharged+m.cost(m.queue[0]), true)
	if uncharged > 0 {
		return wait
	}
	return max(wait, m.busy(now, m.queue[0].urgent))
}

// transmit hands the driver the packets for one keying, and returns their airtime.
func (m *Modem) transmit(now time.Time) (airtime time.Duration) {
	for size := 0; len(m.queue) > 0 && m.headWait(now, airtime) <= 0; {
		p := m.queue[0]
		size += len(p.data)
		if airtime > 0 && size > m.device.burst {
			break
		}
		m.queue = slices.Delete(m.queue, 0, 1)
		m.driver.transmit(now, p)
		m.health.sent++
		airtime += m.cost(p)
	}
	return airtime
}

// save stores the state. A failure is reported but stops neither messages nor silence.
func (m *Modem) save() {
	if m.config.Save == nil {
		return
	}
	m.mu.Lock()
	s := m.account.state(time.Now())
	s.Muted = m.device.muted
	m.mu.Unlock()
	err := m.config.Save(s)
	m.mu.Lock()
	m.health.unsaved = err
	m.mu.Unlock()
}

func (m *Modem) read(port io.Reader) error {
	buf := make([]byte, 1024)
	for {
		n, lost := port.Read(buf)
		m.mu.Lock()
		m.device.noise = min(m.device.noise+n, maxNoise)
		err := m.driver.input(time.Now(), buf[:n])
		m.mu.Unlock()
		m.deliver()
		m.poke()
		if err != nil {
			return err
		}
		if lost != nil {
			return errDisconnected
		}
	}
}

// deliver passes on what the driver has received.
func (m *Modem) deliver() {
	m.mu.Lock()
	d, now := &m.device, time.Now()
	for _, f := range d.frames {
		if d.defers {
			m.pacer.heard(now, m.driver.airtime(len(f)))
		}
		select {
		case m.received <- arrival{f, now}:
			m.health.received++
		default:
			m.health.dropped++
		}
	}
	for _, p := range d.refused {
		m.health.sent--
		p.tries++
		switch {
		case p.tries >= maxTries || d.silent:
			m.health.dropped++
		case p.urgent:
			m.queue = slices.Insert(m.queue, 0, p)
		default:
			m.queue = slices.Insert(m.queue, len(m.ahead(true)), p)
		}
	}
	if d.reportedAirtime != nil {
		m.extra = extraAirtime{amount: max(0, *d.reportedAirtime-m.account.used(now)), reported: now}
		d.reportedAirtime = nil
	}
	texts := d.texts
	d.frames = nil
	d.refused = nil
	d.texts = nil
	m.mu.Unlock()
	if m.config.OnText != nil {
		for _, t := range texts {
			m.config.OnText(t)
		}
	}
}
