package epochs

import (
	"context"
	"fmt"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// PartnerIn returns the federated network that a conversation is shared with, or nil.
func (pp *People) PartnerIn(c identity.Conversation) *chat.Partner {
	if c.Kind == identity.Direct {
		return pp.Cfg.Partners.Of(c.ID)
	}
	return pp.partner(func(p *chat.Partner) bool { return c.Kind == chat.KindRoom && p.Room == c.ID })
}

func (pp *People) partner(match func(*chat.Partner) bool) *chat.Partner {
	all := pp.Cfg.Partners.All()
	if i := slices.IndexFunc(all, match); i >= 0 {
		return all[i]
	}
	return nil
}

// borderOf returns the ID of the federation that a conversation crosses, or zero for a
// conversation within this network.
func (pp *People) borderOf(c identity.Conversation) (border identity.NetworkID) {
	if p := pp.PartnerIn(c); p != nil {
		border = p.Border
	}
	return border
}

// Apart reports whether other belongs to another network and no federation agreement lets this
// user write to them.
func (pp *People) Apart(other identity.UserID) bool {
	p := pp.Cfg.Partners.Of(other)
	return p != nil && !(p.Lets(pp.User) && p.Writes(other))
}

// Directory lists the users that user can write to: all of this network, and those that
// federation agreements name.
func Directory(cfg *chat.Config, user identity.UserID) []chat.User {
	users := cfg.Roster.Users()
	for _, p := range cfg.Partners.All() {
		for _, id := range p.Theirs {
			if u, ok := cfg.Roster.User(id); ok && p.Lets(user) {
				users = append(users, u)
			}
		}
	}
	return users
}

// JudgeBorder is the keyring's callback that checks the members of an epoch (the period of one
// conversation key) against the federation agreements. The first argument identifies the pair
// of federated networks that the epoch was started for; it is zero for an epoch within this
// network. A refused epoch is retried, because the agreement or an update to it may still
// arrive.
func (pp *People) JudgeBorder(border identity.NetworkID, group identity.Conversation, members []envelope.Member) error {
	want := pp.PartnerIn(group)
	for _, m := range members {
		p := pp.Cfg.Partners.Of(m.User)
		if p != nil && p.Border != border {
			return chat.ErrAbroad
		}
		if p != nil && group.IsZero() && m.Flags&envelope.MemberCompliance == 0 {
			want = p
		}
	}
	if want == nil && !border.IsZero() || want != nil && (want.Border != border || !want.Lets(pp.User)) {
		return chat.ErrAbroad
	}
	return nil
}

// Recipient returns device d as the recipient of an epoch. It returns false if the device has
// no usable prekey (a published key to encrypt to).
func (ep *Epochs) Recipient(d chat.Device, flags envelope.MemberFlags) (r envelope.Recipient, ok bool) {
	r = envelope.Recipient{User: d.User, Device: d.ID, DeviceKey: d.Key, Prekey: ep.PrekeyOf(d), Flags: flags}
	if p := ep.Cfg.Partners.Of(d.User); p != nil {
		r.Abroad = p.Abroad
	}
	return r, r.Prekey != nil
}

// addFederatedArchive adds the archive users of the recipients' federated network. It returns
// false if one of them has no usable prekey, because that network would then refuse the epoch.
func (ep *Epochs) addFederatedArchive(to []envelope.Recipient) (_ []envelope.Recipient, ok bool) {
	i := slices.IndexFunc(to, func(r envelope.Recipient) bool { return !r.Abroad.Network.IsZero() })
	if i < 0 {
		return to, true
	}
	p := ep.Cfg.Partners.Of(to[i].User)
	if p == nil {
		return to, false
	}
	for _, reader := range p.Readers {
		before := len(to)
		for _, d := range ep.Cfg.Roster.Devices(reader) {
			if r, ok := ep.Recipient(d, envelope.MemberCompliance); ok {
				to = append(to, r)
			}
		}
		if len(to) == before {
			return to, false
		}
	}
	return to, true
}

// isFederatedArchive reports whether an agreement names u as an archive user of the other network.
func (ar *Archive) isFederatedArchive(u identity.UserID) bool {
	p := ar.Cfg.Partners.Of(u)
	return p != nil && slices.Contains(p.Readers, u)
}

// Crosses reports whether an epoch includes a federated network. The federation gateway then
// subscribes to the epoch's tags (its bundles' addresses), although none of the epoch's members
// need be on the gateway's node.
func (ep *Epochs) Crosses(e envelope.EpochID) bool {
	if len(ep.Cfg.Partners.All()) == 0 {
		return false
	}
	info, _ := ep.Ring.Info(e)
	return !info.Border.IsZero()
}

// Hand submits a bundle of an epoch to the mesh agent, like Agent.Submit. Where needed, it
// first keeps a copy for the archive and notifies the federation gateway.
func (ep *Epochs) Hand(ctx context.Context, e envelope.EpochID, b bundle.Bundle, readers []identity.NodeID) error {
	return ep.HandWithFile(ctx, e, b, readers, nil)
}

// HandWithFile is Hand for a message that may have a file.
func (ep *Epochs) HandWithFile(ctx context.Context, e envelope.EpochID, b bundle.Bundle, readers []identity.NodeID, file *chat.KeptFile) error {
	if err := ep.KeepForArchive(ctx, e, b, file); err != nil {
		return err
	}
	if ep.Crosses(e) {
		info, _ := ep.Ring.Info(e)
		if p := ep.people.partner(func(p *chat.Partner) bool { return p.Border == info.Border }); p != nil {
			if err := ep.Cfg.Partners.Cross(ctx, p, b.Header.Tag); err != nil {
				return fmt.Errorf("notify the federation gateway: %w", err)
			}
		}
	}
	return ep.hist.Writer.Submit(ctx, b, readers)
}
