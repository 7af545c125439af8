package fleet

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/mesh/cla"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
)

const (
	defaultWatch = 2 * time.Minute
	// farewell is for the report of a trial to leave before the node does.
	farewell = 500 * time.Millisecond
	// stickPatience is how long a trial waits for a USB sync: a command that hangs must not
	// keep a node from its orders.
	stickPatience = 15 * time.Minute
)

// byClass has how long a node may look for a neighbour after a change, and how lately
// it must have had one for an update to need one: a machine that drives off must not halt
// all others. Settings are likelier to cut it off, and need one after a day still.
var byClass = map[cla.Class]struct{ within, lately time.Duration }{
	cla.LAN:   {5 * time.Minute, 15 * time.Second},
	cla.WiFi:  {15 * time.Minute, time.Minute},
	cla.Radio: {45 * time.Minute, 20 * time.Minute},
}

// An updater applies settings, updates and rollbacks to this node. One goroutine steps it.
type updater struct {
	env      *env
	ledger   *ledger
	reporter *reporter
	probe    *probe
	imported func() uint64 // see issuer

	stock    stock
	queue    queue
	held     time.Time // since when a trial waits for a USB sync
	repeated time.Time // when the requirement of two signatures was last sent again

	mu    sync.Mutex
	shown note.Outcome // of the update, as of the last step
}

// step does what is due, and returns how soon to step again.
func (u *updater) step(ctx context.Context) time.Duration {
	o, some := u.ledger.ownOrders()
	if !some && !u.probe.isWanted() {
		return idleStep
	}
	// First of all: what is carried out must outrank its forerunners after a restart.
	if err := u.ledger.saveOrders(); err != nil {
		u.env.Log.Warn("admin commands are delayed: cannot save them", "err", err)
		sleep(ctx, idleStep)
		return busyStep
	}
	u.ledger.saveReports(10 * time.Minute)
	s, err := boot.Load(u.env.Home.Place()) // the supervisor has said what is wrong with it
	if err == nil && s.Trial == nil {
		u.removeUnusedCredentials(s.Proven.Settings)
	}
	u.probe.send(ctx, s.Trial)
	u.repeatRequirement(ctx)
	update := s.Update
	var trial *boot.Trial
	if s.Trial == nil && u.env.Restart != nil {
		if trial = u.pushed(ctx, o.settings, &s); trial == nil {
			trial = u.releaseFloor(s)
		}
		if trial == nil {
			update, trial = u.update(ctx, o, s)
		}
	} else if s.Trial != nil && !s.Trial.Update {
		update = u.reporter.lastNews().Update
	}
	if u.waitsForDrive(trial != nil) {
		return busyStep
	}
	if trial != nil {
		s.Begin(*trial)
		if err := s.Save(u.env.Home.Place()); err != nil {
			u.env.Log.Warn("the trial period is delayed: cannot save the boot state", "err", err)
			sleep(ctx, idleStep)
			return busyStep
		}
		if update = u.reporter.lastNews().Update; trial.Update {
			update = s.Update
		}
	}
	u.mu.Lock()
	u.shown = update
	u.mu.Unlock()
	now := news{AskedAll: o.askAll.Number, AskedMe: o.askMe.Number, Name: o.name.Name, Settings: s.Settings, Update: update, Receipts: u.ledger.receipts()}
	if trial != nil {
		u.restart(ctx, now, s)
		return idleStep
	}
	if left := u.reporter.sendIfDue(ctx, now, s); left || s.Trial != nil {
		return busyStep
	}
	if update.State == note.Ready { // reports wake it; this is for the times of the queue
		watch, _ := times(o.word, u.env.Settings.LinkClass())
		return min(watch/10, idleStep)
	}
	return idleStep
}

// waitsForDrive reports whether a trial that is due is put off. The new start would cut
// the contact, and the drive would leave without the mail that it came for.
func (u *updater) waitsForDrive(due bool) bool {
	if !due || !u.env.Stick() {
		u.held = time.Time{}
		return false
	}
	if u.held.IsZero() {
		u.held = time.Now()
		u.env.Log.Info("the trial period is delayed until the USB sync ends")
	}
	return time.Since(u.held) < stickPatience
}

// restart says that a trial begins, and ends the node.
func (u *updater) restart(ctx context.Context, now news, s boot.State) {
	u.env.Log.Info("restarting the node for a trial period", "update", s.Trial.Update)
	now.AskedMe = u.reporter.lastNews().AskedMe // answered after the start, with words
	r := u.reporter.build(ctx, now, s, findingsAge)
	withoutWords(r.Findings)
	if u.reporter.send(ctx, r, now) == nil {
		sleep(ctx, farewell)
	}
	u.env.Restart()
	<-ctx.Done()
}

// times are how long a trial by an order must answer, and may look for a neighbour.
func times(o note.Order, class cla.Class) (watch, within time.Duration) {
	return cmp.Or(time.Duration(o.WatchS)*time.Second, defaultWatch), cmp.Or(time.Duration(o.WithinS)*time.Second, byClass[class].within)
}

func (u *updater) trial(ctx context.Context, o note.Order, setup boot.Setup) *boot.Trial {
	t := &boot.Trial{Setup: setup, Order: o.Number, Update: o.Kind == note.Word}
	t.Watch, t.Within = times(o, u.env.Settings.LinkClass())
	lately := 24 * time.Hour
	if t.Update || o.Number == u.imported() { // links are brought to nodes that are cut off already
		lately = byClass[u.env.Settings.LinkClass()].lately
	}
	for id, at := range u.env.Heard(ctx) {
		t.Contact = t.Contact || u.env.isNodeOrCore(id) && u.env.Clock.Now().Sub(at) < lately
	}
	return t
}

// pushed returns the trial for settings that were not tried yet, or refuses them.
func (u *updater) pushed(ctx context.Context, o note.Order, s *boot.State) *boot.Trial {
	if o.Number == 0 || o.Number == s.Settings.Order {
		return nil
	}
	setup := s.Proven
	file, err := u.env.File()
	var set map[string]string
	if err == nil {
		set, err = u.settingsOf(o)
	}
	if err == nil {
		setup.Settings, err = merge(file, setup.Settings, set)
	}
	if err == nil {
		// Without a neighbour, the web app is where a link could undo the change.
		if t := u.trial(ctx, o, setup); t.Contact || !u.closesWebApp(file, setup.Settings) {
			return t
		}
		err = errors.New("they would close the web app of a node that has no neighbour")
	}
	u.env.Log.Warn("remote settings are refused", "err", err)
	s.Settings = note.Outcome{Order: o.Number, State: note.Refused, Why: note.BadSettings}
	if err := s.Save(u.env.Home.Place()); err != nil {
		u.env.Log.Warn("cannot save the refusal", "err", err)
	}
	return nil
}

// merge changes the settings that stand above a file.
func merge(file config.Config, before []config.Pushed, set map[string]string) (after []config.Pushed, err error) {
	_, after = file.With(before)
	after = slices.DeleteFunc(after, func(p config.Pushed) bool { _, changes := set[p.Key]; return changes })
	for _, key := range slices.Sorted(maps.Keys(set)) {
		if set[key] != "" {
			after = append(after, config.Pushed{Key: key, Value: set[key], Over: file.Value(key)})
		}
	}
	for _, p := range after {
		if file, err = file.Override(p.Key, p.Value); err != nil {
			return nil, err
		}
	}
	return after, file.Validate()
}

// update says how far this node is with the newest package, and returns its trial
// when it is this node's turn.
func (u *updater) update(ctx context.Context, o orders, s boot.State) (note.Outcome, *boot.Trial) {
	newer := note.Newer(o.pack.Version, u.env.Version)
	here, why := u.fetch(o.pack, newer, s)
	at := note.Outcome{Order: cmp.Or(o.word.Number, o.pack.Number)}
	undo := o.undo.Number != 0 && o.undo.Version == u.env.Version && o.undo.Number != s.Update.Order
	switch {
	case undo && s.Proven.Package != nil:
		return s.Update, u.rollBack(ctx, o.undo, s)
	case undo && o.undo.Number > o.pack.Number:
		return note.Outcome{Order: o.undo.Number, State: note.Refused, Why: note.Installed}, nil
	case o.undo.Number > o.pack.Number && o.undo.Number == s.Update.Order:
		return s.Update, nil
	case o.pack.Number == 0, at.Order == s.Update.Order, o.word.Number == 0 && s.Update.Order > o.pack.Number && s.Update.State == note.Back:
		return s.Update, nil
	case o.pack.Version == u.env.Version:
		at.State = note.Done
	case !newer:
		at.State, at.Why = note.Refused, note.NotNewer
	case why != "":
		at.State, at.Why = note.Refused, why
	case !here:
		return u.reporter.lastNews().Update, nil // nothing new to say
	case o.word.Number == 0:
		at.State = note.Waiting
	default:
		at.State = note.Ready
		if u.reporter.lastNews().Update == at && u.myTurn(o.word) {
			return at, u.trial(ctx, o.word, boot.Setup{Package: o.pack.Raw, Root: u.env.Roster.Root().Raw(), Settings: s.Proven.Settings})
		}
	}
	return at, nil
}

func (u *updater) myTurn(word note.Order) bool {
	others := u.ledger.updateOutcomes()
	watch, within := times(word, u.env.Settings.LinkClass())
	return u.queue.turn(time.Now(), u.env.self, word, others, watch, within)
}

// outcome is how far this node is with the update. Any goroutine may call it.
func (u *updater) outcome() note.Outcome {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.shown
}
