package api

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"strings"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/internal/identity/apitoken"
)

const (
	tokenBytes      = 32
	defaultIdle     = 12 * time.Hour
	defaultAbsolute = 7 * 24 * time.Hour
)

// A session is one login. The token itself is kept nowhere, only its hash.
type session struct {
	key     [32]byte
	user    User
	id      identity.UserID
	name    string
	created time.Time
	expires time.Time     // wall clock, for people
	used    time.Time     // monotonic
	ended   chan struct{} // closed when the session is over
	from    string        // the address that logged in; empty on the socket
	holder  holder        // whose browser has it
	page    bool          // a browser has it: it ends when nobody touches that, see lock.go
	input   time.Time     // monotonic, of the person there
	left    bool          // the page has locked itself
	files   int           // on their way to or from it
	byToken bool          // an API token started it, and is listed in its place

	watch      time.Time        // until when it is on watch, see watch.go
	remembered string           // the id of its file, see browsers.go
	saved      apitoken.Browser // what that file says
	phone      bool             // it is remembered on the user's own device, see phones.go
	mayAlert   bool             // policy lets such a session use phoneRoutes

	confirmedEnd time.Time // see apitoken.Browser.ConfirmedEnd
	unaged       bool      // it was restored, and created and input may lack a downtime
}

// sessions is the table of logins. When a user's last session ends, onEmpty
// locks the user's keys.
type sessions struct {
	now     func() time.Time
	unused  time.Duration
	limit   time.Duration
	onEmpty func(identity.UserID)
	old     func(*http.Request) bool // Config.OldDevice
	tidy    func()                   // of what else ends in time; may be nil
	erase   func(id string)          // the file of a remembered session; called under mu
	save    func(*session)           // updates that file

	mu   sync.Mutex
	byID map[[32]byte]*session
	lock time.Duration                 // without input at a page; 0: never
	gone map[[32]byte]error            // why sessions ended that somebody may come back with
	live map[identity.UserID]time.Time // until when a user sends their position, see lock.go
}

func newSessions(now func() time.Time, unused, limit time.Duration, onEmpty func(identity.UserID)) *sessions {
	return &sessions{now: now, unused: unused, limit: limit, onEmpty: onEmpty, save: func(*session) {}, byID: make(map[[32]byte]*session), gone: make(map[[32]byte]error), live: make(map[identity.UserID]time.Time)}
}

// create makes a session and returns its token.
func (t *sessions) create(u User) (token string, s *session) {
	var raw [tokenBytes]byte
	rand.Read(raw[:]) // never fails: crypto/rand
	token = base64.RawURLEncoding.EncodeToString(raw[:])
	self, now := u.Self(), t.now()
	s = &session{
		key: sha256.Sum256([]byte(token)), user: u, id: self.ID, name: self.Name,
		created: now, used: now, expires: now.Add(t.limit), ended: make(chan struct{}),
	}
	t.insert(s)
	return token, s
}

func (t *sessions) insert(s *session) {
	t.mu.Lock()
	out := t.makeRoom(s.id)
	t.byID[s.key] = s
	emptied := out != nil && t.count(out.id) == 0
	t.mu.Unlock()
	if emptied {
		t.onEmpty(out.id)
	}
}

// makeRoom ends the longest unused session when a limit is reached, the
// user's own first, and returns it.
func (t *sessions) makeRoom(user identity.UserID) *session {
	var own, all *session
	mine := 0
	for _, s := range t.byID {
		if s.id == user {
			mine++
			if own == nil || s.used.Before(own.used) {
				own = s
			}
		}
		if all == nil || s.used.Before(all.used) {
			all = s
		}
	}
	switch {
	case mine >= MaxUserSession:
		t.drop(own)
		return own
	case len(t.byID) >= MaxSessions:
		t.drop(all)
		return all
	}
	return nil
}

func (t *sessions) drop(s *session) {
	if s.remembered != "" {
		t.erase(s.remembered)
	}
	delete(t.byID, s.key)
	close(s.ended)
}

// find returns the session of a token and notes its use.
func (t *sessions) find(token string) *session {
	if len(token) != base64.RawURLEncoding.EncodedLen(tokenBytes) {
		return nil
	}
	key := sha256.Sum256([]byte(token)) // a lookup by hash has no timing to learn from
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.byID[key]
	if s == nil || t.over(s, t.now()) {
		return nil
	}
	s.used = t.now()
	return s
}

func (t *sessions) over(s *session, now time.Time) bool {
	return now.Sub(s.used) > t.unused && !s.phone || now.Sub(s.created) > t.limit || t.idle(s, now)
}

// end ends one session.
func (t *sessions) end(s *session) {
	t.mu.Lock()
	if t.byID[s.key] != s {
		t.mu.Unlock()
		return
	}
	t.drop(s)
	last := t.count(s.id) == 0
	t.mu.Unlock()
	if last {
		t.onEmpty(s.id)
	}
}

// endUser ends a user's sessions but one, which may be nil.
func (t *sessions) endUser(user identity.UserID, but *session) {
	for _, s := range t.all(func(s *session) bool { return s.id == user && s != but }) {
		t.end(s)
	}
}

func (t *sessions) count(user identity.UserID) (n int) {
	for _, s := range t.byID {
		if s.id == user {
			n++
		}
	}
	return n
}

// sweep ends sessions whose time is over.
func (t *sessions) sweep() {
	t.mu.Lock()
	now := t.now()
	var over, resting []*session
	for _, s := range t.byID {
		if t.onWatch(s, now) {
			continue
		}
		if s.phone && t.timeLeft(s, now) >= 0 {
			if t.mayRest(s, now) {
				resting = append(resting, s)
			}
			continue
		}
		if t.idle(s, now) {
			t.remember(s, errPageLocked)
		}
		if t.over(s, now) && !t.keeps(s, now) {
			over = append(over, s)
		}
	}
	t.mu.Unlock()
	for _, s := range over {
		t.end(s)
	}
	for _, s := range resting {
		t.interrupt(s)
	}
	for _, s := range t.all(func(s *session) bool { return s.remembered != "" || s.unaged }) {
		t.save(s)
	}
}

// tokenOf returns the token of a request and whether it came by cookie. An
// Authorization header wins, for a program that was given both.
func tokenOf(r *http.Request) (token string, byCookie bool) {
	if a := r.Header.Get("Authorization"); a != "" {
		scheme, t, ok := strings.Cut(a, " ")
		if !ok || !strings.EqualFold(scheme, "Bearer") {
			return "", false
		}
		return strings.TrimSpace(t), false
	}
	c, err := tokenCookie(r)
	if err != nil {
		return "", false
	}
	return c.Value, true
}

// userHeader names the user whom a request is meant for. The tabs of a browser share
// one cookie: what waits in one must not go in the name of who logged in at another.
const userHeader = "Outrider-User"

// of returns the session that a request shows, and notes its use.
func (t *sessions) of(r *http.Request) *session {
	token, _ := tokenOf(r)
	if !t.heldBy(token, holderOf(r)) {
		return nil
	}
	s := t.find(token)
	if want := r.Header.Get(userHeader); s == nil || want != "" && want != s.id.String() {
		return nil
	}
	v := listen.From(r)
	v.Vouch()
	if t.old != nil && !v.Operator {
		t.old(r) // programs need their certificate too, and few ask for the status
	}
	return s
}

// keep ends sessions whose time is over.
func (t *sessions) keep(ctx context.Context) error {
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			t.sweep()
			if t.tidy != nil {
				t.tidy()
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// endAll ends every session: a node that stops locks its users.
func (t *sessions) endAll() {
	for _, s := range t.all(func(*session) bool { return true }) {
		t.interrupt(s)
	}
}

// all returns the sessions that which picks. It is called under the lock.
func (t *sessions) all(which func(*session) bool) (out []*session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.byID {
		if which(s) {
			out = append(out, s)
		}
	}
	return out
}

// alive reports whether a session that listens still holds, and counts the
// listening as use.
func (t *sessions) alive(s *session) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[s.key] != s || t.now().Sub(s.created) > t.limit || t.idle(s, t.now()) {
		return false
	}
	s.used = t.now()
	return true
}
