package rules

import (
	"path/filepath"
	"slices"

	"outrider/mesh/identity"
	"outrider/offline/policy"
	"outrider/store/keep"
)

// groupListName is the group list's path within the data directory.
const groupListName = "policy-groups"

// A groupList holds the sorted names of the security groups that have a policy on this node. It
// is stored apart from the policies. If the policies are lost, the list shows which ones must
// arrive again before the rules are known. Only policies that were pushed over the mesh come
// back by themselves.
type groupList []string

// readGroupList returns nil if the list itself is lost. It is then rebuilt from the policies.
func readGroupList(dir string) (r groupList) {
	raw, _, err := keep.Look(filepath.Join(dir, groupListName), func(raw []byte) error { return identity.Unmarshal(raw, new(groupList)) })
	if err != nil || identity.Unmarshal(raw, &r) != nil {
		return nil
	}
	return r
}

// missing returns the listed groups of which f has never seen a version.
func (r groupList) missing(f policyFile) groupList {
	return slices.DeleteFunc(slices.Clone(r), func(group string) bool {
		_, seen := f.Seen[group]
		return seen
	})
}

// with returns a copy of the list that also names the given groups.
func (r groupList) with(groups []policy.Group) groupList {
	r = slices.Clone(r)
	for _, g := range groups {
		r = append(r, g.Group)
	}
	slices.Sort(r)
	return slices.Compact(r)
}

// saveGroupList stores the list, but only once the policies are on disk: a list that was ahead
// of them would look like a loss after a power cut. The caller holds r.mu.
func (r *Rules) saveGroupList() {
	next := r.groupList.missing(r.known).with(r.state.Groups)
	if r.unwritten || slices.Equal(next, r.groupList) {
		return
	}
	raw, err := identity.Marshal(next)
	if err == nil && r.home.Keep(groupListName, raw) == nil { // a failed write is retried at the next change or start
		r.groupList = next
	}
}
