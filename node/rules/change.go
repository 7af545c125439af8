package rules

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/invite"
	"outrider/offline/policy"
	"outrider/offline/typed"
)

// How an admin changes a policy, in place of typing it again.

// groupName lets a group be typed in any script, as in a list of people.
func groupName(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }) {
		return invite.GroupName(text)
	}
	return text
}

// inherit lets c say what another version says.
func inherit(c *policy.Config, from policy.Config) {
	if c.Compliance != from.Compliance { // going back to a version does not bring back a replaced key
		c.Compliance, c.ReaderKey = from.Compliance, from.ReaderKey
	}
	c.Switches, c.Members = from.Switches, from.Members
	c.Rooms, c.NetworkRooms, c.Clear, c.KeepTracks = from.Rooms, from.NetworkRooms, from.Clear, from.KeepTracks
}

// earlier finds the version to go back to. Number 0 is the
// one before the newest, or after a withdrawal the one that was withdrawn.
func earlier(versions []policy.Version, group string, number, newest uint64) (found policy.Config, err error) {
	var known []string
	for _, v := range versions {
		if v.Group != group || v.Withdrawn {
			continue
		}
		known = append(known, fmt.Sprint(v.Sequence))
		if v.Sequence == number || number == 0 && v.Sequence < newest && v.Sequence > found.Sequence {
			found = v.Config
		}
	}
	var text string
	switch {
	case found.Sequence != 0:
		return found, nil
	case len(known) == 0:
		text = fmt.Sprintf("no version of group %s is known on this node", group)
	case number == 0:
		text = fmt.Sprintf("this node has no earlier version of group %s; outrider policy withdraw %[1]s takes its policy back", group)
	default:
		text = fmt.Sprintf("this node has no version %d of group %s; it has %s", number, group, strings.Join(known, ", "))
	}
	return found, &chat.Plain{Text: text, Is: chat.ErrNotFound}
}

// amend adds and removes members, and leaves the others.
func (d Service) amend(c *policy.Config, add, remove []string) error {
	if len(add)+len(remove) > 0 && c.Group == policy.Default {
		return &chat.Plain{Text: "group default has all who are in no other: add them to another group, or remove them from theirs", Is: chat.ErrInvalid}
	}
	var leave []identity.UserID
	for _, who := range remove {
		found, _ := d.Roster.FindUser(who) // what can be no name is no member
		found = slices.DeleteFunc(found, func(id identity.UserID) bool { return !slices.Contains(c.Members, id) })
		switch len(found) {
		case 0:
			return &chat.Plain{Text: fmt.Sprintf("%q is not a member of group %s; nothing was changed", who, c.Group), Is: chat.ErrNotFound}
		case 1:
			leave = append(leave, found[0])
		default:
			return &chat.Plain{Text: fmt.Sprintf("%d members are called %q; give the id (outrider user invited)", len(found), who), Is: chat.ErrState}
		}
	}
	c.Members = slices.DeleteFunc(slices.Clone(c.Members), func(id identity.UserID) bool { return slices.Contains(leave, id) })
	for _, who := range add {
		id, err := d.findUser(who)
		if err != nil {
			return err
		}
		if slices.Contains(leave, id) {
			return &chat.Plain{Text: fmt.Sprintf("%q is to be added and removed; nothing was changed", who), Is: chat.ErrInvalid}
		}
		c.Members = append(c.Members, id)
	}
	slices.SortFunc(c.Members, identity.UserID.Compare)
	c.Members = slices.Compact(c.Members)
	return nil
}

// foresee says what c changes where it comes into force, for everybody of the network.
func (d Service) foresee(c policy.Config) (out Foreseen, err error) {
	issued, err := d.loadIssued()
	if err != nil {
		return out, err
	}
	before := d.Rules.State()
	prev := policy.Base(d.versions(issued, c.Group))
	known := prev.Sequence > 0 && !prev.Withdrawn
	if known && prev.Pushed { // it may not have been round the mesh yet
		before = replaced(before, prev.Config)
	}
	after := replaced(before, c)
	if out.New = !known && c.Group != policy.Default; out.New {
		out.Like = like(c.Group, d.groups(issued))
		out.Changes = append(out.Changes, fmt.Sprintf("group %s is new", c.Group))
	}
	var was []identity.UserID
	if i := slices.IndexFunc(before.Groups, func(g policy.Group) bool { return g.Group == c.Group }); i >= 0 {
		was = before.Groups[i].Members
	}
	var said sentences
	for _, id := range d.everybody(was, c.Members) {
		name := d.nameOf(id)
		switch in, stays := slices.Contains(was, id), slices.Contains(c.Members, id); {
		case stays && !in:
			said.add("into group "+c.Group, name)
		case in && !stays:
			said.add("out of group "+c.Group, name)
		}
		for _, what := range policy.Changes(before, after, id) {
			said.add(what, name)
		}
	}
	for _, what := range said.order {
		out.Changes = append(out.Changes, what+": "+strings.Join(said.names[what], ", "))
	}
	out.Changes = append(out.Changes, d.commonChanges(before, after)...)
	return out, nil
}

// sentences gathers the people of whom the same is to be said.
type sentences struct {
	order []string
	names map[string][]string
}

func (s *sentences) add(what, name string) {
	if s.names == nil {
		s.names = map[string][]string{}
	}
	if s.names[what] == nil {
		s.order = append(s.order, what)
	}
	s.names[what] = append(s.names[what], name)
}

// replaced is a state in which c is in force.
func replaced(st policy.State, c policy.Config) policy.State {
	st.Groups = slices.DeleteFunc(slices.Clone(st.Groups), func(g policy.Group) bool { return g.Group == c.Group })
	if !c.Withdrawn {
		st.Groups = append(st.Groups, policy.Group{Version: policy.Version{Config: c}})
	}
	slices.SortFunc(st.Groups, func(a, b policy.Group) int { return strings.Compare(a.Group, b.Group) })
	return st
}

// like is the group that a new name may be a slip for. Names that differ in a
// number alone, as platoon-1 and platoon-2, are meant so.
func like(name string, groups []string) (near string) {
	letters := func(s string) string { return strings.TrimRight(s, "0123456789") }
	least := 2 + len(name)/8
	for _, g := range append(groups, policy.Default) {
		if n := typed.Distance(name, g); n < least && letters(name) != letters(g) {
			near, least = g, n
		}
	}
	return near
}
