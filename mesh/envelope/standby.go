package envelope

import (
	"fmt"
	"slices"
	"time"
)

// A group's next epoch can be made ahead of need. It is then on standby: it decrypts, but its
// members go on sending in the epoch that it replaces until its wraps have had time to reach all.

const (
	// MaxStandby is the longest that an epoch is on standby.
	MaxStandby = 12 * time.Hour
	// RenewalAge is the age at which a group's next epoch should be made, so that it has spread
	// by RefreshAge.
	RenewalAge = RefreshAge - 24*time.Hour
)

// madeAhead reports whether the operation's epoch was made while an earlier one still served.
func (o Op) madeAhead() bool { return o.Replaces != EpochID{} }

// planStandby makes op the successor of the epoch in use, if the caller has asked for a standby.
func (t *epochTable) planStandby(op *Op, standby time.Duration) {
	if current := t.newest(op.Conversation); current != nil && standby > 0 && op.ofGroup() {
		op.Replaces = current.id
		op.Standby = uint32(min(standby, MaxStandby) / time.Second)
	}
}

// spreading reports whether an epoch's standby time is still running.
func (t *epochTable) spreading(e *epoch) bool {
	standby := min(time.Duration(e.op.Standby)*time.Second, MaxStandby)
	return e.op.madeAhead() && t.age.Since(e.learned) < standby
}

// latest returns the last epoch of a conversation, on standby or not. One that was started here
// counts only when it has been put into use.
func (t *epochTable) latest(c ConversationID) *epoch {
	for _, e := range slices.Backward(t.conversations[c]) {
		if !e.pending {
			return e
		}
	}
	return nil
}

// newest returns the epoch of a conversation that is in use: the latest, or while that is on
// standby, the one before it.
//
// A device that returns after weeks learns of several epochs at once, and all seem to be
// spreading. It therefore goes back no further than the epoch that the latest one names.
func (t *epochTable) newest(c ConversationID) *epoch {
	latest := t.latest(c)
	if latest == nil || !t.spreading(latest) || t.byID[latest.op.Replaces] == nil {
		return latest
	}
	es := t.conversations[c]
	for _, e := range slices.Backward(es[:slices.Index(es, latest)]) {
		alsoSpreading := t.spreading(e) && e.id != latest.op.Replaces
		if e.pending || alsoSpreading {
			continue
		}
		if t.spent(e) || !latest.roster.within(e.roster) {
			break
		}
		return e
	}
	return latest
}

// markCloned ends an epoch in which a device was found to be copied, and the epochs on standby,
// which the copy can open too.
func (t *epochTable) markCloned(e *epoch) error {
	for _, o := range t.conversations[e.op.Conversation] {
		if o != e && !t.spreading(o) {
			continue
		}
		if err := t.markRefresh(o); err != nil {
			return err
		}
	}
	return nil
}

// hasSuccessor reports whether e is in use only until a later epoch has spread.
func (t *epochTable) hasSuccessor(e *epoch) bool {
	c := e.op.Conversation
	return t.newest(c) == e && t.latest(c) != e
}

// Use puts an epoch that was started here into use, as its first Draft would. Call it when all its
// wraps have been submitted.
func (k *Keyring) Use(id EpochID) error {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.byID[id]
	if e == nil {
		return fmt.Errorf("envelope: use epoch: %w", ErrUnknownEpoch)
	}
	return k.epochs.use(e)
}
