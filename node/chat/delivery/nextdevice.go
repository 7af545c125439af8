package delivery

import (
	"context"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A deviceSet is the sum of the IDs of some devices, which identifies them in any order.
type deviceSet uint64

func (s deviceSet) with(id identity.DeviceID) deviceSet {
	return s + deviceSet(binary.BigEndian.Uint64(id[:]))
}

// An unfetchedIndex knows for which sets of devices there are sent messages that have not reached
// the person. So the history is read only for a person who has another device. The scan after
// login fills it.
type unfetchedIndex struct {
	// sets maps each such set to the devices that the person had when its messages were last judged.
	sets    map[identity.UserID]map[deviceSet]deviceSet
	changed bool // the index or the roster, since the last review
}

func (ix *unfetchedIndex) note(r *history.Record) {
	if !r.Out || r.Synced || r.Gone || r.Live() {
		return
	}
	for u, entries := range entriesByRecipient(r) {
		var set deviceSet
		for _, d := range entries {
			set = set.with(d.ID)
		}
		if _, known := ix.sets[u][set]; known || set == 0 || slices.ContainsFunc(entries, r.ReachedPerson) {
			continue
		}
		if ix.sets[u] == nil {
			ix.sets[u] = map[deviceSet]deviceSet{}
		}
		ix.sets[u][set] = set
		ix.changed = true
	}
}

// judgeAgain makes the next review follow a person who has another device, even if it did before.
func (ix *unfetchedIndex) judgeAgain(u identity.UserID) {
	for set := range ix.sets[u] {
		ix.sets[u][set] = set
		ix.changed = true
	}
}

// nextDevices sends people's new devices the messages that never reached a client of theirs.
type nextDevices struct {
	history.Owner
	hist        *history.History
	epochs      *epochs.Epochs
	screens     *screens
	undelivered *undelivered
	outbox      *outbox
}

func (nd *nextDevices) deadline() time.Duration {
	if nd.undelivered.unfetched.changed {
		return 0
	}
	return chat.Never
}

// review follows the people whose devices have changed.
func (nd *nextDevices) review(ctx context.Context, pause pauseFunc) error {
	ix := &nd.undelivered.unfetched
	if !ix.changed {
		return nil
	}
	ix.changed = false
	for u, sets := range ix.sets {
		present := nd.presentDevices(u)
		stale := slices.ContainsFunc(slices.Collect(maps.Values(sets)), func(judged deviceSet) bool { return judged != present })
		if present == 0 || !stale {
			continue
		}
		if err := nd.followPerson(ctx, u, pause); err != nil {
			ix.changed = true
			return err
		}
		for set := range sets {
			sets[set] = present
		}
	}
	return nil
}

// presentDevices returns the devices of a user. The value changes again when the keys arrive
// that are needed to encrypt to one of them.
func (nd *nextDevices) presentDevices(u identity.UserID) (present deviceSet) {
	for _, d := range nd.Cfg.Roster.Devices(u) {
		present = present.with(d.ID)
		if nd.epochs.PrekeyOf(d) == nil || !nd.epochs.Reachable(identity.With(u)) {
			present++
		}
	}
	return present
}

// canReachNewDevice reports whether a user has a device with a prekey that is not among the entries.
func (nd *nextDevices) canReachNewDevice(u identity.UserID, entries []history.DeviceRecord) bool {
	return slices.ContainsFunc(nd.Cfg.Roster.Devices(u), func(of chat.Device) bool {
		return !slices.ContainsFunc(entries, func(d history.DeviceRecord) bool { return d.ID == of.ID }) && nd.epochs.PrekeyOf(of) != nil
	})
}

// followPerson applies follow to each sent message that has not reached a person, oldest first.
func (nd *nextDevices) followPerson(ctx context.Context, u identity.UserID, pause pauseFunc) error {
	open := func(r *history.Record) bool {
		entries := entriesByRecipient(r)[u]
		return len(entries) > 0 && !slices.ContainsFunc(entries, r.ReachedPerson)
	}
	rows, err := nd.outbox.sentTo(u, open, pause)
	if err != nil {
		return err
	}
	for _, s := range slices.Backward(rows) {
		if err := pause(); err != nil {
			return err
		}
		r, err := nd.hist.Get(s.id)
		if err != nil {
			continue // it has ended meanwhile
		}
		if err := nd.follow(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// follow encrypts a message again if a recipient's new device is owed it, and marks the recipients
// for whom the sender has to agree first.
func (nd *nextDevices) follow(ctx context.Context, r *history.Record) error {
	if !nd.outbox.canReseal(r) || r.SealedInVain() || nd.outbox.awaitsNextPosition(r) {
		return nil
	}
	owed, marked := false, false
	entries := entriesByRecipient(r)
	for _, u := range nd.outbox.addressees(r) {
		if len(entries[u]) == 0 || slices.ContainsFunc(entries[u], r.ReachedPerson) {
			continue
		}
		switch nd.outbox.claimOf(r, u, entries[u]) {
		case claimOwed, claimNewKey:
			owed = owed || nd.canReachNewDevice(u, entries[u])
		case claimConsent:
			marked = markForConsent(r, u) || marked
		case claimDenied:
			if err := nd.rememberVerified(ctx, r, u); err != nil {
				return err
			}
		}
	}
	if owed && nd.epochs.Reachable(r.To()) {
		return nd.outbox.reseal(ctx, r)
	}
	if !marked {
		return nil
	}
	t := nd.hist.Begin()
	nd.hist.Change(t, r)
	nd.undelivered.reopen(t, r) // so that it is among the failures
	t.Then(func() { nd.screens.Changed(r) })
	return nd.hist.Commit(ctx, t)
}

// rememberVerified stores in r that a recipient's replaced key was verified. The contact no longer
// says so once the user has dismissed the warning, and that is no consent.
func (nd *nextDevices) rememberVerified(ctx context.Context, r *history.Record, u identity.UserID) error {
	i := slices.IndexFunc(r.Devices, func(d history.DeviceRecord) bool { return !d.Own && recipientOf(r, d) == u })
	if i < 0 || r.Devices[i].WasVerified || !nd.outbox.people.Outgrown(u) {
		return nil
	}
	r.Devices[i].WasVerified = true
	return nd.hist.Save(ctx, r)
}

// awaitsNextPosition reports whether r is a measured live position on a slow channel. That is not
// encrypted again: the next follows anyway, and all who share positions would send new keys at once.
func (ob *outbox) awaitsNextPosition(r *history.Record) bool {
	return r.Unreceipted() && r.Location().Fix.Source != chat.SourceEntered && ob.Cfg.PathToUsers(ob.people.Others(r.To())...).Scarce()
}

// markForConsent reports whether it has changed r.
func markForConsent(r *history.Record, u identity.UserID) (changed bool) {
	for i, d := range r.Devices {
		if !d.Own && !d.AwaitsConsent && recipientOf(r, d) == u {
			r.Devices[i].AwaitsConsent = true
			changed = true
		}
	}
	return changed
}

// consent sends a message, and its edit, to the present devices of the recipients for whom it waits.
func (nd *nextDevices) consent(ctx context.Context, r *history.Record) error {
	if err := nd.outbox.mayWrite(); err != nil {
		return err
	}
	entries := entriesByRecipient(r)
	for i, d := range r.Devices {
		u := recipientOf(r, d)
		waits := d.AwaitsConsent || r.Fail == history.FailKeyChanged
		if !waits || d.Own || slices.ContainsFunc(entries[u], r.ReachedPerson) {
			continue
		}
		user, _ := nd.Cfg.Roster.User(u)
		r.Devices[i] = history.DeviceRecord{User: d.User, AgreedKey: user.Key} // its prekeys may come later
	}
	send := nd.outbox.reseal
	if r.Sealed == nil {
		send = nd.outbox.advance
	}
	if err := send(ctx, r); err != nil || nd.hist.Closed() {
		return err
	}
	edit, err := nd.hist.Get(r.Talk.EditRow)
	if err != nil {
		return nil // it has none
	}
	return nd.follow(ctx, edit)
}
