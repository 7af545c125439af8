// Package exercise plays a unit's ordinary work on one shared radio channel, and measures
// what arrives, how fast, and for how much airtime. It knows nodes by their API only, so
// the same script drives nodes in virtual time (package week) and real processes.
//
// The unit is set up on a wire, with one room for all, and then switched on together on
// the radio. Everybody shares a position each 30 s; somebody writes a text of 80 bytes each
// 20 to 30 s and a FLASH each minute. Events add a photo of 200 kB, a policy, a partition
// for a quarter of the time, a removal from the room, a newcomer and a power cut.
//
// A [Company] is a larger unit on several nets. [RunTurnover] changes its people and keys.
package exercise

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"sync"
	"time"

	"outrider/node/api/wire"
)

// A Radio describes a half-duplex channel. A rate of 0 is a perfect wire.
type Radio struct {
	Bps    int
	Loss   float64
	Keying time.Duration // before each frame
	// Collisions makes senders listen before they talk, instead of taking turns. Frames
	// that overlap at a receiver are lost, as those of hidden nodes do.
	Collisions bool
	// Addressing is fixed when a field is made, and only for nodes in virtual time.
	Addressing Addressing
	// Medium applies only to nodes in virtual time.
	Medium
}

// A Plan is one run.
type Plan struct {
	Radio
	Nodes  int
	Range  int // nodes stand in a line and hear so many to each side; 0 for all
	Events bool
	TAK    bool // positions come from TAK clients and go to them
	// StayOn leaves the nodes running and linked when the wire turns into the radio.
	StayOn bool
	Seed   uint64
	Idle   time.Duration // from power-on to the work
	Work   time.Duration
	// Forming is how much longer than Idle the work waits until all have the first message.
	Forming time.Duration
	// TextEvery replaces the 20 to 30 s between texts, for a short run.
	TextEvery time.Duration
	// FlashEvery replaces the minute between FLASH messages. The first comes after a third of it.
	FlashEvery time.Duration
	// Alarm makes the first message after power-on a FLASH.
	Alarm bool
	// Rest, if set, is how long nobody writes after the work. Its second half is measured.
	// A rest that would overlap the admin's confirmations begins after them.
	Rest time.Duration
	// Trials follow the work.
	Trials Trials
	// Narrate, if set, is told what happens, from several goroutines. The work then
	// begins when all have the first text, and ends when all have the last.
	Narrate func(who, format string, args ...any)
}

// A Field is the nodes of a run, numbered from 0, and their channel. Node 0 has founded the
// network and hosts the user Name(0); the others, one more than the plan has, are new.
type Field interface {
	Passwords() (admin, user string)
	Join(ctx context.Context, node int, link, password string) error
	Start(ctx context.Context, node int) (*wire.Client, error)
	Stop(node int, powerCut bool) error
	DialTAK(ctx context.Context, node int) (net.Conn, error)
	Tune(r Radio, hears func(a, b int) bool) error
	Airtime() time.Duration
}

// Name is the user of a node.
func Name(node int) string { return fmt.Sprint("n", node+1) }

type run struct {
	Plan
	ctx     context.Context
	field   Field
	members []*member // the last is the newcomer
	room    string
	begun   time.Time // a crew's positions tell the time since then by their latitude
	tasks   sync.WaitGroup

	mu   sync.Mutex
	rand *rand.Rand
	at   map[string]time.Time // of the run's milestones
	sent []message
	ages []time.Duration
	errs []error
}

func newRun(ctx context.Context, p Plan, f Field) *run {
	r := &run{Plan: p, ctx: ctx, field: f, begun: time.Now(), rand: rand.New(rand.NewPCG(p.Seed, 0)), at: map[string]time.Time{}}
	for i := range p.Nodes + 1 {
		r.members = append(r.members, newMember(f, i, Name(i)))
	}
	return r
}

// end waits for the steps of a cancelled run, stops all nodes, and returns what has failed.
func (r *run) end() error {
	r.tasks.Wait()
	return errors.Join(errors.Join(r.errs...), each(r.members, func(m *member) error { return m.stop(false) }))
}

// Run plays a plan and stops all nodes.
func Run(ctx context.Context, p Plan, f Field) (res Result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	r := newRun(ctx, p, f)
	defer func() {
		cancel()
		err = errors.Join(err, r.end())
	}()
	if err := r.garrison(); err != nil {
		return res, fmt.Errorf("on the wire: %w", err)
	}
	if err := r.powerOn(); err != nil {
		return res, err
	}
	if p.Forming > 0 {
		until(ctx, p.Forming, func() bool { return r.missing() == 0 })
	}
	air := f.Airtime()
	r.work()
	air = f.Airtime() - air
	r.mark("drain")
	until(ctx, max(90*time.Second, p.Rest), func() bool { return r.missing() == 0 })
	res = r.result(air)
	res.Trials, err = r.try(p.Trials)
	if err != nil {
		return res, err
	}
	res.RestPercent = r.rest()
	if err := r.narrateChannel(); err != nil {
		return res, err
	}
	if err := f.Tune(Radio{}, r.hears); err != nil {
		return res, err
	}
	until(ctx, 150*time.Second, func() bool { return r.missing() == 0 })
	res.Lost = r.missing()
	return res, ctx.Err()
}

// rest ends the positions, and returns the per cent of airtime that the nodes still use after a while.
func (r *run) rest() float64 {
	if r.Rest == 0 {
		return 0
	}
	r.mark("rest")
	if age := time.Since(r.begun); age+r.Rest > firstConfirmed { // those certificates are work, and are sent once
		pause(r.ctx, untilConfirmed-age)
	}
	pause(r.ctx, r.Rest/2)
	before := r.field.Airtime()
	pause(r.ctx, r.Rest/2)
	return 100 * (r.field.Airtime() - before).Seconds() / (r.Rest / 2).Seconds()
}

func (r *run) unit() []*member { return r.members[:r.Nodes] }

// stayers are in the room from start to end.
func (r *run) stayers() []*member {
	if r.Events {
		return r.members[:r.Nodes-1]
	}
	return r.unit()
}

func each(members []*member, do func(*member) error) error {
	errs := make([]error, len(members))
	var all sync.WaitGroup
	for i, m := range members {
		all.Go(func() { errs[i] = do(m) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// pause is the script's clock. It reports false if the run has ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// until gives something a limited time. Running out of it may be a result, not a failure.
func until(ctx context.Context, most time.Duration, ok func() bool) bool {
	for end := time.Now().Add(most); !ok(); {
		if time.Now().After(end) || !pause(ctx, 500*time.Millisecond) {
			return false
		}
	}
	return true
}

func (r *run) mark(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.at[what] = time.Now()
}

func (r *run) when(what string) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.at[what]
}

func (r *run) draw(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rand.IntN(n)
}

// after runs a step of the script beside the others.
func (r *run) after(d time.Duration, step func() error) {
	r.tasks.Go(func() {
		if !pause(r.ctx, d) {
			return
		}
		if err := step(); err != nil && r.ctx.Err() == nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.errs = append(r.errs, err)
		}
	})
}
