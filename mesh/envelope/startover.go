package envelope

import (
	"encoding/binary"
	"fmt"
	"time"
)

// A keyring that was restored from a backup has forgotten which keys it used after the backup
// was made, and would reuse its chain keys and prekeys. It must therefore start over. It
// encrypts nothing more in the epochs (key periods) that it knows, but still decrypts in them.
// Its new prekeys have numbers that tell other devices that it was restored, and when; see
// prekey.RestoredAt.

// startOverRecord is the record that holds the keyring's age (its own clock) at the last
// StartOver, in 8 bytes.
const startOverRecord = "startover"

// StartOver tells the keyring that it was restored from a backup at the given time. highestSeen
// is the highest number of this device's prekeys known to any node. When StartOver returns, the
// new prekeys are durable, and the caller must publish them.
func (k *Keyring) StartOver(at time.Time, highestSeen uint32) error {
	k.lock()
	defer k.mu.Unlock()
	// Retire the epochs first, so that nothing is encrypted with a used key.
	if err := k.epochs.startOver(); err != nil {
		return err
	}
	clear(k.replies)
	return k.prekeys.StartOver(at, highestSeen)
}

func (t *epochTable) startOver() error {
	t.age.Now++ // epochs learned from now on count as later
	value := binary.BigEndian.AppendUint64(nil, uint64(t.age.Now-1))
	if err := t.age.Save(t.rec); err != nil {
		return err
	}
	if err := t.rec.PutRecord(startOverRecord, value); err != nil {
		return fmt.Errorf("envelope: store that the keyring started over: %w", err)
	}
	t.startOverAge = t.age.Now - 1
	for _, e := range t.byID {
		if err := t.markRefresh(e); err != nil {
			return err
		}
	}
	return nil
}

// spent reports whether the keyring has started over since it learned of an epoch.
func (t *epochTable) spent(e *epoch) bool { return t.startOverAge > 0 && e.learned <= t.startOverAge }

// Spent reports whether an epoch can no longer be used for sending, because the keyring has
// started over since it learned of the epoch.
func (k *Keyring) Spent(id EpochID) bool {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.byID[id]
	return e != nil && k.epochs.spent(e)
}

func (t *epochTable) loadStartOver() error {
	for name, value := range t.rec.Records(startOverRecord) {
		if name != startOverRecord {
			continue
		}
		if len(value) != 8 {
			return malformed("record of starting over")
		}
		t.startOverAge = int64(binary.BigEndian.Uint64(value))
	}
	// The keyring's stored age may be an hour behind. Without this correction, new epochs would
	// seem older than the last StartOver and count as spent. Known epochs would seem newer than
	// the next StartOver, and stay in use.
	t.age.Now = max(t.age.Now, t.startOverAge+1)
	for _, e := range t.byID {
		t.age.Now = max(t.age.Now, e.learned)
	}
	return nil
}

// Ahead reports whether the given ranges name messages from this device that it has not sent
// yet. If so, the device was restored from a backup, or a clone of it is running.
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

// Epochs lists the epochs of a conversation, oldest first.
func (k *Keyring) Epochs(c ConversationID) (ids []EpochID) {
	k.lock()
	defer k.mu.Unlock()
	for _, e := range k.epochs.conversations[c] {
		ids = append(ids, e.id)
	}
	return ids
}
