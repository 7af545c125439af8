package step

import "errors"

// Errors that callers of the agent distinguish.
var (
	// ErrFull: the node is full of bundles it must keep. Nothing was
	// stored. Purge, wait for lifetimes to end, or raise the limit.
	ErrFull = errors.New("mesh: node is full")
	// ErrUnknown: no such bundle here.
	ErrUnknown = errors.New("mesh: bundle is not here")
	// ErrExists: the bundle is here already, or was purged.
	ErrExists = errors.New("mesh: bundle is already known")
	// ErrLifetime: the lifetime exceeds the network's ceiling, or has ended.
	ErrLifetime = errors.New("mesh: lifetime out of bounds")
	// ErrPurgeKey: the key does not fit the bundle's commitment.
	ErrPurgeKey = errors.New("mesh: purge key does not fit the bundle")
	// ErrRefused: the judge found the control object forged or superseded.
	ErrRefused = errors.New("mesh: control object refused")
	// ErrLater: what the control object depends on is not here yet. Submit
	// that first.
	ErrLater = errors.New("mesh: control object depends on one that is not here")
	// ErrClosed: the agent is not running.
	ErrClosed = errors.New("mesh: agent is not running")
)

// Errors a Store returns, to be wrapped as it likes.
var (
	ErrStoreFull = errors.New("mesh: store is full")    // no space, by quota or on disk
	ErrNotStored = errors.New("mesh: not in the store") // no such bundle, leaf or proof
	ErrVerify    = errors.New("mesh: does not verify")  // a leaf or proof does not fit its root
	ErrDamaged   = errors.New("mesh: damaged on disk")  // what is stored is not what was stored
)
