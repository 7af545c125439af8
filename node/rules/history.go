package rules

import (
	"bytes"
	"cmp"
	"os"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/internal/base/space"
	"outrider/offline/policy"
	"outrider/store/keep"
)

// The mesh keeps only current policies. Every node also keeps a history of those that it saw
// replaced, since any node may become an admin's. The history serves only for undo, and is
// never in force.
const (
	historyName     = "policy-history"
	maxHistory      = 400
	maxHistoryBytes = 1 << 20
)

// readHistory returns the history's signed policies, oldest first. It returns none if the file
// is missing or damaged.
func (r *Rules) readHistory() (all [][]byte) {
	raw, err := os.ReadFile(r.home.Place(historyName))
	if err != nil || identity.Unmarshal(raw, &all) != nil {
		return nil
	}
	return all
}

// addReplacedToHistory adds to the history the versions that next no longer has. The caller
// holds r.mu.
func (r *Rules) addReplacedToHistory(next policyFile) {
	var gone [][]byte
	for _, k := range r.known.Versions {
		if !slices.ContainsFunc(next.Versions, func(o storedVersion) bool { return bytes.Equal(o.Raw, k.Raw) }) {
			gone = append(gone, k.Raw)
		}
	}
	r.remember(gone)
}

// Remember adds signed policies from another admin's node to the history.
func (r *Rules) Remember(signed [][]byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remember(signed)
}

func (r *Rules) remember(signed [][]byte) {
	if len(signed) == 0 {
		return
	}
	all, size := r.readHistory(), 0
	for _, s := range signed {
		all = append(slices.DeleteFunc(all, func(o []byte) bool { return bytes.Equal(o, s) }), s)
	}
	for i, s := range slices.Backward(all) {
		size += len(s)
		if size > maxHistoryBytes || len(all)-i > maxHistory {
			all = all[i+1:]
			break
		}
	}
	raw, err := identity.Marshal(all)
	if err = cmp.Or(err, space.On(r.home.Place(), 0).Ask(int64(len(raw)))); err == nil {
		err = keep.Replace(r.home.Place(historyName), raw)
	}
	if err != nil {
		r.log.Warn("cannot save a replaced policy for undo", "err", err)
	}
}

// everKnown returns the history and the current policies.
func (r *Rules) everKnown() [][]byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	all := r.readHistory()
	for _, k := range r.known.Versions {
		all = append(all, k.Raw)
	}
	return all
}

// versionsOfOtherAdmins returns the authentic versions that were not issued on this node. A
// removed admin's version is included only if a valid version descends from it, so that undo
// cannot restore a version signed with a stolen key.
func (d Service) versionsOfOtherAdmins(issued issuedFile) (out []policy.Version) {
	if d.Roster == nil || !d.Home.IsAdmin() {
		return nil
	}
	seen, ancestors := map[[32]byte]bool{}, map[[32]byte]bool{}
	for _, v := range issued.versions() {
		seen[v.Signed.Hash()], ancestors[v.Supersedes] = true, true
	}
	var all []policy.Version
	for _, raw := range d.Rules.everKnown() {
		v, err := storedVersion{Raw: raw}.version()
		if err != nil || seen[v.Signed.Hash()] {
			continue
		}
		if chain, _ := d.Roster.AdminChain(v.Signed.Issuer); chain != nil && v.Signed.Verify(d.Roster.Root().ID(), chain.Leaf()) == nil {
			seen[v.Signed.Hash()] = true
			all = append(all, v)
		}
	}
	slices.SortStableFunc(all, func(a, b policy.Version) int { return cmp.Compare(b.Sequence, a.Sequence) })
	for _, v := range all {
		if ancestors[v.Signed.Hash()] || !d.Rules.revoked(v.Signed) {
			ancestors[v.Supersedes] = true
			out = append(out, v)
		}
	}
	slices.Reverse(out)
	return out
}

// Signed returns the policies issued here, for other admins' histories.
func (d Service) Signed() (out [][]byte, err error) {
	f, err := d.loadIssued()
	for _, c := range f.Configs {
		out = append(out, c.Raw)
	}
	return out, err
}
