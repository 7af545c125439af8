// Package carry stores bundles, the mesh's encrypted messages, on USB drives and other
// removable media. Start with Open, which returns a Medium.
//
// A drive acts as a passive node. Like a relay, it holds bundles, purge records (proofs that a
// bundle may be deleted) and file chunks, and can decrypt none of them. It takes part in the
// mesh while it is plugged in; package node/stick does that. This package is its store. The
// files survive removal of the drive at any moment, even on FAT. CARRY.md specifies the format
// for other programs.
//
// A directory on the drive serves one network. Nothing in it is secret: bundles are encrypted,
// and anyone who carries the drive learns only as much as a relay does.
package carry

import (
	"errors"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
)

// Errors that callers distinguish.
var (
	// ErrForeign means that the folder belongs to another network.
	ErrForeign = errors.New("carry: the USB drive holds bundles of another network")
	// ErrNotMedium means that the folder's label is missing or damaged, or that it has special files.
	ErrNotMedium = errors.New("carry: the USB drive has no Outrider data, or its label is damaged")
	// ErrBusy means that another process has the folder open.
	ErrBusy = errors.New("carry: another program is using the USB drive")
	// ErrFull means that no space is left. The failed call stored nothing.
	ErrFull = errors.New("carry: the USB drive is full")
	// ErrBroken means that a write failed. The Medium accepts no more writes until it is reopened.
	ErrBroken = errors.New("carry: the USB drive failed; unplug it, plug it in and try again")
	// ErrNotFound means that the bundle, purge record, leaf or proof is not on the drive.
	ErrNotFound = errors.New("carry: not on the USB drive")
	// ErrVerify means that a leaf or proof does not match its blob's Merkle root.
	ErrVerify = errors.New("carry: does not verify")
)

// Limits of the format, in bytes unless noted. They bound the resources that an untrusted drive
// can consume.
const (
	MaxFrame        = 4 << 20  // of one transaction
	MaxEntries      = 400_000  // bundles and purge records; more is ErrFull
	maxLogBytes     = 1 << 30  // a log longer than this is continued in the next
	partSize        = 1 << 30  // of a blob's leaves in one file
	minCompactBytes = 1 << 20  // logs with less garbage than this are not compacted
	MaxKey          = 256      // of a value's name
	MaxValue        = 4 << 10  // of a value, a named entry that KindValue stores
	MaxValues       = 4096     // number of values
	MaxMeta         = 256      // of Meta, the data that the mesh's forwarding agent keeps about a bundle
	MaxLeaves       = 64 << 20 // number of leaves in all blobs together: 1 TiB
)

// A Kind is the type of an Op. The numbers are part of the format on the drive.
type Kind uint8

// The kinds of Op. Callers use the exported ones; the others are for blobs and log compaction.
const (
	KindBundle    Kind = 1 // Key = id, Data = the bundle as bundle.Append writes it, Meta
	KindMeta      Kind = 2 // Key = id, Meta
	KindDrop      Kind = 3 // Key = id
	KindPurge     Kind = 4 // Key = id, Data = bundle.PurgeRecord, Meta
	KindDropPurge Kind = 5 // Key = id
	KindValue     Kind = 6 // Key = name, Data; empty Data deletes

	kindBlob        Kind = 7  // Key = root, Data = descriptor
	kindProof       Kind = 8  // Key = root, Data = proof, First = group
	kindLeaves      Kind = 9  // Key = root, First, Count: leaves that are durable
	kindDropBlob    Kind = 10 // Key = root
	kindSnapshot    Kind = 11 // starts a snapshot log, which replaces all earlier logs
	kindSnapshotEnd Kind = 12 // marks the snapshot as complete
	kindLostLeaf    Kind = 13 // Key = root, First: a leaf that was found damaged
)

// An Op is one change to the drive's contents. The Ops of a transaction are applied atomically.
// Kind determines the meaning of the other fields.
type Op struct {
	_     struct{} `cbor:",toarray"`
	Kind  Kind
	Key   []byte
	Data  []byte
	Meta  []byte
	First uint32
	Count uint32
}

// A Record describes a stored bundle, without its payload. Meta belongs to the mesh agent and
// is opaque to this package.
type Record struct {
	ID          bundle.ID
	Hop         bundle.Hop
	Header      bundle.Header
	PayloadHash [32]byte
	Size        int
	Blob        *blob.Descriptor // of a blob bundle
	Meta        []byte

	at opLocation
}

// A Purge is a stored purge record, the proof that a bundle may be deleted. Meta belongs to the
// mesh agent.
type Purge struct {
	ID     bundle.ID
	Record bundle.PurgeRecord
	Meta   []byte
	raw    []byte
}

// Damage counts the corrupt data found when the drive was opened. It includes older damage if
// there was no space to compact the logs.
type Damage struct {
	Frames int   // transactions with a bad checksum or encoding
	Bytes  int64 // of the log that could not be read at all
}
