package step

import (
	"encoding/binary"
	"errors"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
)

// MaxCommitOps bounds the operations of one transaction; every Store takes as
// many deletions.
const MaxCommitOps = 512

// A Record is what is kept of a bundle besides its payload.
type Record struct {
	ID          bundle.ID
	Hop         bundle.Hop // as it arrived; the age then is in Meta.Deadline
	Header      bundle.Header
	PayloadHash [32]byte
	Size        int              // of the payload, in bytes
	Blob        *blob.Descriptor // of a blob bundle
	Meta        Meta
}

// Meta is what the agent knows of a bundle and must find again after a crash.
type Meta struct {
	Ingress  identity.NodeID // the neighbour that is charged for it, zero for our own
	Own      bool            // submitted here: never evicted
	Consumed bool            // delivered locally
	Urgent   bool            // a revocation or configuration
	Served   bundle.Precedence
	Budget   uint8    // replicas this copy may still make
	Replicas uint8    // neighbours that acknowledged custody, saturating
	Seq      uint64   // arrival order in this store epoch, from 1
	Stored   uint32   // node time of arrival, in seconds
	Deadline uint32   // node time at which the lifetime ends, in seconds
	Key      [16]byte // of a control object: what it is the newest of
	Number   uint64   // of a control object; of a blob bundle 1 if Budget counts its replicas
}

// A Tombstone is a purge record with what must be known of it after a crash.
type Tombstone struct {
	ID       bundle.ID
	Record   bundle.PurgeRecord
	Ingress  identity.NodeID
	Seq      uint64
	Stored   uint32
	Deadline uint32
	Kept     bool // the bundle is kept although purged (archive, own)
	Back     bool // of a direct delivery, and therefore in no set
}

// An Op is one operation of a commit.
type Op interface{ op() }

// The operations. Drivers of the machine fill in the payload that Token names
// and, when Check is on, refuse the commit with ErrVerify unless its SHA-256
// is the record's PayloadHash. They make a PutTombstone of a SetTombstone and
// the record that the store has. A Store sees none of the three.
type (
	PutBundle struct {
		Record  Record
		Payload []byte
		Token   Token
		Check   bool
	}
	SetMeta struct {
		ID   bundle.ID
		Meta Meta
	}
	DeleteBundle struct{ ID bundle.ID }
	PutTombstone struct{ Tombstone Tombstone }
	SetTombstone struct {
		ID               bundle.ID
		Stored, Deadline uint32
		Spread           bool // clears Tombstone.Back
	}
	DropTomb struct{ ID bundle.ID }
	PutValue struct {
		Key   string
		Value []byte // nil deletes
	}
)

func (PutBundle) op()    {}
func (SetMeta) op()      {}
func (DeleteBundle) op() {}
func (PutTombstone) op() {}
func (SetTombstone) op() {}
func (DropTomb) op()     {}
func (PutValue) op()     {}

// On returns what takes the place of a purge record that the store has.
func (op SetTombstone) On(t Tombstone) PutTombstone {
	t.Stored = op.Stored
	t.Deadline = op.Deadline
	t.Back = t.Back && !op.Spread
	return PutTombstone{t}
}

// extraVersion begins the form of Meta.Extra.
const extraVersion = 1

// ErrExtra is returned by SetExtra for bytes Extra did not make.
var ErrExtra = errors.New("mesh: stored meta is of an unknown form")

// Extra encodes what stores have no field of their own for: Stored, Number,
// Urgent and Served, in 15 bytes.
func (m Meta) Extra() []byte {
	b := []byte{extraVersion, frame.BitIf(m.Urgent, 1), byte(m.Served)}
	b = binary.BigEndian.AppendUint32(b, m.Stored)
	return binary.BigEndian.AppendUint64(b, m.Number)
}

// SetExtra reads what Extra wrote.
func (m *Meta) SetExtra(b []byte) error {
	if len(b) != 15 || b[0] != extraVersion || b[1] > 1 || b[2] > byte(bundle.Flash) {
		return ErrExtra
	}
	m.Urgent, m.Served = b[1] == 1, bundle.Precedence(b[2])
	m.Stored, m.Number = binary.BigEndian.Uint32(b[3:]), binary.BigEndian.Uint64(b[7:])
	return nil
}
