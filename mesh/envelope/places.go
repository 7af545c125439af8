package envelope

import (
	"encoding/binary"
	"errors"

	"outrider/mesh/envelope/secret"
)

// A strongbox is the device's part of the vault, the store for secrets that must be erasable.
// Its methods compute the vault IDs of this package's secrets.
type strongbox struct{ secret.Box }

func (s strongbox) epochID(e EpochID) secret.ID { return s.ID(secret.Epoch, e[:]) }

func (s strongbox) chainsID(e EpochID, slot int) secret.ID {
	return s.ID(secret.Chains, e[:], binary.BigEndian.AppendUint16(nil, uint16(slot)))
}

func (s strongbox) gapID(e EpochID, at position) secret.ID {
	b := at.bytes()
	return s.ID(secret.Gap, e[:], b[:])
}

func (s strongbox) seedID(e EpochID, b branch) secret.ID { return s.ID(secret.Seed, e[:], b.bytes()) }

func (s strongbox) treeID(e EpochID, b branch) secret.ID { return s.ID(secret.Tree, e[:], b.bytes()) }

func isNone(err error) bool { return errors.Is(err, secret.ErrNone) }
