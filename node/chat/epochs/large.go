package epochs

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

const (
	// smallRoom is up to how many devices a room has epochs as two people have: a wrap for
	// each, and receipts at once.
	smallRoom = 8
	// plainRoom is up to how many it has them while a device knows no others.
	plainRoom = 64
)

// large tells whether an epoch for some recipients is to be one of a large group.
func (ep *Epochs) large(c identity.Conversation, to []envelope.Recipient) bool {
	if c.Kind != chat.KindRoom || len(to) < smallRoom {
		return false
	}
	return len(to) >= plainRoom || !slices.ContainsFunc(to, func(r envelope.Recipient) bool { return !ep.starts(r.User) })
}

func (ep *Epochs) starts(u identity.UserID) bool {
	return ep.Cfg.Roster.Understands(u, uint64(envelope.TypeStart))
}

// warm finds the direct conversations that are there with some recipients: the epoch of each by
// its devices. All of those are among the recipients.
func (ep *Epochs) warm(to []envelope.Recipient) map[identity.DeviceID]envelope.EpochID {
	all := []envelope.Member{{User: ep.User, Device: ep.Device}} // who are in each of them
	of := map[identity.UserID][]envelope.Member{}
	for _, r := range to {
		if m := (envelope.Member{User: r.User, Device: r.Device, Flags: r.Flags}); r.User == ep.User || r.Flags != 0 {
			all = append(all, m)
		} else {
			of[r.User] = append(of[r.User], m)
		}
	}
	out := map[identity.DeviceID]envelope.EpochID{}
	for u, devices := range of {
		if e, ok := ep.Ring.EpochFor(ep.SealedAs(identity.With(u)), slices.Concat(all, devices)); ok && ep.starts(u) && !ep.unconfirmed(e) {
			for _, m := range devices {
				out[m.Device] = e
			}
		}
	}
	return out
}

// startLarge is startEpoch for a large room.
func (ep *Epochs) startLarge(ctx context.Context, to []envelope.Recipient, opts envelope.EpochOptions, p bundle.Precedence) (envelope.EpochID, error) {
	direct, warm := ep.warm(to), map[identity.DeviceID]bool{}
	for d := range direct {
		warm[d] = true
	}
	s, err := ep.Ring.StartLarge(to, envelope.LargeOptions{EpochOptions: opts, Holders: ep.people.Rooms.Removers(opts.Group), Warm: warm})
	if err != nil {
		return s.ID, fmt.Errorf("chat: start epoch: %w", err)
	}
	defer clear(s.Step)
	defer clear(s.Secret)
	t := ep.hist.Begin()
	ep.NoteTags(t, s.ID)
	ep.noteWeak(t, s)
	if err := ep.hist.Commit(ctx, t); err != nil {
		return s.ID, err
	}
	if err := ep.Watch(ctx); err != nil {
		return s.ID, err
	}
	if err := ep.sendStart(ctx, s, direct, p); err != nil {
		return s.ID, fmt.Errorf("chat: hand over epoch start: %w", err)
	}
	return s.ID, nil
}

// sendStart hands everything over. Nobody waits for wraps to be confirmed: among many
// somebody is always away, and the next cold start has one for everybody.
func (ep *Epochs) sendStart(ctx context.Context, s envelope.Start, direct map[identity.DeviceID]envelope.EpochID, p bundle.Precedence) error {
	if s.Step != nil {
		if _, err := ep.SendControl(ctx, s.In, envelope.TypeStart, s.Step, p, ep.Cfg.MaxTTL); err != nil {
			return err
		}
	}
	if s.Opening != nil {
		devices := slices.Clone(s.Warm)
		for _, w := range s.Wraps {
			devices = append(devices, w.Device)
		}
		if err := ep.submit(ctx, *s.Opening, ep.nodesOfAll(devices)); err != nil {
			return err
		}
	}
	told := map[envelope.EpochID]bool{}
	for _, d := range s.Warm {
		if e := direct[d]; !told[e] {
			told[e] = true
			if _, err := ep.SendControl(ctx, e, envelope.TypeStart, s.Secret, p, ep.Cfg.MaxTTL); err != nil {
				return err
			}
		}
	}
	for _, w := range s.Wraps {
		if err := ep.submit(ctx, w, ep.nodesOfAll([]identity.DeviceID{w.Device})); err != nil {
			return err
		}
	}
	return nil
}

// submit gives the agent the bundle of a wrap or an opening.
func (ep *Epochs) submit(ctx context.Context, w envelope.Wrap, readers []identity.NodeID) error {
	h, err := bundle.ParseHeader(w.Header)
	if err != nil {
		return err
	}
	return ep.Cfg.Agent.Submit(ctx, bundle.Bundle{Hop: bundle.Hop{Count: ep.hist.FirstHops(h.Tag)}, Header: h, Payload: w.Payload}, readers)
}

// nodesOfAll lists the nodes of devices, nil if one is not known.
func (ep *Epochs) nodesOfAll(devices []identity.DeviceID) (nodes []identity.NodeID) {
	for _, id := range devices {
		d, _ := ep.Cfg.Roster.Device(id)
		at := ep.nodesOf(d.User, id)
		if len(at) == 0 {
			return nil
		}
		for _, n := range at {
			if !slices.Contains(nodes, n) {
				nodes = append(nodes, n)
			}
		}
	}
	return nodes
}
