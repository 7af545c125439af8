package archive

import (
	"context"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// Notaries holds a compliance.Notary, a signer of archives, for each logged-in user. A user's
// own key is available only during login. At that time it certifies a temporary signing key,
// which stays in memory.
type Notaries struct {
	clock    func() (time.Time, chat.ClockSource)
	unlocked func(identity.UserID) bool

	mu     sync.Mutex
	byUser map[identity.UserID]userNotary
}

// NewNotaries returns an empty set. clock is the node's clock, and unlocked reports whether a
// user's keys are unlocked.
func NewNotaries(clock func() (time.Time, chat.ClockSource), unlocked func(identity.UserID) bool) *Notaries {
	return &Notaries{clock: clock, unlocked: unlocked}
}

type userNotary struct {
	*compliance.Notary
	since time.Time // time of the login; the session opens a little later
}

// maxLoginTime is how long a slow machine may need to open a session. Until then, a notary is
// kept even though its user is not yet unlocked.
const maxLoginTime = 10 * time.Minute

// Attend wraps r, which is called at each login, so that each login also creates a notary.
func (s *Notaries) Attend(r chat.Renewer) chat.Renewer { return notaryRenewer{r, s} }

type notaryRenewer struct {
	chat.Renewer
	notaries *Notaries
}

// RenewDevice implements chat.Renewer.
func (a notaryRenewer) RenewDevice(ctx context.Context, user identity.UserID, password []byte, keys chat.Keys) (chat.Keys, error) {
	if err := a.notaries.add(user, keys.User); err != nil {
		return keys, err
	}
	return a.Renewer.RenewDevice(ctx, user, password, keys)
}

func (s *Notaries) add(user identity.UserID, key identity.PrivateKey) error {
	n, err := compliance.NewNotary(user, key)
	if err != nil {
		return err
	}
	now := time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byUser == nil {
		s.byUser = map[identity.UserID]userNotary{}
	}
	for id, other := range s.byUser {
		if now.Sub(other.since) > maxLoginTime && !s.unlocked(id) {
			delete(s.byUser, id)
		}
	}
	s.byUser[user] = userNotary{n, now}
	return nil
}

// Sign dates a statement, which the archiver supplies, by this node's clock and signs it for
// user. Sign returns chat.ErrLocked unless the user is logged in.
func (s *Notaries) Sign(user identity.UserID, st compliance.Statement) ([]byte, error) {
	s.mu.Lock()
	n := s.byUser[user]
	s.mu.Unlock()
	if n.Notary == nil || !s.unlocked(user) {
		return nil, chat.ErrLocked
	}
	at, clock := s.clock()
	st.At, st.Clock = at, clockName(clock)
	return n.Sign(st)
}
