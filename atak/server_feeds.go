package atak

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"outrider/atak/cot"
	"outrider/atak/feed"
	"outrider/atak/internal/hq"
	"outrider/atak/object"
	"outrider/atak/pki"
	"outrider/atak/stream"
	"outrider/mesh/wake"
)

// Gates holds the callbacks, beyond Accounts, through which feeds consult the node. A feed
// connects one of the network's groups to an outside source or consumer of CoT events.
type Gates struct {
	Gateway func() (Credential, error) // the gateway user's credential, or ErrNoGateway
	Clear   func(ConversationID) bool  // whether a policy lets the group's content leave unencrypted
	Tracks  func(PersonID) bool        // whether policies let the user send and receive positions
	// Withholds reports whether another policy keeps one user's position or map object from another
	// user. It may be nil.
	Withholds func(from, to PersonID, isObject bool) bool
}

// ErrNoGateway means that no gateway user, in whose name feeds send, has been configured.
var ErrNoGateway = errors.New("this node has no gateway user; name one with outrider atak gateway NAME")

var (
	errNoGroup  = &Forbidden{"its user is in no group or room of that title, is in several, or may not write there"}
	errNoTracks = &Forbidden{"a policy forbids its user to share positions"}
)

// A sessionSource lists and opens users' sessions.
type sessionSource interface {
	openSessions() []*userSession
	sessionOf(context.Context, Credential) (*userSession, error)
}

// gates implements feed.Node: it connects the feeds to the users' sessions.
type gates struct {
	Gates
	env      *environment
	sessions sessionSource
	ids      *recentByID[MessageID] // the original ids of chats whose id the method rename changed, by user and new id

	attached atomic.Pointer[feedGroup] // the feed that carries contacts, if any

	emergencyNews wake.Signal // an alert or a MEDEVAC has changed

	mu      sync.Mutex
	outlets map[*feedGroup]bool  // the feeds that forward a group's traffic out of the network
	askers  map[*feed.Asker]bool // callbacks that report whether a client has heard an event on its LAN
	live    map[string]shown     // the newest position that was shown directly, by uid
}

// A shown records the newest position that a feed has sent directly to the clients of a group's
// members.
type shown struct {
	time, at time.Time // the event's time, and when it was shown
	to       Group
}

const (
	liveTime = 2 * time.Minute // how long older copies of a shown position that come through the mesh are suppressed
	maxLive  = 4 * feed.MaxTracks
)

// RunFeeds serves feeds, once the server listens, until ctx ends.
func (s *Server) RunFeeds(ctx context.Context, with Gates, feeds []*feed.Feed) error {
	select {
	case <-s.ready:
	case <-ctx.Done():
		return nil
	}
	conf, err := s.cfg.CA.TLSConfig(s.cfg.Hosts, s.cfg.TLS12)
	if err != nil || len(feeds) == 0 {
		return err
	}
	g := &gates{Gates: with, env: &s.environment, sessions: s, ids: newRecentByID[MessageID](), outlets: map[*feedGroup]bool{}, askers: map[*feed.Asker]bool{}, live: map[string]shown{}}
	s.gates.Store(g)
	defer s.gates.Store(nil)
	var all sync.WaitGroup
	all.Go(func() { s.passChangesToFeeds(ctx) })
	for _, f := range feeds {
		f.Node = g
		f.TLS = conf
		f.Losses = &s.losses
		f.Log = s.log
		all.Go(func() { f.Run(ctx) })
	}
	all.Wait()
	return nil
}

// passChangesToFeeds wakes the feeds at each event of Config.Changed, until ctx ends.
func (s *Server) passChangesToFeeds(ctx context.Context) {
	for s.cfg.Changed != nil && ctx.Err() == nil {
		changed := s.cfg.Changed()
		s.access.Notify()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// Gateway implements feed.Node. It gives access to a group in the gateway user's name. If hear
// is not nil, it is called with the group's traffic.
func (g *gates) Gateway(title string, hear func(feed.Word)) feed.Group {
	gu := &feedGroup{gates: g, title: title, credential: g.Gates.Gateway, hear: hear, heard: newRecentByID[bool]()}
	if hear != nil {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.outlets[gu] = true
	}
	return gu
}

// Holder implements feed.Node. It gives access to a group in the name of the user whose
// certificate a connection presented.
func (g *gates) Holder(state tls.ConnectionState, title string) feed.Group {
	return &feedGroup{gates: g, title: title, credential: func() (Credential, error) { return pki.CredentialOf(state.PeerCertificates[0]) }}
}

// Now gives the feeds the node's time.
func (g *gates) Now() time.Time { return g.env.cfg.Now() }

// CertificateTime gives the feeds the time by which they judge a server's certificate.
func (g *gates) CertificateTime() time.Time { return g.env.cfg.ErasureTime() }

// ID gives the feeds a value that differs between nodes, from which they derive their names at servers.
func (g *gates) ID() string { return g.env.tag }

// Devices implements feed.Node. It maps the uid of each connected device to its user's uid.
func (g *gates) Devices() map[string]string {
	users := map[string]string{}
	for _, us := range g.sessions.openSessions() {
		for _, c := range us.clients.all() {
			if uid, _, ok := c.identity(); ok {
				users[uid] = uidOf(us.self.ID)
			}
		}
	}
	return users
}

// Spare implements feed.Node. It registers a callback that reports whether a client has heard
// an event on its LAN, and returns the function that unregisters the callback.
func (g *gates) Spare(has feed.Asker) func() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.askers[&has] = true
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		delete(g.askers, &has)
	}
}

// has reports whether a client already has an event, or a newer one, from a feed or from its LAN.
// It may change a chat's id to the one under which the client may have heard it on the LAN.
func (g *gates) has(c *client, e *cot.Event) bool {
	if g == nil {
		return false
	}
	g.mu.Lock()
	newest := g.live[e.UID]
	g.mu.Unlock()
	overtaken := !e.Time.After(newest.time) && newest.at.After(c.since) && time.Since(newest.at) < liveTime && newest.to.has(c.self.ID)
	return overtaken || g.heardOnLAN(c, e)
}

// multicastsPeople reports whether a feed may multicast people's positions on the LAN. Such a
// feed identifies people by the bridge's uids, not by their devices' own.
func (g *gates) multicastsPeople() bool {
	if g == nil {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.askers) > 0 && len(g.outlets) > 0
}

func (g *gates) heardOnLAN(c *client, e *cot.Event) bool {
	g.mu.Lock()
	askers := slices.Collect(maps.Keys(g.askers))
	g.mu.Unlock()
	uid, _, _ := c.identity()
	for _, ask := range askers {
		switch has, id := (*ask)(uid, e); {
		case has:
			return true
		case id != "":
			g.rename(c, e, id)
			return false
		}
	}
	return false
}

// rename gives a chat event a new message id, and remembers the original for ownID.
func (g *gates) rename(c *client, e *cot.Event, id string) {
	e.Detail = slices.Clone(e.Detail)
	chat := e.Find("__chat")
	own := chat.Attr("messageId")
	g.ids.change(MessageID(string(c.self.ID)+" "+id), func(MessageID, bool) (MessageID, bool) { return MessageID(own), true })
	chat.Attrs = slices.Clone(chat.Attrs)
	chat.Set("messageId", id)
	e.UID = strings.TrimSuffix(e.UID, own) + id
}

// ownID returns the original id of a chat whose id the method rename changed, so that a receipt
// can be matched to its message. Any other id is returned unchanged.
func (g *gates) ownID(c *client, id string) string {
	if g == nil {
		return id
	}
	own, _ := g.ids.get(MessageID(string(c.self.ID) + " " + id))
	return cmp.Or(string(own), id)
}

func (g *gates) noteShown(e *cot.Event, to Group) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.live) >= maxLive {
		clear(g.live) // tracks that still move return with their next event
	}
	g.live[e.UID] = shown{e.Time, time.Now(), to}
}

// listening returns the feeds that forward what a user receives in a conversation.
func (g *gates) listening(user PersonID, in ConversationID) (out []*feedGroup) {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for gu := range g.outlets {
		if at := gu.place.Load(); at != nil && at.user.ID == user && at.in == in {
			out = append(out, gu)
		}
	}
	return out
}

// messageToFeeds passes a message in one of the gateway user's groups to the feeds that forward it.
func (s *Server) messageToFeeds(user PersonID, m Message) {
	s.gates.Load().toGateway(user, m)
	if m.Medevac || m.Step {
		s.gates.Load().noteEmergency()
	}
	for _, gu := range s.gates.Load().listening(user, m.Group.In) {
		if m.Out {
			m.Peer = gu.place.Load().user
		}
		if gu.isFromGateway(m.Peer.ID) || m.Kind == Place && gu.gateway.Load() != nil { // only its members' positions leave
			continue
		}
		if m.Medevac && gu.gateway.Load() != nil && gu.listsEmergencies() {
			continue
		}
		e, ok := s.eventOf(m)
		fresh := m.isNews(s.cfg.Now()) || (m.Out && !m.Delivered)
		if m.Kind == Text && m.Text != "" && m.Withheld == "" && fresh && gu.heard.add(m.ID, true) {
			text := m.warnings() + m.Text
			e, ok = stream.Say(m.Peer.uid(), m.Peer.Name, feed.ChatID(m.Peer.uid(), m.Sent, text), text).Shifted(s.cfg.aheadOfSystem()), true
		}
		if ok {
			gu.hear(feed.Word{Event: e, Group: string(m.Group.In), From: m.Peer.uid(), Clear: gu.Clear(m.Group.In)})
		}
	}
}

// itemToFeeds passes a map object in one of the gateway user's groups to the feeds that forward it.
func (s *Server) itemToFeeds(user PersonID, it Item) {
	isAlert := it.Personal && it.Space == object.Space
	if isAlert {
		s.gates.Load().noteEmergency()
	}
	for _, gu := range s.gates.Load().listening(user, it.In) {
		if isAlert && gu.listsEmergencies() {
			continue
		}
		if e, ok := s.objectEvent(it); ok && !gu.isFromGateway(it.Author.ID) {
			gu.hear(feed.Word{Event: e, Group: string(it.In), From: it.Author.uid(), Clear: gu.Clear(it.In)})
		}
	}
}

// A feedGroup implements feed.Group: it gives a feed access to one group through a user's session.
type feedGroup struct {
	*gates
	title      string
	credential func() (Credential, error)
	hear       func(feed.Word)       // receives the group's traffic; nil if the feed only brings events in
	heard      *recentByID[bool]     // texts that were forwarded already
	place      atomic.Pointer[place] // the user and group that find last resolved

	watchesEmergencies atomic.Bool // see WatchEmergencies

	// These are set only for the feed that carries contacts.
	gateway atomic.Pointer[hq.Gateway]
	host    atomic.Pointer[gatewayHost]

	opening sync.Mutex // guards the fields below
	session *userSession
	tried   time.Time // time of the last attempt to open the session
	failed  error     // error of that attempt
	closed  bool
}

type place struct {
	user           Person
	in             ConversationID
	hasEmergencies bool // the user is an emergencyAccount
}

// open returns the user's session. When a certificate is withdrawn, the session ends and must
// be reopened. After a failure, open tries again at most once a second.
func (gu *feedGroup) open(ctx context.Context) (*userSession, error) {
	gu.opening.Lock()
	defer gu.opening.Unlock()
	if gu.session != nil {
		select {
		case <-gu.session.over:
		default:
			if gu.session.clients.hold() {
				gu.session.clients.release()
				return gu.session, nil
			}
		}
		gu.session.clients.release()
		gu.session = nil
	}
	switch {
	case gu.closed:
		return nil, ErrRefused
	case gu.failed != nil && time.Since(gu.tried) < time.Second:
		return nil, gu.failed
	}
	cred, err := gu.credential()
	if err == nil {
		gu.session, err = gu.sessions.sessionOf(ctx, cred)
	}
	gu.tried, gu.failed = time.Now(), err
	return gu.session, err
}

func (gu *feedGroup) Close() {
	gu.attached.CompareAndSwap(gu, nil)
	gu.mu.Lock()
	delete(gu.outlets, gu)
	gu.mu.Unlock()
	gu.opening.Lock()
	defer gu.opening.Unlock()
	if gu.session != nil {
		gu.session.clients.release()
	}
	gu.session, gu.closed = nil, true
}

// find returns the session and the feed's group.
func (gu *feedGroup) find(ctx context.Context) (*userSession, Group, error) {
	us, err := gu.open(ctx)
	if err != nil {
		return nil, Group{}, err
	}
	groups, err := us.groupIndex.all(ctx)
	if err != nil {
		return nil, Group{}, err
	}
	g, err := builtInChatGroup(groups, gu.title)
	if err != nil || !g.MayWrite {
		return nil, Group{}, errNoGroup // the title stays out of the log
	}
	_, hasEmergencies := us.user.(emergencyAccount)
	gu.place.Store(&place{us.self, g.In, hasEmergencies})
	return us, g, nil
}

// Look implements feed.Group. It returns the group's id, and whether a policy lets the group's
// content leave unencrypted.
func (gu *feedGroup) Look(ctx context.Context) (string, bool, error) {
	_, g, err := gu.find(ctx)
	return string(g.In), err == nil && gu.Clear(g.In), err
}

// Changed returns a channel that is closed when the result of Look may have changed, or nil if Look must be polled.
func (gu *feedGroup) Changed() <-chan struct{} {
	if gu.env.cfg.Changed == nil {
		return nil
	}
	return gu.env.access.Next()
}

// Show implements feed.Group. It sends an event directly to this node's clients of the group's
// members, as far as policies and channels allow. The event does not enter the mesh.
func (gu *feedGroup) Show(ctx context.Context, e cot.Event) error {
	own, g, err := gu.find(ctx)
	if err != nil {
		return err
	}
	if !gu.Tracks(own.self.ID) {
		return errNoTracks
	}
	if stream.IsPosition(&e) {
		gu.noteShown(&e, g)
	}
	p := stream.Pack(gu.env.dress(Item{}, e))
	isObject := !stream.IsPosition(&e) && !object.IsAlert(e.Type)
	for _, us := range gu.sessions.openSessions() {
		if !g.has(us.self.ID) || !us.groupIndex.hears(ctx, g.In) || !gu.Tracks(us.self.ID) || us.registry.uids.Claimed(e.UID) {
			continue
		}
		if gu.Withholds != nil && gu.Withholds(own.self.ID, us.self.ID, isObject) {
			continue
		}
		shown := us.directory.showRemote(ctx, own.self.ID, e, nil)
		if shown {
			continue
		}
		for _, c := range us.clients.all() {
			c.mu.Lock()
			wants := c.hushed.IsZero() && c.uid != e.UID
			c.mu.Unlock()
			if wants && !gu.heardOnLAN(c, &e) {
				c.put(p)
			}
		}
	}
	return nil
}

// Share implements feed.Group. It sends an event to the group through the mesh.
func (gu *feedGroup) Share(ctx context.Context, e cot.Event) error {
	us, g, err := gu.find(ctx)
	if err != nil {
		return err
	}
	return us.board.Relay(ctx, g.In, e)
}

// Say implements feed.Group. It sends a text to the group. The parameter "once" is an
// idempotency key.
func (gu *feedGroup) Say(ctx context.Context, text, once string) error {
	us, g, err := gu.find(ctx)
	switch {
	case err != nil:
	case gu.gateway.Load() != nil:
		_, err = forwardText(ctx, us.user, g.In, text, once)
	default:
		_, err = us.user.SendText(ctx, g.In, text, once)
	}
	return err
}

// Reason implements feed.Group. It returns the reason under which an error is counted.
func (gu *feedGroup) Reason(err error) stream.Reason {
	switch {
	case errors.Is(err, ErrNoGateway):
		return stream.NoGateway
	case errors.Is(err, ErrRefused):
		return stream.Certificate
	}
	return reasonOf(err)
}
