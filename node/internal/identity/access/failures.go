package access

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/policy"
	"outrider/store/keep"
)

// A streak counts consecutive wrong passwords. A new keystore or an admin's order ends it.
type streak struct {
	Keystore string // a hash
	Order    uint64
	Count    int
	Foreign  int // how many of Count do not count towards erasing; see FailedIn
	Erased   bool
}

// locksOut also limits the guesses of clients that cannot cause an erasure.
func (s streak) locksOut(rules policy.Switches) bool {
	return reached(s.Count, rules.LockoutAfter) || reached(s.Foreign, rules.EraseAfter)
}

func reached(count int, limit uint16) bool { return limit > 0 && count >= int(limit) }

// failures holds the streaks of hosted users, in a file so that a restart grants no more guesses.
// If the file is lost, counting starts again: damage must not erase anybody's keys.
type failures struct {
	path string

	mu     sync.Mutex
	byUser map[string]streak
}

func loadFailures(h *home.Home) *failures {
	f := &failures{path: h.Place("lockouts")}
	raw, _, err := keep.Read(f.path, nil, h.Shelf())
	if err != nil || json.Unmarshal(raw, &f.byUser) != nil || f.byUser == nil {
		f.byUser = map[string]streak{}
	}
	return f
}

// get returns the user's streak if it continues fresh, and else fresh.
func (f *failures) get(user identity.UserID, fresh streak) streak {
	if s := f.byUser[user.String()]; s.Keystore == fresh.Keystore && (s.Erased || s.Order == fresh.Order) {
		return s
	}
	return fresh
}

// put counts in memory even if the disk fails.
func (f *failures) put(user identity.UserID, s streak) error {
	if f.byUser[user.String()] == s {
		return nil
	}
	f.byUser[user.String()] = s
	raw, err := json.Marshal(f.byUser)
	if err != nil {
		return err
	}
	return keep.Write(f.path, raw)
}

// streak returns a user's current streak. The caller holds failures.mu.
func (g *Guard) streak(user identity.UserID) streak {
	sealed, _ := g.node.Home.Accounts.Keystore(user) // the login reports an unreadable one
	_, order := g.node.Roster.Suspended(user)
	return g.failures.get(user, streak{Keystore: fmt.Sprintf("%.8x", sha256.Sum256(sealed)), Order: order})
}

// MayTry refuses a user who is locked out. Their open sessions and TAK clients go on,
// because anybody can type wrong passwords.
func (g *Guard) MayTry(user identity.UserID) error {
	rules := g.Rules(user)
	g.failures.mu.Lock()
	defer g.failures.mu.Unlock()
	switch s := g.streak(user); {
	case s.Erased:
		return errErased
	case s.locksOut(rules):
		return errLockedOut
	}
	return nil
}

// Failed is FailedIn for an unknown client.
func (g *Guard) Failed(user identity.UserID) { g.FailedIn(context.Background(), user) }

// FailedIn counts a wrong password, and erases the keys at the policy's limit. In a hardened
// network only enrolled clients count towards erasing; others lock the account at that limit.
func (g *Guard) FailedIn(ctx context.Context, user identity.UserID) {
	rules := g.Rules(user)
	if rules.LockoutAfter == 0 && rules.EraseAfter == 0 {
		return
	}
	foreign := rules.Hardened && !g.enrolled(httpd.ClientOf(ctx), user)
	g.failures.mu.Lock()
	s := g.streak(user)
	s.Count++
	if foreign {
		s.Foreign++
	}
	err := g.failures.put(user, s)
	g.failures.mu.Unlock()
	if !foreign && reached(s.Count-s.Foreign, rules.EraseAfter) {
		g.node.Log.Warn("erasing a user's keys after too many wrong passwords")
		err = errors.Join(err, g.erase(user))
	} else if s.locksOut(rules) {
		g.node.Log.Warn("a user is locked out after too many wrong passwords")
	}
	if err != nil {
		g.node.Log.Error("cannot apply the limit on wrong passwords; check the disk", "err", err)
	}
}

func (g *Guard) erase(user identity.UserID) error {
	defer g.disconnect(user, errErased)
	signedOut := g.node.SignOut(user)
	defer g.node.Home.Act()()
	eraseKeys := g.node.Home.Accounts.EraseKeys
	if _, visiting := g.node.Home.VisitEnd(user); visiting {
		eraseKeys = g.node.Home.EraseVisit // so that they can visit again
	}
	if err := eraseKeys(context.Background(), user); err != nil { // hanging up must not stop it
		return errors.Join(signedOut, err)
	}
	g.failures.mu.Lock()
	defer g.failures.mu.Unlock()
	s := g.streak(user)
	s.Erased = true
	return errors.Join(signedOut, g.failures.put(user, s))
}

// Succeeded ends a streak, and records a new sign-on now that the device's key is at hand.
func (g *Guard) Succeeded(user identity.UserID, keys chat.Keys) {
	g.failures.mu.Lock()
	err := g.failures.put(user, streak{})
	g.failures.mu.Unlock()
	if err := errors.Join(err, g.recordSignOn(user, keys)); err != nil {
		g.node.Log.Error("cannot record a login; check the disk", "err", err)
	}
}
