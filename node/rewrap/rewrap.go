// Package rewrap republishes control objects before their bundles expire. A bundle lives
// for a year at most, but certificates and revocations must be known for longer. Each
// node therefore puts objects that are still valid into a new bundle in time. All nodes
// create the same bundle, and of two bundles with one object the mesh keeps the one with
// the longer lifetime.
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
	// Lifetime is what the first bundle of a control object states.
	Lifetime = 365 * 24 * time.Hour
	// due is how long a bundle may still live when the next one is made: the
	// nodes that are away for so long find it on their return.
	due = 120 * 24 * time.Hour
	// resealAt is after how many further network secrets an object is sealed
	// anew. Sixteen are kept.
	resealAt = 8
	// Period is how often to look.
	Period = 24 * time.Hour
)

// An Agent is what carries the bundles.
type Agent interface {
	Explain(bundle.ID) mesh.Explanation
	Submit(context.Context, bundle.Bundle, mesh.SubmitOptions) error
}

// A Held is a bundle with a control object on this node's disk.
type Held struct {
	ID       bundle.ID
	Lifetime time.Duration
	Payload  []byte
}

// Deps is what a Keeper needs.
type Deps struct {
	Self   identity.NodeID
	Roster *roster.Roster
	Agent  Agent
	Tag    func(payload []byte) identity.Tag // where the object's generation is heard
}

// A Keeper makes new bundles in time.
type Keeper struct{ deps Deps }

// New returns a Keeper.
func New(d Deps) *Keeper { return &Keeper{d} }

// Round looks at what is held, or was held before the agent counted the time
// that the node was off, and wraps what would die.
func (k *Keeper) Round(ctx context.Context, list []Held) (wrapped int, err error) {
	for _, h := range list {
		x := k.deps.Agent.Explain(h.ID)
		old := k.deps.Roster.Behind(h.Payload) >= k.patience()
		if x.State == mesh.StateSuperseded || x.State == mesh.StateHeld && x.Left >= due && !old || !k.deps.Roster.Keeps(h.Payload) {
			continue
		}
		payload := h.Payload
		if old {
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

// patience differs from node to node: what is sealed anew is another bundle at
// each, so one should be first.
func (k *Keeper) patience() int { return resealAt + int(k.deps.Self[0]%6) }

// Header is that of a control object's bundle. The key makes it differ from
// another with the same object; it purges nothing.
func Header(tag identity.Tag, life time.Duration, key bundle.PurgeKey) bundle.Header {
	return bundle.Header{
		Version: bundle.Version, Tag: tag, Precedence: bundle.Priority, Lifetime: life, Commitment: key.Commit(tag), Kind: bundle.KindControl,
	}
}

// Next makes the bundle that replaces one with the same object: it states a
// minute more, and at the limit it has the smaller id.
func Next(h Held, payload []byte, tag identity.Tag) (b bundle.Bundle, err error) {
	life := min(max(h.Lifetime, Lifetime)+time.Minute, bundle.MaxLifetime)
	for try := range uint32(1 << 12) {
		sum := sha256.Sum256(binary.BigEndian.AppendUint32(payload[:len(payload):len(payload)], try))
		b, err = bundle.New(Header(tag, life, bundle.PurgeKey(sum[:len(bundle.PurgeKey{})])), payload, bundle.MaxBudget)
		if id := b.ID(); err != nil || life > h.Lifetime || bytes.Compare(id[:], h.ID[:]) < 0 {
			return b, err
		}
	}
	return b, nil // refused, and tried with another object's next version
}
