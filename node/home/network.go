package home

import (
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// SetBlocked adds a node to the operator's block list, or removes it.
func (h *Home) SetBlocked(id identity.NodeID, blocked bool) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	at := slices.Index(h.state.Blocked, id)
	switch {
	case blocked == (at >= 0):
		return nil
	case blocked && len(h.state.Blocked) >= maxBlocked:
		return fmt.Errorf("home: at most %d nodes can be blocked; revoke those that must never be heard again", maxBlocked)
	}
	return h.changeLocked(func() error {
		if blocked {
			h.state.Blocked = append(h.state.Blocked, id)
		} else {
			h.state.Blocked = slices.Delete(h.state.Blocked, at, at+1)
		}
		return nil
	})
}

const maxBlocked = 1024

// Blocked returns the nodes that the operator has blocked.
func (h *Home) Blocked() []identity.NodeID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.state.Blocked)
}

// FloorStep is how far the clock floor, the stored lower bound on the true time, must advance
// before it is written again. Every write wears the flash.
const FloorStep = time.Hour

// RaiseFloor stores t as the clock floor if it is at least FloorStep later than the stored one.
func (h *Home) RaiseFloor(t time.Time) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.raiseFloor(t)
}

// KeepFloor is like RaiseFloor, but also stores a floor that is earlier than the stored one.
func (h *Home) KeepFloor(t time.Time) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if t.Unix() >= h.state.Clock.Floor {
		return h.raiseFloor(t)
	}
	return h.writeFloor(t)
}

func (h *Home) raiseFloor(t time.Time) error {
	if t.Unix() < h.state.Clock.Floor+int64(FloorStep/time.Second) {
		return nil
	}
	return h.writeFloor(t)
}

func (h *Home) writeFloor(t time.Time) error {
	return h.changeLocked(func() error {
		h.state.Clock.Floor = t.Unix()
		return nil
	})
}

// Clock returns the clock against which certificates are checked. It reads the time from the
// given function, and uses the stored floor as its lower bound.
func (h *Home) Clock(now func() time.Time) *roster.Clock {
	h.mu.Lock()
	defer h.mu.Unlock()
	return roster.NewClock(now, time.Unix(h.state.Clock.Floor, 0))
}

// Network returns a copy of the node's membership, or nil if it has no network.
func (h *Home) Network() *Membership {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.state.Network == nil {
		return nil
	}
	m := *h.state.Network
	return &m
}

// SetRoot stores the root record, which names the network's root key, as received from a
// neighbour. The record's hash is the network's ID, so the ID in the join link determines which
// record is the right one.
func (h *Home) SetRoot(root *identity.RootRecord) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.changeLocked(func() error {
		h.state.Network.Root = root.Raw()
		return nil
	})
}

// Found founds a network: it makes this node the first member, and queues the given objects for
// publication.
func (h *Home) Found(m Membership, objects ...roster.Object) error {
	return h.change(func() error {
		h.state.Network = &m
		return h.publish(objects...)
	})
}

// Unpublished returns the queued control objects (signed certificates, revocations and the
// like) that have yet to be handed to the mesh.
func (h *Home) Unpublished() []Publication {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.state.Publish)
}

// Published removes the first n objects from the queue that Unpublished returns.
func (h *Home) Published(n int) error {
	return h.change(func() error {
		h.state.Publish = slices.Delete(h.state.Publish, 0, n)
		return nil
	})
}

// Publish durably queues control objects to be handed to the mesh.
func (h *Home) Publish(objects ...roster.Object) error {
	return h.change(func() error { return h.publish(objects...) })
}

// publish is Publish for a caller that holds mu.
func (h *Home) publish(objects ...roster.Object) error {
	m := h.state.Network
	for _, o := range objects {
		payload, err := roster.Seal(m.ID, m.Newest(), o)
		if err != nil {
			return fmt.Errorf("home: publish: %w", err)
		}
		h.state.Publish = append(h.state.Publish, Publication{Payload: payload, Urgent: o.Kind.Urgent()})
	}
	return nil
}

// publishName queues a signed profile with a user's name. The caller holds mu.
func (h *Home) publishName(signer identity.PrivateKey, user identity.UserID, name string) error {
	o, err := roster.Profile(h.state.Network.ID, user, name, uint64(time.Now().Unix()), signer)
	if err != nil {
		return err
	}
	return h.publish(o)
}
