package linking

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"time"

	"outrider/media/cascade"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/identity/credentials"
	"outrider/offline/roster"
)

// This file is the visited node's side of a visit, and reception.go the home node's. See PROTOCOL.md.

const (
	day = 24 * time.Hour

	visitLife  = 7 * day
	visitSlack = day // by which a certificate begins early, for clocks that are behind
	renewAhead = 5 * day
	// visitKept is how long an ended visit's keys stay, as long as a message may live.
	visitKept = 30 * day

	maxHomes = 4 // that are asked at once
	// placesKept is how many of a user's devices cannot be visits, so that linking and recovery always work.
	placesKept = 3

	// Anybody who reaches the web app can ask for a visit, which every node hears of.
	visitEvery = 10 * time.Second
	visitBurst = 24
)

var (
	errNoVisits = &wire.Error{Status: http.StatusForbidden, Code: "visits_off", Message: "this network does not allow visits", Hint: "link your account, or ask an admin for the policy option --visits"}
	errEnded    = &chat.Plain{Text: "your own node does not extend this visit; log out, and visit again", Is: chat.ErrState}
	errNoVisit  = &wire.Error{Status: http.StatusUnauthorized, Code: "bad_password", Message: "wrong name or password, or your own node does not answer", Hint: "check both, or use your recovery phrase"}
)

// visitPrefix begins the topics at which visitors of a node's users meet that node.
func visitPrefix(node identity.NodeID) [4]byte {
	topic := cascade.TopicOf("visit", node[:])
	return [4]byte(topic[:])
}

// Visit logs a user of another node in, with login. Every failure before the password has
// proved right takes as long and looks the same.
func (s *Service) Visit(ctx context.Context, q wire.Login, login func(user identity.UserID, created bool) error) error {
	if !s.node.Visits() {
		return errNoVisits
	}
	if !s.visits.Allow() {
		return errBusy
	}
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	found, _ := s.node.Roster.FindUser(q.User) // a malformed name is nobody's
	if len(found) == 1 {                       // a namesake's node must not get the password
		v, err := s.requestVisit(ctx, found[0], []byte(q.Password))
		if err == nil {
			return s.admit(context.WithoutCancel(ctx), v, login)
		}
		s.node.Log.Debug("a visit has failed", "err", err)
	}
	<-ctx.Done()
	return errNoVisit
}

// Renew extends a logged-in visitor's certificate. The caller has checked the password.
func (s *Service) Renew(ctx context.Context, user identity.UserID, password []byte) error {
	ctx, cancel := context.WithTimeout(ctx, searchTime)
	defer cancel()
	v, err := s.requestVisit(ctx, user, password)
	if errors.Is(err, errPassword) || errors.Is(err, errCode) {
		return errEnded // not a 401, which would mean this session
	}
	if err != nil {
		return err
	}
	defer v.client.member.Leave()
	if v.created { // a new device would end the session that asks
		return errEnded
	}
	if err := s.node.hostVisit(context.WithoutCancel(ctx), v); err != nil {
		return err
	}
	_, _ = v.client.call(ctx, message{Op: opDone}) // or the other node lets the keys lock a little later
	return nil
}

func (s *Service) renewalIsDue(user identity.UserID) bool {
	end, visiting := s.node.Home.VisitEnd(user)
	return visiting && s.node.Visits() && end.Sub(s.node.Now()) < renewAhead
}

// A grantedVisit is one that the user's own node has agreed to.
type grantedVisit struct {
	user     identity.UserID
	password []byte
	device   identity.PrivateKey
	created  bool // the device is new
	grant    *grant
	client   *client // its holder must leave the topic
}

// requestVisit asks the user's nodes in the order in which they answer. Their passwords may differ.
func (s *Service) requestVisit(ctx context.Context, user identity.UserID, password []byte) (v grantedVisit, err error) {
	v = grantedVisit{user: user, password: password}
	if v.device, v.created, err = s.node.visitingDevice(ctx, user, password); err != nil {
		return v, err
	}
	seed := v.device.Seed()
	attempt := withPassword(message{User: user[:], Key: seed[:]}, password)
	defer clear(attempt.Data)
	err = errNoAnswer
	for homes := s.node.homesOf(user); len(homes) > 0; {
		c, enc := greetFirst(ctx, s.node.Bus, homes)
		if c == nil {
			break
		}
		asked := c.peer
		var verdict message
		if verdict, err = c.requestGrant(ctx, enc, attempt); err == nil {
			v.grant, v.client = verdict.Grant, c
			return v, nil
		}
		c.member.Leave()
		homes = slices.DeleteFunc(homes, func(node identity.NodeID) bool { return node == asked })
	}
	return v, err
}

// admit stores a visit, logs its user in, and copies the history in the background.
func (s *Service) admit(ctx context.Context, v grantedVisit, login func(identity.UserID, bool) error) error {
	err := s.node.hostVisit(ctx, v)
	if err == nil {
		err = login(v.user, v.created)
	}
	if err != nil {
		v.client.member.Leave()
		return err
	}
	if v.created {
		s.node.acceptDevices(v.user, v.grant, s.node.Roster.Devices(v.user)...)
	}
	s.startCopy(v.client, v.user, v.grant, nil)
	return nil
}

// visitingDevice returns the device of the user's earlier visit if the password opens it, and otherwise a new one.
func (d Deps) visitingDevice(ctx context.Context, user identity.UserID, password []byte) (device identity.PrivateKey, created bool, err error) {
	if known, ok := d.Roster.User(user); !ok || known.Roles&identity.RoleGuest != 0 {
		return device, false, errNotMember
	}
	if d.Home.Hosts(user) {
		keys, err := d.Home.Accounts.OpenKeys(ctx, user, password) // the caller learns the outcome only from the user's own node
		if err == nil && keys.Visiting() && d.isCurrent(user, keys) {
			return keys.Device, false, nil
		}
		if _, visiting := d.Home.VisitEnd(user); !visiting {
			return device, false, errExists
		}
	}
	device, err = identity.NewPrivateKey()
	return device, true, err
}

// isCurrent reports whether a device is neither revoked nor of a former key of its user.
func (d Deps) isCurrent(user identity.UserID, keys chat.Keys) bool {
	known, _ := d.Roster.User(user)
	return keys.Chain.Leaf().Issuer == known.Key.ID() && !d.Roster.KeyRevoked(keys.Device.Public())
}

// homesOf returns the nodes that the user's devices have stated, but none that the user only visits.
func (d Deps) homesOf(user identity.UserID) (homes []identity.NodeID) {
	for _, device := range d.Roster.Devices(user) {
		_, admitted := d.Roster.Node(device.Node)
		if admitted && !home.IsVisit(device.Chain) && device.Node != d.Bus.Self() && !slices.Contains(homes, device.Node) {
			homes = append(homes, device.Node)
		}
	}
	return homes[:min(len(homes), maxHomes)]
}

// greetFirst returns a client with a session key for the first of the nodes that answers, or nil.
func greetFirst(ctx context.Context, bus *cascade.Bus, homes []identity.NodeID) (first *client, enc []byte) {
	type greeting struct {
		client *client
		enc    []byte
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	greetings := make(chan greeting, len(homes))
	for _, node := range homes {
		go func() {
			c, enc := greet(ctx, bus, node)
			greetings <- greeting{c, enc}
		}()
	}
	for range homes {
		switch g := <-greetings; {
		case g.client == nil:
		case first == nil:
			first, enc = g.client, g.enc
			cancel()
		default:
			g.client.member.Leave()
		}
	}
	return first, enc
}

// greet gets a one-time key that the node has signed. It returns nil if that fails.
func greet(ctx context.Context, bus *cascade.Bus, node identity.NodeID) (c *client, enc []byte) {
	var topic cascade.Topic
	prefix := visitPrefix(node)
	rand.Read(topic[copy(topic[:], prefix[:]):]) // never fails: crypto/rand
	c, err := newClient(bus, codeOfTopic(topic))
	if err != nil {
		return nil, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go bus.WayTo(ctx, node) // opens the links that exist only on demand
	key := c.code.key()
	hello, err := c.exchange(ctx, searchTime, seal(key, kindHello, message{}), key, func(m message) bool {
		return identity.PublicKey(node).Verify(identity.DomainVisit, slices.Concat(topic[:], m.Key), m.Proof)
	})
	if err == nil {
		enc, err = c.encapsulate(hello.Key)
	}
	if err != nil {
		c.member.Leave()
		return nil, nil
	}
	c.peer = node
	return c, enc
}

func (d Deps) hostVisit(ctx context.Context, v grantedVisit) error {
	user, device := v.user, v.device
	chain, err := identity.ParseChain(v.grant.Chain)
	if err != nil || chain.Leaf().Key != device.Public() || chain.Leaf().UserID() != user {
		return errMalformed
	}
	if payload, err := d.Roster.Seal(roster.Certificate(chain)); err != nil || d.Roster.Judge(payload).Code != roster.Accept {
		return errMalformed
	}
	known, _ := d.Roster.User(user)
	defer d.Published()
	defer d.Home.Act()()
	if _, visiting := d.Home.VisitEnd(user); visiting && v.created {
		if err := d.disconnect(user); err != nil {
			return err
		}
	}
	return d.Home.HostVisit(ctx, home.NewUser{
		ID: user, Chain: chain.Parents(), Name: known.Name, Password: v.password, Now: d.Now(), Visit: &home.Visit{Device: device, Certificate: chain.Leaf()},
	})
}

// disconnect drops the keys of a device that is about to be replaced or erased, and what holds a copy of them.
func (d Deps) disconnect(user identity.UserID) error {
	d.Lock(user)
	_, err := credentials.SignOut(d.Tokens, user)
	_, failed := credentials.SignOut(d.TAK, user)
	return errors.Join(err, failed)
}

// endVisits ends those that have expired or were revoked, until ctx ends.
func (d Deps) endVisits(ctx context.Context) {
	for running := true; running; running = sleep.For(ctx, time.Second) { // the roster changes in bursts
		changed := d.Roster.Changed()
		for _, user := range d.Home.Visitors() {
			if err := d.endIfOver(ctx, user); err != nil {
				d.Log.Warn("cannot erase the keys of an ended visit; check the disk", "err", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(sleep.Aligned(time.Hour)):
		}
	}
}

func (d Deps) endIfOver(ctx context.Context, user identity.UserID) (err error) {
	defer d.Home.Act()()
	isOver := func(end time.Time, device identity.PublicKey) bool {
		return !d.Now().Before(end) || d.Roster.KeyRevoked(device)
	}
	if d.Home.RetireVisit(user, isOver) {
		d.EndVisit(user)
		err = d.disconnect(user)
	}
	end, _ := d.Home.VisitEnd(user)
	if now, confirmed := d.ConfirmedTime(); confirmed && !end.IsZero() && now.Sub(end) > visitKept {
		err = errors.Join(err, d.Home.EraseVisit(ctx, user))
	}
	return err
}
