package home

import (
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// SetBlocked shuts or opens the operator's gate towards another node.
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
	return h.attempt(func() error {
		if blocked {
			h.state.Blocked = append(h.state.Blocked, id)
		} else {
			h.state.Blocked = slices.Delete(h.state.Blocked, at, at+1)
		}
		return nil
	})
}

const maxBlocked = 1024

// Blocked lists the nodes that the operator's gate is shut for.
func (h *Home) Blocked() []identity.NodeID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.state.Blocked)
}

// FloorStep is how far the clock's floor moves before it is written again:
// every write wears the flash.
const FloorStep = time.Hour

// RaiseFloor keeps the lowest time that can be right.
func (h *Home) RaiseFloor(t time.Time) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.raiseFloor(t)
}

// KeepFloor is RaiseFloor for a floor that may also have been taken back.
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
	return h.attempt(func() error {
		h.state.Clock.Floor = t.Unix()
		return nil
	})
}

// Clock returns the clock certificates are judged by, over one that shows the time.
func (h *Home) Clock(now func() time.Time) *roster.Clock {
	h.mu.Lock()
	defer h.mu.Unlock()
	return roster.NewClock(now, time.Unix(h.state.Clock.Floor, 0))
}

// Network returns what the node knows of its network, nil before it has one.
func (h *Home) Network() *Membership {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.state.Network == nil {
		return nil
	}
	m := *h.state.Network
	return &m
}

// SetRoot keeps the root record that a neighbour gave. Its hash is the
// network's id, which the join link fixed.
func (h *Home) SetRoot(root *identity.RootRecord) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.attempt(func() error {
		h.state.Network.Root = root.Raw()
		return nil
	})
}

// Found makes the node the first of a network, with what the others must know of it.
func (h *Home) Found(m Membership, objects ...roster.Object) error {
	return h.change(func() error {
		h.state.Network = &m
		return h.publish(objects...)
	})
}

// Unpublished returns the control objects that are still to be brought into the
// mesh.
func (h *Home) Unpublished() []Publication {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.state.Publish)
}

// Published forgets the first n of them.
func (h *Home) Published(n int) error {
	return h.change(func() error {
		h.state.Publish = slices.Delete(h.state.Publish, 0, n)
		return nil
	})
}

// Publish notes control objects that this node must bring into the mesh.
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

// publishName tells the network what a user is called. The caller holds mu.
func (h *Home) publishName(signer identity.PrivateKey, user identity.UserID, name string) error {
	o, err := roster.Profile(h.state.Network.ID, user, name, uint64(time.Now().Unix()), signer)
	if err != nil {
		return err
	}
	return h.publish(o)
}
