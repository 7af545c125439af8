package policy

import (
	"cmp"
	"slices"

	"outrider/mesh/identity"
)

// A Source is how a version of a policy reached this node. A higher source outranks a lower one
// regardless of version numbers, because it comes more directly from the admin.
type Source uint8

// The sources.
const (
	FromLink Source = 1 // a link, or a QR code that holds one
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

// A Version is an authentic version of a group's policy, with its source.
type Version struct {
	Config
	Signed identity.SignedConfig
	Source Source
	// Unverified is set if the version was accepted while the clock was not trusted.
	Unverified bool
	// Limited is set if the issuer is a limited admin: one who lacks some admin role, and so
	// cannot set the archive user. An admin with all roles is a full admin.
	Limited bool
}

// A Group is one security group's policy in force.
type Group struct {
	Version        // if several versions are in force: the signed form of one, and the merged content of all
	Seen    uint64 // the group's highest version number seen
	// Against holds the hashes of the other versions in force, if one admin has signed two
	// different versions under the same number. The stricter value of each field then applies.
	Against [][32]byte
	// Merged is set if admins changed the policy concurrently. That is not a fault.
	Merged bool
	// Disputed lists the members for whom the versions do not show whether one admin added them
	// or another removed them.
	Disputed []identity.UserID
	// ReaderIgnored is set if a limited version names another archive user than the one in force.
	ReaderIgnored bool
	// AudienceIgnored is set if a limited version lets more people read a default room than
	// full admins have allowed. Such members are in Disputed.
	AudienceIgnored bool

	approved []identity.UserID // the members according to full admins' versions
	guarded  bool              // full admins' versions name default rooms
}

// A State is the result of judging all known versions.
type State struct {
	Groups []Group // the groups in force, sorted by name
	// Withdrawn maps each group whose policy was withdrawn to the highest version number that
	// the withdrawal covers.
	Withdrawn map[string]uint64
	// Lost is set if disk damage has destroyed policies that have not arrived again. Until they
	// do, everything that a policy can forbid is forbidden, in the name of the group Unknown.
	Lost bool
	// Released lists, sorted by id, the users whom only limited admins have taken out of a
	// group. Such a removal does not admit them to the rooms of the group "default".
	Released []identity.UserID
	// Operators is the [OperatorList] in force, sorted by user.
	Operators []Operator
	// InvitedOperator is the user whose invitation granted the operation of this node, or zero.
	// Judge leaves it to the node to set.
	InvitedOperator identity.UserID
}

// Unknown stands for a group whose policy was lost. It is not a valid group name.
const Unknown = "?"

// Judge computes the policies in force. For each group it takes the versions that are not
// withdrawn, and keeps those of the highest source. It then merges the kept versions that no
// other version replaces. The order of the versions does not matter.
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
		if name == OperatorList {
			st.Operators = g.Operators
		}
		if withdrawn > 0 {
			st.Withdrawn[name] = withdrawn
		}
		if !g.Withdrawn {
			st.Groups = append(st.Groups, g)
		}
	}
	slices.SortFunc(st.Groups, func(a, b Group) int { return cmp.Compare(a.Group, b.Group) })
	if defaultGroup := st.defaultGroup(); defaultGroup == nil || !defaultGroup.guarded {
		st.Released = nil
	}
	slices.SortFunc(st.Released, identity.UserID.Compare)
	return st
}

// judgeGroup computes one group's policy. It takes the archive user and the readers of default
// rooms from full admins' versions, and the rest from all versions. Nodes keep each admin's
// newest version, so a limited admin cannot displace a full admin's version. The second result
// is the highest withdrawn version number, or 0.
func judgeGroup(list []Version) (g Group, withdrawn uint64) {
	full, _ := inForce(without(list, func(v Version) bool { return v.Limited }))
	if !full.Compliance.IsZero() || full.Switches.Hardened || full.Switches.ReleaseKey != "" {
		list = without(list, func(v Version) bool { return v.Limited && v.Withdrawn && v.Sequence >= full.Sequence })
	}
	g, withdrawn = inForce(list)
	g.limitAudience(full)
	g.Operators = mergeOperators(list)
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

// inForce merges those versions of one group that are neither withdrawn, outranked nor
// replaced. g.Withdrawn is set if only withdrawals remain.
func inForce(list []Version) (g Group, withdrawn uint64) {
	if len(list) == 0 {
		return g, 0
	}
	var seen uint64
	for _, v := range list {
		seen = max(seen, v.Sequence)
		if v.Withdrawn {
			withdrawn = max(withdrawn, v.Sequence)
		}
	}
	withdrawals := without(list, func(v Version) bool { return !v.Withdrawn })
	standing := without(list, func(v Version) bool {
		return v.Withdrawn || slices.ContainsFunc(withdrawals, func(end Version) bool { return end.withdraws(v) })
	})
	var source Source
	for _, v := range standing {
		source = max(source, v.Source)
	}
	best := without(standing, func(v Version) bool { return v.Source < source })
	if len(best) == 0 || source == FromMesh {
		best = append(best, withdrawals...)
	}
	heads := without(best, func(v Version) bool {
		return slices.ContainsFunc(best, func(other Version) bool { return other.Replaces(v) })
	})
	top := slices.MaxFunc(heads, func(a, b Version) int { return cmp.Compare(a.Sequence, b.Sequence) }).Sequence
	for _, v := range standing { // one version number must mean one content, so merge that number across sources
		if v.Sequence == top && v.Source < source {
			heads = append(heads, v)
		}
	}
	g = merge(heads)
	g.Sequence, g.Seen = top, seen
	return g, withdrawn
}

// Replaces reports whether v has a higher number than another version of its group, and v's
// issuer knew that version. If v has no history of edits, its issuer is assumed to have known
// all other versions, except those that the same issuer signed after a restore from backup.
func (v Version) Replaces(other Version) bool {
	return v.Sequence > other.Sequence && v.covers(other)
}

// covers reports whether v's issuer knew the other version, as described at Replaces.
func (v Version) covers(other Version) bool {
	return v.history == nil && v.Signed.Issuer != other.Signed.Issuer || v.author() == other.author() || v.includes(other.author(), other.Sequence)
}

// withdraws is like Replaces, for a v that is a withdrawal. A withdrawal also ends versions in
// links and files that its issuer did not know of, because a leaked link or file may not have
// been applied anywhere yet.
func (v Version) withdraws(other Version) bool {
	return v.Sequence >= other.Sequence && (!other.Pushed || v.covers(other))
}

// equivocates reports whether list has two different versions by the same author: one admin's
// series of version numbers.
func equivocates(list []Version) bool {
	hashOf := map[author][32]byte{}
	for _, v := range list {
		if before, ok := hashOf[v.author()]; ok && before != v.Signed.Hash() {
			return true
		}
		hashOf[v.author()] = v.Signed.Hash()
	}
	return false
}

// lists reports whether user is in c.Members.
func (c Config) lists(user identity.UserID) bool {
	_, in := slices.BinarySearchFunc(c.Members, user, identity.UserID.Compare)
	return in
}

// ComplianceReaders returns the sorted ids of the archive users. Every user must be able to see
// who can read their messages.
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
