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
	"outrider/node/internal/base/sleep"
)

const (
	// defaultWatch is how long a node must keep answering in a trial, unless the order sets a time.
	defaultWatch = 2 * time.Minute
	// reportFlushDelay is the pause before a restart, in which the report that announces the
	// trial can be transmitted.
	reportFlushDelay = 500 * time.Millisecond
	// maxUSBWait is the longest time that a trial waits for a USB sync to end. A sync command
	// that hangs must not prevent a node from carrying out its orders.
	maxUSBWait = 15 * time.Minute
)

// byClass has the timing of trials for each link class. In a trial, the node runs a new program
// or new settings, and rolls back if they fail.
//
// The trial of an update requires contact with a neighbour only if the node had one recently.
// Otherwise a vehicle that drives away would halt the rollout. Settings are likelier to cut a
// node off, so their trial requires contact if the node had a neighbour in the last day.
var byClass = map[cla.Class]struct {
	within time.Duration // how long the node may take to find a neighbour in a trial
	lately time.Duration // the age up to which a contact with a neighbour counts as recent
}{
	cla.LAN:   {5 * time.Minute, 15 * time.Second},
	cla.WiFi:  {15 * time.Minute, time.Minute},
	cla.Radio: {45 * time.Minute, 20 * time.Minute},
}

// An updater applies settings, updates and rollbacks to this node. Only one goroutine calls step.
type updater struct {
	env      *env
	ledger   *ledger
	reporter *reporter
	probe    *probe
	imported func() uint64 // returns the number of the last settings order imported from a config link

	download download
	queue    queue
	held     time.Time // when a trial began to wait for a USB sync
	repeated time.Time // when the order that requires two signatures on updates was last resent

	mu    sync.Mutex
	shown note.Outcome // the update's progress as of the last step
}

// step carries out the orders that are due, and returns the time until the next step.
func (u *updater) step(ctx context.Context) time.Duration {
	o, hasOrders := u.ledger.ownOrders()
	if !hasOrders && !u.probe.isWanted() {
		return idleStep
	}
	// Save first: an order that is carried out must still outrank its predecessors after a restart.
	if err := u.ledger.saveOrders(); err != nil {
		u.env.Log.Warn("admin commands are delayed: cannot save them", "err", err)
		sleep.For(ctx, idleStep)
		return busyStep
	}
	u.ledger.saveReports(10 * time.Minute)
	s, err := boot.Load(u.env.Home.Place()) // the supervisor has already logged any error
	if err == nil && s.Trial == nil {
		u.removeUnusedCredentials(s.Proven.Settings)
	}
	u.probe.send(ctx, s.Trial)
	u.repeatRequirement(ctx)
	u.releasePrograms(ctx, o.pack)
	update := s.Update
	var trial *boot.Trial
	if s.Trial == nil && u.env.Restart != nil {
		trial = u.settingsTrial(ctx, o.settings, &s)
		if trial == nil {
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
			sleep.For(ctx, idleStep)
			return busyStep
		}
		update = u.reporter.lastNews().Update
		if trial.Update {
			update = s.Update
		}
	}
	u.mu.Lock()
	u.shown = update
	u.mu.Unlock()
	current := news{AskedAll: o.askAll.Number, AskedMe: o.askMe.Number, Name: o.name.Name, Settings: s.Settings, Update: update, Receipts: u.ledger.receipts()}
	current.NeedsWhole = u.download.wholeRequest(o.pack)
	if trial != nil {
		u.restart(ctx, current, s)
		return idleStep
	}
	if delayed := u.reporter.sendIfDue(ctx, current, s); delayed || s.Trial != nil {
		return busyStep
	}
	if update.State == note.Ready { // other nodes' reports trigger steps; this timer only checks the queue's timeouts
		watch, _ := trialTimes(o.rollout, u.linkClass())
		return min(watch/10, idleStep)
	}
	return idleStep
}

// waitsForDrive reports whether a trial that is due must wait for a USB sync. The restart would
// interrupt the sync, and the drive would leave without its messages.
func (u *updater) waitsForDrive(due bool) bool {
	if !due || !u.env.Stick() {
		u.held = time.Time{}
		return false
	}
	if u.held.IsZero() {
		u.held = time.Now()
		u.env.Log.Info("the trial period is delayed until the USB sync ends")
	}
	return time.Since(u.held) < maxUSBWait
}

// restart reports that a trial begins, and stops the node.
func (u *updater) restart(ctx context.Context, current news, s boot.State) {
	u.env.Log.Info("restarting the node for a trial period", "update", s.Trial.Update)
	current.AskedMe = u.reporter.lastNews().AskedMe // answer that request after the restart, with the findings' texts
	r := u.reporter.build(ctx, current, s, findingsAge)
	stripTexts(r.Findings)
	if u.reporter.send(ctx, r, current) == nil {
		sleep.For(ctx, reportFlushDelay)
	}
	u.env.Restart()
	<-ctx.Done()
}

func (u *updater) linkClass() cla.Class {
	if u.env.LinkClass == nil {
		return u.env.Settings.LinkClass()
	}
	return u.env.LinkClass()
}

// trialTimes returns two durations for an order's trial: how long the node must keep answering,
// and how long the node may take to find a neighbour.
func trialTimes(o note.Order, class cla.Class) (watch, within time.Duration) {
	return cmp.Or(time.Duration(o.WatchS)*time.Second, defaultWatch), cmp.Or(time.Duration(o.WithinS)*time.Second, byClass[class].within)
}

func (u *updater) trial(ctx context.Context, o note.Order, setup boot.Setup) *boot.Trial {
	t := &boot.Trial{Setup: setup, Order: o.Number, Update: o.Kind == note.Word}
	t.Watch, t.Within = trialTimes(o, u.linkClass())
	lately := 24 * time.Hour
	if t.Update || o.Number == u.imported() { // config links are brought to nodes that are already cut off
		lately = byClass[u.linkClass()].lately
	}
	for id, at := range u.env.Heard(ctx) {
		t.Contact = t.Contact || u.env.isNodeOrCore(id) && u.env.Clock.Now().Sub(at) < lately
	}
	return t
}

// settingsTrial returns the trial for remote settings that have not been tried yet. If they are
// invalid, it records a refusal in s and returns nil.
func (u *updater) settingsTrial(ctx context.Context, o note.Order, s *boot.State) *boot.Trial {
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
		// A node without a neighbour must keep its web app, because only a config link opened
		// there could undo the change.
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

// merge applies changes to the previous remote settings, and returns the new remote settings.
// An empty value removes a setting. Remote settings override those of the settings file, and
// merge validates the combination.
func merge(file config.Config, previous []config.Pushed, changes map[string]string) (merged []config.Pushed, err error) {
	_, merged = file.With(previous)
	merged = slices.DeleteFunc(merged, func(p config.Pushed) bool { _, changed := changes[p.Key]; return changed })
	for _, key := range slices.Sorted(maps.Keys(changes)) {
		if changes[key] != "" {
			merged = append(merged, config.Pushed{Key: key, Value: changes[key], Over: file.Value(key)})
		}
	}
	for _, p := range merged {
		if file, err = file.Override(p.Key, p.Value); err != nil {
			return nil, err
		}
	}
	return merged, file.Validate()
}

// update returns this node's progress with the newest update package. If it is this node's turn
// to install the package or to roll it back, update also returns the trial to begin.
func (u *updater) update(ctx context.Context, o orders, s boot.State) (note.Outcome, *boot.Trial) {
	newer := note.Newer(o.pack.Version, u.env.Version)
	downloaded, why := u.fetch(o.pack, newer, s)
	outcome := note.Outcome{Order: cmp.Or(o.rollout.Number, o.pack.Number)}
	undo := o.undo.Number != 0 && o.undo.Version == u.env.Version && o.undo.Number != s.Update.Order
	switch {
	case undo && s.Proven.Package != nil:
		return s.Update, u.rollBack(ctx, o.undo, s)
	case undo && o.undo.Number > o.pack.Number:
		return note.Outcome{Order: o.undo.Number, State: note.Refused, Why: note.Installed}, nil
	case o.undo.Number > o.pack.Number && o.undo.Number == s.Update.Order:
		return s.Update, nil
	case o.pack.Number == 0, outcome.Order == s.Update.Order, o.rollout.Number == 0 && s.Update.Order > o.pack.Number && s.Update.State == note.Back:
		return s.Update, nil
	case o.pack.Version == u.env.Version:
		outcome.State = note.Done
	case !newer:
		outcome.State, outcome.Why = note.Refused, note.NotNewer
	case why != "":
		outcome.State, outcome.Why = note.Refused, why
	case !downloaded:
		return u.reporter.lastNews().Update, nil // nothing new to report
	case o.rollout.Number == 0:
		outcome.State = note.Waiting
	default:
		outcome.State = note.Ready
		if u.reporter.lastNews().Update == outcome && u.myTurn(o.rollout) {
			return outcome, u.trial(ctx, o.rollout, boot.Setup{Package: o.pack.Raw, Root: u.env.Roster.Root().Raw(), Settings: s.Proven.Settings})
		}
	}
	return outcome, nil
}

func (u *updater) myTurn(rollout note.Order) bool {
	others := u.ledger.updateOutcomes()
	watch, within := trialTimes(rollout, u.linkClass())
	return u.queue.turn(time.Now(), u.env.self, rollout, others, watch, within)
}

// outcome returns this node's progress with the update. Any goroutine may call it.
func (u *updater) outcome() note.Outcome {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.shown
}
