package step

import (
	"math/rand/v2"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
)

const ownReserve = 30 // default of Limits.Reserve

// Config configures a machine.
type Config struct {
	Self       identity.NodeID
	Salt       reconcile.Salt // identity.NetworkSecret.ReconcileSalt
	Generation uint64         // of the network secret the salt comes from
	Epoch      [8]byte        // the store's
	Opsec      bool           // flood everything, advertise no tag
	Blind      bool           // has no keys to verify control objects with, as on a USB drive or core
	ReadsAll   bool           // asks neighbours for everything; sprayed bundles then cost no replica
	Live       bool           // tells neighbours that the shell takes live packets
	Early      bool           // and that it takes early transfers of files
	Limits     Limits
	Rand       rand.Source // the only source of randomness
}

// Limits bound the agent. The zero value of a field stands for its default.
type Limits struct {
	Bytes     int64         // of bundles in the store, with RecordCost for each and for each purge record; default 256 MiB
	Reserve   int           // per cent of Bytes that neighbours' bundles never take; default 30, below 0 for none
	BlobBytes int64         // of leaves taken from neighbours; default 1 GiB
	Known     int           // ids known, held or not; default 300,000
	Ceiling   time.Duration // longest lifetime and custody, control objects excepted; default 30 days
	Flash     Rate          // FLASH from one neighbour that is served as such
	Immediate Rate          // the same of IMMEDIATE
	Priority  Rate          // the same of PRIORITY
}

// A Rate is a token bucket's refill per minute, which is also its capacity.
type Rate struct{ Bundles, Bytes int64 }

func (l Limits) withDefaults() Limits {
	def := func(v *int64, d int64) {
		if *v == 0 {
			*v = d
		}
	}
	def(&l.Bytes, 256<<20)
	def(&l.BlobBytes, 1<<30)
	def((*int64)(&l.Ceiling), int64(30*24*time.Hour))
	def(&l.Flash.Bundles, 12)
	def(&l.Flash.Bytes, 64_000)
	def(&l.Immediate.Bundles, 120)
	def(&l.Immediate.Bytes, 1_000_000)
	def(&l.Priority.Bundles, 1200)
	def(&l.Priority.Bytes, 8_000_000)
	if l.Reserve == 0 {
		l.Reserve = ownReserve
	}
	l.Reserve = max(l.Reserve, 0)
	if l.Known == 0 {
		l.Known = maxKnown
	}
	l.Known = min(l.Known, maxKnown)
	return l
}

// maxKnown bounds the index whatever the configuration says.
const maxKnown = 300_000
