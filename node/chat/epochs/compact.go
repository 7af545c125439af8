package epochs

import (
	"context"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// The form of a bundle and the lifetime of a key outlast the path that is known when they are
// chosen. A packet radio may come to be on it if this node has one, or a reader's: each device says
// so in the list that it publishes with its prekeys.

// FollowRadio tells the network when this node gets or loses its packet radios.
func (ep *Epochs) FollowRadio(ctx context.Context) {
	if ep.Ring.SetKinds(Kinds(ep.Cfg)) {
		ep.PublishPrekeys(ctx)
	}
}

// Kinds is the list that the devices of a node publish.
func Kinds(cfg *chat.Config) identity.Kinds {
	if cfg.HasPacketRadio() {
		return content.Understood.With(uint64(content.KindPacketRadio))
	}
	return content.Understood
}

// ByRadio tells whether messages among some devices may cross a packet radio. It does not use the keyring.
func (ep *Epochs) ByRadio(members []envelope.Member) bool {
	return ep.Cfg.HasPacketRadio() || slices.ContainsFunc(members, func(m envelope.Member) bool { return ep.behindRadio(m.User, m.Device) })
}

// EpochByRadio is ByRadio for the members of an epoch.
func (ep *Epochs) EpochByRadio(e envelope.EpochID) bool {
	info, _ := ep.Ring.Info(e)
	return ep.ByRadio(info.Members)
}

func (ep *Epochs) behindRadio(u identity.UserID, id identity.DeviceID) bool {
	d, _ := ep.Cfg.Roster.Device(id)
	return d.PacketRadio || ep.Cfg.Policies.Policy(u).Compact
}

// compactTypes leaves out keys, room changes and recalls. They are sent once, and a reader who
// has just gone back to an earlier release would lose them.
var compactTypes = []envelope.Type{
	content.TypeText, content.TypeLocation, content.TypeShortFix, content.TypeItem, content.TypeEdit, content.TypeReaction, content.TypeAck,
	content.TypeReceipt, content.TypeRead, content.TypeComplete, content.TypeTally,
}

// Form returns the smallest form that a message may have.
func (ep *Epochs) Form(e envelope.EpochID, kind envelope.Type, p bundle.Precedence) envelope.Form {
	info, _ := ep.Ring.Info(e)
	if !slices.Contains(compactTypes, kind) || !ep.ByRadio(info.Members) {
		return envelope.FormStandard
	}
	ordered, devices := false, map[identity.UserID]int{}
	for _, m := range info.Members {
		policy := ep.Cfg.Policies.Policy(m.User)
		if policy.NoCompact || m.Device != ep.Device && !ep.Cfg.Roster.Understands(m.User, uint64(content.KindCompact)) {
			return envelope.FormStandard
		}
		ordered = ordered || policy.Compact
		devices[m.User]++
	}
	if ep.Cfg.Unmarked && !ordered { // such a network hides lengths unless its admin says otherwise
		return envelope.FormStandard
	}
	leftOut := func(m envelope.Member) bool { return len(ep.Cfg.Roster.Devices(m.User)) != devices[m.User] }
	if p >= bundle.Flash || len(info.Members) != 2 || slices.ContainsFunc(info.Members, leftOut) {
		return envelope.FormCompact
	}
	return envelope.FormUnsigned
}
