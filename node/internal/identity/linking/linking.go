// Package linking sets up a user's account on another node, without an admin. The old node
// shows a one-time code. With that and the password, the new node fetches the user key and the
// history from it over the live bus, so that no relay stores either. A visit needs no code, and
// fetches a certificate for a few days in place of the key. See PROTOCOL.md. Start with [New],
// which returns the [Service].
package linking

import (
	"context"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"outrider/media/cascade"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/home"
	"outrider/node/internal/identity/credentials"
	"outrider/offline/roster"
)

const (
	codeLife   = 10 * time.Minute
	searchTime = 45 * time.Second // a radio link may have to be dialled first
	maxGuesses = 3
	maxJobs    = 24 // codes and copies at once; each takes one of the bus's 64 topics

	// Anybody who reaches the web app can start a search, which every node hears of.
	searchEvery = 15 * time.Second
	searchBurst = 12
)

var (
	errCode      = &wire.Error{Status: http.StatusUnauthorized, Code: "bad_code", Message: "this link code is mistyped, used or withdrawn", Hint: "check it, or make a new one on the other node"}
	errPassword  = &wire.Error{Status: http.StatusUnauthorized, Code: "bad_password", Message: "wrong password", Hint: "use that of the other node; three wrong ones end the code"}
	errNoAnswer  = &wire.Error{Status: http.StatusNotFound, Code: "not_found", Message: "no other node answers to this link code", Hint: "a code lasts 10 minutes, and the two nodes must be in contact"}
	errBusy      = &wire.Error{Status: http.StatusServiceUnavailable, Code: "busy", Message: "too many links at once", Hint: "try again in a minute"}
	errExists    = &wire.Error{Status: http.StatusConflict, Code: "exists", Message: "your account is on this node already, with another password", Hint: "log in with that one"}
	errWouldSend = &wire.Error{Status: http.StatusConflict, Code: "would_send_password", Message: "this link code needs your password to be sent to the node that made it", Hint: "only if you made the code yourself, repeat the request without keep_password"}
	errUnknown   = &chat.Plain{Text: "this node does not know you as a member; if you are new, try again with a new code in a few minutes", Is: chat.ErrState}
	errNotMember = &chat.Plain{Text: "only members can link another node", Is: chat.ErrRole}
)

// Deps are what linking needs of the node.
type Deps struct {
	Bus       *cascade.Bus
	Home      *home.Home
	Roster    *roster.Roster
	Chat      *users.Service
	TAK       credentials.Source
	Member    func(identity.UserID) bool // neither a guest nor revoked
	Lock      func(identity.UserID)      // drops a user's keys
	Published func()                     // the home has something for the mesh
	Now       func() time.Time
	Log       *slog.Logger

	Tokens        credentials.Source
	Visits        func() bool                 // the policy allows them
	MayTry        func(identity.UserID) error // refuses a user who is locked out
	EndVisit      func(identity.UserID)       // ends a visitor's sessions
	ConfirmedTime func() (time.Time, bool)    // false unless it is certain enough to erase keys by
	// Hold unlocks a user's keys until release is called, or for longer if they are logged in.
	Hold func(identity.UserID, func() (*users.Session, error)) (s *users.Session, release func(), err error)
}

// A Service has at most one outgoing and one incoming link for each hosted user, in memory.
type Service struct {
	node     Deps
	searches *rate.Limiter
	running  sync.WaitGroup

	visits  *rate.Limiter
	guesses guessLimits

	mu       sync.Mutex
	stopped  bool
	outgoing map[identity.UserID]*outgoing
	incoming map[identity.UserID]*incoming
	jobs     int

	receptions map[cascade.Topic]context.CancelFunc
}

type outgoing struct {
	*offer
	stop context.CancelFunc
	made time.Time
}

type incoming struct {
	stop   context.CancelFunc
	status wire.LinkStatus
}

// New returns a Service.
func New(d Deps) *Service {
	return &Service{
		node: d, searches: rate.NewLimiter(rate.Every(searchEvery), searchBurst),
		visits: rate.NewLimiter(rate.Every(visitEvery), visitBurst), receptions: map[cascade.Topic]context.CancelFunc{},
		outgoing: map[identity.UserID]*outgoing{}, incoming: map[identity.UserID]*incoming{},
	}
}

// Run answers visitors' nodes, and ends all links when ctx ends.
func (s *Service) Run(ctx context.Context) error {
	s.node.Bus.OnForeignTopic(visitPrefix(s.node.Bus.Self()), s.receive)
	s.node.endVisits(ctx)
	s.mu.Lock()
	s.stopped = true
	for _, stop := range s.receptions {
		stop()
	}
	for _, o := range s.outgoing {
		o.stop()
	}
	for _, in := range s.incoming {
		in.stop()
	}
	s.mu.Unlock()
	s.running.Wait()
	return nil
}

func (s *Service) full() bool { return s.stopped || s.jobs >= maxJobs }

// start runs a job in the background, and then finish under mu. The caller holds mu.
func (s *Service) start(job func(context.Context), finish func()) context.CancelFunc {
	ctx, stop := context.WithCancel(context.Background())
	s.jobs++
	s.running.Go(func() {
		defer stop()
		job(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.jobs--
		finish()
	})
	return stop
}

// NewCode replaces the user's code, and ends a copy that runs under it. With the user's
// password, which the caller has checked, the other node need not send it.
func (s *Service) NewCode(user identity.UserID, password []byte) (wire.LinkCode, error) {
	session, ok := s.node.Chat.Session(user)
	if !ok {
		return wire.LinkCode{}, chat.ErrLocked
	}
	if _, visiting := s.node.Home.VisitEnd(user); visiting {
		return wire.LinkCode{}, chat.ErrVisiting
	}
	if err := s.node.mayAddDevice(context.Background(), session, maxDevices); err != nil {
		return wire.LinkCode{}, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.full() {
		return wire.LinkCode{}, errBusy
	}
	o, err := newOffer(s.node.Bus, account{users.NewExport(session), s.node, session}, password)
	if err != nil {
		return wire.LinkCode{}, err
	}
	if old := s.outgoing[user]; old != nil {
		old.advance(wire.LinkFailed)
		old.stop()
	}
	out := &outgoing{offer: o, made: s.node.Now()}
	s.outgoing[user], out.stop = out, s.start(o.run, func() {
		if s.outgoing[user] == out {
			delete(s.outgoing, user)
		}
	})
	return wire.LinkCode{Code: o.code.text(), Expires: wire.At(out.made.Add(codeLife))}, nil
}

// Redeem fetches the account, calls login, and copies the history in the background.
// It limits attempts itself: waiting for another node must not delay logins.
func (s *Service) Redeem(ctx context.Context, q wire.LinkRequest, login func(identity.UserID) error) (err error) {
	password := []byte(q.Password)
	code, ok := parseCode(q.Code)
	if !ok {
		return errCode
	}
	s.mu.Lock()
	full := s.full()
	s.mu.Unlock()
	if full || !s.searches.Allow() {
		return errBusy
	}
	c, err := newClient(s.node.Bus, code)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			c.member.Leave()
		}
	}()
	grant, err := c.redeem(ctx, password, q.KeepPassword)
	if err != nil {
		return err
	}
	user, revocation, created, err := s.node.host(ctx, grant, password)
	clear(grant.Seed[:])
	if err == nil {
		err = login(user)
	}
	if err == nil && created {
		s.node.acceptDevices(user, grant)
	}
	if err == nil {
		s.startCopy(c, user, grant, revocation)
	}
	return err
}

func (s *Service) startCopy(c *client, user identity.UserID, g *grant, revocation []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return // the bus leaves all topics
	}
	if old := s.incoming[user]; old != nil {
		old.stop()
	}
	in, outcome := &incoming{status: wire.LinkStatus{Incoming: wire.LinkCopying, TAK: g.TAK}}, wire.LinkDone
	s.incoming[user], in.stop = in, s.start(func(ctx context.Context) {
		defer c.member.Leave()
		if err := s.copyHistory(ctx, c, user, g, revocation, in); err != nil {
			s.node.Log.Warn("a linked user's history is incomplete; linking again copies the rest", "err", err)
			outcome = wire.LinkFailed
		}
	}, func() { in.status.Incoming = outcome })
}

func (s *Service) copyHistory(ctx context.Context, c *client, user identity.UserID, g *grant, revocation []byte, in *incoming) error {
	session, ok := s.node.Chat.Session(user)
	if !ok {
		return chat.ErrLocked
	}
	err := session.AddRevocations(g.Revocations)
	if err == nil {
		_, err = c.call(ctx, message{Op: opRegister, Key: session.Device[:], Data: revocation})
	}
	im := users.Import{
		Session: session,
		Next:    func() ([]byte, error) { return c.nextBatch(ctx) },
		Chunk:   func(n int) ([]byte, error) { return c.call(ctx, message{Op: opChunk, Chunk: uint32(n)}) },
	}
	for last := false; !last && err == nil; {
		last, err = im.Take(ctx)
		s.mu.Lock()
		in.status.Copied, in.status.SkippedFiles = im.Copied, im.Skipped
		s.mu.Unlock()
	}
	if err == nil {
		_, _ = c.call(ctx, message{Op: opDone}) // only for the other node's screen
	}
	return err
}

// Status reports the progress of a user's linking.
func (s *Service) Status(user identity.UserID) (status wire.LinkStatus) {
	visitEnd, _ := s.node.Home.VisitEnd(user)
	s.mu.Lock()
	defer s.mu.Unlock()
	if in := s.incoming[user]; in != nil {
		status = in.status
	}
	status.VisitEnds = wire.At(visitEnd)
	if o := s.outgoing[user]; o != nil {
		status.Outgoing = o.status()
	}
	return status
}

// Credentials lists the user's code while it is unused or history is copied under it.
func (s *Service) Credentials(user identity.UserID) ([]credentials.Credential, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	o := s.outgoing[user]
	if o == nil || o.status() == wire.LinkDone || o.status() == wire.LinkFailed {
		return nil, nil
	}
	return []credentials.Credential{{
		Credential: wire.Credential{ID: "link", Kind: wire.CredentialLink, Since: wire.At(o.made)},
		End:        func() error { o.advance(wire.LinkFailed); return nil },
	}}, nil
}

// Unlinker returns the function that ends a linked device, or nil if that takes an admin.
func (s *Service) Unlinker(device roster.Device) func() error {
	revoke := s.node.revoker(device)
	if revoke == nil {
		return nil
	}
	return func() error {
		_, _ = credentials.SignOut(s, device.User) // history may still be going to it
		return revoke()
	}
}

// NodeName returns the name of a device's node if the account was linked from there, or "".
func (s *Service) NodeName(device roster.Device) string {
	session, ok := s.node.Chat.Session(device.User)
	if !ok {
		return ""
	}
	return users.LinkSourceName(session, device.ID)
}
