// Package modem drives radios without IP: Meshtastic devices, KISS TNCs, RNodes and transparent
// serial radios, on a serial port or over TCP. Start with [New] and [Config].
//
// A Modem is a mesh.Medium that outlives its connection. It paces frames by computed
// airtime, because devices overflow without notice, and it never exceeds the duty cycle,
// even across restarts. It does not authenticate what it receives.
package modem

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"outrider/mesh/sim/air"
)

const (
	maxQueued   = 16 // and as many urgent frames before them
	maxReceived = 64
)

// A Hold is the reason why a frame cannot be sent now.
type Hold string

// The reasons to wait.
const (
	HoldDown   Hold = "down"
	HoldSilent Hold = "silent"
	HoldDuty   Hold = "duty"
	HoldBusy   Hold = "busy"
)

var refusals = map[Hold]error{
	HoldDown:   errors.New("the radio is not ready"),
	HoldSilent: errors.New("the radio is keeping silence"),
	HoldDuty:   errors.New("the radio has used its airtime for this hour"),
	HoldBusy:   errors.New("the radio's queue is full"),
}

// A Modem is one radio. Its methods may be called concurrently.
type Modem struct {
	config   Config
	wake     chan struct{}
	received chan arrival
	auditMu  sync.Mutex // held during Audit

	mu      sync.Mutex
	driver  driver
	device  device
	account account
	extra   extraAirtime
	pacer   pacer
	queue   []packet
	health  health
	changed chan struct{} // closed and replaced on each change
}

type arrival struct {
	frame []byte
	at    time.Time
}

// New returns a modem that is down until Run has opened its device.
func New(c Config) (*Modem, error) {
	if err := c.Check(); err != nil {
		return nil, err
	}
	m := &Modem{
		config: c.withDefaults(), wake: make(chan struct{}, 1), received: make(chan arrival, maxReceived),
		account: restoreAccount(time.Now(), c.State), changed: make(chan struct{}),
	}
	m.driver = newDriver(m.config, &m.device)
	return m, nil
}

// A Link describes the frames of a radio.
type Link struct {
	FrameSize int // the largest payload
	Overhead  int // bytes that the device adds on the air
	RateBps   uint64
}

// Link returns the sizes, which never change, and the rate, which a Meshtastic device sets.
func (m *Modem) Link() Link {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := &m.device
	return Link{d.frameSize, d.overhead, uint64(time.Duration(d.frameSize+d.overhead) * 8 * time.Second / m.driver.airtime(d.frameSize))}
}

// Airtime returns how long a frame of that size occupies the channel.
func (m *Modem) Airtime(size int) time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.driver.airtime(size)
}

// Ready waits until the device is up.
func (m *Modem) Ready(ctx context.Context) error {
	for {
		m.mu.Lock()
		up, changed := m.device.up, m.changed
		m.mu.Unlock()
		if up {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Wait returns 0 if a frame would go to the device at once. Otherwise it says why not, and
// when to ask again. The last tenth of the budget is kept for urgent frames.
func (m *Modem) Wait(size int, urgent bool) (time.Duration, Hold) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if wait, hold := m.barred(now, m.backlog(urgent)+m.driver.airtime(size), urgent); wait > 0 {
		return wait, hold
	}
	if wait := m.busy(now, urgent) + m.backlog(urgent); wait > 0 {
		return wait, HoldBusy
	}
	return 0, ""
}

// barred returns for how long that much airtime may not be used. The device's own traffic counts against
// routine frames only: it must not block an urgent frame that the device would still send.
func (m *Modem) barred(now time.Time, cost time.Duration, urgent bool) (time.Duration, Hold) {
	switch {
	case m.device.silent:
		return time.Minute, HoldSilent
	case !m.device.up:
		return time.Minute, HoldDown
	}
	wait, budget := m.device.spentUntil.Sub(now), air.Budget(m.duty())
	if !urgent {
		budget -= budget / 10
	}
	if m.duty() >= 100 {
		return wait, HoldDuty
	}
	wait = max(wait, m.account.wait(now, cost, budget))
	if extra := m.extra.used(now); !urgent && extra > 0 {
		wait = max(wait, min(m.account.wait(now, cost+extra, budget), airtimeReportPeriod))
	}
	return wait, HoldDuty
}

func (m *Modem) busy(now time.Time, urgent bool) time.Duration {
	wait := max(0, m.pacer.free.Sub(now), m.device.busyUntil.Sub(now))
	if urgent {
		return wait
	}
	return max(wait, m.device.urgentOnlyUntil.Sub(now))
}

// ahead returns the queued packets that go before a new one. Urgent packets are at the front.
func (m *Modem) ahead(urgent bool) []packet {
	if i := slices.IndexFunc(m.queue, func(p packet) bool { return !p.urgent }); urgent && i >= 0 {
		return m.queue[:i]
	}
	return m.queue
}

func (m *Modem) backlog(urgent bool) (sum time.Duration) {
	for _, p := range m.ahead(urgent) {
		sum += m.cost(p)
	}
	return sum
}

func (m *Modem) cost(p packet) time.Duration {
	if p.text { // it cannot be padded, so the device may sign it
		return m.driver.airtime(min(len(p.data)+signatureSize, m.device.frameSize))
	}
	return m.driver.airtime(len(p.data))
}

// duty returns the percentage of an hour that the node may use.
func (m *Modem) duty() float64 {
	if legal := m.device.region.DutyPercent; legal < 100 {
		return min(m.config.DutyPercent, legal*m.device.share)
	}
	return m.config.DutyPercent
}

// Send queues a frame without blocking. Callers ask Wait first, so that frames stay in
// their own queue, where urgent ones can overtake.
func (m *Modem) Send(frame []byte) error { return m.sendFrame(frame, false) }

// SendUrgent is Send for a frame that overtakes all others, in a Meshtastic device's queue too.
func (m *Modem) SendUrgent(frame []byte) error { return m.sendFrame(frame, true) }

func (m *Modem) sendFrame(frame []byte, urgent bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(frame) == 0 || len(frame) > m.device.frameSize {
		return fmt.Errorf("the radio takes frames of 1 to %d bytes, not %d", m.device.frameSize, len(frame))
	}
	return m.enqueue(packet{data: bytes.Clone(frame), urgent: urgent})
}

// SendText queues a text that everybody on a Meshtastic channel can read.
func (m *Modem) SendText(channel, text string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	index := findChannel(m.device.channels, channel)
	switch {
	case m.config.Kind != Meshtastic:
		return errors.New("only Meshtastic radios carry plain texts")
	case text == "" || len(text) > MaxText || !utf8.ValidString(text):
		return fmt.Errorf("a Meshtastic text must have 1 to %d bytes of UTF-8", MaxText)
	case index < 0 && m.device.up:
		return noChannel(channel)
	}
	return m.enqueue(packet{data: []byte(text), text: true, channel: index})
}

func (m *Modem) enqueue(p packet) error {
	if wait, hold := m.barred(time.Now(), m.backlog(p.urgent)+m.cost(p), true); wait > 0 {
		return refusals[hold]
	}
	if len(m.ahead(p.urgent)) >= maxQueued {
		return refusals[HoldBusy]
	}
	m.queue = slices.Insert(m.queue, len(m.ahead(p.urgent)), p)
	m.poke()
	return nil
}

// Recv returns the next frame and the time of its arrival. It fails only when ctx ends.
func (m *Modem) Recv(ctx context.Context) ([]byte, time.Time, error) {
	select {
	case a := <-m.received:
		return a.frame, a.at, nil
	case <-ctx.Done():
		return nil, time.Time{}, ctx.Err()
	}
}

// SetSilent begins or ends radio silence. Queued frames are dropped, but one that is
// already in the device may still go out: Status says when the radio is quiet.
func (m *Modem) SetSilent(silent bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.device.silent == silent {
		return
	}
	m.device.silent = silent
	m.health.dropped += uint64(len(m.queue))
	m.queue = nil
	m.poke()
}

func (m *Modem) poke() {
	select {
	case m.wake <- struct{}{}:
	default:
	}
}
