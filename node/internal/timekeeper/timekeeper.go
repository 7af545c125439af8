// Package timekeeper acts on the verdicts of package clocks. Once the clock is trusted, it counts
// the node's downtime and checks again what was accepted before. It saves the clock's lower bound.
package timekeeper

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/clocks"
	"outrider/node/control"
	"outrider/node/home"
	"outrider/node/rules"
	"outrider/offline/roster"
	"outrider/store"
)

// A Keeper saves the clock's state, and tells the components when the clock becomes trusted.
type Keeper struct {
	Clock   *clocks.Clock
	Home    *home.Home
	Store   *store.Store
	Roster  *roster.Roster
	Rules   *rules.Rules
	Agent   *mesh.Shell
	Control *control.Replicator
	Reach   interface {
		Recheck()
		WakeUp()
	}
	Chat        *users.Service
	Log         *slog.Logger
	SystemClock bool // Clock reads the kernel's real time

	saving sync.Mutex // held from reading the clock's floor to writing it
}

// Watch does what has waited for a trusted clock, as soon as there is one: the
// time switched off is counted, and what the clock let in is judged again.
func (k *Keeper) Watch(ctx context.Context) error {
	behind := k.Clock.Suspect()
	elapsed, began := k.Agent.Elapsed(), time.Now()
	if !k.Clock.Await(ctx, k.Roster.Changed) {
		return nil
	}
	if behind {
		k.Settled()
	}
	ran, stepped := k.Clock.Ran()
	if err := k.Rules.Confirm(k.Clock.Now(), ran, stepped); err != nil {
		return err
	}
	if err := k.judgeJoin(ran, stepped); err != nil || !k.Clock.AwaitCorroborated(ctx, k.Roster.Changed) {
		return err
	}
	if off, some := k.Clock.Uncounted(); some {
		suspended := k.Agent.Elapsed() - elapsed - time.Since(began) // the agent has counted that already
		k.CountOff(ctx, off-suspended.Truncate(time.Second))
	}
	return nil
}

// CountOff makes what was here before this run older by the time switched off.
// The agent knows whether that was counted before. Where the disk does not take
// it, old messages live longer.
func (k *Keeper) CountOff(ctx context.Context, off time.Duration) {
	counted, err := k.Agent.CountOff(ctx, off)
	if counted {
		k.Log.Info("the clock is now trusted; downtime counts towards message lifetimes", "dur", off)
		k.Control.RewrapSoon()
		err = k.Chat.CountOff(ctx, off)
	}
	if err != nil && ctx.Err() == nil {
		k.Log.Warn("cannot apply downtime everywhere; old messages expire later", "err", err)
	}
}

// Confirm trusts the machine's clock or the time that the node shows, whichever is nearer to the
// operator's time, provided that it is within an hour of it.
func (k *Keeper) Confirm(ctx context.Context, now time.Time) error {
	nearest := k.Clock.Local()
	if shown := k.Clock.Shown(); shown.Sub(now).Abs() < nearest.Sub(now).Abs() {
		nearest = shown
	}
	if nearest.Sub(now).Abs() > time.Hour {
		return &chat.Plain{Text: "the node's clock is more than an hour from that time; set the clock, then try again", Is: chat.ErrState}
	}
	return k.Set(ctx, nearest)
}

// Set makes the operator's time the node's trusted time. The machine's clock stays as it is.
func (k *Keeper) Set(ctx context.Context, now time.Time) error {
	k.Clock.SetByOperator(now)
	k.Log.Info("the operator confirmed the clock")
	k.Settled()
	return k.save(ctx)
}

// Settled retries what was refused or deferred because of the date.
func (k *Keeper) Settled() {
	k.Agent.Reconsider() // what seemed expired
	k.Agent.Rejudge()
	k.Roster.Announce()
	k.Reach.WakeUp()
}

// judgeJoin decides about a join that was accepted unverified; ran is how long
// this node has been up, stepped whether its clock was set since. An admin's final
// certificate settles it whatever the clock said. Void means that the node says
// hello to nobody and admits nobody until it has a new link; what it holds it keeps.
func (k *Keeper) judgeJoin(ran time.Duration, stepped bool) error {
	m := k.Home.Network()
	if m.Unverified == nil {
		return nil
	}
	now := k.Clock.Now()
	void := m.Unverified.Late(now, ran, stepped) && !k.Roster.Confirmed()
	if err := k.Home.SettleJoin(void); err != nil {
		return err
	}
	if void {
		k.Log.Error("this node's join is invalid: the join link had expired", "err", home.ErrJoinVoid)
		k.Reach.Recheck()
	}
	return nil
}
