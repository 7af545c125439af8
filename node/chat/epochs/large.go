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
	// smallRoom is the most devices for which a room's epochs (the periods of one key) work as
	// in a direct chat. Each device then gets the key in its own bundle, called a wrap, and
	// sends receipts at once. Larger rooms use large-group epochs, which distribute the key in
	// fewer bytes.
	smallRoom = 8
	// thinRoom replaces smallRoom on a slow channel, where each wrap can take seconds.
	thinRoom = 3
	// plainRoom replaces smallRoom while a member's release does not support large-group epochs.
	plainRoom = 64
	// warmBytes is the approximate size of an epoch's secret when it is sent as a message in an
	// existing direct chat instead of in a wrap. Devices that get the secret that way are
	// called warm.
	warmBytes = 230
)

// needsLargeEpoch reports whether a new epoch for these recipients is to be a large-group epoch.
func (ep *Epochs) needsLargeEpoch(c identity.Conversation, to []envelope.Recipient) bool {
	if c.Kind != chat.KindRoom || len(to) < thinRoom {
		return false
	}
	// An epoch outlasts the path, so it suits a packet radio that its members may need later.
	members := ep.membersOf(to)
	if len(to) < smallRoom && !ep.ByRadio(members) && !ep.Cfg.PathTo(ep.destinationsAmong(members)...).Scarce() {
		return false
	}
	return len(to) >= plainRoom || !slices.ContainsFunc(to, func(r envelope.Recipient) bool { return !ep.supportsLargeEpochs(r.User) })
}

// Few reports whether a room with that many devices counts as small.
func Few(devices int) bool { return devices <= smallRoom }

func (ep *Epochs) supportsLargeEpochs(u identity.UserID) bool {
	return ep.Cfg.Roster.Understands(u, uint64(envelope.TypeStart))
}

// directEpochs maps recipient devices to the existing direct-chat epochs in which a large
// epoch's secret can be sent, which is cheaper than a wrap. It uses only epochs whose members
// are all recipients.
func (ep *Epochs) directEpochs(to []envelope.Recipient) map[identity.DeviceID]envelope.EpochID {
	// This device, the user's other devices and the archive's devices are members of every such
	// epoch.
	all := []envelope.Member{{User: ep.User, Device: ep.Device}}
	devicesOf := map[identity.UserID][]envelope.Member{}
	for _, r := range to {
		if m := (envelope.Member{User: r.User, Device: r.Device, Flags: r.Flags}); r.User == ep.User || r.Flags != 0 {
			all = append(all, m)
		} else {
			devicesOf[r.User] = append(devicesOf[r.User], m)
		}
	}
	out := map[identity.DeviceID]envelope.EpochID{}
	for u, devices := range devicesOf {
		if e, ok := ep.Ring.EpochFor(ep.SealedAs(identity.With(u)), slices.Concat(all, devices)); ok && ep.supportsLargeEpochs(u) && !ep.unconfirmed(e) {
			for _, m := range devices {
				out[m.Device] = e
			}
		}
	}
	return out
}

// startLarge is startEpoch for a large room.
func (ep *Epochs) startLarge(ctx context.Context, to []envelope.Recipient, opts envelope.EpochOptions, how start) (envelope.EpochID, error) {
	// The store has room for the bundles of only one epoch start at a time, so those of an
	// earlier start are submitted first.
	if err := ep.HandOver(ctx); err != nil {
		return envelope.EpochID{}, err
	}
	direct := ep.directEpochs(to)
	holders := ep.holders(opts.Group, ep.membersOf(to), how.otherKeepers)
	s, err := ep.Ring.StartLarge(to, envelope.LargeOptions{EpochOptions: opts, Holders: holders, Warm: direct, Deal: how.deal})
	if err != nil {
		return s.ID, fmt.Errorf("chat: start epoch: %w", err)
	}
	defer clear(s.Step)
	defer clear(s.Secret)
	ep.Cfg.Log.Info("chat: started a large room's key", "devices", len(to)+1, "transport", s.Transport, "wraps", len(s.Wraps), "standby", how.standby)
	t := ep.hist.Begin()
	ep.NoteTags(t, s.ID)
	ep.noteWeak(t, s, direct)
	if err := ep.hist.Commit(ctx, t); err != nil {
		return s.ID, err
	}
	if err := ep.Watch(ctx); err != nil {
		return s.ID, err
	}
	parcels, err := ep.sealStart(ctx, s, direct, how.precedence)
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

// sealStart builds the bundles that start a large epoch by carrying its secret. Their delivery
// is not tracked, because in a large room some member is always away. The repair rule of
// package delivery finds the devices that miss these bundles.
func (ep *Epochs) sealStart(ctx context.Context, s envelope.Start, direct map[identity.DeviceID]envelope.EpochID, p bundle.Precedence) (out []parcel, err error) {
	message := func(e envelope.EpochID, body []byte, p bundle.Precedence) {
		b, failed := ep.sealControl(e, envelope.TypeStart, body, p, ep.Cfg.MaxTTL)
		if failed == nil {
			failed = ep.KeepForArchive(ctx, e, b.Bundle, nil)
		}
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

// Renew makes a conversation's next message start a new epoch, at a device's request. It does
// nothing in a large room. There the requester has already started a new epoch, and every
// member would otherwise start another.
func (ep *Epochs) Renew(c identity.Conversation) error {
	if ep.InLarge(c) {
		return nil
	}
	return ep.Ring.Refresh(ep.SealedAs(c))
}

// InLarge reports whether a conversation's newest epoch is a large-group epoch.
func (ep *Epochs) InLarge(c identity.Conversation) bool {
	e, _ := ep.Ring.Newest(ep.SealedAs(c))
	info, _ := ep.Ring.Info(e)
	return info.Large
}

// Started reports whether this device holds an epoch of a conversation.
func (ep *Epochs) Started(c identity.Conversation) bool {
	_, held := ep.Ring.Newest(ep.SealedAs(c))
	return held
}

// Current returns a conversation's newest epoch, and whether it has exactly the current devices.
func (ep *Epochs) Current(c identity.Conversation) (envelope.EpochID, bool) {
	e, _ := ep.Ring.Newest(ep.SealedAs(c))
	info, _ := ep.Ring.Info(e)
	to, _ := ep.Recipients(c)
	to = ep.followAbsent(c, to)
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
