package stranger

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
)

// This file computes a room's members and settings from its valid operations (ROOMS.md, "What
// the room is").

// A Room is the state that results from a room's signed operations.
type Room struct {
	Settings
	Members map[ID]int    // each member's role
	Void    map[Hash]bool // operations that have no effect
	Deleted bool
	// Met counts, by rule number, how often each rule decided something. A test uses it to
	// check that its histories reach the difficult rules.
	Met map[string]int
}

// Settings are a room's settings: keys 4 to 8 of an operation's body.
type Settings struct {
	Title, Description string
	Lifetime, Burn     uint32
	ModeratorsOnly     bool
}

func (j *judgement) room(f Facts, group bool) *Room {
	r := &Room{Members: j.members(f, group), Void: map[Hash]bool{}, Met: j.met, Settings: Settings{
		Title:          setting(j, func(o *operation) *string { return o.Title }),
		Description:    setting(j, func(o *operation) *string { return o.Description }),
		Lifetime:       setting(j, func(o *operation) *uint32 { return o.Lifetime }),
		Burn:           setting(j, func(o *operation) *uint32 { return o.Burn }),
		ModeratorsOnly: setting(j, func(o *operation) *bool { return o.ModeratorsOnly }),
	}}
	for _, o := range j.ops {
		deletes := o.Kind == kindSetPolicy && bytes.Equal(o.Delete, []byte{0xf5})
		r.Deleted = r.Deleted || deletes && j.asOwner[o]
		if j.verdicts[o] == void || deletes && !j.asOwner[o] {
			r.Void[o.hash] = true
		}
	}
	return r
}

func (j *judgement) members(f Facts, group bool) map[ID]int {
	roles, oldest := map[ID]int{}, map[ID]*operation{}
	for _, g := range j.ops {
		for _, u := range append([]ID{g.by.User}, g.named...) {
			role := j.remainingRole(g, u)
			if role == 0 || f.Ended[u] {
				continue
			}
			if group && role == roleModerator {
				role = roleMember
			}
			roles[u], oldest[u] = max(roles[u], role), cmp.Or(oldest[u], g)
		}
	}
	queue := slices.SortedFunc(maps.Keys(roles), func(a, b ID) int {
		return cmp.Or(trueFirst(roles[a] == roleOwner, roles[b] == roleOwner), byDepthAndHash(oldest[a], oldest[b]), compareIDs(a, b))
	})
	for _, u := range queue[min(len(queue), 500):] {
		delete(roles, u)
	}
	return roles
}

// remainingRole returns the role that u still has from the grant g, after all removals and demotions.
func (j *judgement) remainingRole(g *operation, u ID) int {
	role := g.gives(u)
	if role == 0 || j.verdicts[g] != stands {
		return 0
	}
	if role == roleOwner {
		if !slices.ContainsFunc(j.ops, func(end *operation) bool { return j.verdicts[end] == stands && end.endsOwnership(g) }) {
			return roleOwner
		}
		role = roleModerator
	}
	for _, r := range j.ops {
		for role > 0 && r.takes(u, role) && j.hits(r, u) && !g.follows(r) {
			role--
		}
	}
	return role
}

// setting returns the current value of one setting. of returns an operation's value for it, or
// nil. Among concurrent changes the owner's wins, then the one sent last, then the one with the
// higher hash.
func setting[T any](j *judgement, of func(*operation) *T) (value T) {
	var last []*operation
	for _, o := range j.ops {
		if j.verdicts[o] == stands && of(o) != nil {
			last = append(slices.DeleteFunc(last, o.follows), o)
		}
	}
	if len(last) == 0 {
		return value
	}
	return *of(slices.MinFunc(last, func(a, b *operation) int {
		return cmp.Or(trueFirst(j.asOwner[a], j.asOwner[b]), cmp.Compare(b.Sent, a.Sent), bytes.Compare(b.hash[:], a.hash[:]))
	}))
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
