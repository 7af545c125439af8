package rules

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/offline/deeplink"
	"outrider/offline/policy"
)

// SignForLink signs the next version of a policy as a pushed one, for a config link. It does
// not publish it.
func (d Service) SignForLink(q NewConfig, a home.Signer) (s identity.SignedConfig, err error) {
	defer func() { err = configError(err) }()
	q.Group = groupName(q.Group)
	if err := policy.CheckName(q.Group); err != nil {
		return s, err
	}
	q.Push = true
	c, from, err := d.nextConfig(q)
	if err == nil {
		s, err = d.sign(c, from, q, a)
	}
	if err != nil {
		return s, err
	}
	return s, d.addIssued(issuedConfig{Raw: s.Raw()})
}

// SignAllForLink is SignForLink for options that are set in every group. It also signs a version
// for a group that has those values here, because the link is for nodes that may lack them.
func (d Service) SignAllForLink(in wire.NewConfig, a home.Signer) (signed []identity.SignedConfig, err error) {
	defer func() { err = configError(err) }()
	in.Push = true
	if err := checkForAll(in); err != nil {
		return nil, err
	}
	drafts, err := d.draftForAll(in.Settings)
	if err != nil {
		return nil, err
	}
	signed, err = d.signAll(drafts, a)
	if err != nil {
		return nil, err
	}
	for _, s := range signed {
		if err := d.addIssued(issuedConfig{Raw: s.Raw()}); err != nil {
			return nil, err
		}
	}
	return signed, nil
}

// Preview verifies the policy of a config link, and compares it with the one in force.
func (d Service) Preview(s identity.SignedConfig, admin identity.Certificate) ([]wire.LinkChange, error) {
	if err := d.authorise(deeplink.Update{Config: s, Admin: admin}); err != nil {
		return nil, err
	}
	return d.preview(storedVersion{Raw: s.Raw(), Admin: admin.Raw(), Source: policy.FromMesh})
}

// OpenExported previews an exported policy, and applies it if apply is true. It refuses a
// policy that would not come into force.
func (d Service) OpenExported(ctx context.Context, q GivenConfig, apply bool) (out wire.OpenedLink, signer identity.KeyID, err error) {
	v, k, err := d.open(ctx, q)
	if err != nil {
		return out, signer, err
	}
	result, err := d.outcome(v, k)
	if err == nil && !result.InForce {
		err = ErrConfigOlder
	}
	if err != nil {
		return out, signer, err
	}
	out = wire.OpenedLink{Kind: wire.LinkPolicy, Name: v.Group, Expires: wire.At(v.Expires), Known: !result.Changed, Local: true}
	if out.Changes, err = d.preview(k); err == nil && apply {
		err = d.Rules.addDurably(k)
	}
	return out, v.Signed.Issuer, err
}

func (d Service) preview(k storedVersion) ([]wire.LinkChange, error) {
	v, err := k.version()
	if err == nil {
		err = d.Rules.checkNotOutdated(v)
	}
	if err != nil {
		return nil, err
	}
	before, after := d.Rules.statesWith(k)
	current, next := inForce(before, v.Group), inForce(after, v.Group)
	next.Withdrawn = v.Withdrawn
	current.Operators, next.Operators = before.Operators, after.Operators
	return differences(current, next, d.nameOf), nil
}

// inForce returns a group's policy. Without one, its members have the options of the default group.
func inForce(s policy.State, group string) policy.Config {
	c := policy.Config{Switches: policy.Allowed}
	for _, g := range s.Groups {
		switch g.Group {
		case group:
			return g.Config
		case policy.Default:
			c.Switches, c.KeepTracks = g.Switches, g.KeepTracks
		}
	}
	return c
}

// differences lists every field that differs between two versions.
func differences(a, b policy.Config, name func(identity.UserID) string) (list []wire.LinkChange) {
	add := func(field, from, to string) {
		if from != to {
			list = append(list, wire.LinkChange{Field: field, From: from, To: to})
		}
	}
	only := func(these, others []identity.UserID) string {
		var names []string
		for _, id := range these {
			if !id.IsZero() && !slices.Contains(others, id) {
				names = append(names, name(id))
			}
		}
		return strings.Join(names, ", ")
	}
	reader := func(c policy.Config) string {
		who := only([]identity.UserID{c.Compliance}, nil)
		if key := c.ReaderKey.ID(); c.ReaderKey != (identity.PublicKey{}) {
			who += " (" + hex.EncodeToString(key[:]) + ")"
		}
		return who
	}
	if b.Withdrawn {
		list = append(list, wire.LinkChange{Field: "withdrawn"})
	}
	add("archive", reader(a), reader(b))
	add("added", "", only(b.Members, a.Members))
	add("removed", "", only(a.Members, b.Members))
	for _, s := range policy.Table {
		add(s.Name, s.Value(a), s.Value(b))
	}
	add("group-rooms", strings.Join(a.Rooms, ", "), strings.Join(b.Rooms, ", "))
	add("network-rooms", strings.Join(a.NetworkRooms, ", "), strings.Join(b.NetworkRooms, ", "))
	add("clear-rooms", strings.Join(a.Clear, ", "), strings.Join(b.Clear, ", "))
	for _, o := range except(b.Operators, a.Operators) {
		add("operators", "", name(o.User)+" "+cmp.Or(reachPhrases[o.Reach], reachPhrases[policy.NoNode]))
	}
	if b.Later {
		list = append(list, wire.LinkChange{Field: "unknown"})
	}
	return list
}
