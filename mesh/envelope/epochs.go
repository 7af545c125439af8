package envelope

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/envelope/secret"
	"outrider/mesh/identity"
)

// EpochFor returns the epoch to write to a conversation in: the newest one in
// use, if it is not due for refresh and its roster is exactly these members.
// With nil members any roster will do. Otherwise start an epoch.
func (k *Keyring) EpochFor(c ConversationID, members []Member) (EpochID, bool) {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.newest(c)
	if e == nil || k.epochs.due(e) || members != nil && !e.roster.same(members) || e.roster[e.slot].Flags&MemberCompliance != 0 {
		return EpochID{}, false
	}
	return e.id, true
}

// Newest returns the newest epoch in use of a conversation, due or not. One on standby is not in use yet.
func (k *Keyring) Newest(c ConversationID) (EpochID, bool) {
	k.lock()
	defer k.mu.Unlock()
	if e := k.epochs.newest(c); e != nil {
		return e.id, true
	}
	return EpochID{}, false
}

// Issuers lists the devices whose starts a reader needs to get to an epoch.
func (k *Keyring) Issuers(id EpochID) (out []identity.DeviceID) {
	k.lock()
	defer k.mu.Unlock()
	for _, e := range k.epochs.lineage(id) {
		out = append(out, e.op.Issuer)
	}
	return out
}

// Lineage lists an epoch and those that a reader needs to get to it.
func (k *Keyring) Lineage(id EpochID) (out []EpochID) {
	k.lock()
	defer k.mu.Unlock()
	for _, e := range k.epochs.lineage(id) {
		out = append(out, e.id)
	}
	return out
}

func (t *epochTable) lineage(id EpochID) (out []*epoch) {
	e := t.byID[id]
	if e == nil {
		return nil
	}
	es := t.conversations[e.op.Conversation]
	needs := TransportParent // any epoch before; TransportSubtree: the last with a tree that fits
	for _, o := range slices.Backward(es[:slices.Index(es, e)+1]) {
		if needs == TransportSubtree && !(o.op.dealt() && o.keptWithin(out[len(out)-1].roster)) {
			continue
		}
		out = append(out, o)
		if needs = o.op.Transport; needs != TransportParent && needs != TransportPairs && needs != TransportSubtree {
			break
		}
	}
	return out
}

// Info describes an epoch that is held, or that was given to AddDescription.
func (k *Keyring) Info(id EpochID) (EpochInfo, bool) {
	k.lock()
	defer k.mu.Unlock()
	e := k.heldOrDescribed(id)
	if e == nil {
		return EpochInfo{}, false
	}
	return k.epochs.info(e), true
}

func (t *epochTable) info(e *epoch) EpochInfo {
	group, _ := e.op.group() // it was read when the epoch was opened
	due := t.due(e)
	return EpochInfo{
		ID: e.id, Conversation: e.op.Conversation, Group: group, Issuer: e.op.Issuer, Sent: e.op.Sent,
		Members: slices.Clone(e.roster), Slot: e.slot, Age: t.age.Since(e.learned), Due: due, Superseded: e.superseded != 0,
		Large: e.op.Kind == OpLarge, Border: e.op.Border, Kind: e.op.Kind, Unused: e.pending,
		Worn: due || t.aged(e) >= RenewalAge, Reset: e.refresh, HasSuccessor: t.hasSuccessor(e), Positions: e.mostLive,
		Stale: t.age.Lived(e.learned) >= RefreshAge+t.self.MaxDelay,
	}
}

// EpochTags returns the tags of all days of an epoch, nil if it is not held.
func (k *Keyring) EpochTags(id EpochID) []identity.Tag {
	k.lock()
	defer k.mu.Unlock()
	if e := k.epochs.byID[id]; e != nil {
		return e.dayTags()
	}
	return nil
}

func (e *epoch) dayTags() (tags []identity.Tag) {
	for j := range uint32(Days) {
		tags = append(tags, dayTag(e.tag, j))
	}
	return tags
}

// ReaderTags returns the tags of all epochs in which this device is a compliance
// reader.
func (k *Keyring) ReaderTags() (tags []identity.Tag) {
	k.lock()
	defer k.mu.Unlock()
	for _, e := range k.epochs.byID {
		if e.roster[e.slot].Flags&MemberCompliance != 0 {
			tags = append(tags, e.dayTags()...)
		}
	}
	return tags
}

// Refresh makes every epoch of a conversation due: the next message starts a
// new one. It is the command "reset security".
func (k *Keyring) Refresh(c ConversationID) error {
	k.lock()
	defer k.mu.Unlock()
	for _, e := range k.epochs.conversations[c] {
		if err := k.epochs.markRefresh(e); err != nil {
			return err
		}
	}
	return nil
}

func (t *epochTable) markRefresh(e *epoch) error {
	if e.refresh {
		return nil
	}
	e.refresh = true
	return t.putRecord(e)
}

// due reports whether an epoch should be replaced.
func (t *epochTable) due(e *epoch) bool {
	if e.refresh || t.aged(e) >= RefreshAge {
		return true
	}
	n := t.messages(e)
	return n >= radioMessages || n >= RefreshMessages && !t.byRadio(e)
}

func (t *epochTable) byRadio(e *epoch) bool { return t.self.ByRadio != nil && t.self.ByRadio(e.roster) }

// maxTurns bounds by how many turns the replacement of an epoch is put off.
const maxTurns = 32

// OthersFirst tells whether replacing an epoch that is due by age or use can still be left to the
// members before this one. It is due for all at once; a turn is a minute, or two messages of each.
//
// Deprecated: make the next epoch ahead, with EpochOptions.Standby.
func (k *Keyring) OthersFirst(id EpochID) bool {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.byID[id]
	if e == nil || e.refresh {
		return false
	}
	turn, messages := e.slot%maxTurns, 2
	if k.epochs.byRadio(e) {
		return k.epochs.aged(e) < RefreshAge+time.Duration(turn)*radioTurn && k.epochs.messages(e) < radioMessages+turn*radioTurnMessages
	}
	if e.op.Kind != OpLarge {
		messages *= len(e.roster)
	}
	return k.epochs.aged(e) < RefreshAge+time.Duration(turn)*time.Minute && k.epochs.messages(e) < RefreshMessages+turn*messages
}

// aged is for how long an epoch, or what its secret went under, has been in use.
func (t *epochTable) aged(e *epoch) time.Duration {
	return max(0, t.age.Since(e.learned)) + time.Duration(e.op.Aged)*time.Second // the age on record may be behind
}

// messages counts the messages of an epoch as far as they are known here. In a large one
// it is the most of one device, of those that were heard since the start. Live positions count
// only in a direct conversation.
func (t *epochTable) messages(e *epoch) (n int) {
	if e.op.Kind == OpLarge {
		return e.most
	}
	// Keys that are set aside have not been used.
	mail, live := -len(e.out[0].keys), -len(e.out[1].keys)
	for slot := range e.roster {
		c := e.member(slot)
		if c.load(t.box) == nil {
			mail += int(c.mail.next)
			live += int(c.live.next)
		}
	}
	if e.op.ofGroup() {
		return mail
	}
	return mail + live
}

// supersede notes since when older epochs of a conversation are out of use;
// their retention runs from then.
func (t *epochTable) supersede(c ConversationID) error {
	newest := t.newest(c)
	for _, e := range t.conversations[c] {
		if e == newest || e.superseded != 0 || newest == nil || e.order(newest) > 0 {
			continue
		}
		e.superseded = t.age.Now
		if err := t.putRecord(e); err != nil {
			return err
		}
	}
	return nil
}

// Sweep destroys what is past its time: prekeys after their end plus D, keys
// of missing messages after D, epochs D after they were superseded or became
// due, whichever is later; the newest of a conversation stays. It ends with a
// commit. Call it every few minutes.
func (k *Keyring) Sweep() error {
	k.lock()
	defer k.mu.Unlock()
	if err := errors.Join(k.age.Save(k.rec), k.prekeys.Sweep(), k.sweepDescribed()); err != nil {
		return err
	}
	if err := k.epochs.sweep(); err != nil {
		return err
	}
	return k.box.Commit()
}

func (t *epochTable) sweep() error {
	if err := t.sweepOnce(); err != nil {
		return err
	}
	for c := range t.conversations {
		if err := t.supersede(c); err != nil { // a standby may have ended
			return err
		}
	}
	for _, e := range t.byID {
		if t.expired(e) {
			if err := t.destroy(e); err != nil {
				return err
			}
		} else if err := t.gaps.sweep(e); err != nil {
			return err
		}
	}
	return nil
}

func (t *epochTable) expired(e *epoch) bool {
	if e.superseded == 0 && (!e.pending || t.newest(e.op.Conversation) == nil) {
		return false
	}
	end := max(e.superseded, e.learned+int64(RefreshAge.Seconds()))
	return t.age.Now >= end+int64(t.self.MaxDelay.Seconds())
}

func (t *gapTable) sweep(e *epoch) error {
	for _, c := range e.members {
		err := c.each(func(r *ratchet, live bool) error {
			return c.giveUp(t.box, live, r.expired(t.age.Now, t.self.MaxDelay))
		})
		if err != nil {
			return err
		}
		t.note(c)
	}
	return nil
}

// probe is how many indexes behind a chain's frontier are shredded besides
// the gaps on record, in case a crash left a key that no record names.
const probe = 64

// destroy forgets an epoch: secrets first, durably, then the records that
// would find them.
func (t *epochTable) destroy(e *epoch) error {
	for slot := range e.roster {
		c := e.member(slot)
		if err := errors.Join(t.shredGaps(c), t.box.Shred(t.box.chainsID(e.id, slot))); err != nil {
			return err
		}
	}
	if e.op.Kind == OpLarge {
		if err := t.shredTrees(e); err != nil {
			return err
		}
	}
	if err := errors.Join(t.box.Shred(t.box.epochID(e.id)), t.box.Commit()); err != nil {
		return err
	}
	for name := range t.rec.Records(gapsPrefix + e.id.String()) {
		if err := t.rec.PutRecord(name, nil); err != nil {
			return fmt.Errorf("envelope: delete record of gaps: %w", err)
		}
	}
	for _, name := range []string{usedPrefix + e.id.String(), e.recordKey()} {
		if err := t.rec.PutRecord(name, nil); err != nil {
			return fmt.Errorf("envelope: delete record of epoch: %w", err)
		}
	}
	t.remove(e)
	return nil
}

func (t *epochTable) shredGaps(c *chains) error {
	if err := c.load(t.box); err != nil && !errors.Is(err, secret.ErrNone) {
		return err
	}
	return c.each(func(r *ratchet, live bool) error {
		var ids []uint32
		for n := range r.gaps {
			ids = append(ids, n)
		}
		for n := r.next; n > 0 && r.next-n < probe; n-- {
			ids = append(ids, n-1)
		}
		for _, n := range ids {
			if err := t.box.Shred(t.box.gapID(c.epoch, c.at(live, n))); err != nil {
				return err
			}
		}
		return nil
	})
}
