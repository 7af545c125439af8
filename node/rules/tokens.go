package rules

import (
	"context"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/internal/identity/credentials"
	"outrider/node/warden"
	"outrider/offline/policy"
)

// tokenOptions are the options that an admin token may change in a hardened network. None of
// them decides who reads a message, who logs in, or when anything is erased. A new option is
// closed to tokens until it is added here.
var tokenOptions = []string{
	"files", "max-file", "preview-types", "tak-team", "tak-role", "tak-maps", "read-receipts", "confirm-within", "typing",
	"last-seen", "links", "audio", "video", "tcp-only", "tag", "quick-answer", "form", "must-act",
}

// checkToken refuses a version c that the request's admin token, if it has one, may not sign.
// from holds the versions that c was derived from. A signature approves all of c's members,
// also those whom a limited admin has added, so each member counts and not only the new ones.
func (d Service) checkToken(ctx context.Context, from []policy.Version, c policy.Config) error {
	state, base := d.Rules.State(), policy.Base(from)
	newOperator := func(user identity.UserID) bool {
		return !slices.Contains(base.Members, user) || len(operatingGroups(state, user)) == 0
	}
	switch {
	case warden.ByToken(ctx) && c.Switches.MayOperate && (!base.Switches.MayOperate || slices.ContainsFunc(c.Members, newOperator)):
		return errOperatorToken
	case !credentials.LimitedToken(ctx):
		return nil
	}
	return checkTokenChange(state, base, c)
}

// checkTokenChange refuses a version c that an admin token may not sign in a hardened network.
// base is the version that c replaces. Other nodes see only the admin's signature, so this is the
// one check.
func checkTokenChange(state policy.State, base policy.Group, c policy.Config) error {
	var defaults policy.Config
	if i := slices.IndexFunc(state.Groups, func(g policy.Group) bool { return g.Group == policy.Default }); i >= 0 {
		defaults = state.Groups[i].Config
	}
	old := base.Config
	if old.Sequence == 0 || old.Withdrawn {
		old = policy.Config{Switches: defaults.Switches, KeepTracks: defaults.KeepTracks}
		old.Switches.Hardened, old.Switches.MeshtasticBridges = false, "" // as nextConfig begins a group
		old.Switches.ReleaseKey = ""
	}
	added, removed := except(c.Members, old.Members), except(old.Members, c.Members)
	switch {
	case state.Lost:
		return credentials.NotByToken("sign a policy while this node's policies are damaged")
	case !c.Pushed || c.Withdrawn || !c.Expires.IsZero() || c.MaxAge != 0:
		return credentials.NotByToken("export or withdraw a policy, or limit its validity")
	case len(state.Released) > 0:
		return credentials.NotByToken("sign while a removal from a group awaits an admin with all roles")
	case c.Switches.MayErase && slices.ContainsFunc(c.Members, func(user identity.UserID) bool { return !state.MayErase(user) }):
		return credentials.NotByToken("let users erase their node") // the signature approves all members, not only new ones
	case c.Compliance != old.Compliance || c.ReaderKey != old.ReaderKey:
		return credentials.NotByToken("name, change or remove the archive user")
	case !sameTitles(c.Rooms, old.Rooms) || !sameTitles(c.NetworkRooms, old.NetworkRooms) || !sameTitles(c.Clear, old.Clear):
		return credentials.NotByToken("change default rooms")
	case len(added) > 0 && len(c.Rooms) > 0, len(removed) > 0 && len(defaults.Rooms) > 0:
		return credentials.NotByToken("move users into a group that has default rooms")
	}
	if name := closedChange(old, c, true); name != "" {
		return credentials.NotByToken("change " + name)
	}
	after := stateWith(state, c)
	for _, user := range slices.Concat(added, removed) {
		if name := closedChange(optionsOf(state, user), optionsOf(after, user), false); name != "" {
			return credentials.NotByToken("move a user between groups that differ in " + name)
		}
	}
	return nil
}

// closedChange returns an option that differs between a and b and is closed to tokens, or "".
func closedChange(a, b policy.Config, networkWide bool) string {
	for _, option := range policy.Table {
		if option.Value(a) != option.Value(b) && !slices.Contains(tokenOptions, option.Name) && (networkWide || !option.NetworkWide) {
			return option.Name
		}
	}
	return ""
}

func optionsOf(state policy.State, user identity.UserID) policy.Config {
	r := state.Policy(user)
	return policy.Config{Switches: r.Switches, KeepTracks: r.KeepTracks}
}

func except[T comparable](list, without []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(v T) bool { return slices.Contains(without, v) })
}

func sameTitles(a, b []string) bool { return len(except(a, b))+len(except(b, a)) == 0 }
