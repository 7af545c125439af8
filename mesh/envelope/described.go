package envelope

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// A description names an epoch's conversation and members, and holds no secret. An archive user
// needs it to use a SpareKey in an epoch that it does not hold. It needs no signature, because
// every message's signature covers its hash.
type description struct {
	Op      []byte `cbor:"1,keyasint"`
	Roster  []byte `cbor:"2,keyasint"`
	Learned int64  `cbor:"3,keyasint,omitempty"` // in a record: the keyring's age when it came
}

const (
	describedPrefix = "described/"
	// maxDescribedBytes limits the descriptions of a keyring. One that was dropped is sent again when it is needed.
	maxDescribedBytes = 2 << 20
)

// Description returns the description of a held epoch, for [Keyring.AddDescription].
func (k *Keyring) Description(id EpochID) ([]byte, error) {
	k.lock()
	defer k.mu.Unlock()
	e := k.epochs.byID[id]
	if e == nil {
		return nil, fmt.Errorf("envelope: describe: %w", ErrUnknownEpoch)
	}
	return identity.Marshal(description{Op: e.opRaw, Roster: e.roster.encode()})
}

// AddDescription stores the description of an epoch in which this user is an archive user, on
// any device. Info and OpenSpare then know the epoch.
func (k *Keyring) AddDescription(raw []byte) error {
	k.lock()
	defer k.mu.Unlock()
	e, err := k.self.parseDescription(raw)
	if err != nil || k.heldOrDescribed(e.id) != nil {
		return err
	}
	if err := k.self.permitBorder(e); err != nil {
		return err
	}
	e.learned = k.age.Now
	value, err := identity.Marshal(description{e.opRaw, e.roster.encode(), e.learned})
	if err != nil {
		return err
	}
	if err := k.rec.PutRecord(describedPrefix+e.id.String(), value); err != nil {
		return fmt.Errorf("envelope: store description of epoch: %w", err)
	}
	k.described[e.id] = e
	return k.sweepDescribed()
}

func (s *Self) parseDescription(raw []byte) (*epoch, error) {
	var d description
	if identity.UnmarshalOpen(raw, &d) != nil {
		return nil, malformed("description of an epoch")
	}
	op, err := ParseOp(d.Op)
	if err != nil {
		return nil, err
	}
	if !s.readable(op) {
		return nil, fmt.Errorf("envelope: description of operation %d: %w", op.Kind, ErrUnsupported)
	}
	ros, err := parseRoster(d.Roster)
	if err != nil {
		return nil, err
	}
	slot := slices.IndexFunc(ros, func(m Member) bool { return m.User == s.User && m.Flags&MemberCompliance != 0 })
	if slot < 0 || hashRoster(d.Roster) != op.RosterHash {
		return nil, forged("description: not the epoch's roster, or without this archive user")
	}
	hash := hashOp(s.realm(op), d.Op)
	// With refresh set, nothing looks for the epoch's chains.
	e := &epoch{id: hash.epoch(), op: op, opRaw: d.Op, hash: hash, roster: ros, slot: slot, learned: d.Learned, refresh: true}
	return e, s.named(e)
}

func (k *Keyring) heldOrDescribed(id EpochID) *epoch {
	return cmp.Or(k.epochs.byID[id], k.described[id])
}

func (k *Keyring) loadDescribed() {
	k.described = map[EpochID]*epoch{}
	for _, value := range k.rec.Records(describedPrefix) {
		if e, err := k.self.parseDescription(value); err == nil { // else a later release wrote it
			k.described[e.id] = e
		}
	}
}

// sweepDescribed drops the descriptions that no message in transit can need, and the oldest of too many.
func (k *Keyring) sweepDescribed() error {
	newestFirst := func(a, b *epoch) int { return cmp.Compare(b.learned, a.learned) }
	size := 0
	for _, e := range slices.SortedFunc(maps.Values(k.described), newestFirst) {
		size += len(e.opRaw) + len(e.roster.encode())
		if size <= maxDescribedBytes && k.age.Since(e.learned) < RefreshAge+k.self.MaxDelay {
			continue
		}
		if err := k.rec.PutRecord(describedPrefix+e.id.String(), nil); err != nil {
			return fmt.Errorf("envelope: delete description of epoch: %w", err)
		}
		delete(k.described, e.id)
	}
	return nil
}
