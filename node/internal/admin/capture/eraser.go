package capture

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"net/http"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// confirmWithin is the most time between the two steps of erasing.
const confirmWithin = time.Minute

// An Eraser erases this node for a user whom a policy names, or on an admin's order. It also
// hands such orders to other nodes, as a p2p.Notices. It is safe for concurrent use.
type Eraser struct {
	Self     identity.NodeID
	Roster   *roster.Roster
	Policies func() policy.State
	OpenKeys func(context.Context, identity.UserID, []byte) (chat.Keys, error) // the guarded password check
	Erase    func()                                                            // nil if the process cannot erase its node

	pending confirmations
}

// NoticeFor implements p2p.Notices.
func (e *Eraser) NoticeFor(peer identity.NodeID) []byte { return e.Roster.EraseNotice(peer) }

// Noticed implements p2p.Notices.
func (e *Eraser) Noticed(notice []byte) {
	if e.Erase != nil && e.Roster.CheckEraseNotice(e.Self, notice) == nil {
		e.Erase()
	}
}

func (e *Eraser) allow(user identity.UserID) error {
	if !e.Policies().MayErase(user) {
		return httpd.OptionOff("may-erase", policy.Default)
	}
	if e.Erase == nil {
		return httpd.Fail(http.StatusConflict, "wrong_state", "this node runs inside another program, and cannot erase itself", "run outrider destroy")
	}
	return nil
}

func (e *Eraser) prepare(r *httpd.Request) (any, error) {
	var in wire.ErasePassword
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	if in.Password == "" || len(in.Password) > httpd.MaxPassword {
		return nil, httpd.BadRequest("password has 1 to %d bytes", httpd.MaxPassword)
	}
	if err := e.allow(r.User); err != nil {
		return nil, err
	}
	err := r.Logins.Attempt(r, r.User.String(), "too many wrong passwords", func() error {
		_, err := e.OpenKeys(r.Context(), r.User, []byte(in.Password))
		return err
	})
	if err != nil {
		return nil, err
	}
	return wire.EraseConfirmation{Confirmation: e.pending.issue(r.User)}, nil
}

func (e *Eraser) confirm(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.EraseConfirmation
	if err := r.Decode(&in); err != nil {
		return err
	}
	if !e.pending.redeem(r.User, in.Confirmation) {
		return httpd.Fail(http.StatusConflict, "wrong_state", "the confirmation is wrong, used or older than a minute", "begin again with POST /v1/erase/prepare")
	}
	if err := e.allow(r.User); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	_ = http.NewResponseController(w).Flush() // the node is erased even if the phone has gone
	e.Erase()
	return nil
}

// confirmations holds at most one confirmation for each user of this node. The zero value is empty.
type confirmations struct {
	mu     sync.Mutex
	byUser map[identity.UserID]confirmation
}

type confirmation struct {
	secret string
	issued time.Time
}

func (c *confirmations) issue(user identity.UserID) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byUser == nil {
		c.byUser = map[identity.UserID]confirmation{}
	}
	c.byUser[user] = confirmation{rand.Text(), time.Now()}
	return c.byUser[user].secret
}

// redeem reports whether secret is the user's current confirmation. Any attempt uses that up.
func (c *confirmations) redeem(user identity.UserID, secret string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	want, ok := c.byUser[user]
	delete(c.byUser, user)
	return ok && time.Since(want.issued) <= confirmWithin && subtle.ConstantTimeCompare([]byte(secret), []byte(want.secret)) == 1
}
