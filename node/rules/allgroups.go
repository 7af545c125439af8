package rules

import (
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/policy"
)

// allGroupsIssuer is an optional interface of Configs, for wire.NewConfig.AllGroups.
type allGroupsIssuer interface {
	issueForAll(context.Context, wire.NewConfig) (IssuedConfig, error)
}

var (
	// oneGroupOptions describe particular people or rooms, and are never set for all groups.
	oneGroupOptions = []string{"bots", "may-erase", "may-operate", "meshtastic-bridge"}
	// inheritedOptions of the group "default" also apply to each group that leaves them unset.
	inheritedOptions = []string{"tag", "require-lock", "core-via", "core-pins"}

	errAllGroups = httpd.BadRequest("a change of all groups sets one or more options, and is sent over the mesh; change members, rooms and the archive user for one group")
)

// A draft is an unsigned version, with the request and the versions that it was derived from.
type draft struct {
	config  policy.Config
	request NewConfig
	from    []policy.Version
}

// issueForAll sets options in every group, and returns the version of "default". It signs all
// versions before it sends any, so a refusal changes nothing.
func (d Service) issueForAll(ctx context.Context, in wire.NewConfig) (out IssuedConfig, err error) {
	if err := checkForAll(in); err != nil {
		return out, err
	}
	if err := d.checkCanIssue(); err != nil {
		return out, err
	}
	drafts, err := d.draftForAll(in.Settings)
	if err != nil {
		return out, err
	}
	drafts = slices.DeleteFunc(drafts, func(next draft) bool { return next.config.Group != policy.Default && d.isSent(next) })
	var configs []policy.Config
	var groups []string
	for _, next := range drafts {
		if err := d.checkToken(ctx, next.from, next.config); err != nil {
			return out, err
		}
		configs = append(configs, next.config)
		groups = append(groups, next.config.Group)
	}
	out = d.unsignedView(configs[0])
	out.Foreseen, err = d.previewChanges(configs...)
	out.Groups = groups
	if err != nil || in.DryRun {
		return out, err
	}
	admin, err := d.Admin(ctx, []byte(in.AdminPassword)) // once, because a code of the second factor is valid only once
	if err != nil {
		return out, err
	}
	out.Seen, out.Live = out.Sequence, true
	return out, d.pushAll(drafts, admin)
}

// checkForAll refuses a request with any field or option that is meant for one group.
func checkForAll(in wire.NewConfig) error {
	allowed := wire.NewConfig{AllGroups: true, Push: true, Settings: in.Settings, DryRun: in.DryRun, AdminPassword: in.AdminPassword}
	if len(in.Settings) == 0 || !reflect.DeepEqual(in, allowed) {
		return errAllGroups
	}
	if len(in.AdminPassword) > httpd.MaxPassword {
		return httpd.BadRequest("a password has at most %d bytes", httpd.MaxPassword)
	}
	for _, name := range oneGroupOptions {
		if _, given := in.Settings[name]; given {
			return httpd.BadRequest("%s is set for one group at a time", name)
		}
	}
	return nil
}

// draftForAll returns the next version of "default", and then of each group that can have one of the options.
func (d Service) draftForAll(settings map[string]string) (drafts []draft, err error) {
	issued, err := d.loadIssued()
	if err != nil {
		return nil, err
	}
	for _, group := range d.allGroups(issued) {
		next := draft{request: NewConfig{Group: group, Push: true, Settings: maps.Clone(settings)}}
		maps.DeleteFunc(next.request.Settings, func(name, _ string) bool {
			option, _ := policy.Find(name)
			return option.NetworkWide && group != policy.Default
		})
		next.config, next.from, err = d.nextConfig(next.request)
		if err != nil {
			return nil, err
		}
		if group == policy.Default || len(next.request.Settings) > 0 {
			drafts = append(drafts, next)
		}
	}
	return drafts, nil
}

// isSent reports whether a draft's options are in force here already, by a version that is
// passed on over the mesh. A version that was only exported may not have reached any node.
func (d Service) isSent(next draft) bool {
	base := policy.Base(next.from)
	inForce := slices.ContainsFunc(d.Rules.State().Groups, func(g policy.Group) bool { return g.Group == base.Group && g.Sequence == base.Sequence })
	return inForce && base.Pushed && maps.Equal(base.Values(), next.config.Values())
}

func (d Service) signAll(drafts []draft, admin home.Signer) (signed []identity.SignedConfig, err error) {
	signed = make([]identity.SignedConfig, len(drafts))
	for i, next := range drafts {
		signed[i], err = d.sign(next.config, next.from, next.request, admin)
		if err != nil {
			return nil, err
		}
	}
	return signed, nil
}

// pushAll signs all drafts, and then sends them in their order.
func (d Service) pushAll(drafts []draft, admin home.Signer) error {
	signed, err := d.signAll(drafts, admin)
	if err != nil {
		return err
	}
	for i, version := range signed {
		if err := d.push(version); err != nil {
			return fmt.Errorf("rules: only %d of %d policies were sent; repeat the change: %w", i, len(signed), err)
		}
	}
	return nil
}

// allGroups returns "default", whether or not it has a policy, and then the other groups.
func (d Service) allGroups(issued issuedFile) []string {
	first := []string{policy.Default}
	return append(first, except(d.groups(issued), first)...)
}

// notReached returns the other groups in which an option that q sets keeps another value than in c.
func (d Service) notReached(c policy.Config, q NewConfig) (groups []string, err error) {
	issued, err := d.loadIssued()
	if err != nil || c.Withdrawn {
		return nil, err
	}
	requested := ownFields(q)
	maps.Copy(requested, q.Settings)
	options := slices.DeleteFunc(slices.Clone(policy.Table), func(option policy.Switch) bool {
		_, given := requested[option.Name]
		return !given || option.NetworkWide || slices.Contains(oneGroupOptions, option.Name)
	})
	if len(options) == 0 {
		return nil, nil
	}
	for _, group := range except(d.allGroups(issued), []string{c.Group}) {
		other := policy.Base(d.versions(issued, group)).Config
		if other.Sequence == 0 || other.Withdrawn {
			other = policy.Config{Switches: policy.Allowed}
		}
		differs := func(option policy.Switch) bool {
			inherits := c.Group == policy.Default && slices.Contains(inheritedOptions, option.Name) && option.Value(other) == option.Default()
			return !inherits && option.Value(other) != option.Value(c)
		}
		if slices.ContainsFunc(options, differs) {
			groups = append(groups, group)
		}
	}
	return groups, nil
}
