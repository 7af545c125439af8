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
	Version        // the one in force; of two that contradict each other, one of them
	Seen    uint64 // the highest sequence that has been seen of this group
	// Against are the hashes of the versions that claim the same sequence and
	// differ, if one admin has signed two of them; the stricter value of each field is
	// in force then. It is so too where admins decided apart, which is no fault.
	Against [][32]byte
	// Disputed are the members whom only some of those versions list.
	Disputed []identity.UserID
	// ReaderIgnored: a limited version names another archive user than the one in force.
	ReaderIgnored bool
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
}

// Unknown stands for a group whose policy was lost. No group has that name.
const Unknown = "?"

// Judge works out what is in force: of each group the versions that were not
// withdrawn; of these the highest source; of these the highest sequence. The
// order of the versions does not matter.
func Judge(versions []Version) State {
	st := State{Withdrawn: map[string]uint64{}}
	byGroup := map[string][]Version{}
	for _, v := range versions {
		byGroup[v.Group] = append(byGroup[v.Group], v)
	}
	for name, list := range byGroup {
		g, withdrawn := judgeGroup(list)
		if withdrawn > 0 {
			st.Withdrawn[name] = withdrawn
		}
		if g.Sequence > 0 {
			st.Groups = append(st.Groups, g)
		}
	}
	slices.SortFunc(st.Groups, func(a, b Group) int { return cmp.Compare(a.Group, b.Group) })
	return st
}

// judgeGroup takes the archive user from the versions of admins with all roles, and the
// rest from all versions. Nodes keep each admin's newest version, so the former remain.
func judgeGroup(list []Version) (g Group, withdrawn uint64) {
	full, _ := inForce(without(list, func(v Version) bool { return v.Limited }))
	if !full.Compliance.IsZero() {
		list = without(list, func(v Version) bool { return v.Limited && v.Withdrawn && v.Sequence >= full.Sequence })
	}
	g, withdrawn = inForce(list)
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

// inForce judges the versions of one group. g is zero if none counts.
func inForce(list []Version) (g Group, withdrawn uint64) {
	var seen uint64
	for _, v := range list {
		if seen = max(seen, v.Sequence); v.Withdrawn {
			withdrawn = max(withdrawn, v.Sequence)
		}
	}
	var best []Version
	for _, v := range list {
		switch c := compare(best, v); {
		case v.Sequence <= withdrawn:
		case c < 0:
			best = []Version{v}
		case c == 0:
			best = append(best, v)
		}
	}
	if best == nil {
		return g, withdrawn
	}
	for _, v := range list { // one number stands for one thing, whatever the way
		if v.Sequence == best[0].Sequence && v.Source < best[0].Source && !v.Withdrawn {
			best = append(best, v)
		}
	}
	return merge(best, seen), withdrawn
}

// compare orders what stands against a version: below 0 means that it wins.
func compare(list []Version, v Version) int {
	if len(list) == 0 {
		return -1
	}
	return cmp.Or(cmp.Compare(list[0].Source, v.Source), cmp.Compare(list[0].Sequence, v.Sequence))
}

// merge makes one of the versions that claim one place. Normally there is one;
// of several the stricter value of each field holds: who is in any of them is
// a member, what any forbids is forbidden, and nobody reads along whom not all
// name. A room that any names goes on.
func merge(list []Version, seen uint64) Group {
	slices.SortFunc(list, func(a, b Version) int {
		x, y := a.Signed.Hash(), b.Signed.Hash()
		return cmp.Or(cmp.Compare(b.Source, a.Source), slices.Compare(x[:], y[:]))
	})
	g := Group{Version: list[0], Seen: seen}
	for _, v := range list[1:] {
		h := v.Signed.Hash()
		if h == list[0].Signed.Hash() || slices.Contains(g.Against, h) {
			g.Unverified = g.Unverified && v.Unverified
			continue
		}
		g.Against = append(g.Against, h)
		g.Switches = g.Switches.Stricter(v.Switches)
		g.Members = append(slices.Clone(g.Members), v.Members...)
		g.keepCommonReader(v.Config)
		g.Clear, g.KeepTracks = clearOfBoth(g.Config, v.Config), min(g.KeepTracks, v.KeepTracks)
		g.Rooms, g.NetworkRooms = titles(g.Rooms, v.Rooms), titles(g.NetworkRooms, v.NetworkRooms)
		g.Later = g.Later || v.Later
	}
	if !doubleTongued(list) {
		g.Against = nil
	}
	slices.SortFunc(g.Members, identity.UserID.Compare)
	g.Members = slices.Compact(g.Members)
	for _, m := range g.Members {
		if slices.ContainsFunc(list, func(v Version) bool { return !v.lists(m) }) {
			g.Disputed = append(g.Disputed, m)
		}
	}
	return g
}

// doubleTongued reports whether one admin has signed two different ones of the versions.
func doubleTongued(list []Version) bool {
	said := map[identity.KeyID][32]byte{}
	for _, v := range list {
		if before, ok := said[v.Signed.Issuer]; ok && before != v.Signed.Hash() {
			return true
		}
		said[v.Signed.Issuer] = v.Signed.Hash()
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
