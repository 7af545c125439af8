package exercise

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/node/api/wire"
)

// An Event is a moment at which the room of all users needs a new key.
type Event string

// The events of a turnover, in their order.
const (
	FirstMessage Event = "first message"
	Join         Event = "join"
	Revocation   Event = "revocation"
	LostNode     Event = "lost node"
	Renewal      Event = "key renewal"
)

// Events lists the events in their order.
var Events = []Event{FirstMessage, Join, Revocation, LostNode, Renewal}

const (
	// firstConfirmed is how long the admin's node waits before it confirms the people who have joined,
	// with a certificate for each.
	firstConfirmed = time.Hour
	// untilConfirmed adds a little more than the ten minutes until that node's next check. The rooms
	// have made their spare key trees by then.
	untilConfirmed = 73 * time.Minute
	// keyLife is a little more than a room's key lasts.
	keyLife = 7*24*time.Hour + time.Hour
	// patience is how long anything may take before it counts as Never.
	patience = 3 * time.Hour
	// meetPatience is that for a newcomer's certificates on the nets of Company96.
	meetPatience = 10 * time.Minute
	// quietPercent is the airtime up to which a net counts as idle.
	quietPercent = 20
	// renewalFlashes are sent a minute apart, so that some meet the new key on its way.
	renewalFlashes = 5
	// quietMinutes is how long the nets must be idle before the company counts as settled.
	quietMinutes = 3
	// positionSpan is how long positions are sent before their age is measured.
	positionSpan = 4 * time.Minute
)

// A TurnoverResult has the delays of the FLASH messages to all at each event, and figures of the
// company's last net.
type TurnoverResult struct {
	Flash       map[Event]Delays
	Settling    time.Duration // from power-on until the first keys have spread
	FarAge      Delays        // of positions between teams
	LastReceipt time.Duration // of the first message
	TeamAir     float64       // in per cent, while the teams talk among themselves
	// RevocationBytes is the airtime of the two minutes after a revocation, less that of the two
	// before, as bytes at the net's rate. It includes keying, repairs and the new network secret.
	RevocationBytes int
}

func (r TurnoverResult) String() string {
	var parts []string
	for _, e := range Events {
		if d, played := r.Flash[e]; played {
			parts = append(parts, fmt.Sprintf("%s %d/%d, median %v, slowest %v", e, d.Arrived(), len(d), d.Percentile(50), d.Percentile(100)))
		}
	}
	return fmt.Sprintf("settled after %v; FLASH at %s; last receipt %v; revocation %d B; airtime of teams %.1f %%; positions of other teams %d/%d, age p95 %v",
		r.Settling.Round(time.Second), strings.Join(parts, "; "), r.LastReceipt.Round(100*time.Millisecond), r.RevocationBytes, r.TeamAir,
		r.FarAge.Arrived(), len(r.FarAge), r.FarAge.Percentile(95))
}

// Check fails unless every FLASH has arrived, and the first was confirmed.
func (r TurnoverResult) Check() (err error) {
	for e, d := range r.Flash {
		if len(d) == 0 || d.Arrived() < len(d) {
			err = errors.Join(err, fmt.Errorf("%s: %d of %d deliveries", e, d.Arrived(), len(d)))
		}
	}
	if r.LastReceipt == Never {
		err = errors.Join(err, errors.New("the first message is not confirmed by all"))
	}
	return err
}

// A turnover is a run in which a company's people and keys change.
type turnover struct {
	*crew
	result TurnoverResult
}

// RunTurnover takes a company of p.People through the Events, and stops all nodes.
// With p.TAK, everybody sends positions around all but the first. The last node is the lost one.
func RunTurnover(ctx context.Context, p Company, f CompanyField) (res TurnoverResult, err error) {
	ctx, cancel := context.WithCancel(ctx)
	t := &turnover{crew: newCrew(ctx, p, f), result: TurnoverResult{Flash: map[Event]Delays{}}}
	defer func() {
		cancel()
		err = errors.Join(err, t.end())
	}()
	steps := []func() error{t.found, t.deploy, t.firstMessage, t.positions, t.teamTalk, t.quietRevocation, t.join, t.revocation, t.loseNode, t.renewal}
	if p.Brief {
		steps = []func() error{t.found, t.deploy, t.firstMessage, t.positions, t.revocation}
	}
	for i, step := range steps {
		if err := step(); err != nil {
			return t.result, err
		}
		if p.Narrate != nil {
			p.Narrate("step %d of %d, after %v: %v", i+1, len(steps), time.Since(t.begun).Round(time.Second), t.result)
		}
	}
	return t.result, ctx.Err()
}

// deploy switches the company on before its rooms have keys. The first positions show which rooms
// need one. They then stop, since they alone would keep a slow net busy.
func (t *turnover) deploy() error {
	if err := errors.Join(t.switchOff(), t.nets.Deploy(), t.switchOn()); err != nil {
		return err
	}
	power := time.Now()
	if err := t.underPositions(func() error { return nil }); err != nil {
		return err
	}
	t.awaitQuiet()
	t.result.Settling = time.Since(power) - quietMinutes*time.Minute
	return nil
}

// positions measures how fresh the picture of the other teams is.
func (t *turnover) positions() (err error) {
	if !t.plan.TAK {
		return nil
	}
	stop := t.sendPositions()
	pause(t.ctx, positionSpan)
	t.result.FarAge, err = stop()
	return err
}

// awaitQuiet returns when all nets have been idle for quietMinutes.
func (t *turnover) awaitQuiet() {
	for quiet, end := 0, time.Now().Add(patience); quiet < quietMinutes && time.Now().Before(end) && t.ctx.Err() == nil; {
		quiet++
		if slices.Max(netAirtime(t.ctx, t.nets, len(t.plan.Nets), time.Minute)) > quietPercent {
			quiet = 0
		}
	}
}

func (t *turnover) lastNetAirtime() time.Duration { return t.nets.NetAirtime(len(t.plan.Nets) - 1) }

// flash sends a FLASH to everybody. It returns the message, and a function that waits for its delivery.
func (t *turnover) flash(e Event, by *member) (message, func(), error) {
	m := message{key: t.text("flash"), by: by, at: time.Now()}
	readers := slices.DeleteFunc(t.everybody(), func(o *member) bool { return o == by })
	err := by.do(t.ctx, "POST", "messages", object{"in": t.room, "text": m.key, "precedence": "flash"}, &m)
	return m, func() {
		until(t.ctx, patience, func() bool {
			return !slices.ContainsFunc(readers, func(o *member) bool { return o.arrival(m.key).IsZero() })
		})
		for _, o := range readers {
			delay := Never
			if got := o.arrival(m.key); !got.IsZero() {
				delay = got.Sub(m.at)
			}
			t.result.Flash[e] = append(t.result.Flash[e], delay)
		}
		slices.Sort(t.result.Flash[e])
	}, err
}

// flashes has each of some people send a FLASH to everybody, a while apart, and waits for all.
func (t *turnover) flashes(e Event, apart time.Duration, senders ...*member) error {
	var waits []func()
	for i, by := range senders {
		if i > 0 {
			pause(t.ctx, apart)
		}
		_, wait, err := t.flash(e, by)
		if err != nil {
			return err
		}
		waits = append(waits, wait)
	}
	for _, wait := range waits {
		wait()
	}
	return nil
}

func (t *turnover) firstMessage() error {
	m, wait, err := t.flash(FirstMessage, t.anyone())
	if err != nil {
		return err
	}
	wait()
	t.result.LastReceipt = Never
	if until(t.ctx, patience, func() bool {
		var shown wire.Message
		return m.by.do(t.ctx, "GET", "messages/"+m.ID, nil, &shown) == nil && shown.Delivered != nil && shown.Delivered.N == shown.Delivered.M
	}) {
		t.result.LastReceipt = time.Since(m.at)
	}
	return nil
}

// teamTalk lets each team write in its room, when the work that follows the set-up is over.
func (t *turnover) teamTalk() error {
	pause(t.ctx, untilConfirmed-time.Since(t.begun))
	t.awaitQuiet()
	before, begun := t.lastNetAirtime(), time.Now()
	for time.Since(begun) < t.plan.Work && t.ctx.Err() == nil {
		for _, team := range t.teams {
			by := team.people[t.draw(len(team.people))]
			if err := by.do(t.ctx, "POST", "messages", object{"in": team.room, "text": t.text("team")}, nil); err != nil {
				return err
			}
			pause(t.ctx, t.plan.TeamEvery/time.Duration(len(t.teams)))
		}
	}
	t.result.TeamAir = 100 * (t.lastNetAirtime() - before).Seconds() / time.Since(begun).Seconds()
	return nil
}

// quietRevocation measures what a revocation costs while nothing else is sent.
func (t *turnover) quietRevocation() error {
	const span = 2 * time.Minute
	t.awaitQuiet()
	begin := t.lastNetAirtime()
	pause(t.ctx, span)
	middle := t.lastNetAirtime()
	if err := t.revokeSomebody(); err != nil {
		return err
	}
	pause(t.ctx, span)
	added := (t.lastNetAirtime() - middle) - (middle - begin)
	t.result.RevocationBytes = int(added.Seconds() * float64(t.plan.Nets[len(t.plan.Nets)-1].Bps) / 8)
	return nil
}

// underPositions does something while everybody's TAK client sends positions, if the plan has them.
func (t *turnover) underPositions(do func() error) error {
	stop := t.sendPositions()
	pause(t.ctx, 2*positionEvery)
	err := do()
	_, failed := stop()
	return errors.Join(err, failed)
}

func (t *turnover) join() error {
	return t.underPositions(func() error {
		newcomer, err := t.invite(t.plan.Nodes - 2)
		if err != nil {
			return err
		}
		// A message is for the members whom its sender knows.
		most := min(time.Duration(max(t.plan.Slowness, 1)*float64(meetPatience)), patience)
		if err := t.members[0].meet(t.ctx, newcomer, most); err != nil {
			return err
		}
		return t.flashes(Join, time.Minute, t.members[0], newcomer)
	})
}

// flashAfter sends a FLASH from the admin's node at once after a removal, and one from anywhere soon after.
func (t *turnover) flashAfter(e Event, remove func() error) error {
	t.awaitQuiet()
	return t.underPositions(func() error {
		if err := remove(); err != nil {
			return err
		}
		return t.flashes(e, 5*time.Second, t.members[0], t.anyone())
	})
}

func (t *turnover) revocation() error { return t.flashAfter(Revocation, t.revokeSomebody) }

func (t *turnover) loseNode() error { return t.flashAfter(LostNode, t.revokeLastNode) }

// renewal switches the company on again when its keys are due.
func (t *turnover) renewal() error {
	if err := t.switchOff(); err != nil {
		return err
	}
	pause(t.ctx, keyLife)
	if err := t.switchOn(); err != nil {
		return err
	}
	var senders []*member
	for range renewalFlashes {
		senders = append(senders, t.anyone())
	}
	return t.underPositions(func() error { return t.flashes(Renewal, time.Minute, senders...) })
}

// Company96 is Company24 with four people at each node.
func Company96() Company {
	p := Company24()
	p.People, p.Speech = 96, false
	return p
}
