package policy

import (
	"bytes"
	"cmp"
	"slices"

	"outrider/mesh/identity"
)

// merge combines heads, the versions that no other replaces; normally there is only one. Each
// field gets the value of its last change, or the stricter value after concurrent changes. A
// member or room that any of them removed stays removed.
func merge(heads []Version) Group {
	slices.SortFunc(heads, func(a, b Version) int {
		x, y := a.Signed.Hash(), b.Signed.Hash()
		return cmp.Or(falseFirst(a.Withdrawn, b.Withdrawn), cmp.Compare(b.Source, a.Source), cmp.Compare(b.Sequence, a.Sequence),
			slices.Compare(x[:], y[:]), falseFirst(a.Unverified, b.Unverified))
	})
	for i := 1; i < len(heads); i++ { // one version may have come from several sources
		if at := slices.IndexFunc(heads[:i], func(v Version) bool { return bytes.Equal(v.Signed.Raw(), heads[i].Signed.Raw()) }); at >= 0 {
			heads[at].Unverified = heads[at].Unverified && heads[i].Unverified
			heads = slices.Delete(heads, i, i+1)
			i--
		}
	}
	g := Group{Version: heads[0]}
	if len(heads) == 1 {
		return g
	}
	m := merger(heads)
	m.mergeSwitches(&g.Config)
	g.Members, g.Disputed = mergeSet(m, func(c Config) []identity.UserID { return c.Members }, memberMark, identity.UserID.Compare)
	g.Rooms, _ = mergeSet(m, func(c Config) []string { return c.Rooms }, roomMark, cmp.Compare)
	g.NetworkRooms, _ = mergeSet(m, func(c Config) []string { return c.NetworkRooms }, networkRoomMark, cmp.Compare)
	clear, readers := m.latest(fieldClear), m.latest(fieldReader)
	g.Clear = clear[0].Clear
	g.Compliance = readers[0].Compliance
	g.ReaderKey = readers[0].ReaderKey
	for _, v := range clear {
		g.Clear = clearOfBoth(g.Config, v.Config)
	}
	for _, v := range readers {
		g.keepCommonReader(v.Config)
	}
	g.history = heads[0].edits()
	equivocation := equivocates(heads)
	for _, v := range heads[1:] {
		g.history = joinEdits(g.history, v.edits())
		g.Later, g.Unverified = g.Later || v.Later, g.Unverified || v.Unverified
		if v.NotBefore.After(g.NotBefore) {
			g.NotBefore = v.NotBefore
		}
		if equivocation {
			g.Against = append(g.Against, v.Signed.Hash())
		} else if !g.Withdrawn && v.differs(heads[0]) {
			g.Merged = true
		}
	}
	return g
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

func (v Version) differs(other Version) bool {
	fields := changedFields(v.Config, other.Config)
	if v.Limited || other.Limited {
		fields &^= fieldReader
	}
	return fields != 0 || v.Withdrawn != other.Withdrawn || !slices.Equal(v.marks(), other.marks())
}

// A merger holds concurrent versions.
type merger []Version

// unseen returns the edits in m[of] that m[by] does not include.
func (m merger) unseen(by, of int) []edit {
	switch {
	case by == of:
		return nil
	case m[by].author() == m[of].author(): // two versions under one number: their histories cannot be trusted
		return []edit{{Fields: allFields}}
	}
	return slices.DeleteFunc(slices.Clone(m[of].edits()), func(e edit) bool { return m[by].includes(e.author(), e.Sequence) })
}

// missed reports whether m[by] lacks a change of field that m[of] has.
func (m merger) missed(by, of int, field uint64) bool {
	return slices.ContainsFunc(m.unseen(by, of), func(e edit) bool { return e.Fields&field != 0 })
}

// latest returns the versions whose value of field no other version has knowingly replaced.
func (m merger) latest(field uint64) (out []Version) {
	for i, v := range m {
		outdated := false
		for j := range m {
			outdated = outdated || m.missed(i, j, field) && !m.missed(j, i, field)
		}
		if !outdated {
			out = append(out, v)
		}
	}
	if out == nil { // only forged histories can outdate each other in a cycle
		return m
	}
	return out
}

func (m merger) mergeSwitches(c *Config) {
	for _, row := range Table {
		latest := m.latest(row.bit())
		_ = row.Set(c, row.Value(latest[0].Config)) // Read has checked that it can be set
		for _, v := range latest[1:] {
			row.tighten(c, &v.Config)
		}
	}
}

// mergeSet merges members or rooms. An entry stays if a version that has it includes all
// removals of it. It is disputed if a version without a history may have removed it.
func mergeSet[T any](m merger, of func(Config) []T, markOf func(T) mark, compare func(a, b T) int) (all, disputed []T) {
	var sure []T
	for i, v := range m {
		unseen := make([][]edit, len(m))
		for j := range m {
			unseen[j] = m.unseen(i, j)
		}
		for _, entry := range of(v.Config) {
			removed, doubt := false, false
			for j, other := range m {
				if _, has := slices.BinarySearchFunc(of(other.Config), entry, compare); has {
					continue
				}
				gone := slices.ContainsFunc(unseen[j], func(e edit) bool { return e.removes(markOf(entry)) })
				if other.history == nil && !other.Withdrawn || other.author() == v.author() {
					doubt = doubt || gone
				} else {
					removed = removed || gone
				}
			}
			if !removed {
				all = append(all, entry)
			}
			if !removed && !doubt {
				sure = append(sure, entry)
			}
		}
	}
	slices.SortFunc(all, compare)
	slices.SortFunc(sure, compare)
	all = slices.CompactFunc(all, func(a, b T) bool { return compare(a, b) == 0 })
	for _, entry := range all {
		if _, is := slices.BinarySearchFunc(sure, entry, compare); !is {
			disputed = append(disputed, entry)
		}
	}
	return all, disputed
}
