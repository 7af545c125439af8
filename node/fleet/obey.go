package fleet

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
)

const (
	defaultWatch = 2 * time.Minute
	// farewell is for the report of a trial to leave before the node does.
	farewell = 500 * time.Millisecond
	// stickPatience is how long a trial waits for a stick: a command that hangs must not
	// keep a node from its orders.
	stickPatience = 15 * time.Minute
)

// byClass has how long a node may look for a neighbour after a change, and how lately
// it must have had one for an update to need one: a board that drives off must not halt
// all others. Settings are likelier to cut it off, and need one after a day still.
var byClass = map[cla.Class]struct{ within, lately time.Duration }{
	cla.LAN:   {5 * time.Minute, 15 * time.Second},
	cla.WiFi:  {15 * time.Minute, time.Minute},
	cla.Radio: {45 * time.Minute, 20 * time.Minute},
}

// orders are those that this node is to follow; one that is missing has number 0.
type orders struct {
	askAll, askMe, name, settings, pack, word, undo note.Order
}

func (k *Desk) orders() (o orders, some bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	o.askAll, _ = k.order(note.Ask, nil)
	o.askMe, _ = k.order(note.Ask, k.self[:])
	o.name, _ = k.order(note.Name, k.self[:])
	o.settings, _ = k.order(note.Settings, k.self[:])
	o.pack, _ = k.order(note.Package, nil)
	switch word, ok := k.order(note.Word, nil); {
	case !ok || !word.Means(k.self):
	case word.Undoes():
		o.undo = word
	case o.pack.Number != 0 && bytes.Equal(word.Package, o.pack.ID()) && k.approved(o.pack):
		o.word = word
	}
	return o, len(k.book.orders) > 0 || k.probe.wanted
}

// look does what is due, and returns how soon to look again.
func (k *Desk) look(ctx context.Context) time.Duration {
	o, some := k.orders()
	if !some {
		return idleLook
	}
	// First of all: what is carried out must outrank its forerunners after a restart.
	if err := k.saveOrders(); err != nil {
		k.d.Log.Warn("admin commands are delayed: cannot save them", "err", err)
		sleep(ctx, idleLook)
		return busyLook
	}
	k.saveReports(10 * time.Minute)
	s, err := boot.Load(k.d.Home.Place()) // the guard has said what is wrong with it
	if err == nil && s.Trial == nil {
		k.removeUnusedCredentials(s.Proven.Settings)
	}
	k.sendProbe(ctx, s.Trial)
	k.repeatRequirement(ctx)
	update := s.Update
	var trial *boot.Trial
	if s.Trial == nil && k.d.Restart != nil {
		if trial = k.pushed(ctx, o.settings, &s); trial == nil {
			trial = k.releaseFloor(s)
		}
		if trial == nil {
			update, trial = k.update(ctx, o, s)
		}
	} else if s.Trial != nil && !s.Trial.Update {
		update = k.voice.said.News.Update
	}
	if k.waitsForStick(trial != nil) {
		return busyLook
	}
	if trial != nil {
		s.Begin(*trial)
		if err := s.Save(k.d.Home.Place()); err != nil {
			k.d.Log.Warn("the trial period is delayed: cannot save the boot state", "err", err)
			sleep(ctx, idleLook)
			return busyLook
		}
		if update = k.voice.said.News.Update; trial.Update {
			update = s.Update
		}
	}
	k.mu.Lock()
	k.shown = update
	k.mu.Unlock()
	now := news{AskedAll: o.askAll.Number, AskedMe: o.askMe.Number, Name: o.name.Name, Settings: s.Settings, Update: update, Receipts: k.receipts()}
	if trial != nil {
		k.leave(ctx, now, s)
		return idleLook
	}
	if left := k.speak(ctx, now, s); left || s.Trial != nil {
		return busyLook
	}
	if update.State == note.Ready { // reports wake it; this is for the times of the queue
		watch, _ := times(o.word, k.d.Settings.LinkClass())
		return min(watch/10, idleLook)
	}
	return idleLook
}

// waitsForStick reports whether a trial that is due is put off. The new start would cut
// the contact, and the stick would leave without the mail that it came for.
func (k *Desk) waitsForStick(due bool) bool {
	if !due || !k.d.Stick() {
		k.held = time.Time{}
		return false
	}
	if k.held.IsZero() {
		k.held = time.Now()
		k.d.Log.Info("the trial period is delayed until the USB sync ends")
	}
	return time.Since(k.held) < stickPatience
}

// leave says that a trial begins, and ends the node.
func (k *Desk) leave(ctx context.Context, now news, s boot.State) {
	k.d.Log.Info("restarting the node for a trial period", "update", s.Trial.Update)
	now.AskedMe = k.voice.said.News.AskedMe // answered after the start, with words
	r := k.report(ctx, now, s, findingsAge)
	withoutWords(r.Findings)
	if k.say(ctx, r, now) == nil {
		sleep(ctx, farewell)
	}
	k.d.Restart()
	<-ctx.Done()
}

// times are how long a trial by an order must answer, and may look for a neighbour.
func times(o note.Order, class cla.Class) (watch, within time.Duration) {
	return cmp.Or(time.Duration(o.WatchS)*time.Second, defaultWatch), cmp.Or(time.Duration(o.WithinS)*time.Second, byClass[class].within)
}

func (k *Desk) trial(ctx context.Context, o note.Order, setup boot.Setup) *boot.Trial {
	t := &boot.Trial{Setup: setup, Order: o.Number, Update: o.Kind == note.Word}
	t.Watch, t.Within = times(o, k.d.Settings.LinkClass())
	lately := 24 * time.Hour
	if t.Update || o.Number == k.imported.Load() { // links are brought to nodes that are cut off already
		lately = byClass[k.d.Settings.LinkClass()].lately
	}
	for id, at := range k.d.Heard(ctx) {
		t.Contact = t.Contact || k.noStick(id) && k.d.Clock.Now().Sub(at) < lately
	}
	return t
}

func (k *Desk) noStick(neighbour identity.NodeID) bool {
	return neighbour == k.d.Core || k.d.Roster.HeardOfNode(neighbour)
}

// pushed returns the trial for settings that were not tried yet, or refuses them.
func (k *Desk) pushed(ctx context.Context, o note.Order, s *boot.State) *boot.Trial {
	if o.Number == 0 || o.Number == s.Settings.Order {
		return nil
	}
	setup := s.Proven
	file, err := k.d.File()
	var set map[string]string
	if err == nil {
		set, err = k.settingsOf(o)
	}
	if err == nil {
		setup.Settings, err = merge(file, setup.Settings, set)
	}
	if err == nil {
		// Without a neighbour, the web app is where a link could undo the change.
		if t := k.trial(ctx, o, setup); t.Contact || !k.closesWebApp(file, setup.Settings) {
			return t
		}
		err = errors.New("they would close the web app of a node that has no neighbour")
	}
	k.d.Log.Warn("remote settings are refused", "err", err)
	s.Settings = note.Outcome{Order: o.Number, State: note.Refused, Why: note.BadSettings}
	if err := s.Save(k.d.Home.Place()); err != nil {
		k.d.Log.Warn("cannot save the refusal", "err", err)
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
func (k *Desk) update(ctx context.Context, o orders, s boot.State) (note.Outcome, *boot.Trial) {
	newer := note.Newer(o.pack.Version, k.d.Version)
	here, why := k.fetch(o.pack, newer, s)
	at := note.Outcome{Order: cmp.Or(o.word.Number, o.pack.Number)}
	undo := o.undo.Number != 0 && o.undo.Version == k.d.Version && o.undo.Number != s.Update.Order
	switch {
	case undo && s.Proven.Package != nil:
		return s.Update, k.rollBack(ctx, o.undo, s)
	case undo && o.undo.Number > o.pack.Number:
		return note.Outcome{Order: o.undo.Number, State: note.Refused, Why: note.Installed}, nil
	case o.undo.Number > o.pack.Number && o.undo.Number == s.Update.Order:
		return s.Update, nil
	case o.pack.Number == 0, at.Order == s.Update.Order, o.word.Number == 0 && s.Update.Order > o.pack.Number && s.Update.State == note.Back:
		return s.Update, nil
	case o.pack.Version == k.d.Version:
		at.State = note.Done
	case !newer:
		at.State, at.Why = note.Refused, note.NotNewer
	case why != "":
		at.State, at.Why = note.Refused, why
	case !here:
		return k.voice.said.News.Update, nil // nothing new to say
	case o.word.Number == 0:
		at.State = note.Waiting
	default:
		at.State = note.Ready
		if k.voice.said.News.Update == at && k.myTurn(o.word) {
			return at, k.trial(ctx, o.word, boot.Setup{Package: o.pack.Raw, Root: k.d.Roster.Root().Raw(), Settings: s.Proven.Settings})
		}
	}
	return at, nil
}

func (k *Desk) myTurn(word note.Order) bool {
	others := map[identity.NodeID]note.Outcome{}
	k.mu.Lock()
	for id, h := range k.book.reports {
		if id != k.self && !k.d.Roster.KeyRevoked(id.PublicKey()) {
			others[id] = h.Update
		}
	}
	k.mu.Unlock()
	watch, within := times(word, k.d.Settings.LinkClass())
	return k.queue.turn(time.Now(), k.self, word, others, watch, within)
}
