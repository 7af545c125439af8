package epochs

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// People is a user's view of other users: their names, the trust in their keys, and the
// conversations that they are in.
type People struct {
	history.Owner
	hist *history.History
	recs *history.Records
	arch *Archive
	deps *Deps

	Rooms     Rooms        // Deprecated: use Deps.Rooms.
	RevokedMS atomic.Int64 // when this user was revoked, in Unix ms, or 0; see Revoked
}

// Rooms provides the membership of conversations of chat.KindRoom, which each user tracks
// separately. Package rooms implements it.
type Rooms interface {
	chat.Group
	// JudgeEpoch returns an error if a room's new epoch (period of one key) must not be
	// accepted. It must not call the keyring.
	JudgeEpoch(c identity.Conversation, issuer identity.UserID) error
	// Removers returns a room's owner and moderators.
	Removers(c identity.Conversation) []identity.UserID
}

// Removers returns a room's owner and moderators, who may remove members. If a large room's key
// is distributed through a key tree, their devices get the tree's master key.
func (pp *People) Removers(c identity.Conversation) []identity.UserID { return pp.rooms().Removers(c) }

// Group returns the membership provider for a kind of conversation, or nil if the kind is unknown.
func (pp *People) Group(k identity.ConversationKind) chat.Group {
	if k == chat.KindRoom {
		return pp.rooms()
	}
	return pp.Cfg.Groups[k]
}

// A Trust is the key that a user has accepted for another user. The first key seen is accepted
// (trust on first use). A later one is reported as a key change until the user accepts it.
type Trust struct {
	Key      identity.PublicKey
	Verified bool // the user compared the fingerprint out of band
}

func (t Trust) encode() []byte {
	b := append(make([]byte, 0, 33), 0)
	if t.Verified {
		b[0] = 1
	}
	return append(b, t.Key[:]...)
}

func parseTrust(b []byte) (t Trust, ok bool) {
	if len(b) != 1+len(t.Key) {
		return t, false
	}
	copy(t.Key[:], b[1:])
	t.Verified = b[0] == 1
	return t, true
}

// recTrust + user ID is the record that stores a Trust.
const recTrust = "trust/"

// trusted returns the stored Trust for a user.
func (pp *People) trusted(user identity.UserID) (Trust, bool) {
	return parseTrust(pp.recs.Get(recTrust + user.String()))
}

// TrustOp adds the storing of a user's Trust to t.
func (pp *People) TrustOp(t *history.Tx, user identity.UserID, tr Trust) {
	name, value := recTrust+user.String(), tr.encode()
	pp.recs.Put(t, name, value)
}

// MeetNew accepts the current key of every user who has no stored Trust yet.
func (pp *People) MeetNew(ctx context.Context) error {
	t := pp.hist.Begin()
	for _, u := range Directory(pp.Cfg, pp.User) {
		if _, known := pp.trusted(u.ID); known || u.ID == pp.User {
			continue
		}
		pp.TrustOp(t, u.ID, Trust{Key: u.Key})
	}
	return pp.hist.CommitRows(ctx, t)
}

// Unknown reports whether a user ID is in neither the roster nor the stored keys. It may be
// mistyped, or belong to a user whose enrolment has not reached this node.
func (pp *People) Unknown(id identity.UserID) bool {
	r := pp.Cfg.Roster
	if _, met := pp.trusted(id); met || r.Revoked(id) {
		return false
	}
	if _, ok := r.User(id); ok {
		return false
	}
	_, heard := r.Heard(id)
	return !heard
}

// Outgrown reports whether a person's key has changed since this user verified it.
func (pp *People) Outgrown(id identity.UserID) bool {
	tr, known := pp.trusted(id)
	u, ok := pp.Cfg.Roster.User(id)
	return known && ok && tr.Verified && tr.Key != u.Key
}

// WithKey returns p with its fingerprint, trust state and policy attributes filled in.
func (pp *People) WithKey(p chat.Person) chat.Person {
	u, ok := pp.Cfg.Roster.User(p.ID)
	if !ok {
		return p
	}
	p.Fingerprint, p.Frozen = chat.Fingerprint(u.ID, u.Key), u.Frozen
	rule := pp.Cfg.Policies.Policy(u.ID)
	p.Guest = u.Guest
	p.Bot = rule.Bot != ""
	p.Tag = rule.Tag
	if tr, known := pp.trusted(u.ID); known && !p.Self {
		p.KeyChanged = tr.Key != u.Key
		p.Verified = tr.Verified && !p.KeyChanged
	}
	return p
}

// Person describes a user.
func (pp *People) Person(id identity.UserID) chat.Person {
	return chat.Person{ID: id, Name: NameOf(pp.Cfg.Roster, id), Self: id == pp.User}
}

// NameOf is the name to show for a user.
func NameOf(r chat.Roster, id identity.UserID) string {
	if u, ok := r.User(id); ok && u.Name != "" {
		return u.Name
	}
	if name, _ := r.Heard(id); name != "" {
		return name
	}
	return "user " + id.String()[:8]
}

// recRevoked is the record of when this user was revoked, in Unix ms, as first reported.
const recRevoked = "revoked"

// Revoked reports whether this user was revoked, and when, by the revoker's clock.
func (pp *People) Revoked() (since time.Time, is bool) {
	if !pp.Cfg.Roster.Revoked(pp.User) {
		pp.RevokedMS.Store(0)
		return since, false
	}
	defer func() { pp.RevokedMS.Store(since.UnixMilli()) }()
	var ms int64
	if pp.recs.Read(recRevoked, &ms) {
		return time.UnixMilli(ms), true
	}
	since = pp.Cfg.Roster.RevokedAt(pp.User)
	b, err := identity.Marshal(since.UnixMilli())
	if err == nil {
		// The time is stored so that later revocations of other users cannot change it.
		err = pp.recs.PutRecord(recRevoked, b)
	}
	if err != nil {
		pp.Cfg.Log.Warn("chat: cannot record a revocation", "err", err)
	}
	return since, true
}

// MaxUsersToAskAll is the most users that a network may have for Acquainted to list them all.
const MaxUsersToAskAll = 64

// Acquainted lists the conversations in which this device asks for messages to be resent, after
// it was restored from a backup or has lost stored messages. The list may contain duplicates.
//
// It has the user's own conversations and, in a small network, a direct chat with every user,
// even one to whom this user has never written. The reason is that nodes of older releases
// cannot detect a restore. They learn the restored device's new keys from its resend request.
func (pp *People) Acquainted() (in []identity.Conversation) {
	for _, v := range pp.hist.Convs {
		in = append(in, v.To())
	}
	if users := pp.Cfg.Roster.Users(); len(users) <= MaxUsersToAskAll {
		for _, u := range users {
			in = append(in, identity.With(u.ID))
		}
	}
	return in
}

// CertificateEnded reports whether a user's certificate has expired.
func (pp *People) CertificateEnded(id identity.UserID) bool {
	u, ok := pp.Cfg.Roster.User(id)
	return ok && u.Ended
}

// Others returns a conversation's members other than this user. In a group it leaves out
// archive users, who get a copy of everything and cannot also be members.
func (pp *People) Others(c identity.Conversation) []identity.UserID {
	if c.Kind == identity.Direct {
		return []identity.UserID{c.ID}
	}
	g := pp.Group(c.Kind)
	if g == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(g.Members(c)), func(u identity.UserID) bool { return u == pp.User || pp.arch.Reader(u) != nil })
}

// All reports whether a conversation has other members and the given function returns true for each.
func (pp *People) All(c identity.Conversation, holds func(identity.UserID) bool) bool {
	others := pp.Others(c)
	return len(others) > 0 && !slices.ContainsFunc(others, func(u identity.UserID) bool { return !holds(u) })
}

// RevokedThere reports whether all other members of a conversation are revoked.
func (pp *People) RevokedThere(c identity.Conversation) bool {
	return pp.All(c, pp.Cfg.Roster.Revoked)
}

// JudgeGroup is the keyring's callback that decides whether to accept a group's new epoch
// (period of one key), given who started it and who its members are.
func (pp *People) JudgeGroup(c identity.Conversation, issuer identity.UserID, members []identity.UserID) error {
	if c.Kind == chat.KindRoom {
		return pp.rooms().JudgeEpoch(c, issuer)
	}
	g := pp.Group(c.Kind)
	if g == nil {
		return envelope.ErrUnsupported
	}
	known := g.Members(c)
	for _, u := range append(slices.Clone(members), issuer) {
		if !slices.Contains(known, u) {
			return fmt.Errorf("chat: %v is not known to be in it", u)
		}
	}
	return nil
}

// Partner returns the other side of a conversation for display. For a group only Name is set.
func (pp *People) Partner(c identity.Conversation) chat.Person {
	if c.Kind == identity.Direct {
		return pp.Person(c.ID)
	}
	if g := pp.Group(c.Kind); g != nil {
		return chat.Person{Name: g.Name(c)}
	}
	return chat.Person{Name: c.String()}
}

// Incarnation returns a number that changes when a user gets another device, or when one of
// their devices is restored from a backup. The user may then have lost whatever they were sent
// before.
func (pp *People) Incarnation(u identity.UserID) (sum uint32) {
	for _, d := range pp.Cfg.Roster.Devices(u) {
		sum += binary.BigEndian.Uint32(d.ID[:]) + lastRestore(d.Prekeys)
	}
	return sum
}

func lastRestore(prekeys []identity.PrekeyBundle) (at uint32) {
	for _, p := range prekeys {
		at = max(at, prekey.RestoredAt(p.Number))
	}
	return at
}
