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

// People is what a user knows of others: their names, and which key is whose.
type People struct {
	history.Owner
	hist *history.History
	recs *history.Records
	arch *Archive
	deps *Deps

	Rooms     Rooms        // Deprecated: use Deps.Rooms.
	RevokedMS atomic.Int64 // since when this user is revoked, 0: not; see Revoked
}

// Rooms are the conversations of chat.KindRoom, which each user knows for themselves.
type Rooms interface {
	chat.Group
	// JudgeEpoch says whether an epoch may be opened. It must not call the keyring.
	JudgeEpoch(c identity.Conversation, issuer identity.UserID) error
	// Removers are those who are likely to remove others.
	Removers(c identity.Conversation) []identity.UserID
}

// Removers returns the members of a room who are likely to remove others.
func (pp *People) Removers(c identity.Conversation) []identity.UserID { return pp.rooms().Removers(c) }

// Group returns who knows the conversations of a kind, nil if nobody does.
func (pp *People) Group(k identity.ConversationKind) chat.Group {
	if k == chat.KindRoom {
		return pp.rooms()
	}
	return pp.Cfg.Groups[k]
}

// A Trust is what a user knows of another's key: the first one that was seen
// is taken, as long as nobody says otherwise; a later one is told about until
// the user has taken note of it.
type Trust struct {
	Key      identity.PublicKey
	Verified bool // compared by another way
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

// recTrust + user id: what this user knows of another's key.
const recTrust = "trust/"

// trusted returns what is known of a person's key.
func (pp *People) trusted(user identity.UserID) (Trust, bool) {
	return parseTrust(pp.recs.Get(recTrust + user.String()))
}

func (pp *People) TrustOp(t *history.Tx, user identity.UserID, tr Trust) {
	name, value := recTrust+user.String(), tr.encode()
	pp.recs.Put(t, name, value)
}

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

// Unknown tells whether nothing here names a person: neither the roster, nor
// what this user knows of keys. The id may be mistyped, or of somebody who was
// enrolled where this node has not been since.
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

// Outgrown tells whether a key that the user had compared is the person's no
// more.
func (pp *People) Outgrown(id identity.UserID) bool {
	tr, known := pp.trusted(id)
	u, ok := pp.Cfg.Roster.User(id)
	return known && ok && tr.Verified && tr.Key != u.Key
}

// WithKey adds to a person what is known of the key.
func (pp *People) WithKey(p chat.Person) chat.Person {
	u, ok := pp.Cfg.Roster.User(p.ID)
	if !ok {
		return p
	}
	p.Fingerprint, p.Frozen = chat.Fingerprint(u.ID, u.Key), u.Frozen
	rule := pp.Cfg.Policies.Policy(u.ID)
	p.Guest, p.Bot, p.Tag = u.Guest, rule.Bot != "", rule.Tag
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

// recRevoked is when this user was revoked, ms since 1970, as the network told
// it first.
const recRevoked = "revoked"

// Revoked tells whether this user was revoked, and since when, by the clock of
// who did it.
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
		err = pp.recs.PutRecord(recRevoked, b) // later revocations of others must not move it
	}
	if err != nil {
		pp.Cfg.Log.Warn("chat: cannot record a revocation", "err", err)
	}
	return since, true
}

// greeted is up to how many people a restored device also asks those whom it
// has never written with: programs that cannot notice a restore by themselves
// learn the new keys that way.
const greeted = 64

// Acquainted lists the conversations in which this user may have written.
func (pp *People) Acquainted() (in []identity.Conversation) {
	for _, v := range pp.hist.Convs {
		in = append(in, v.To())
	}
	if users := pp.Cfg.Roster.Users(); len(users) <= greeted {
		for _, u := range users {
			in = append(in, identity.With(u.ID))
		}
	}
	return in
}

func (pp *People) CertificateEnded(id identity.UserID) bool {
	u, ok := pp.Cfg.Roster.User(id)
	return ok && u.Ended
}

// Others are the members of a conversation but this user. Who archives is none of
// them in a group: a reader gets a copy of everything, and could not be a member beside.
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

// All tells whether a conversation has other members and something holds for
// each of them.
func (pp *People) All(c identity.Conversation, holds func(identity.UserID) bool) bool {
	others := pp.Others(c)
	return len(others) > 0 && !slices.ContainsFunc(others, func(u identity.UserID) bool { return !holds(u) })
}

// RevokedThere tells whether nobody in a conversation may be written to any more.
func (pp *People) RevokedThere(c identity.Conversation) bool {
	return pp.All(c, pp.Cfg.Roster.Revoked)
}

// JudgeGroup is the keyring's question about an epoch of a group.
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

// Partner is who is at the other end of a conversation as users see it: of a
// group only the name.
func (pp *People) Partner(c identity.Conversation) chat.Person {
	if c.Kind == identity.Direct {
		return pp.Person(c.ID)
	}
	if g := pp.Group(c.Kind); g != nil {
		return chat.Person{Name: g.Name(c)}
	}
	return chat.Person{Name: c.String()}
}

// Incarnation is a number that changes when a person gets another device or one of theirs is
// restored. They may then have lost whatever they were sent before.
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
