// Package roster is the network's directory: certificates, revocations, prekeys and display
// names, as far as this node has received them.
//
// They travel as control objects. A control object is state, not messages: of each kind and
// subject the highest number wins, and nothing is stored, forwarded or trusted before the
// chain of signatures up to the root record has been checked. On the air, on disk and on
// USB drives an object is
//
//	generation 4 B | nonce 12 B | AES-256-GCM( CBOR [kind, body, parents] )
//
// under the control key of a network secret's generation, which only admitted
// nodes have. IDENTITY.md in mesh/identity lists the kinds and their bodies.
//
// The roster stores nothing. The agent keeps the objects it judged; at the
// start each is applied again, in any order, and gives the same roster: the
// views are a function of the set of objects, not of their arrival.
package roster

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"outrider/mesh/identity"
)

// Limits.
const (
	// MaxPayload is the most a sealed object may have, in bytes.
	MaxPayload = 64 << 10
	// maxSecrets is how many generations of network secret are kept.
	maxSecrets = 16
	// maxParked is how many applied objects may wait for a parent.
	maxParked = 8192
	// verifierSize is how many certificates are remembered as genuine.
	verifierSize = 4096
	// maxDevices is how many devices one user's key may certify.
	maxDevices = 16
	// maxProvisional is how many redemptions of one ticket are kept. Two are
	// enough to freeze both; more would only be more.
	maxProvisional = 2
)

var (
	// ErrRevoked: a key in the chain was revoked.
	ErrRevoked = errors.New("revoked")
	// ErrClosed: the ticket was closed by an admin's final certificate.
	ErrClosed = errors.New("the ticket it was made with is closed")
	// ErrForged: the bytes are not a genuine control object of this network.
	ErrForged = errors.New("not a genuine control object")
	// ErrLater: a parent or a network secret is not known here yet.
	ErrLater = errors.New("cannot be judged yet")
	// ErrSuperseded: known already, or replaced by what is known.
	ErrSuperseded = errors.New("superseded")
)

// A Roster is safe for concurrent use.
type Roster struct {
	*register    // what has been heard
	*generations // of the network secret

	root     *identity.RootRecord
	log      *slog.Logger
	verifier *identity.Verifier
	annex    Annex     // may be nil
	started  time.Time // for elapsed time, which no clock setting moves
	// outrun is the highest generation of the secret that was refused as a removed
	// admin's: others go by it.
	outrun atomic.Uint32

	// The register's lock guards these too.
	own     identity.Chain // this node's chain
	knocked func(payload []byte)
	budget  budget
	parked  map[string][]*object // applied objects by the issuer they wait for
	waiting map[[32]byte]bool    // their sums
}

// New returns an empty roster of the network that root makes. clock judges
// certificates; if it has a method Observe(time.Time), as Clock has, it is
// told the times that admins have signed.
func New(root *identity.RootRecord, secrets []identity.NetworkSecret, clock identity.Clock, log *slog.Logger) *Roster {
	r := &Roster{
		register:    &register{clock: clock, state: newState(), changed: make(chan struct{})},
		generations: &generations{network: root.ID()},
		root:        root, log: log, verifier: identity.NewVerifier(root, verifierSize), started: time.Now(),
		budget: budget{}, parked: map[string][]*object{}, waiting: map[[32]byte]bool{},
	}
	for _, s := range secrets {
		r.AddSecret(s)
	}
	if clock, ok := clock.(weigher); ok {
		clock.found(root.Created())
	}
	return r
}

// Root returns the network's root record.
func (r *Roster) Root() *identity.RootRecord { return r.root }
