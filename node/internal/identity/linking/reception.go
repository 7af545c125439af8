package linking

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"outrider/media/cascade"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/home"
)

const (
	// Wrong passwords from other nodes, for one user. They never count towards a lockout.
	remoteGuesses    = 5
	remoteGuessEvery = 30 * time.Minute

	maxReceptions = maxJobs / 2
)

// receive answers a node that has joined a topic with this node's prefix.
func (s *Service) receive(topic cascade.Topic) {
	if !s.node.Visits() {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.full() || len(s.receptions) >= maxReceptions || s.receptions[topic] != nil {
		return
	}
	r := &reception{node: s.node, guesses: &s.guesses, release: func() {}}
	o, err := newVisitOffer(s.node.Bus, topic, r, s.node.Home.Key())
	if err != nil {
		return // the visitor gets no answer
	}
	o.ended = func() { r.release() }
	s.receptions[topic] = s.start(o.run, func() { delete(s.receptions, topic) })
}

// guessLimits holds the limits of the hosted users for whom another node has tried a password.
type guessLimits struct {
	mu     sync.Mutex // held during a guess, so that parallel ones cannot pass the limit
	byUser map[identity.UserID]*rate.Limiter
}

// try runs check unless the user's limit is reached. Only a wrong password counts.
func (g *guessLimits) try(user identity.UserID, check func() error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.byUser == nil {
		g.byUser = map[identity.UserID]*rate.Limiter{}
	}
	if g.byUser[user] == nil {
		g.byUser[user] = rate.NewLimiter(rate.Every(remoteGuessEvery), remoteGuesses)
	}
	if g.byUser[user].Tokens() < 1 {
		return chat.ErrBusy
	}
	err := check()
	if errors.Is(err, chat.ErrPassword) {
		g.byUser[user].Allow()
	}
	return err
}

// A reception is the source of a visit's offer. It learns its user from the request for the grant.
type reception struct {
	node    Deps
	guesses *guessLimits

	account *account // nil until the grant
	release func()   // lets the user's keys lock again
}

func (r *reception) allowed() error {
	if !r.node.Visits() {
		return errNoVisits
	}
	if r.account == nil {
		return nil
	}
	return r.account.allowed()
}

// grant certifies the visitor's device for a few days, and keeps its revocation.
func (r *reception) grant(ctx context.Context, password []byte, attempt message) (*grant, error) {
	if len(attempt.User) != len(identity.UserID{}) || len(attempt.Key) != 32 {
		return nil, errMalformed
	}
	user, device := identity.UserID(attempt.User), identity.PrivateKeyFromSeed([32]byte(attempt.Key))
	keys, err := r.openKeys(ctx, user, password)
	if err != nil {
		return nil, err
	}
	session, release, err := r.node.Hold(user, func() (*users.Session, error) { return r.node.Chat.UnlockKeys(ctx, user, keys) })
	if err != nil {
		return nil, err
	}
	chain, err := r.node.certifyVisit(ctx, session, keys, device)
	if err != nil {
		release()
		return nil, err
	}
	r.account, r.release = &account{users.NewExport(session), r.node, session}, sync.OnceFunc(release)
	return &grant{Device: session.Device, Chain: chain.Marshal()}, nil
}

func (r *reception) openKeys(ctx context.Context, user identity.UserID, password []byte) (keys chat.Keys, err error) {
	if !r.node.Home.Hosts(user) || !r.node.Member(user) {
		return keys, errNotMember
	}
	if err := r.node.MayTry(user); err != nil {
		return keys, err
	}
	err = r.guesses.try(user, func() (err error) {
		keys, err = r.node.Home.Accounts.OpenKeys(ctx, user, password)
		return err
	})
	if err == nil && (keys.Visiting() || !r.node.isCurrent(user, keys)) {
		err = errNotMember
	}
	return keys, err
}

func (d Deps) certifyVisit(ctx context.Context, session *users.Session, keys chat.Keys, device identity.PrivateKey) (identity.Chain, error) {
	user, id := session.User, device.Public().DeviceID()
	earlier, renews := d.Roster.DeviceCertificate(id)
	limit := maxDevices - placesKept
	if renews {
		limit = math.MaxInt
	}
	if err := d.mayAddDevice(ctx, session, limit); err != nil {
		return nil, err
	}
	parents := d.Roster.UserChain(user, keys.User.Public())
	if parents == nil || renews && (earlier.UserID() != user || !home.IsVisit(append(identity.Chain{earlier}, parents...))) {
		return nil, errNotMember
	}
	now := d.Now()
	begin := slices.MaxFunc([]time.Time{now.Add(-visitSlack), parents.Leaf().NotBefore, earlier.NotBefore.Add(time.Minute)}, time.Time.Compare)
	end := slices.MinFunc([]time.Time{now.Add(visitLife + home.VisitGrace), parents.Leaf().NotAfter}, time.Time.Compare)
	cert, err := identity.IssueDevice(d.Roster.Root().ID(), keys.User, device, identity.Certificate{
		Subject: user[:], Generation: parents.Leaf().Generation, NotBefore: begin, NotAfter: end,
	})
	if err != nil {
		return nil, err
	}
	revocation, err := d.presign(chat.Keys{Device: device})
	if err != nil {
		return nil, err
	}
	return append(identity.Chain{cert}, parents...), session.AddRevocations(map[identity.DeviceID][]byte{id: revocation})
}

func (*reception) register(identity.DeviceID, []byte) error { return nil } // grant has the revocation

// Next and the other methods of an export leave files at home.
func (r *reception) Next(bool) ([]byte, error)                 { return r.account.Next(false) }
func (r *reception) NextInAES(context.Context) ([]byte, error) { return r.account.Next(false) }
func (*reception) Chunk(context.Context, int) ([]byte, error)  { return nil, errMalformed }
