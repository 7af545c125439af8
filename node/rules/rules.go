// Package rules stores, validates, issues and applies signed policies, which say what
// a network's users may do.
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

// maxTies is how many versions that claim one number are kept: two are enough
// for the alarm, and the stricter value of more is hardly stricter.
const maxTies = 4

// file is what a node keeps of the policies it knows, in the file
// "policy": whatever the date, and also if its store is lost.
type file struct {
	Versions []kept            `cbor:"1,keyasint"`
	Seen     map[string]uint64 `cbor:"2,keyasint"` // group: highest sequence ever seen; never falls
}

type kept struct {
	Raw    []byte        `cbor:"1,keyasint"` // identity.SignedConfig
	Admin  []byte        `cbor:"2,keyasint"` // its issuer's certificate
	Source policy.Source `cbor:"3,keyasint"`
	// Mark is set while the clock that let it in has not been confirmed.
	Mark *home.Unverified `cbor:"4,keyasint,omitempty"`
}

// Rules are what this node knows of the network's policies, and what follows
// from it. They are safe for concurrent use.
type Rules struct {
	home *home.Home
	log  *slog.Logger

	mu        sync.Mutex
	roster    *roster.Roster // nil while the node is enrolling
	known     file
	lost      bool // the file and its copy are damaged, and nothing was written since
	unwritten bool // known is ahead of the disk
	roll      roll
	state     policy.State
	rulings   map[identity.UserID]chat.Policy // worked out from state so far
	changed   chan struct{}
}

// Load reads what the folder knows. With a roster, which may be nil, what was pushed
// and who is revoked count.
func Load(h *home.Home, known *roster.Roster, log *slog.Logger) (*Rules, error) {
	r := &Rules{home: h, log: log, roster: known, roll: readRoll(h.Place()), changed: make(chan struct{})}
	raw, _, err := keep.Read(h.Place(fileName), checkFile, h.Shelf())
	if err == nil {
		err = identity.Unmarshal(raw, &r.known)
	}
	if errors.Is(err, keep.ErrDamaged) {
		r.lost, r.known = true, file{}
		log.Error("this node's policies were damaged on its disk: files and positions are refused until they come again, from a neighbour or by an admin's link", "err", err)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("rules: read policy: %w; if a later version of Outrider wrote %s, install that again", err, h.Path(fileName))
	}
	if r.known.Seen == nil {
		r.known.Seen = map[string]uint64{}
	}
	if err := r.refresh(); err != nil { // a full disk keeps no node from starting
		log.Error("cannot save a policy received over the mesh", "err", err)
	}
	return r, nil
}

// Look tells what is in force on a folder that may be another's, but for what a
// revocation has ended, and why the file cannot be used; its copy may serve.
func Look(dir string) (groups []policy.Group, damage string) {
	path := filepath.Join(dir, fileName)
	r := &Rules{log: slog.New(slog.DiscardHandler), roll: readRoll(dir)} // first: it is written last
	raw, _, err := keep.Look(path, checkFile)
	if err == nil {
		err = identity.Unmarshal(raw, &r.known)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err.Error()
	}
	r.judge()
	if missing := r.roll.missing(r.known); len(missing) > 0 {
		return r.state.Groups, "those of these groups are lost: " + strings.Join(missing, ", ")
	}
	return r.state.Groups, home.Spoilt(path, checkFile)
}

// fileName is where it lies in the folder.
const fileName = "policy"

func checkFile(raw []byte) error { return identity.Unmarshal(raw, new(file)) }

// Changed returns a channel that is closed when what is in force changes. Ask
// for it before reading.
func (r *Rules) Changed() <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.changed
}

// State returns all that is in force.
func (r *Rules) State() policy.State {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.state
}

// Run takes in what the mesh brings, until ctx ends.
func (r *Rules) Run(ctx context.Context) error {
	for told := false; ; {
		news := r.roster.Changed()
		err := r.refresh()
		if err != nil && !told {
			r.log.Error("cannot save a policy received over the mesh", "err", err)
		}
		told = err != nil
		select {
		case <-ctx.Done():
			return nil
		case <-news:
		}
	}
}

// Refresh does now what Run does a moment after the roster has changed.
func (r *Rules) Refresh() {
	_ = r.refresh() // Run says what could not be written
}

// refresh takes in what was pushed and works out what is in force. What could
// not be written counts all the same while this process runs.
func (r *Rules) refresh() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.known.clone()
	if r.roster != nil {
		for _, o := range r.roster.Configs() {
			next.add(kept{Raw: o.Config.Raw(), Admin: o.Chain.Leaf().Raw(), Source: policy.FromMesh})
		}
	}
	return r.keep(next)
}

// keep writes a file and uses it, written or not. The lock is held.
func (r *Rules) keep(next file) error {
	err := r.write(next)
	r.unwritten = err != nil
	r.use(next)
	return err
}

// use makes a file the one that counts. The lock is held.
func (r *Rules) use(next file) {
	before := r.state
	r.keepReplaced(next)
	r.known = next
	r.judge()
	r.keepRoll()
	if !sameState(before, r.state) {
		close(r.changed)
		r.changed = make(chan struct{})
	}
}

func (r *Rules) write(next file) error {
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

// judge works out what is in force. The lock is held.
func (r *Rules) judge() {
	var list []policy.Version
	void := map[string]bool{}
	for _, k := range r.known.Versions {
		v, err := k.version()
		if err != nil {
			r.log.Warn("cannot read a saved policy", "err", err)
			continue
		}
		if r.revoked(v.Signed) {
			void[v.Group] = true
			continue
		}
		list = append(list, v)
	}
	r.state, r.rulings = policy.Judge(list), map[identity.UserID]chat.Policy{}
	r.state.Lost = r.lost || len(r.roll.missing(r.known)) > 0
	for i, g := range r.state.Groups {
		if !void[g.Group] {
			r.state.Groups[i].Seen = max(g.Seen, r.known.Seen[g.Group])
		}
		if len(g.Against) > 0 {
			r.log.Warn("two policies have the same version number: the stricter value of each option applies", "err", "equivocation")
		}
	}
}

func (r *Rules) revoked(c identity.SignedConfig) bool {
	return r.roster != nil && r.roster.ConfigFallen(c)
}

func (k kept) version() (policy.Version, error) {
	s, err := identity.ParseConfig(k.Raw)
	if err != nil {
		return policy.Version{}, err
	}
	c, err := policy.Read(s)
	return policy.Version{Config: c, Signed: s, Source: k.Source, Unverified: k.Mark != nil, Limited: k.limited()}, err
}

// limited is false for the list of issued versions, which holds no certificates.
func (k kept) limited() bool {
	admin, err := identity.ParseCertificate(k.Admin)
	return err == nil && limited(admin)
}

func limited(admin identity.Certificate) bool {
	return admin.Roles&identity.RoleAdmin != identity.RoleAdmin
}

func (f file) clone() file {
	return file{Versions: slices.Clone(f.Versions), Seen: maps.Clone(f.Seen)}
}

// add enters a version, unless it is there, and drops what it outdates: of one
// group, source, issuer and branch the highest sequence stays, with those that claim
// the same.
func (f *file) add(k kept) {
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
	f.Versions = slices.DeleteFunc(f.Versions, func(o kept) bool {
		t, err := identity.ParseConfig(o.Raw)
		return err != nil || o.Source == k.Source && sameSeries(t) && t.Sequence < s.Sequence
	})
	f.Versions = append(f.Versions, k)
	f.Seen[s.Scope] = max(f.Seen[s.Scope], s.Sequence)
}

// sameState reports whether nothing that anybody sees has changed.
func sameState(a, b policy.State) bool {
	return a.Lost == b.Lost && slices.Equal(a.Released, b.Released) && maps.Equal(a.Withdrawn, b.Withdrawn) && reflect.DeepEqual(a.Groups, b.Groups)
}

// versions returns those of a group that count.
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

// Confirm judges again what an unconfirmed clock has let in, once the time is
// known; ran is how long this node has been up.
func (r *Rules) Confirm(now time.Time, ran time.Duration, stepped bool) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.known.clone()
	next.Versions = nil
	for _, k := range r.known.Versions {
		if k.Mark != nil && k.Mark.Late(now, ran, stepped) {
			r.log.Warn("a policy is ignored: it had expired when it was applied")
			continue
		}
		k.Mark = nil
		next.Versions = append(next.Versions, k)
	}
	return r.keep(next)
}

// admits says why a version would not be taken: one that is known outdates it,
// whatever else there is.
func (r *Rules) admits(v policy.Version) error {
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

// with returns what is in force, and what would be with one version more.
func (r *Rules) with(k kept) (before, after policy.State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := r.known.clone()
	next.add(k)
	try := Rules{home: r.home, log: slog.New(slog.DiscardHandler), roster: r.roster, known: next, roll: r.roll}
	try.judge()
	return r.state, try.state
}

// take keeps one version more. It is durable when this returns nil; when it
// could not be written nothing has changed.
func (r *Rules) take(k kept) error {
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

// seen is the highest sequence of a group that was ever seen, but for that of an admin
// who is out: a thief's may be the last number there is.
func (r *Rules) seen(group string) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	var standing uint64
	seen, void := r.known.Seen[group], false
	for _, k := range r.known.Versions {
		c, err := identity.ParseConfig(k.Raw)
		switch {
		case err != nil || c.Scope != group:
		case r.revoked(c):
			void = void || c.Sequence == seen
		default:
			standing = max(standing, c.Sequence)
		}
	}
	if void {
		return standing
	}
	return seen
}

// marked reports whether something was let in by a clock that nobody has
// confirmed since.
func (r *Rules) marked() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.known.Versions, func(k kept) bool { return k.Mark != nil })
}

// Warnings are what an operator must know of the policies.
func (r *Rules) Warnings(now time.Time) (codes []string) {
	if r.marked() {
		codes = append(codes, "config_unverified")
	}
	st := r.State()
	if st.Lost {
		codes = append(codes, "policy_lost")
	}
	for _, g := range st.Groups {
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
