package delivery

import (
	"context"
	"encoding/binary"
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
	sets    map[identity.UserID][]deviceSet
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
		if set != 0 && !slices.Contains(ix.sets[u], set) && !slices.ContainsFunc(entries, r.ReachedPerson) {
			ix.sets[u] = append(ix.sets[u], set)
			ix.changed = true
		}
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
		var present deviceSet
		for _, d := range nd.Cfg.Roster.Devices(u) {
			if nd.epochs.PrekeyOf(d) != nil {
				present = present.with(d.ID)
			}
		}
		if present == 0 || slices.Equal(sets, []deviceSet{present}) {
			continue
		}
		finished, err := nd.followPerson(ctx, u, pause)
		if err != nil {
			ix.changed = true
			return err
		}
		if finished {
			ix.sets[u] = []deviceSet{present}
		}
	}
	return nil
}

// followPerson follows a person with all messages to them. It returns false if one has to wait for keys.
func (nd *nextDevices) followPerson(ctx context.Context, u identity.UserID, pause pauseFunc) (finished bool, err error) {
	if !nd.epochs.Reachable(identity.With(u)) {
		return false, nil
	}
	open := func(r *history.Record) bool {
		entries := entriesByRecipient(r)[u]
		return len(entries) > 0 && !slices.ContainsFunc(entries, r.ReachedPerson)
	}
	rows, err := nd.outbox.sentTo(u, open, pause)
	if err != nil {
		return false, err
	}
	for _, s := range slices.Backward(rows) {
		if err := pause(); err != nil {
			return false, err
		}
		r, err := nd.hist.Get(s.id)
		if err != nil {
			continue // it has ended meanwhile
		}
		if err := nd.follow(ctx, r); err != nil {
			return false, err
		}
	}
	return true, nil
}

// follow encrypts a message again if a recipient's new device is owed it, and marks the recipients
// for whom the sender has to agree first.
func (nd *nextDevices) follow(ctx context.Context, r *history.Record) error {
	if !nd.outbox.canReseal(r) || r.SealedInVain() || len(r.Past) >= maxSealings {
		return nil
	}
	if r.Unreceipted() && nd.Cfg.OnThinChannel() && r.Location().Fix.Source != chat.SourceEntered {
		// The next measured position follows anyway, and all users who share positions would
		// otherwise send new keys at once.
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
			owed = true
		case claimConsent:
			marked = markForConsent(r, u) || marked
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

// consent sends a message to the present devices of the recipients for whom it waits. The hidden
// rows that wait for them in its conversation go too: its edits, and those of no message.
func (nd *nextDevices) consent(ctx context.Context, r *history.Record) error {
	if err := nd.outbox.mayWrite(); err != nil {
		return err
	}
	if r.Fail == history.FailKeyChanged { // it waits as a whole
		for u := range entriesByRecipient(r) {
			markForConsent(r, u)
		}
	}
	agreed := map[identity.UserID]bool{}
	for _, d := range r.Devices {
		if d.AwaitsConsent {
			agreed[recipientOf(r, d)] = true
		}
	}
	// The message is last, so that after a crash it still asks for its edits.
	for remark, err := range nd.hist.Newest(nd.hist.RemarksOf(r.To())) {
		if err != nil {
			return err
		}
		editsAnother := remark.Type == chat.TypeEdit && remark.Talk.About != nil && *remark.Talk.About != r.Name()
		if remark.Msg == r.Msg || editsAnother || !nd.outbox.canReseal(remark) || !remark.AwaitsConsent() {
			continue
		}
		if err := nd.release(ctx, remark, agreed); err != nil {
			return err
		}
	}
	return nd.release(ctx, r, agreed)
}

// release forgets the marked devices of some recipients, who then count as not served yet, and
// encrypts r again.
func (nd *nextDevices) release(ctx context.Context, r *history.Record, agreed map[identity.UserID]bool) error {
	entries := entriesByRecipient(r)
	for i, d := range r.Devices {
		u := recipientOf(r, d)
		if d.AwaitsConsent && agreed[u] && !slices.ContainsFunc(entries[u], r.ReachedPerson) {
			r.Devices[i] = history.DeviceRecord{User: d.User}
		}
	}
	if r.Sealed == nil {
		return nd.outbox.advance(ctx, r)
	}
	return nd.outbox.reseal(ctx, r)
}
