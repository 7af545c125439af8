package rules

import (
	"bytes"
	"cmp"
	"os"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/internal/space"
	"outrider/offline/policy"
	"outrider/store/keep"
)

// The mesh keeps only current policies. Every node also keeps those that it saw replaced,
// since any node may become an admin's. They serve undo alone, and are never in force.
const (
	historyName     = "policy-history"
	maxHistory      = 400
	maxHistoryBytes = 1 << 20
)

// readHistory returns signed policies, oldest first; none of a missing or damaged file.
func (r *Rules) readHistory() (all [][]byte) {
	raw, err := os.ReadFile(r.home.Place(historyName))
	if err != nil || identity.Unmarshal(raw, &all) != nil {
		return nil
	}
	return all
}

// keepReplaced adds to the history what next drops. The lock is held.
func (r *Rules) keepReplaced(next file) {
	var gone [][]byte
	for _, k := range r.known.Versions {
		if !slices.ContainsFunc(next.Versions, func(o kept) bool { return bytes.Equal(o.Raw, k.Raw) }) {
			gone = append(gone, k.Raw)
		}
	}
	r.remember(gone)
}

// Remember adds signed policies that another admin's node passed on to the history.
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
		if size += len(s); size > maxHistoryBytes || len(all)-i > maxHistory {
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

// ofOthers returns the genuine versions that were not issued here. One of a removed admin
// counts only if a version that stands descends from it: a thief's is nothing to go back to.
func (d Service) ofOthers(issued issuedFile) (out []policy.Version) {
	if d.Roster == nil || !d.Home.IsAdmin() {
		return nil
	}
	seen, ancestors := map[[32]byte]bool{}, map[[32]byte]bool{}
	for _, v := range issued.versions() {
		seen[v.Signed.Hash()], ancestors[v.Supersedes] = true, true
	}
	var all []policy.Version
	for _, raw := range d.Rules.everKnown() {
		v, err := kept{Raw: raw}.version()
		if err != nil || seen[v.Signed.Hash()] {
			continue
		}
		if chain, _ := d.Roster.AdminChain(v.Signed.Issuer); chain != nil && v.Signed.Verify(d.Roster.Root().ID(), chain.Leaf()) == nil {
			seen[v.Signed.Hash()], all = true, append(all, v)
		}
	}
	slices.SortStableFunc(all, func(a, b policy.Version) int { return cmp.Compare(b.Sequence, a.Sequence) })
	for _, v := range all {
		if ancestors[v.Signed.Hash()] || !d.Rules.revoked(v.Signed) {
			ancestors[v.Supersedes], out = true, append(out, v)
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
