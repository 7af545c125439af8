// Package rewrap republishes control objects (certificates, revocations and policies) before
// their bundles expire. A bundle, the unit that the mesh stores and forwards, lives for a year
// at most, but certificates and revocations must be known for longer. Each node therefore puts
// objects that are still valid into a new bundle in time ([Keeper.Round]). All nodes create the
// same bundle, and of two bundles with one object the mesh keeps the one with the longer
// lifetime.
package rewrap

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/offline/roster"
)

const (
	// Lifetime is the lifetime of a control object's first bundle.
	Lifetime = 365 * 24 * time.Hour
	// rewrapAhead is the remaining lifetime at which a bundle is replaced. A node that is away
	// for that long finds the new bundle on its return.
	rewrapAhead = 120 * 24 * time.Hour
	// resealAt is how many rotations of the network secret an object may fall behind, at the
	// least, before it is encrypted again under the newest secret. Nodes keep only sixteen
	// secrets, and could not decrypt an object that is older than all of them.
	resealAt = 8
	// Period is how often to call Keeper.Round.
	Period = 24 * time.Hour
)

// An Agent is the part of the mesh agent that a Keeper uses.
type Agent interface {
	Explain(bundle.ID) mesh.Explanation
	Submit(context.Context, bundle.Bundle, mesh.SubmitOptions) error
}

// A Held is a control object's bundle in this node's store.
type Held struct {
	ID       bundle.ID
	Lifetime time.Duration
	Payload  []byte
}

// Deps holds the dependencies of a Keeper.
type Deps struct {
	Self   identity.NodeID
	Roster *roster.Roster
	Agent  Agent
	Tag    func(payload []byte) identity.Tag // returns the control tag for the payload's generation
}

// A Keeper replaces the bundles of control objects before they expire.
type Keeper struct{ deps Deps }

// New returns a Keeper.
func New(d Deps) *Keeper { return &Keeper{d} }

// Round submits a new bundle for each listed object that is still needed, if its bundle expires
// soon or the network secret that encrypts it is getting old. It returns the number of new
// bundles. The list may include bundles that the agent has dropped because they expired while
// the node was switched off.
func (k *Keeper) Round(ctx context.Context, list []Held) (wrapped int, err error) {
	for _, h := range list {
		x := k.deps.Agent.Explain(h.ID)
		oldSecret := k.deps.Roster.Behind(h.Payload) >= k.resealThreshold()
		if x.State == mesh.StateSuperseded || x.State == mesh.StateHeld && x.Left >= rewrapAhead && !oldSecret || !k.deps.Roster.Keeps(h.Payload) {
			continue
		}
		payload := h.Payload
		if oldSecret {
			if payload, err = k.deps.Roster.Reseal(payload); err != nil {
				return wrapped, err
			}
		}
		b, err := Next(h, payload, k.deps.Tag(payload))
		if err != nil {
			return wrapped, err
		}
		err = k.deps.Agent.Submit(ctx, b, mesh.SubmitOptions{})
		if err != nil && !errors.Is(err, mesh.ErrRefused) && !errors.Is(err, mesh.ErrExists) && !errors.Is(err, mesh.ErrLater) {
			return wrapped, fmt.Errorf("rewrap: %w", err)
		}
		wrapped++
	}
	return wrapped, nil
}

// resealThreshold returns how many rotations of the network secret an object may fall behind
// before this node encrypts it again. Doing so gives a different bundle on each node. So the
// threshold varies between nodes, to let one node go first and spare the others the work.
func (k *Keeper) resealThreshold() int { return resealAt + int(k.deps.Self[0]%6) }

// Header returns the header of a control object's bundle. The key only distinguishes it from
// other bundles with the same object; it purges nothing.
func Header(tag identity.Tag, life time.Duration, key bundle.PurgeKey) bundle.Header {
	return bundle.Header{
		Version: bundle.Version, Tag: tag, Precedence: bundle.Priority, Lifetime: life, Commitment: key.Commit(tag), Kind: bundle.KindControl,
	}
}

// Next returns the bundle that replaces h. To outrank h, the new bundle has a lifetime that is
// one minute longer or, if h already has the maximum lifetime, a smaller ID.
func Next(h Held, payload []byte, tag identity.Tag) (b bundle.Bundle, err error) {
	life := min(max(h.Lifetime, Lifetime)+time.Minute, bundle.MaxLifetime)
	for try := range uint32(1 << 12) {
		sum := sha256.Sum256(binary.BigEndian.AppendUint32(payload[:len(payload):len(payload)], try))
		b, err = bundle.New(Header(tag, life, bundle.PurgeKey(sum[:len(bundle.PurgeKey{})])), payload, bundle.MaxBudget)
		if id := b.ID(); err != nil || life > h.Lifetime || bytes.Compare(id[:], h.ID[:]) < 0 {
			return b, err
		}
	}
	return b, nil // the mesh refuses it; a later version of the object gets another try
}
