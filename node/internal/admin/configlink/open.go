package configlink

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/fleet"
	"outrider/node/fleet/note"
	"outrider/node/rules"
	"outrider/offline/deeplink"
	"outrider/offline/roster"
)

// Open verifies a config link or an exported policy, says what it changes, and applies it if asked to.
func (s Service) Open(ctx context.Context, q rules.GivenConfig, apply bool) (out wire.OpenedLink, err error) {
	link, err := s.Fleet.OpenLink(q.Link)
	signer := link.Order.Signer.Key.ID()
	switch {
	case errors.Is(err, deeplink.ErrIsUpdate):
		if frame, _ := deeplink.DecodeLink(q.Link); deeplink.NeedsPassword(frame) && len(q.Password) == 0 {
			return out, errNeedsPassword
		}
		out, signer, err = s.Policies.OpenExported(ctx, q, apply)
	case err == nil:
		out, err = s.open(ctx, link, apply)
	}
	if err != nil {
		return wire.OpenedLink{}, refusal(err)
	}
	out.Network = s.Roster.Root().Name()
	out.Changes = append([]wire.LinkChange{}, out.Changes...)
	out.Signer, out.SignerKey = s.Admin.Describe(signer)
	return out, nil
}

func (s Service) open(ctx context.Context, l fleet.Link, apply bool) (out wire.OpenedLink, err error) {
	signer := l.Order.Signer
	switch {
	case s.Roster.KeyRevoked(signer.Key), s.Roster.Removed(signer):
		return out, errSignerRemoved
	case s.Clock.Now().Unix() >= l.Expires:
		return out, deeplink.ErrExpired
	}
	if err := signer.CheckTime(s.Clock); err != nil {
		return out, err
	}
	out = wire.OpenedLink{Kind: l.Kind(), Name: l.Name, Expires: wire.At(time.Unix(l.Expires, 0))}
	if out.Changes, out.Known, err = s.inspect(l); err != nil || out.Known || !apply {
		return out, err
	}
	return out, s.apply(context.WithoutCancel(ctx), l) // a phone that drops off must not leave half of it
}

// inspect compares a link with this node's state, and refuses one that is superseded.
func (s Service) inspect(l fleet.Link) (changes []wire.LinkChange, known bool, err error) {
	o := l.Order
	if known, err = s.Fleet.Knows(o); err != nil {
		return nil, false, err
	}
	switch n := len(l.Objects); {
	case o.Kind == note.Settings && n == 0:
		return s.settingChanges(o), known, nil
	case o.Kind == note.ConfirmPolicy && n == 1+len(o.Others):
		changes, err = s.policyChanges(l)
	case o.Kind == note.ConfirmRevocation && n > 0 && roster.Kind(l.Objects[n-1].Kind) == roster.KindRevocation:
		changes, err = s.revoked(l.Objects[n-1].Body)
		// A later revocation repeats this one, but not its certificates for those who stay.
		if err == nil && len(changes) == 0 && s.Roster.RevokedBy(o.Signer.Key) > o.Sequence && (known || n == 1) {
			err = fleet.ErrSuperseded
		}
	default:
		err = deeplink.ErrVersion
	}
	return changes, known && s.Fleet.Holds(o), err
}

// policyChanges previews a link's policies. It skips those that are outdated here, and refuses the
// link only if all are. A change that is not the same in every group names its group.
func (s Service) policyChanges(l fleet.Link) ([]wire.LinkChange, error) {
	var all []wire.LinkChange
	var outdated []error
	groupsWith := map[wire.LinkChange]int{}
	for _, object := range l.Objects {
		if roster.Kind(object.Kind) != roster.KindConfig {
			return nil, deeplink.ErrVersion
		}
		signed, err := identity.ParseConfig(object.Body)
		if err != nil {
			return nil, err
		}
		changes, err := s.Policies.Preview(signed, l.Order.Signer)
		if errors.Is(err, rules.ErrConfigOlder) || errors.Is(err, rules.ErrConfigWithdrawn) {
			outdated = append(outdated, err)
		} else if err != nil {
			return nil, err
		}
		for _, c := range changes {
			groupsWith[c]++
			c.Group = signed.Scope
			all = append(all, c)
		}
	}
	if len(outdated) == len(l.Objects) {
		return nil, outdated[0]
	}
	var list []wire.LinkChange
	for _, c := range all {
		common := wire.LinkChange{Field: c.Field, From: c.From, To: c.To}
		if groupsWith[common] == len(l.Objects) {
			c = common
		}
		if !slices.Contains(list, c) {
			list = append(list, c)
		}
	}
	return list, nil
}

func (s Service) settingChanges(o note.Order) (list []wire.LinkChange) {
	add := func(key, value string) {
		c := wire.LinkChange{Field: key, To: plainValue(value)}
		if bytes.Equal(o.Node, s.Self[:]) && key != "core" {
			c.From = plainValue(s.Settings.Value(key))
		}
		list = append(list, c)
	}
	if o.Core != nil {
		add("core.servers", strings.Join(o.Core.Servers, ", "))
	}
	for _, key := range slices.Sorted(maps.Keys(o.Set)) {
		add(key, o.Set[key])
	}
	return list
}

// plainValue removes TOML's quotes, unless nothing would be left.
func plainValue(toml string) string { return cmp.Or(strings.ReplaceAll(toml, `"`, ""), toml) }

// revoked names the members whom a revocation removes here. It repeats its admin's earlier ones.
func (s Service) revoked(body []byte) (list []wire.LinkChange, err error) {
	keys, err := roster.RevokedKeys(body)
	for _, p := range s.Roster.Places() {
		switch {
		case !slices.Contains(keys, p.Cert.Key.ID()):
		case p.Cert.Class == identity.ClassNode:
			list = append(list, wire.LinkChange{Field: "revoked-node", To: cmp.Or(s.Fleet.GivenName(p.Cert.NodeID()), p.Name, p.Cert.NodeID().Short())})
		default:
			list = append(list, wire.LinkChange{Field: "revoked-user", To: p.Name})
		}
	}
	return list, err
}

// apply stores the command last, so that after a power cut the link can be applied again.
func (s Service) apply(ctx context.Context, l fleet.Link) error {
	var objects []roster.Object
	if chain, _ := s.Roster.AdminChain(l.Order.Signer.Key.ID()); chain.Leaf().NotAfter.Before(l.Order.Signer.NotAfter) {
		objects = append(objects, roster.Certificate(identity.Chain{l.Order.Signer}))
	}
	for _, packed := range l.Objects {
		o := roster.Object{Kind: roster.Kind(packed.Kind), Body: packed.Body}
		for _, raw := range packed.Chain {
			c, err := identity.ParseCertificate(raw)
			if err != nil {
				return err
			}
			o.Chain = append(o.Chain, c)
		}
		objects = append(objects, o)
	}
	if err := s.Control.Import(ctx, objects); err != nil {
		return err
	}
	s.Policies.Rules.Refresh()
	if l.Order.Confirms() && !s.Fleet.Holds(l.Order) {
		return fleet.ErrSuperseded // the roster has refused it
	}
	return s.Fleet.Import(ctx, l.Order)
}
