package envelope

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
)

// usedPrefix starts the keys of the records that guard against key reuse after a rollback of
// the vault, the store for erasable secrets. A rollback happens when the vault's newest commit
// is damaged or an old copy is restored. Key chains that rolled back would encrypt a second
// message with a used key.
//
// So the high-water mark of this device's chains is also kept in a record outside the vault,
// written before the vault's commit. A chain that is behind its record skips ahead to it.
// Indexes are reserved in blocks, so a crash between the two writes skips at most one block. If
// a chain is further behind, its epoch (key period) is replaced.
//
// The record's key is "used/" and the epoch ID. Its value is the first unreserved counter of
// the message chain and of the live-position chain, 4 bytes each.
const usedPrefix = "used/"

// A used is the recorded high-water mark of one of this device's chains.
type used struct {
	until   uint32 // counters below this may have been used
	checked bool   // the chain in the vault has been compared with this mark
}

func chainNumber(live bool) int {
	if live {
		return 1
	}
	return 0
}

// skipUsed advances a chain that is behind its record. Only the first call for a chain after
// loading has an effect.
func (e *epoch) skipUsed(live bool, r *ratchet) {
	u := &e.used[chainNumber(live)]
	if !u.checked && r.next < u.until {
		_, _, r.key = r.seek(u.until - 1)
		r.next = u.until
	}
	u.checked = true
}

// wentBack reports whether this device's chains in an epoch are further behind their record
// than a crash explains.
func (t *epochTable) wentBack(e *epoch) (bool, error) {
	c := e.member(e.slot)
	switch err := c.load(t.box); {
	case errors.Is(err, secret.ErrNone):
		return true, nil
	case err != nil:
		return false, err
	}
	behind := func(r *ratchet, u used) bool { return r.next < u.until && u.until-r.next > reserveBlock }
	return behind(&c.mail, e.used[0]) || behind(&c.live, e.used[1]), nil
}

// witness records that a chain's counters below the given limit are reserved for use.
func (t *epochTable) witness(e *epoch, live bool, until uint32) error {
	u := &e.used[chainNumber(live)]
	if until <= u.until {
		return nil // a retry after a failed commit
	}
	before := u.until
	u.until = until
	value := binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, e.used[0].until), e.used[1].until)
	if err := t.rec.PutRecord(usedPrefix+e.id.String(), value); err != nil {
		u.until = before
		return fmt.Errorf("envelope: store record of used indexes: %w", err)
	}
	return nil
}

// loadUsed loads the high-water marks, and marks for replacement each epoch whose chains rolled back.
func (t *epochTable) loadUsed() error {
	var gone []string
	for name, value := range t.rec.Records(usedPrefix) {
		if t.ofSkippedEpoch(usedPrefix, name) {
			continue
		}
		raw, err := hex.DecodeString(name[len(usedPrefix):])
		if err != nil || len(raw) != len(EpochID{}) || len(value) != 8 {
			return malformed("record of used indexes")
		}
		e := t.byID[EpochID(raw)]
		if e == nil {
			gone = append(gone, name)
			continue
		}
		e.used[0].until, e.used[1].until = binary.BigEndian.Uint32(value), binary.BigEndian.Uint32(value[4:])
		if max(e.used[0].until, e.used[1].until) > liveBit {
			return malformed("record of used indexes")
		}
		back, err := t.wentBack(e)
		if err == nil && back && !t.spent(e) {
			t.rolledBack = true
			err = t.markRefresh(e)
		}
		if err != nil {
			return err
		}
	}
	for _, name := range gone {
		if err := t.rec.PutRecord(name, nil); err != nil {
			return fmt.Errorf("envelope: delete record of used indexes: %w", err)
		}
	}
	return nil
}

// RolledBack reports whether the vault was found to have lost its latest commits. Messages
// received since then may fail to decrypt. Each conversation starts a new epoch before its next
// message is sent.
func (k *Keyring) RolledBack() bool {
	k.lock()
	defer k.mu.Unlock()
	return k.epochs.rolledBack
}

// recoveryMark is the ID of a dummy secret. Storing it forces a commit, after which the vault
// stops reporting the rollback.
var recoveryMark = identity.Hash(identity.LabelEnvelopeID, []byte("recovered"))

// recover handles a vault that reports a rollback: it marks all epochs for replacement.
func (t *epochTable) recover() error {
	t.rolledBack = true
	var errs []error
	for _, e := range t.byID {
		errs = append(errs, t.markRefresh(e))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	id := secret.ID(recoveryMark[:16])
	if err := t.box.Put(id, []byte{1}); err != nil {
		return err
	}
	if err := t.box.Commit(); err != nil {
		return err
	}
	return t.box.Shred(id) // takes effect with the next commit
}
