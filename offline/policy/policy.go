// Package policy defines policies: security groups, the options that say what their members may
// do, and the archive user, if any. The code calls a policy option a switch.
//
// Start with [Config], one version of a group's policy, and [Table], which defines every
// option. [Judge] computes the [State] in force from all known versions, and [State.Policy]
// gives the result for one user.
//
// One version of a group's policy is the body of an identity.SignedConfig,
// whose scope is the group's name: CBOR, a map with integer keys.
//
//	1  members    user ids, 16 bytes each, ascending; absent for the group "default"
//	2  switches   map of the options that differ from their defaults, by the keys of Table: true, a number or a text
//	3  compliance user id of the archive user; absent: none
//	4  withdrawn  true: this version and all before it are void
//	5  rooms      titles of the default rooms of the group's members, ascending
//	6  rooms of all  the same for all users of the network
//	7  clear      those of these titles whose rooms may leave the network unencrypted, ascending
//	8  tracks     hours for which the members' tracks are kept; absent: no longer than their positions
//	9  reader key the user key that the archive user must have, 32 bytes; absent: any
//	10 history    the edits that this version includes, see edit; absent: it replaces all lower numbers
//	11 operators  only in the [OperatorList]: [user id, reach, number], ascending by user
//
// Unknown keys come from a newer release. They are skipped, the known options are still
// enforced, and Config.Later is set so that the admin is warned.
//
// The policy in force depends only on the set of known versions and their sources, never on the
// order in which they arrived.
package policy

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/envelope/room"
	"outrider/mesh/identity"
)

// Limits.
const (
	// MaxGroups is how many groups a network has at most.
	MaxGroups = 100
	// MaxMembers is how many members a group lists at most.
	MaxMembers = 2048
	// MaxRooms is how many default rooms a version names at most.
	MaxRooms = 8
	// MaxName is the longest name of a group, which is also used as a file name.
	MaxName = identity.MaxScope
	// MaxKeepTracks is the longest time for which tracks are kept.
	MaxKeepTracks = 30 * 24 * time.Hour
	// MaxExpiry is the longest time for which an exported version can be applied.
	MaxExpiry = 30 * 24 * time.Hour
	// MaxPrivilegedExpiry is MaxExpiry for a version that names an archive user, because
	// whoever finds it could use it to read all messages.
	MaxPrivilegedExpiry = 24 * time.Hour
)

// Default is the group of all users who are in no other.
const Default = "default"

// ErrMalformed is wrapped by every error about an invalid policy.
var ErrMalformed = identity.ErrMalformed

// A Config is one version of a group's policy.
type Config struct {
	Group      string
	Sequence   uint64        // version number
	Supersedes [32]byte      // hash of the version that its issuer meant to replace, or zero
	Pushed     bool          // sent over the mesh; otherwise exported as a link or file
	NotBefore  time.Time     // when the version was made
	Expires    time.Time     // until when it may be applied; required if it is exported
	MaxAge     time.Duration // how long after NotBefore it may be applied, by admin-signed times; 0 for no limit
	Members    []identity.UserID
	Switches   Switches        // the policy options
	Compliance identity.UserID // the archive user, or zero
	Withdrawn  bool            // this version and all before it are void

	// ReaderKey is the pinned key of the archive user. Zero, as in releases 1 and 2, accepts any key.
	ReaderKey identity.PublicKey

	// Rooms and NetworkRooms are the titles of the default rooms for the group's members, and
	// for all users.
	Rooms, NetworkRooms []string
	// Clear lists the default rooms that a TAK bridge may forward unencrypted.
	Clear []string
	// KeepTracks is how long recipients of a member's live positions keep the track, in whole hours.
	KeepTracks time.Duration

	// Operators is the content of the [OperatorList], sorted by user. No security group has any.
	Operators []Operator

	// Later is set by Read if a newer release wrote keys that this one cannot enforce.
	Later bool

	history []edit // the edits that this version includes; see Follow
}

// body is the wire form of a Config, without the fields of identity.SignedConfig.
type body struct {
	Members    []byte         `cbor:"1,keyasint,omitempty"`
	Switches   map[uint64]any `cbor:"2,keyasint,omitempty"`
	Compliance []byte         `cbor:"3,keyasint,omitempty"`
	Withdrawn  bool           `cbor:"4,keyasint,omitempty"`
	Rooms      []string       `cbor:"5,keyasint,omitempty"`
	OfAll      []string       `cbor:"6,keyasint,omitempty"`
	Clear      []string       `cbor:"7,keyasint,omitempty"`
	Tracks     uint64         `cbor:"8,keyasint,omitempty"`
	ReaderKey  []byte         `cbor:"9,keyasint,omitempty"`
	History    []edit         `cbor:"10,keyasint,omitempty"`
	Operators  []Operator     `cbor:"11,keyasint,omitempty"`
}

// knownKeys is the highest key of a body that this release knows.
const knownKeys = 11

// Sign validates and encodes c, and signs it with the admin key.
func (c Config) Sign(network identity.NetworkID, admin identity.PrivateKey) (identity.SignedConfig, error) {
	c.Members = slices.Clone(c.Members)
	slices.SortFunc(c.Members, identity.UserID.Compare)
	c.Members = slices.Compact(c.Members)
	c.Rooms = titles(c.Rooms)
	c.NetworkRooms = titles(c.NetworkRooms)
	c.Clear = titles(c.Clear)
	if err := c.check(); err != nil {
		return identity.SignedConfig{}, fmt.Errorf("policy: sign: %w", err)
	}
	b := body{Switches: c.Switches.encode(), Withdrawn: c.Withdrawn, Rooms: c.Rooms, OfAll: c.NetworkRooms, Clear: c.Clear, Tracks: uint64(c.KeepTracks / time.Hour)}
	b.History = c.history
	b.Operators = c.Operators
	for _, m := range c.Members {
		b.Members = append(b.Members, m[:]...)
	}
	if !c.Compliance.IsZero() {
		b.Compliance = c.Compliance[:]
	}
	if c.Pinned() {
		b.ReaderKey = c.ReaderKey[:]
	}
	raw, err := identity.Marshal(b)
	if err != nil {
		return identity.SignedConfig{}, fmt.Errorf("policy: sign: %w", err)
	}
	s, err := identity.SignedConfig{
		Scope: c.Group, Sequence: c.Sequence, Supersedes: c.Supersedes, Handout: c.handout(),
		NotBefore: c.NotBefore, Expires: c.Expires, MaxAge: c.MaxAge, Body: raw,
	}.Sign(network, admin)
	if err != nil {
		return s, fmt.Errorf("policy: sign: %w", err)
	}
	return s, nil
}

func (c Config) handout() identity.Handout {
	if c.Pushed {
		return identity.Pushed
	}
	return identity.HandedOut
}

// Read decodes and validates the policy in s. It does not check the signature.
func Read(s identity.SignedConfig) (Config, error) {
	c := Config{
		Group: s.Scope, Sequence: s.Sequence, Supersedes: s.Supersedes, Pushed: s.Handout == identity.Pushed,
		NotBefore: s.NotBefore, Expires: s.Expires, MaxAge: s.MaxAge, Switches: Allowed,
	}
	err := c.readBody(s.Body)
	if err == nil {
		err = c.check()
	}
	if err != nil {
		return Config{}, fmt.Errorf("policy: read: %w", err)
	}
	return c, nil
}

func (c *Config) readBody(raw []byte) error {
	var b body
	if err := identity.UnmarshalOpen(raw, &b); err != nil {
		return err
	}
	var err error
	if c.Later, err = hasUnknownKeys(raw); err != nil {
		return err
	}
	const size = len(identity.UserID{})
	if len(b.Members)%size != 0 || len(b.Compliance) != 0 && len(b.Compliance) != size {
		return fmt.Errorf("user id of wrong length: %w", ErrMalformed)
	}
	for id := range slices.Chunk(b.Members, size) {
		c.Members = append(c.Members, identity.UserID(id))
	}
	later, err := c.decode(b.Switches)
	if err != nil {
		return err
	}
	c.Later = c.Later || later
	copy(c.Compliance[:], b.Compliance)
	if n := copy(c.ReaderKey[:], b.ReaderKey); len(b.ReaderKey) > 0 && (len(b.ReaderKey) != n || n != len(c.ReaderKey) || !c.Pinned()) {
		return fmt.Errorf("the archive user's key: %w", ErrMalformed)
	}
	c.Withdrawn = b.Withdrawn
	c.Rooms = b.Rooms
	c.NetworkRooms = b.OfAll
	c.Clear = b.Clear
	c.history = b.History
	c.Operators = b.Operators
	c.KeepTracks = time.Duration(min(b.Tracks, uint64(MaxKeepTracks/time.Hour))) * time.Hour
	if c.Later {
		return nil // only the release that wrote it knows its canonical form
	}
	b.Switches = c.Switches.encode()
	reencoded, err := identity.Marshal(b)
	if err != nil || !bytes.Equal(reencoded, raw) {
		return fmt.Errorf("not the deterministic form: %w", ErrMalformed)
	}
	return nil
}

// hasUnknownKeys reports whether a body has keys that this release does not know.
func hasUnknownKeys(raw []byte) (bool, error) {
	var all map[uint64]any
	if err := identity.UnmarshalOpen(raw, &all); err != nil {
		return false, err
	}
	for k := range all {
		if k > knownKeys {
			return true, nil
		}
	}
	return false, nil
}

// ErrWindow means that an exported policy could be applied for longer than is allowed.
var ErrWindow = errors.New("valid for too long")

// check validates c. Both Sign and Read call it.
func (c Config) check() error {
	if err := CheckName(c.Group); err != nil {
		return err
	}
	switch {
	case len(c.Members) > MaxMembers:
		return fmt.Errorf("%d members, a group has at most %d: %w", len(c.Members), MaxMembers, ErrMalformed)
	case c.KeepTracks < 0 || c.KeepTracks > MaxKeepTracks || c.KeepTracks%time.Hour != 0:
		return fmt.Errorf("tracks are kept for whole hours, and 30 days at most: %w", ErrMalformed)
	case c.Pinned() && c.Compliance.IsZero():
		return fmt.Errorf("an archive user's key without an archive user: %w", ErrMalformed)
	case c.Group == Default && len(c.Members) > 0:
		return fmt.Errorf("group %s lists no members, it has all who are in no other: %w", Default, ErrMalformed)
	}
	for i, m := range c.Members {
		if m.IsZero() || i > 0 && c.Members[i-1].Compare(m) >= 0 {
			return fmt.Errorf("members out of order: %w", ErrMalformed)
		}
	}
	if err := cmp.Or(c.checkSwitches(), c.checkHistory(), c.checkOperators()); err != nil {
		return err
	}
	if err := c.checkRooms(); err != nil || c.Pushed {
		return err
	}
	window, longest := c.Expires.Sub(c.NotBefore), MaxExpiry
	if !c.Compliance.IsZero() {
		longest = MaxPrivilegedExpiry
	}
	if window > longest {
		return fmt.Errorf("%w: %v, at most %v are possible: %w", ErrWindow, window, longest, ErrMalformed)
	}
	return nil
}

// titles returns the sorted union of lists.
func titles(lists ...[]string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lists...))))
}

func (c Config) checkRooms() error {
	if n := len(c.Rooms) + len(c.NetworkRooms); n > MaxRooms {
		return fmt.Errorf("%d default rooms, a group names at most %d: %w", n, MaxRooms, ErrMalformed)
	}
	if !slices.Equal(c.Rooms, titles(c.Rooms)) || !slices.Equal(c.NetworkRooms, titles(c.NetworkRooms)) {
		return fmt.Errorf("rooms out of order: %w", ErrMalformed)
	}
	for _, s := range slices.Concat(c.Rooms, c.NetworkRooms) {
		if tidy, err := room.Title(s); err != nil || tidy != s {
			return fmt.Errorf("a room's title is one line of 1 to %d bytes: %w", room.MaxTitle, ErrMalformed)
		}
	}
	return c.checkClear()
}

// CheckName returns an error unless s is a valid group name: 1 to 32 lower-case letters, digits
// and hyphens, not starting with a hyphen.
func CheckName(s string) error {
	ok := s != "" && len(s) <= MaxName && s[0] != '-'
	for _, r := range s {
		ok = ok && (r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '-')
	}
	if !ok {
		return fmt.Errorf("a group's name has 1 to %d lowercase letters, digits and hyphens: %w", MaxName, ErrMalformed)
	}
	return nil
}
