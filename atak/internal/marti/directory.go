package marti

import (
	"context"
	"slices"
	"strings"
	"time"
)

// Everybody is TAK's name for the group of all users.
const Everybody = "__ANON__"

// A Group is one of the user's rooms.
type Group struct {
	In, Name string // the room's id, and its unique name
	Off      bool   // the user has switched its channel off
}

// A Contact is a user of the network.
type Contact struct {
	UID, ShownUID        string // the uid inside the bridge, and the one that clients know
	Name                 string
	Callsign, Team, Role string    // Team and Role are empty until a device reports them
	Groups               []string  // names of the groups shared with the requesting user
	Seen                 time.Time // time of the newest position; zero if there is none
	Connected            bool      // that position is recent
}

// Row returns a contact as the lists of contacts have it.
func (p Contact) Row() map[string]any {
	return map[string]any{"filterGroups": nil, "notes": "", "callsign": p.Callsign, "team": p.Team, "role": p.Role, "takv": "Outrider", "uid": p.ShownUID}
}

// IsInAny reports whether the contact is a member of one of some groups.
func (p Contact) IsInAny(groups []Group) bool {
	return slices.ContainsFunc(groups, func(g Group) bool { return slices.Contains(p.Groups, g.Name) })
}

// A Directory answers questions about the people and groups that one user can see.
type Directory interface {
	// Groups lists the user's groups. The first is Everybody.
	Groups(ctx context.Context) ([]Group, error)
	// Contacts lists the other users.
	Contacts(ctx context.Context) ([]Contact, error)
	// UIDsIn returns the uids of the members, map objects and mission markers of some groups.
	UIDsIn(ctx context.Context, groups []Group) (map[string]bool, error)
	// NextChange returns a channel that is closed when a map object or a mission next changes.
	NextChange() <-chan struct{}
}

// DirectoryOf returns the Directory of a mission.Host or a depot.Host, or nil if it has none. The
// method is optional because those interfaces are released.
func DirectoryOf(host any) Directory {
	if h, ok := host.(interface{ Directory() Directory }); ok {
		return h.Directory()
	}
	return nil
}

// GroupsOf returns the groups of a host's user. Without a Directory, all channels are on.
func GroupsOf[Room ~struct{ In, Name string }](ctx context.Context, host interface {
	Rooms(context.Context) ([]Room, error)
}) (groups []Group, err error) {
	if dir := DirectoryOf(host); dir != nil {
		return dir.Groups(ctx)
	}
	rooms, err := host.Rooms(ctx)
	for _, room := range rooms {
		r := struct{ In, Name string }(room)
		groups = append(groups, Group{In: r.In, Name: r.Name})
	}
	return groups, err
}

// Named returns the groups that the values of a parameter name. A value is one name, or else
// several names with commas between them.
func Named(groups []Group, values []string) (named []Group, err error) {
	index := func(name string) int { return slices.IndexFunc(groups, func(g Group) bool { return g.Name == name }) }
	for _, value := range values {
		names := []string{value}
		if index(value) < 0 {
			names = strings.Split(value, ",")
		}
		for _, name := range names {
			i := index(name)
			if i < 0 {
				return nil, Invalid("you are in no group of that name: choose one of your rooms")
			}
			if !slices.Contains(named, groups[i]) {
				named = append(named, groups[i])
			}
		}
	}
	return named, nil
}

// Audience returns the groups in which to store something that a request addresses with values.
// Clients name no group, or only Everybody, by default. As on TAK Server, that means the channels
// that are on if the user has switched Everybody off. The result is never empty.
func Audience(groups []Group, values []string) ([]Group, error) {
	named, err := Named(groups, values)
	if err != nil {
		return nil, err
	}
	if len(named) == 0 || len(named) == 1 && named[0].Name == Everybody {
		named = slices.DeleteFunc(slices.Clone(groups), func(g Group) bool { return g.Off })
	}
	if len(named) == 0 {
		return nil, Invalid("all your channels are off: switch one on, or name a group")
	}
	if slices.Contains(named, groups[0]) {
		return groups[:1], nil
	}
	return named, nil
}
