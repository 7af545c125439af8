package directory

import (
	"cmp"

	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/chat/users"
	"outrider/node/internal/identity/access"
	"outrider/node/rules"
	"outrider/offline/roster"
)

// Local also counts an unlocked user as revoked whose device on this node is: nobody
// would accept what they send here.
type Local struct {
	*roster.Roster
	Rules *rules.Rules
	Chat  *users.Service
}

func (r Local) Revoked(user identity.UserID) bool {
	s, unlocked := r.Chat.Session(user)
	return r.Roster.Revoked(user) || unlocked && r.KeyRevoked(s.DeviceKey())
}

// Guarded has the TAK bridge treat a user as revoked for as long as the guard refuses them.
type Guarded struct {
	Local
	Guard *access.Guard
}

func (r Guarded) Revoked(user identity.UserID) bool {
	return r.Local.Revoked(user) || r.Guard.Admit(user) != nil
}

// Standing tells the API's router what kind of user somebody is. One whom the roster does
// not know, or whose join link was used twice, gets no more than a guest.
func (r Local) Standing(id identity.UserID) api.Standing {
	user, known := People{Roster: r.Roster}.User(id)
	s := api.Standing{Guest: user.Guest || user.Frozen || !known, Revoked: r.Revoked(id), Policy: r.Rules.Policy(id)}
	s.Blocked = user.Guest && (s.Policy.NoGuests != "" || user.Ended)
	if s.Revoked {
		s.RevokedAt = cmp.Or(r.RevokedAt(id), r.RevokedAsOf())
	}
	return s
}

// IsMember reports whether a user is admitted, and neither a guest nor revoked.
func (r Guarded) IsMember(user identity.UserID) bool {
	s := r.Standing(user)
	return !s.Guest && !s.Revoked && r.Guard.Admit(user) == nil
}
