package envelope

import (
	"encoding/binary"
	"fmt"
	"time"
)

// A keyring that was put back from a copy has forgotten what it sealed since:
// its chains and its prekeys would be used a second time. So it starts over. It
// seals nothing more in the epochs it knows, which it goes on reading, and makes
// prekeys with numbers from which others read that the device went back, and when
// (prekey.RestoredAt).

// backRecord holds the age at which the keyring started over last, 8 B.
const backRecord = "startover"

// StartOver tells the keyring that it was put back from a copy at a time. seen
// is the highest number of this device's prekeys that anybody knows. New
// prekeys are durable when it returns, and are to be published.
func (k *Keyring) StartOver(at time.Time, seen uint32) error {
	k.lock()
	defer k.mu.Unlock()
	// First what keeps the keyring from sealing anything under a used key.
	if err := k.epochs.startOver(); err != nil {
		return err
	}
	clear(k.replies)
	return k.prekeys.StartOver(at, seen)
}

func (t *epochTable) startOver() error {
	t.age.Now++ // whatever it learns from now on is younger
	value := binary.BigEndian.AppendUint64(nil, uint64(t.age.Now-1))
	if err := t.age.Save(t.rec); err != nil {
		return err
	}
	if err := t.rec.PutRecord(backRecord, value); err != nil {
		return fmt.Errorf("envelope: store that the keyring started over: %w", err)
	}
	t.backAge = t.age.Now - 1
	for _, e := range t.byID {
		if err := t.markRefresh(e); err != nil {
			return err
		}
	}
	return nil
}

// spent tells whether the keyring started over since it learnt of an epoch.
func (t *epochTable) spent(e *epoch) bool { return t.backAge > 0 && e.learned <= t.backAge }

// Spent tells whether nothing more can be sealed in an epoch, because the
// keyring started over since.
func (k *Keyring) Spent(id EpochID) bool {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.byID[id]
	return e != nil && k.epochs.spent(e)
}

func (t *epochTable) loadBack() error {
	for name, value := range t.rec.Records(backRecord) {
		if name != backRecord {
			continue
		}
		if len(value) != 8 {
			return malformed("record of starting over")
		}
		t.backAge = int64(binary.BigEndian.Uint64(value))
	}
	// The stored age may be an hour behind. From there new epochs would count as spent,
	// and known ones would outlive the next StartOver.
	t.age.Now = max(t.age.Now, t.backAge+1)
	for _, e := range t.byID {
		t.age.Now = max(t.age.Now, e.learned)
	}
	return nil
}

// Ahead tells whether ranges name messages of this device's own chain that it
// has not come to: it was put back from a copy, or another one is at work.
func (k *Keyring) Ahead(chains []ChainRanges) bool {
	k.lock()
	defer k.mu.Unlock()
	for _, c := range chains {
		e := k.epochs.byID[c.Epoch]
		if e == nil || int(c.Slot) != e.slot || k.epochs.spent(e) || e.member(e.slot).load(k.box) != nil {
			continue
		}
		for _, r := range c.Ranges {
			at := position{c.Slot, r.To}
			if until := e.used[chainNumber(at.live())].until; at.counter() >= max(e.member(e.slot).ratchet(at).next, until) {
				return true
			}
		}
	}
	return false
}

// Epochs lists the epochs of a conversation, the oldest first.
func (k *Keyring) Epochs(c ConversationID) (ids []EpochID) {
	k.lock()
	defer k.mu.Unlock()
	for _, e := range k.epochs.conversations[c] {
		ids = append(ids, e.id)
	}
	return ids
}
