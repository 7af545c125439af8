package epochs

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

const (
	// smallRoom is up to how many devices a room has epochs as two people have: a wrap for
	// each, and receipts at once.
	smallRoom = 8
	// thinRoom takes its place on a thin channel, where each wrap takes up to seconds.
	thinRoom = 3
	// plainRoom is up to how many it has them while a device knows no others.
	plainRoom = 64
	// warmBytes is about the size of a start in a direct conversation.
	warmBytes = 230
)

// large tells whether an epoch for some recipients is to be one of a large group.
func (ep *Epochs) large(c identity.Conversation, to []envelope.Recipient) bool {
	byRadio := func(r envelope.Recipient) bool { return ep.behindRadio(r.User, r.Device) }
	if c.Kind != chat.KindRoom || len(to) < thinRoom || len(to) < smallRoom && !ep.Cfg.OnThinChannel() && !slices.ContainsFunc(to, byRadio) {
		return false
	}
	return len(to) >= plainRoom || !slices.ContainsFunc(to, func(r envelope.Recipient) bool { return !ep.starts(r.User) })
}

// Few tells whether so many devices make a small room.
func Few(devices int) bool { return devices <= smallRoom }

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
	if err := ep.HandOver(ctx); err != nil { // there is room for the bundles of one
		return envelope.EpochID{}, err
	}
	direct := ep.warm(to)
	s, err := ep.Ring.StartLarge(to, envelope.LargeOptions{EpochOptions: opts, Holders: ep.people.Removers(opts.Group), Warm: direct})
	if err != nil {
		return s.ID, fmt.Errorf("chat: start epoch: %w", err)
	}
	defer clear(s.Step)
	defer clear(s.Secret)
	t := ep.hist.Begin()
	ep.NoteTags(t, s.ID)
	ep.noteWeak(t, s, direct)
	if err := ep.hist.Commit(ctx, t); err != nil {
		return s.ID, err
	}
	if err := ep.Watch(ctx); err != nil {
		return s.ID, err
	}
	parcels, err := ep.sealStart(s, direct, p)
	if err == nil {
		err = ep.storeParcels(ctx, parcels)
	}
	if err == nil {
		err = ep.HandOver(ctx)
	}
	if err != nil {
		return s.ID, fmt.Errorf("chat: hand over epoch start: %w", err)
	}
	return s.ID, nil
}

// sealStart makes the bundles of a start. Nobody waits for its wraps to be confirmed: among
// many somebody is always away. See overtaken in delivery for who misses one.
func (ep *Epochs) sealStart(s envelope.Start, direct map[identity.DeviceID]envelope.EpochID, p bundle.Precedence) (out []parcel, err error) {
	message := func(e envelope.EpochID, body []byte, p bundle.Precedence) {
		b, failed := ep.sealControl(e, envelope.TypeStart, body, p, ep.Cfg.MaxTTL)
		if err = errors.Join(err, failed); failed == nil {
			out = append(out, parcel{b.Bundle.Append(nil), ep.Readers(e)})
		}
	}
	wrap := func(w envelope.Wrap, to ...identity.DeviceID) {
		b, failed := ep.bundleOf(w)
		if err = errors.Join(err, failed); failed == nil {
			readers := ep.nodesOfAll(to)
			out = append(out, parcel{b.Append(nil), readers})
			ep.sent[b.ID()] = &sentWrap{epoch: s.ID, readers: readers, at: ep.Elapsed(), opening: w.Device.IsZero()}
		}
	}
	if s.Step != nil {
		message(s.In, s.Step, Prerequisite(p, len(s.Step)))
	}
	if s.Opening != nil {
		devices := slices.Clone(s.Warm)
		for _, w := range s.Wraps {
			devices = append(devices, w.Device)
		}
		wrap(*s.Opening, devices...)
	}
	warm := Prerequisite(p, len(s.Warm)*warmBytes)
	told := map[envelope.EpochID]bool{}
	for _, d := range s.Warm {
		if e := direct[d]; !told[e] {
			told[e] = true
			message(e, s.Secret, warm)
		}
	}
	for _, w := range s.Wraps {
		wrap(w, w.Device)
	}
	return out, err
}

// Renew makes the next message of a conversation start an epoch, because a device has asked
// for one. In a large room all would; there the asker has started one to ask in.
func (ep *Epochs) Renew(c identity.Conversation) error {
	if ep.InLarge(c) {
		return nil
	}
	return ep.Ring.Refresh(ep.SealedAs(c))
}

// InLarge tells whether a conversation is in an epoch of a large group.
func (ep *Epochs) InLarge(c identity.Conversation) bool {
	e, _ := ep.Ring.Newest(ep.SealedAs(c))
	info, _ := ep.Ring.Info(e)
	return info.Large
}

// Current returns the newest epoch of a conversation, and whether that has exactly the devices of now.
func (ep *Epochs) Current(c identity.Conversation) (envelope.EpochID, bool) {
	e, _ := ep.Ring.Newest(ep.SealedAs(c))
	info, _ := ep.Ring.Info(e)
	to, _ := ep.Recipients(c)
	in := map[envelope.Member]bool{}
	for _, m := range info.Members {
		in[m] = true
	}
	return e, len(to)+1 == len(in) && !slices.ContainsFunc(to, func(r envelope.Recipient) bool {
		return !in[envelope.Member{User: r.User, Device: r.Device, Flags: r.Flags}]
	})
}

func (ep *Epochs) bundleOf(w envelope.Wrap) (bundle.Bundle, error) {
	h, err := bundle.ParseHeader(w.Header)
	return bundle.Bundle{Hop: bundle.Hop{Count: ep.hist.FirstHops(h.Tag)}, Header: h, Payload: w.Payload}, err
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
