package policy

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A Ruling is what one user may do, and which groups say so.
type Ruling struct {
	Switches
	Groups []string // that the user is in, or "default"; none: no policy is known
	// The group that forbids it, empty where it is allowed. State.By tells it of any switch.
	NoFiles, NoLocation, NoReceipts, NoTAK, NoPreview string
	// KeepTracks is the shortest time that the groups name.
	KeepTracks time.Duration
}

// Policy returns what holds for a user: the stricter value of each switch of
// all the groups that list the user, or else of the group "default". The tag of
// "default" is the network's: it holds for everybody whose groups have none.
func (s State) Policy(user identity.UserID) Ruling {
	r := Ruling{Switches: Allowed}
	for _, g := range s.groupsOf(user) {
		r.add(g)
	}
	if rest := s.rest(); rest != nil {
		r.Tag = cmp.Or(r.Tag, rest.Switches.Tag)
	}
	if s.Lost {
		r.Switches, r.KeepTracks = r.Stricter(whenLost), 0
		r.KeepDays, r.MaxLifetime, r.EraseAfter = 0, 0, 0 // nothing is shredded by a rule that may have been taken back
		for _, by := range []*string{&r.NoFiles, &r.NoLocation, &r.NoReceipts, &r.NoTAK, &r.NoPreview} {
			*by = cmp.Or(*by, Unknown)
		}
	}
	return r
}

func (s State) rest() *Group {
	for i := range s.Groups {
		if s.Groups[i].Group == Default {
			return &s.Groups[i]
		}
	}
	return nil
}

// groupsOf returns the groups that rule a user.
func (s State) groupsOf(user identity.UserID) (in []*Group) {
	for i := range s.Groups {
		if s.Groups[i].lists(user) {
			in = append(in, &s.Groups[i])
		}
	}
	if rest := s.rest(); in == nil && rest != nil {
		return []*Group{rest}
	}
	return in
}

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

// A Setting is the value that a switch has for a user, and the group that gives it.
type Setting struct{ Value, Group string }

// Settings are those of a user's switches that are not as with no policy, by name.
func (s State) Settings(user identity.UserID) map[string]Setting {
	out := map[string]Setting{}
	for name, value := range s.Policy(user).config().Values() {
		row, _ := Find(name)
		out[name] = Setting{value, s.giver(user, row, value)}
	}
	return out
}

// By returns the group by which a user's switch is not as with no policy, or "".
func (s State) By(user identity.UserID, name string) string { return s.Settings(user)[name].Group }

// giver is the first group that has the value, else the first of those that it is made from.
func (s State) giver(user identity.UserID, row Switch, value string) string {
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

// Changes says in plain words what is different for a user in after, each as
// what follows the user's name.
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
			lines = append(lines, fmt.Sprintf("gets the rule that %s (group %s)", row.Sentence(is), after.giver(user, row, is)))
		case row.Value(strict) == is:
			lines = append(lines, fmt.Sprintf("may no longer %s (group %s)", row.may, after.giver(user, row, is)))
		case is == row.Default():
			lines = append(lines, fmt.Sprintf("may %s again", row.may))
		default:
			lines = append(lines, fmt.Sprintf("may now %s (group %s)", row.may, after.giver(user, row, is)))
		}
	}
	return lines
}
