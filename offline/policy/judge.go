package policy

import (
	"cmp"
	"slices"

	"outrider/mesh/identity"
)

// A Source is the way a version came to this node. A higher one outranks a
// lower one, whatever their sequences: who is nearer to the admin is right.
type Source uint8

// The sources.
const (
	FromLink Source = 1 // a link, or a code that holds one
	FromFile Source = 2
	FromMesh Source = 3
)

func (s Source) String() string {
	switch s {
	case FromLink:
		return "link"
	case FromFile:
		return "file"
	case FromMesh:
		return "mesh"
	}
	return "unknown"
}

// A Version is a genuine version of a group's policy, and how it came here.
type Version struct {
	Config
	Signed identity.SignedConfig
	Source Source
	// Unverified: a clock that was not to be trusted has let it in.
	Unverified bool
	// Limited: its issuer lacks a role, and has no say about the archive user.
	Limited bool
}

// A Group is the policy of one group as it is in force.
type Group struct {
	Version        // the one in force; of several, the signed form of one and the merged content of all
	Seen    uint64 // the highest sequence that has been seen of this group
	// Against are the hashes of the versions that claim the same sequence and
	// differ, if one admin has signed two of them; the stricter value of each field is
	// in force then.
	Against [][32]byte
	// Merged: admins changed it without knowing of each other's change, which is no fault.
	Merged bool
	// Disputed are the members of whom the versions do not tell whether one admin has
	// added them or another has removed them.
	Disputed []identity.UserID
	// ReaderIgnored: a limited version names another archive user than the one in force.
	ReaderIgnored bool
	// AudienceIgnored: a limited version lets more people read a default room than admins
	// with all roles have. Such members are Disputed.
	AudienceIgnored bool

	approved []identity.UserID // the members by the versions of admins with all roles
	guarded  bool              // those versions name default rooms
}

// A State is what follows from all versions known.
type State struct {
	Groups []Group // in force, by name
	// Withdrawn are the groups whose policy has been taken back, with the
	// sequence up to which no version counts any more.
	Withdrawn map[string]uint64
	// Lost: a disk has damaged what was known, and it has not come again. Until
	// then all that a policy can forbid is forbidden, by Unknown.
	Lost bool
	// Released are the users whom only limited admins have taken out of a group, by id. They
	// do not enter the rooms of "default" by that.
	Released []identity.UserID
}

// Unknown stands for a group whose policy was lost. No group has that name.
const Unknown = "?"

// Judge works out what is in force: of each group the versions that were not
// withdrawn; of these the highest source; of these all that no other replaces,
// merged. The order of the versions does not matter.
func Judge(versions []Version) State {
	st := State{Withdrawn: map[string]uint64{}}
	byGroup := map[string][]Version{}
	for _, v := range versions {
		byGroup[v.Group] = append(byGroup[v.Group], v)
	}
	for name, list := range byGroup {
		g, withdrawn := judgeGroup(list)
		if name != Default {
			st.Released = append(st.Released, g.released()...)
		}
		if withdrawn > 0 {
			st.Withdrawn[name] = withdrawn
		}
		if !g.Withdrawn {
			st.Groups = append(st.Groups, g)
		}
	}
	slices.SortFunc(st.Groups, func(a, b Group) int { return cmp.Compare(a.Group, b.Group) })
	if rest := st.rest(); rest == nil || !rest.guarded {
		st.Released = nil
	}
	slices.SortFunc(st.Released, identity.UserID.Compare)
	return st
}

// judgeGroup takes the archive user and the audience of rooms from the versions of admins with
// all roles, and the rest from all versions. Nodes keep each admin's newest version, so the former remain.
func judgeGroup(list []Version) (g Group, withdrawn uint64) {
	full, _ := inForce(without(list, func(v Version) bool { return v.Limited }))
	if !full.Compliance.IsZero() {
		list = without(list, func(v Version) bool { return v.Limited && v.Withdrawn && v.Sequence >= full.Sequence })
	}
	g, withdrawn = inForce(list)
	g.limitAudience(full)
	for _, row := range Table {
		if row.Privileged {
			_ = row.Set(&g.Config, row.Value(full.Config)) // Read has checked that it can be set
		}
	}
	g.ReaderIgnored = g.Limited && !g.Compliance.IsZero() && g.Compliance != full.Compliance
	g.Compliance, g.ReaderKey = full.Compliance, full.ReaderKey
	if !g.Compliance.IsZero() && g.NotBefore.Before(full.NotBefore) {
		g.NotBefore = full.NotBefore // archiving begins by this date
	}
	return g, withdrawn
}

func without(list []Version, drop func(Version) bool) []Version {
	return slices.DeleteFunc(slices.Clone(list), drop)
}

// inForce judges the versions of one group. g.Withdrawn is set if only withdrawals count.
func inForce(list []Version) (g Group, withdrawn uint64) {
	if len(list) == 0 {
		return g, 0
	}
	var seen uint64
	for _, v := range list {
		if seen = max(seen, v.Sequence); v.Withdrawn {
			withdrawn = max(withdrawn, v.Sequence)
		}
	}
	ends := without(list, func(v Version) bool { return !v.Withdrawn })
	standing := without(list, func(v Version) bool {
		return v.Withdrawn || slices.ContainsFunc(ends, func(end Version) bool { return end.withdraws(v) })
	})
	var source Source
	for _, v := range standing {
		source = max(source, v.Source)
	}
	best := without(standing, func(v Version) bool { return v.Source < source })
	if len(best) == 0 || source == FromMesh {
		best = append(best, ends...)
	}
	heads := without(best, func(v Version) bool {
		return slices.ContainsFunc(best, func(other Version) bool { return other.Replaces(v) })
	})
	top := slices.MaxFunc(heads, func(a, b Version) int { return cmp.Compare(a.Sequence, b.Sequence) }).Sequence
	for _, v := range standing { // one number stands for one thing, whatever the way
		if v.Sequence == top && v.Source < source {
			heads = append(heads, v)
		}
	}
	g = merge(heads)
	g.Sequence, g.Seen = top, seen
	return g, withdrawn
}

// Replaces reports whether v has a higher number than another version of its group, and
// its issuer knew of that one. A version without a history is taken to know all but
// what its issuer signed after a restore.
func (v Version) Replaces(other Version) bool {
	return v.Sequence > other.Sequence && v.covers(other)
}

func (v Version) covers(other Version) bool {
	return v.history == nil && v.Signed.Issuer != other.Signed.Issuer || v.author() == other.author() || v.saw(other.author(), other.Sequence)
}

// withdraws is Replaces for a withdrawal. It also ends the links and files that its issuer
// did not know: a leaked one may have been applied nowhere yet.
func (v Version) withdraws(other Version) bool {
	return v.Sequence >= other.Sequence && (!other.Pushed || v.covers(other))
}

// doubleTongued reports whether one admin has signed two different ones of the versions.
func doubleTongued(list []Version) bool {
	said := map[author][32]byte{}
	for _, v := range list {
		if before, ok := said[v.author()]; ok && before != v.Signed.Hash() {
			return true
		}
		said[v.author()] = v.Signed.Hash()
	}
	return false
}

func (c Config) lists(user identity.UserID) bool {
	_, in := slices.BinarySearchFunc(c.Members, user, identity.UserID.Compare)
	return in
}

// ComplianceReaders returns the users who archive what the network says, by
// id: everybody must be able to see who reads along.
func (s State) ComplianceReaders() []identity.UserID {
	var out []identity.UserID
	for _, g := range s.Groups {
		if !g.Compliance.IsZero() {
			out = append(out, g.Compliance)
		}
	}
	slices.SortFunc(out, identity.UserID.Compare)
	return slices.Compact(out)
}
