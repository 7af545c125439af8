// Package configlink makes and applies config links, which carry a policy, node settings, core
// access or a revocation to any node of a network. Start with [Service] and [Routes].
//
// A link holds the same signed objects that the admin's node would send. The node that
// applies it only puts them into the mesh, and every other node verifies them as usual.
// So the person who brings the link needs no rights. offline/deeplink/DEEPLINK.md has the format.
package configlink

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/control"
	"outrider/node/fleet"
	"outrider/node/fleet/note"
	"outrider/node/home"
	"outrider/node/rules"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
)

const defaultTTL = 7 * 24 * time.Hour

// A Service has no state of its own.
type Service struct {
	Self     identity.NodeID
	Settings config.Config
	Clock    admin.Clock
	Roster   *roster.Roster
	Admin    *admin.Office
	Policies rules.Service
	Fleet    *fleet.Manager
	Control  *control.Replicator
}

var roleFor = map[string]identity.Role{
	wire.LinkPolicy: identity.RoleConfig, wire.LinkSettings: identity.RoleConfig, wire.LinkCore: identity.RoleConfig, wire.LinkRevocation: identity.RoleRevoke,
}

func invalid(format string, args ...any) error {
	return &chat.Plain{Text: fmt.Sprintf(format, args...), Is: chat.ErrInvalid}
}

// Make signs a link. Nothing changes until it is applied, except that a revocation takes
// effect here at once: only an admin's node can replace the network secret.
func (s Service) Make(ctx context.Context, q wire.NewConfigLink, policy rules.NewConfig) (out wire.ConfigLink, err error) {
	longest := s.Roster.Root().Preset().MaxDelay() // nodes ignore older commands
	ttl := cmp.Or(time.Duration(q.TTLS)*time.Second, min(defaultTTL, longest))
	role, known := roleFor[q.Kind]
	switch {
	case !known:
		return out, invalid("kind must be policy, settings, core or revocation")
	case q.Kind == wire.LinkRevocation && (q.Node == "") == (q.User == ""):
		return out, invalid("a revocation needs either node or user")
	case ttl > longest:
		return out, invalid("in this network a link lasts %d days at most", longest/(24*time.Hour))
	case s.Clock.Suspect():
		return out, admin.Sorted(admin.ErrClockWrong)
	}
	signer, err := s.Admin.KeyFor(ctx, []byte(q.AdminPassword), role)
	if err != nil {
		return out, admin.Sorted(err)
	}
	order, change, err := s.draft(ctx, q, policy, signer)
	if err != nil {
		return out, err
	}
	change.Expires = s.Clock.Now().Add(ttl).Unix()
	link, err := s.Fleet.MakeLink(order, change, signer)
	if err == nil && q.Kind == wire.LinkRevocation {
		err = s.Fleet.Import(ctx, link.Order)
	}
	if err != nil {
		return out, err
	}
	out = s.Fleet.Track(link)
	out.Changes = []string{out.Kind} // for the audit log
	changes, _, err := s.inspect(link)
	for _, c := range changes {
		out.Changes = append(out.Changes, c.Field+": "+c.To)
	}
	return out, err
}

func (s Service) draft(ctx context.Context, q wire.NewConfigLink, policy rules.NewConfig, signer home.Signer) (o note.Order, c deeplink.Change, err error) {
	switch q.Kind {
	case wire.LinkPolicy:
		if q.Policy != nil && q.Policy.AllGroups {
			return s.draftForAllGroups(*q.Policy, signer)
		}
		signed, err := s.Policies.SignForLink(policy, signer)
		if err != nil {
			return o, c, err
		}
		o = note.Order{Kind: note.ConfirmPolicy, Name: signed.Scope, Sequence: signed.Sequence}
		return o, deeplink.Change{Name: signed.Scope, Objects: pack(roster.Config(signed))}, nil
	case wire.LinkRevocation:
		who := admin.NewRevocation{Kind: admin.RevokeUser, Who: q.User}
		if q.Node != "" {
			who = admin.NewRevocation{Kind: admin.RevokeNode, Who: q.Node}
		}
		revoked, objects, err := s.Admin.RevokeForLink(ctx, who, signer)
		if err != nil {
			return o, c, err
		}
		o = note.Order{Kind: note.ConfirmRevocation, Sequence: objects[len(objects)-1].Number}
		return o, deeplink.Change{Name: cmp.Or(revoked.Name, revoked.ID), Objects: pack(objects...)}, nil
	}
	o, c.Name, err = s.Fleet.DraftSettings(q, signer.Cert)
	return o, c, err
}

// draftForAllGroups returns a link's content with a version of every security group.
func (s Service) draftForAllGroups(in wire.NewConfig, signer home.Signer) (o note.Order, c deeplink.Change, err error) {
	versions, err := s.Policies.SignAllForLink(in, signer)
	if err != nil {
		return o, c, err
	}
	o = note.Order{Kind: note.ConfirmPolicy, Name: versions[0].Scope, Sequence: versions[0].Sequence, Others: map[string]uint64{}}
	for _, v := range versions[1:] {
		o.Others[v.Scope] = v.Sequence
	}
	c.Name = wire.LinkAllGroups
	for _, v := range versions {
		c.Objects = append(c.Objects, pack(roster.Config(v))...)
	}
	return o, c, nil
}

func pack(objects ...roster.Object) (out []deeplink.Object) {
	for _, o := range objects {
		packed := deeplink.Object{Kind: uint8(o.Kind), Body: o.Body}
		for _, c := range o.Chain {
			packed.Chain = append(packed.Chain, c.Raw())
		}
		out = append(out, packed)
	}
	return out
}

// List tells which nodes have the links that were made here.
func (s Service) List() (out []wire.ConfigLink) {
	for _, l := range s.Fleet.Links() {
		out = append(out, s.Fleet.Track(l))
	}
	return out
}
