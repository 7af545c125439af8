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

// This file derives a policy's next version from an earlier one.

// groupName normalises a group name typed in any script, as in an imported list of people.
func groupName(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }) {
		return invite.GroupName(text)
	}
	return text
}

// inherit copies the options, members, rooms and archive user of another version into c.
func inherit(c *policy.Config, from policy.Config) {
	if c.Compliance != from.Compliance { // going back to an earlier version does not bring back an archive key that was replaced since
		c.Compliance, c.ReaderKey = from.Compliance, from.ReaderKey
	}
	c.Switches, c.Members = from.Switches, from.Members
	c.Rooms = from.Rooms
	c.NetworkRooms = from.NetworkRooms
	c.Clear = from.Clear
	c.KeepTracks = from.KeepTracks
}

// earlierVersion finds the version of a group's policy to go back to, by its number. Number 0
// selects the version before the newest. If the newest is a withdrawal, that is the version
// that was withdrawn.
func earlierVersion(versions []policy.Version, group string, number, newest uint64) (found policy.Config, err error) {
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

// amendMembers adds and removes members of c, and keeps the others.
func (d Service) amendMembers(c *policy.Config, add, remove []string) error {
	if len(add)+len(remove) > 0 && c.Group == policy.Default {
		return &chat.Plain{Text: "group default has all who are in no other: add them to another group, or remove them from theirs", Is: chat.ErrInvalid}
	}
	var leave []identity.UserID
	for _, who := range remove {
		found, _ := d.Roster.FindUser(who) // an invalid name matches no member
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

// stateWith returns st with c in force for its group, as if a full admin had signed c.
func stateWith(st policy.State, c policy.Config) policy.State {
	if c.Operators != nil {
		st.Operators = c.Operators
	}
	if c.Withdrawn {
		return stateWithGroup(st, c.Group)
	}
	return stateWithGroup(st, c.Group, policy.Base([]policy.Version{{Config: c}}))
}

// stateWithGroup returns st with the named group replaced, or removed if there is no replacement.
func stateWithGroup(st policy.State, name string, replacement ...policy.Group) policy.State {
	st.Groups = slices.DeleteFunc(slices.Clone(st.Groups), func(g policy.Group) bool { return g.Group == name })
	st.Groups = append(st.Groups, replacement...)
	slices.SortFunc(st.Groups, func(a, b policy.Group) int { return strings.Compare(a.Group, b.Group) })
	return st
}

// similarGroup returns the existing group that name may be a typo for, or "". Names that differ
// only in a trailing number, such as platoon-1 and platoon-2, are not typos.
func similarGroup(name string, groups []string) (near string) {
	letters := func(s string) string { return strings.TrimRight(s, "0123456789") }
	least := 2 + len(name)/8
	for _, g := range append(groups, policy.Default) {
		if n := typed.Distance(name, g); n < least && letters(name) != letters(g) {
			near, least = g, n
		}
	}
	return near
}
