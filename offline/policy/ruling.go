package policy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A Ruling holds the policy options in force for one user, with the security groups that they
// come from.
type Ruling struct {
	Switches
	Groups []string // the user's groups, or "default"; empty if no policy is known
	// Each of these names the group that forbids the feature, or is empty if it is allowed.
	// State.By gives the same for any option.
	NoFiles, NoLocation, NoReceipts, NoTAK, NoPreview string
	// KeepTracks is the shortest of the groups' values.
	KeepTracks time.Duration
}

// Policy returns the options in force for a user: the strictest value of each among the groups
// that list the user, or else the values of the group "default". The option Tag (a label such
// as red:SECRET) of "default" is the whole network's, and applies to every user whose groups
// set none.
func (s State) Policy(user identity.UserID) Ruling {
	r := Ruling{Switches: Allowed}
	for _, g := range s.groupsOf(user) {
		r.add(g)
	}
	if rest := s.defaultGroup(); rest != nil {
		r.Tag = cmp.Or(r.Tag, rest.Switches.Tag)
	}
	r.Hardened = r.Hardened || s.Hardened()
	r.RequireLock = r.RequireLock || s.Network().RequireLock
	r.MayErase = s.MayErase(user)
	r.MayOperate = s.MayOperate(user)
	if r.TAKGateways != "" && !s.allowsTAKGateways(user) {
		r.TAKGateways = ""
	}
	if s.Lost { // disk damage has destroyed policies
		r.Switches, r.KeepTracks = r.Stricter(whenLost), 0
		// Erase nothing because of a rule that may have been withdrawn.
		r.KeepDays = 0
		r.MaxLifetime = 0
		r.EraseAfter = 0
		for _, by := range []*string{&r.NoFiles, &r.NoLocation, &r.NoReceipts, &r.NoTAK, &r.NoPreview} {
			*by = cmp.Or(*by, Unknown)
		}
	}
	return r
}

// defaultGroup returns the group "default", or nil if it has no policy.
func (s State) defaultGroup() *Group {
	for i := range s.Groups {
		if s.Groups[i].Group == Default {
			return &s.Groups[i]
		}
	}
	return nil
}

// groupsOf returns the groups whose policies apply to a user.
func (s State) groupsOf(user identity.UserID) (in []*Group) {
	for i := range s.Groups {
		if s.Groups[i].lists(user) {
			in = append(in, &s.Groups[i])
		}
	}
	if rest := s.defaultGroup(); in == nil && rest != nil {
		return []*Group{rest}
	}
	return in
}

// add tightens r with the options of one more group.
func (r *Ruling) add(g *Group) {
	sw := g.Switches
	if len(r.Groups) == 0 {
		r.Switches, r.KeepTracks = sw, g.KeepTracks
	}
	r.Switches, r.KeepTracks = r.Stricter(sw), min(r.KeepTracks, g.KeepTracks)
	r.Groups = append(r.Groups, g.Group)
	first := func(by *string, forbidden bool) {
		if forbidden && *by == "" {
			*by = g.Group
		}
	}
	first(&r.NoFiles, !sw.Files)
	first(&r.NoLocation, !sw.Location)
	first(&r.NoReceipts, sw.NoReadReceipts)
	first(&r.NoTAK, sw.NoATAK)
	first(&r.NoPreview, sw.NoPreviews)
}

func (r Ruling) config() Config { return Config{Switches: r.Switches, KeepTracks: r.KeepTracks} }

// A Setting is an option's value for a user, and the group that it comes from.
type Setting struct{ Value, Group string }

// Settings returns a user's options that differ from their defaults, by name.
func (s State) Settings(user identity.UserID) map[string]Setting {
	out := map[string]Setting{}
	for name, value := range s.Policy(user).config().Values() {
		row, _ := Find(name)
		out[name] = Setting{value, s.sourceGroup(user, row, value)}
	}
	return out
}

// By returns the group that sets the named option for a user, or "" if the option has its
// default value.
func (s State) By(user identity.UserID, name string) string { return s.Settings(user)[name].Group }

// sourceGroup returns the first of the user's groups in which the option row has the given
// value. If the value combines several groups' values, it returns the first group that
// contributes.
func (s State) sourceGroup(user identity.UserID, row Switch, value string) string {
	in := s.groupsOf(user)
	if i := slices.IndexFunc(in, func(g *Group) bool { return row.Value(g.Config) == value }); i >= 0 {
		return in[i].Group
	}
	if s.Lost && row.lost == value {
		return Unknown
	}
	if i := slices.IndexFunc(in, func(g *Group) bool { return row.Value(g.Config) != row.Default() }); i >= 0 {
		return in[i].Group
	}
	return Default
}

// Changes describes how a user's options differ between two states. Each line is a phrase to
// follow the user's name.
func Changes(before, after State, user identity.UserID) (lines []string) {
	a, b := before.Policy(user).config(), after.Policy(user).config()
	for _, row := range Table {
		was, is := row.Value(a), row.Value(b)
		if was == is {
			continue
		}
		strict := a
		row.tighten(&strict, &b)
		switch {
		case row.may == "" && is == row.Default():
			lines = append(lines, "loses the rule that "+row.Sentence(was))
		case row.may == "":
			lines = append(lines, fmt.Sprintf("gets the rule that %s (group %s)", row.Sentence(is), after.sourceGroup(user, row, is)))
		case row.Value(strict) == is && is == row.Default():
			lines = append(lines, "may no longer "+row.may)
		case row.Value(strict) == is:
			lines = append(lines, fmt.Sprintf("may no longer %s (group %s)", row.may, after.sourceGroup(user, row, is)))
		case is == row.Default():
			lines = append(lines, fmt.Sprintf("may %s again", row.may))
		default:
			lines = append(lines, fmt.Sprintf("may now %s (group %s)", row.may, after.sourceGroup(user, row, is)))
		}
	}
	return lines
}
