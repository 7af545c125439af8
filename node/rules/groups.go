package rules

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
)

// Groups returns the security groups (the sets of users to whom one policy applies) in package
// chat's form. Membership lets a user read a group's rooms, so members whose membership is
// disputed between versions are left out. While a stored policy is lost to disk damage, Groups
// returns none: the lost policy may have moved users out of the group named "default".
func (r *Rules) Groups() (out []chat.SecurityGroup) {
	st := r.State()
	if st.Lost {
		return nil
	}
	for _, g := range st.Groups {
		s := chat.SecurityGroup{Name: g.Group, Rest: g.Group == policy.Default, Issued: g.NotBefore, Rooms: g.Rooms, NetworkRooms: g.NetworkRooms, ClearRooms: g.Clear}
		s.Members = slices.DeleteFunc(slices.Clone(g.Members), func(u identity.UserID) bool {
			_, disputed := slices.BinarySearchFunc(g.Disputed, u, identity.UserID.Compare)
			return disputed
		})
		for _, b := range bridgesOf(g) {
			s.PublicRooms = append(s.PublicRooms, b.Title())
		}
		if s.Rest {
			s.Except = slices.Clone(st.Released)
			for _, other := range st.Groups {
				s.Except = append(s.Except, other.Members...)
				if other.NotBefore.After(s.Issued) {
					s.Issued = other.NotBefore
				}
			}
			slices.SortFunc(s.Except, identity.UserID.Compare)
		}
		out = append(out, s)
	}
	return out
}

var errAudienceRole = &chat.Plain{
	Text: "only an admin with all roles may let more people read this group's default rooms; outrider admin list shows who may", Is: chat.ErrRole,
}

// widensAudience reports whether c adds members or unencrypted rooms that nodes would ignore if
// c were signed by a limited admin, one who lacks some admin role. The list holds the versions
// that c was derived from.
func widensAudience(c policy.Config, from []policy.Version) bool {
	return policy.Base(append(slices.Clone(from), policy.Version{Config: c, Limited: true})).AudienceIgnored
}

// fillRooms sets the default rooms that q requests.
func fillRooms(c *policy.Config, q NewConfig) (err error) {
	if c.Rooms, err = titles(c.Rooms, q.Rooms); err != nil {
		return err
	}
	if c.NetworkRooms, err = titles(c.NetworkRooms, q.NetworkRooms); err != nil {
		return err
	}
	addBridgeRooms(c)
	if len(c.Rooms) > 0 && len(c.Members) > chat.MaxInRoom {
		return &chat.Plain{Text: fmt.Sprintf("a group with default rooms has at most %d members; this one has %d", chat.MaxInRoom, len(c.Members)), Is: chat.ErrInvalid}
	}
	return fillClear(c, q)
}

// titles returns the requested room titles after validating them, or the current titles if the
// request is nil.
func titles(current, requested []string) (out []string, err error) {
	if requested == nil {
		return current, nil
	}
	for _, s := range requested {
		if s, err = room.Title(s); err != nil {
			return nil, &chat.Plain{Text: fmt.Sprintf("a room's title has 1 to %d bytes", room.MaxTitle), Is: chat.ErrInvalid}
		}
		out = append(out, s)
	}
	return out, nil
}

// roomChanges describes which default rooms (the rooms that a policy defines) open, and which
// are frozen because no policy names them any more.
func roomChanges(before, after policy.State) (lines []string) {
	named := func(st policy.State) (rooms []string) {
		for _, g := range st.Groups {
			for _, title := range g.Rooms {
				rooms = append(rooms, fmt.Sprintf("the room %q of group %s", title, g.Group))
			}
			for _, title := range g.NetworkRooms {
				rooms = append(rooms, fmt.Sprintf("the room %q of everybody", title))
			}
		}
		return slices.Compact(slices.Sorted(slices.Values(rooms)))
	}
	was, is := named(before), named(after)
	for _, r := range is {
		if !slices.Contains(was, r) {
			lines = append(lines, r+" opens")
		}
	}
	for _, r := range was {
		if !slices.Contains(is, r) {
			lines = append(lines, r+" is frozen")
		}
	}
	return append(lines, clearChanges(before, after)...)
}
