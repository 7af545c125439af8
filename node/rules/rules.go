// Package rules stores, validates, issues and applies signed policies, which say what a
// network's users may do. Package [policy] defines their format and resolves conflicts between
// them.
//
// Start with [Rules], which holds the versions that this node knows and answers what is in
// force for a user. [Service] adds the actions of admins and operators: issuing a version, and
// reading or applying an exported one. [Routes] serves them over HTTP.
package rules

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/offline/policy"
	"outrider/offline/roster"
	"outrider/store/keep"
)

// maxTies is how many different versions of a policy with the same version number are kept.
// Such a tie is a conflict, which is reported and is resolved by taking the stricter value of
// each option. Two versions are enough to detect it, and more would hardly make the result
// stricter.
const maxTies = 4

// policyFile is the content of the file "policy": the versions that this node knows. They are
// kept there regardless of their dates, and survive a loss of the store.
type policyFile struct {
	Versions []storedVersion   `cbor:"1,keyasint"`
	Seen     map[string]uint64 `cbor:"2,keyasint"` // the highest version number ever seen for each group; never decreases
}

// A storedVersion is one signed policy and how it arrived.
type storedVersion struct {
	Raw    []byte        `cbor:"1,keyasint"` // identity.SignedConfig
	Admin  []byte        `cbor:"2,keyasint"` // its issuer's certificate
	Source policy.Source `cbor:"3,keyasint"`
	// Mark is set if the version was accepted under a clock that is not yet confirmed.
	Mark *home.Unverified `cbor:"4,keyasint,omitempty"`
}

// Rules holds the policy versions that this node knows, and the resulting state in force. It is
// safe for concurrent use.
type Rules struct {
	home *home.Home
	log  *slog.Logger

	mu        sync.Mutex
	roster    *roster.Roster // nil while the node is enrolling
	known     policyFile
	lost      bool // the file and its copy are damaged, and nothing was written since
	unwritten bool // known has changes that are not on disk
	groupList groupList
	state     policy.State
	rulings   map[identity.UserID]chat.Policy // cache of each user's policy, derived from r.state
	changed   chan struct{}                   // closed and replaced when r.state changes
}

// Load reads the policies in a data directory. members is the network's roster, which supplies
// revocations and the policies pushed over the mesh; it may be nil.
func Load(h *home.Home, members *roster.Roster, log *slog.Logger) (*Rules, error) {
	r := &Rules{home: h, log: log, roster: members, groupList: readGroupList(h.Place()), changed: make(chan struct{})}
	raw, _, err := keep.Read(h.Place(fileName), checkFile, h.Shelf())
	if err == nil {
		err = identity.Unmarshal(raw, &r.known)
	}
	if errors.Is(err, keep.ErrDamaged) {
		r.lost, r.known = true, policyFile{}
		log.Error("this node's policies were damaged on its disk: files and positions are refused until they come again, from a neighbour or by an admin's link", "err", err)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("rules: read policy: %w; if a later version of Outrider wrote %s, install that again", err, h.Path(fileName))
	}
	if r.known.Seen == nil {
		r.known.Seen = map[string]uint64{}
	}
	if err := r.refresh(); err != nil { // a full disk must not keep the node from starting
		log.Error("cannot save a policy received over the mesh", "err", err)
	}
	return r, nil
}

// Look returns the policies in force in a data directory that another process may be using. It
// does not take revocations into account. damage says what is wrong with the policy file, even
// if its copy could be used.
func Look(dir string) (groups []policy.Group, damage string) {
	path := filepath.Join(dir, fileName)
	r := &Rules{log: slog.New(slog.DiscardHandler), groupList: readGroupList(dir)} // read the list first, because it is written last
	raw, _, err := keep.Look(path, checkFile)
	if err == nil {
		err = identity.Unmarshal(raw, &r.known)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err.Error()
	}
	r.recompute()
	if missing := r.groupList.missing(r.known); len(missing) > 0 {
		return r.state.Groups, "those of these groups are lost: " + strings.Join(missing, ", ")
	}
	return r.state.Groups, home.Spoilt(path, checkFile)
}

// fileName is the policy file's path within the data directory.
const fileName = "policy"

func checkFile(raw []byte) error { return identity.Unmarshal(raw, new(policyFile)) }

// Changed returns a channel that is closed when the state in force changes. Call it before
// reading the state.
func (r *Rules) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// State returns the policies in force.
func (r *Rules) State() policy.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}

// Run applies the policies that arrive over the mesh, until ctx ends.
func (r *Rules) Run(ctx context.Context) error {
	for logged := false; ; {
		changed := r.roster.Changed()
		err := r.refresh()
		if err != nil && !logged {
			r.log.Error("cannot save a policy received over the mesh", "err", err)
		}
		logged = err != nil
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}

// Refresh applies the roster's policies now, without waiting for Run to do it.
func (r *Rules) Refresh() {
	_ = r.refresh() // Run logs write errors
}

// refresh adds the roster's pushed policies and recomputes the state. If they cannot be
// written, they still apply while this process runs.
func (r *Rules) refresh() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.known.clone()
	if r.roster != nil {
		for _, o := range r.roster.Configs() {
			next.add(storedVersion{Raw: o.Config.Raw(), Admin: o.Chain.Leaf().Raw(), Source: policy.FromMesh})
		}
	}
	return r.writeAndUse(next)
}

// writeAndUse stores next, and puts it in force even if storing fails. The caller holds r.mu.
func (r *Rules) writeAndUse(next policyFile) error {
	err := r.write(next)
	r.unwritten = err != nil
	r.use(next)
	return err
}

// use puts next in force. The caller holds r.mu.
func (r *Rules) use(next policyFile) {
	before := r.state
	r.addReplacedToHistory(next)
	r.known = next
	r.recompute()
	r.saveGroupList()
	if !sameState(before, r.state) {
		close(r.changed)
		r.changed = make(chan struct{})
	}
}

func (r *Rules) write(next policyFile) error {
	raw, err := identity.Marshal(next)
	if err != nil {
		return fmt.Errorf("rules: keep policy: %w", err)
	}
	if old, err := identity.Marshal(r.known); err == nil && !r.unwritten && string(old) == string(raw) {
		return nil
	}
	if r.lost && !r.unwritten {
		r.home.Shelf().Lose(r.home.Place(fileName), "was damaged, and its copy too; it was written anew with what came again. Apply again what came by link or file")
	}
	if err := r.home.Keep(fileName, raw); err != nil {
		return err
	}
	r.lost, r.unwritten = false, false
	return nil
}

// recompute derives the state in force from r.known. The caller holds r.mu.
func (r *Rules) recompute() {
	var list []policy.Version
	hasRevoked := map[string]bool{}
	for _, k := range r.known.Versions {
		v, err := k.version()
		if err != nil {
			r.log.Warn("cannot read a saved policy", "err", err)
			continue
		}
		if r.revoked(v.Signed) {
			hasRevoked[v.Group] = true
			continue
		}
		list = append(list, v)
	}
	r.state, r.rulings = policy.Judge(list), map[identity.UserID]chat.Policy{}
	r.state.InvitedOperator = r.invitedOperator()
	r.state.Lost = r.lost || len(r.groupList.missing(r.known)) > 0
	for i, g := range r.state.Groups {
		if !hasRevoked[g.Group] {
			r.state.Groups[i].Seen = max(g.Seen, r.known.Seen[g.Group])
		}
		if len(g.Against) > 0 {
			r.log.Warn("two policies have the same version number: the stricter value of each option applies", "err", "equivocation")
		}
	}
}

func (r *Rules) invitedOperator() identity.UserID {
	if r.home == nil { // in Look
		return identity.UserID{}
	}
	return r.home.InvitedOperator()
}

// revoked reports whether a revocation of its issuer has invalidated c.
func (r *Rules) revoked(c identity.SignedConfig) bool {
	return r.roster != nil && r.roster.ConfigFallen(c)
}

func (k storedVersion) version() (policy.Version, error) {
	s, err := identity.ParseConfig(k.Raw)
	if err != nil {
		return policy.Version{}, err
	}
	c, err := policy.Read(s)
	return policy.Version{Config: c, Signed: s, Source: k.Source, Unverified: k.Mark != nil, Limited: k.limited()}, err
}

// limited reports whether the issuer lacks some admin role. It is false if k has no issuer's
// certificate, as is the case for entries in the list of versions issued on this node.
func (k storedVersion) limited() bool {
	admin, err := identity.ParseCertificate(k.Admin)
	return err == nil && limited(admin)
}

func limited(admin identity.Certificate) bool {
	return admin.Roles&identity.RoleAdmin != identity.RoleAdmin
}

func (f policyFile) clone() policyFile {
	return policyFile{Versions: slices.Clone(f.Versions), Seen: maps.Clone(f.Seen)}
}

// add inserts a version unless it is known or outdated, and drops the versions that it
// outdates. For each group, source, issuer and branch, only versions with the highest number
// stay. A branch (see policy.Branch) is a separate series of version numbers.
func (f *policyFile) add(k storedVersion) {
	s, err := identity.ParseConfig(k.Raw)
	if err != nil {
		return
	}
	sameSeries := func(t identity.SignedConfig) bool {
		return t.Scope == s.Scope && t.Issuer == s.Issuer && policy.Branch(t) == policy.Branch(s)
	}
	ties := 0
	for _, o := range f.Versions {
		if o.Source != k.Source {
			continue
		}
		if string(o.Raw) == string(k.Raw) {
			return
		}
		if t, err := identity.ParseConfig(o.Raw); err == nil && sameSeries(t) {
			if t.Sequence > s.Sequence {
				return
			}
			if t.Sequence == s.Sequence {
				ties++
			}
		}
	}
	if ties >= maxTies {
		return
	}
	f.Versions = slices.DeleteFunc(f.Versions, func(o storedVersion) bool {
		t, err := identity.ParseConfig(o.Raw)
		return err != nil || o.Source == k.Source && sameSeries(t) && t.Sequence < s.Sequence
	})
	f.Versions = append(f.Versions, k)
	f.Seen[s.Scope] = max(f.Seen[s.Scope], s.Sequence)
}

// sameState reports whether a and b are the same in everything that users see.
func sameState(a, b policy.State) bool {
	sameOperators := a.InvitedOperator == b.InvitedOperator && slices.Equal(a.Operators, b.Operators)
	return sameOperators && a.Lost == b.Lost && slices.Equal(a.Released, b.Released) && maps.Equal(a.Withdrawn, b.Withdrawn) && reflect.DeepEqual(a.Groups, b.Groups)
}

// versions returns a group's versions whose issuers are not revoked.
func (r *Rules) versions(group string) (list []policy.Version) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, k := range r.known.Versions {
		if v, err := k.version(); err == nil && v.Group == group && !r.revoked(v.Signed) {
			list = append(list, v)
		}
	}
	return list
}

// Confirm rechecks the versions that were accepted under an unconfirmed clock, once the time is
// known, and drops those that had expired. Its arguments are the trusted time, the node's
// uptime, and whether the clock was set since the node started.
func (r *Rules) Confirm(now time.Time, uptime time.Duration, clockWasSet bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.known.clone()
	next.Versions = nil
	for _, k := range r.known.Versions {
		if k.Mark != nil && k.Mark.Late(now, uptime, clockWasSet) {
			r.log.Warn("a policy is ignored: it had expired when it was applied")
			continue
		}
		k.Mark = nil
		next.Versions = append(next.Versions, k)
	}
	return r.writeAndUse(next)
}

// checkNotOutdated returns an error if v is withdrawn, or if a single known version is enough
// to outdate it.
func (r *Rules) checkNotOutdated(v policy.Version) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !v.Withdrawn && v.Sequence <= r.state.Withdrawn[v.Group] {
		return ErrConfigWithdrawn
	}
	for _, k := range r.known.Versions {
		o, err := k.version()
		if err == nil && o.Group == v.Group && (o.Source > v.Source && o.Sequence > v.Sequence || o.Source == v.Source && o.Replaces(v)) && !r.revoked(o.Signed) {
			return fmt.Errorf("version %d, this is %d: %w", o.Sequence, v.Sequence, ErrConfigOlder)
		}
	}
	return nil
}

// with returns the state in force, and the state that adding k would give.
func (r *Rules) statesWith(k storedVersion) (before, after policy.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.known.clone()
	next.add(k)
	try := Rules{home: r.home, log: slog.New(slog.DiscardHandler), roster: r.roster, known: next, groupList: r.groupList}
	try.recompute()
	return r.state, try.state
}

// addDurably stores k and puts it in force. If the write fails, nothing has changed.
func (r *Rules) addDurably(k storedVersion) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.known.clone()
	next.add(k)
	if err := r.write(next); err != nil {
		return err
	}
	r.use(next)
	return nil
}

// seen returns a group's highest version number ever seen. If a revoked admin signed that
// version, it returns the highest valid version's number instead, because a stolen key may have
// used the largest possible number.
func (r *Rules) seen(group string) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	var highestValid uint64
	seen, seenIsRevoked := r.known.Seen[group], false
	for _, k := range r.known.Versions {
		c, err := identity.ParseConfig(k.Raw)
		switch {
		case err != nil || c.Scope != group:
		case r.revoked(c):
			seenIsRevoked = seenIsRevoked || c.Sequence == seen
		default:
			highestValid = max(highestValid, c.Sequence)
		}
	}
	if seenIsRevoked {
		return highestValid
	}
	return seen
}

// hasUnverified reports whether any version was accepted under a clock that is still unconfirmed.
func (r *Rules) hasUnverified() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.known.Versions, func(k storedVersion) bool { return k.Mark != nil })
}

// Warnings returns the codes of the policy problems that an operator should know about.
func (r *Rules) Warnings(now time.Time) (codes []string) {
	if r.hasUnverified() {
		codes = append(codes, "config_unverified")
	}
	st := r.State()
	if st.Lost {
		codes = append(codes, "policy_lost")
	}
	for _, g := range st.Groups {
		if g.Unverified && allowsForwarding(g) {
			codes = append(codes, "config_waits")
		}
		if len(g.Against) > 0 {
			codes = append(codes, "config_conflict")
		}
		if g.Merged && r.home.IsAdmin() {
			codes = append(codes, "config_merged")
		}
		if pastDays(g.Expires, now) > 0 {
			codes = append(codes, "config_past_date")
		}
	}
	return codes
}
