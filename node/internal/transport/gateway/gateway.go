// Package gateway lets a node with a backhaul serve its whole unit. Gateways announce
// themselves, the other nodes subscribe to their tags, and gateways that hear each other divide
// the tags. It runs on every node, and sends nothing until there is a gateway or a bridge. PROTOCOL.md has
// the formats and the reasons; package uplink moves the bundles. Its notes also carry the
// announcements of the bridges between radio nets, for package topology. [Drives] uses them to hand
// network secrets over by USB drive.
//
// A unit is all the nodes that a gateway reaches through the mesh, and a tag is the address of a
// bundle's recipients. Start with [New] and [Service.Run]. [Service.Plan] returns the current
// division of the tags.
package gateway

import (
	"context"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/internal/base/paths/observe"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/topology"
)

const (
	gatewayTick = time.Second      // between two looks of a gateway that pings another or has a note to retry
	memberTick  = 30 * time.Second // between two looks of other nodes at the age of notes
	gather      = 50 * time.Millisecond
	// subscribeSpread bounds the random delay in which another member of a room may subscribe first.
	subscribeSpread = 800 * time.Millisecond
	renewEvery      = 10 * time.Minute // between two checks for old subscriptions
	sendRetry       = 30 * time.Second // after the store refused a note
)

// A Backhaul is a node's own connection to the core.
type Backhaul interface {
	Link() Link
	Waiting() int
	// Changed returns a channel that is closed when Link changes, apart from its time.
	Changed() <-chan struct{}
	// Progressed returns a channel that is closed when a transfer or the core may have changed Waiting.
	Progressed() <-chan struct{}
}

// Deps are what a Service needs of its node.
type Deps struct {
	Key      identity.PrivateKey
	Preset   identity.Preset
	Agent    *mesh.Shell
	Trust    Trust
	Secrets  func() []identity.NetworkSecret // the newest first
	Member   func(identity.NodeID) bool
	Roster   func() <-chan struct{}   // closed when Secrets or Member may have changed, or Now was set
	OnLinks  func() []identity.NodeID // the nodes that links reach, directly or through others on the LAN
	Local    func(identity.Tag) bool  // tells other tags that stay away from the core; may be nil
	Now      func() time.Time
	Wake     func() // somebody may now want a link
	Changed  func() // hears that Plan.Gateways has
	Remapped func() // hears that Map has changed; may be nil
	Log      *slog.Logger
}

// A Service is one node's part in the gateway protocol.
type Service struct {
	replanned chan struct{} // see Replanned

	d     Deps
	self  identity.NodeID
	plan  atomic.Pointer[Plan]
	ready chan struct{}

	// The rest belongs to Run.
	backhaul  Backhaul
	post      post
	announcer announcer
	backlog   backlogWatch
	handover  handover
	bridges   bridges
	lost      map[identity.NodeID]time.Time // when the contact with a gateway ended
	heard     map[mesh.LinkID]lastHeard     // of the links towards gateways that share the work
	rechecks  *rate.Limiter
	serving   []*record
	upstream  []identity.NodeID
	subscribe time.Time // when to look for tags without a subscription
	notes     []*record // the valid ones, as of version
	version   uint64
}

// New makes a Service; Run starts it.
func New(d Deps) *Service {
	s := &Service{d: d, self: identity.NodeID(d.Key.Public()), ready: make(chan struct{}), lost: map[identity.NodeID]time.Time{}}
	s.post = post{d: d, table: newTable(), watched: map[identity.Tag]address{}, news: make(chan struct{}, 1)}
	s.post.sent = rate.NewLimiter(rate.Every(noteEvery), noteBurst)
	s.handover = handover{self: s.self, trust: d.Trust, grants: map[identity.NodeID]*rate.Limiter{}}
	s.announcer = newAnnouncer()
	s.bridges.tracker = topology.NewTracker(s.self)
	s.rechecks = rate.NewLimiter(rate.Every(recheckEvery), recheckBurst)
	s.plan.Store(&Plan{alsoLocal: d.Local})
	s.replanned = make(chan struct{}, 1)
	return s
}

// Replanned is signalled when the plan or the node's own tags may have changed. It has one reader,
// and is nil for a nil Service.
func (s *Service) Replanned() <-chan struct{} {
	if s == nil {
		return nil
	}
	if s.d.Preset == identity.PresetOpsec { // Run makes no plans
		return s.d.Agent.ServedChanged()
	}
	return s.replanned
}

// Plan returns the current plan. That of a nil Service serves one node alone.
func (s *Service) Plan() *Plan {
	if s == nil {
		return &Plan{}
	}
	return s.plan.Load()
}

// Await returns when the plan reflects the stored notes, or ctx ends.
func (s *Service) Await(ctx context.Context) {
	if s != nil {
		select {
		case <-s.ready:
		case <-ctx.Done():
		}
	}
}

// Run serves until ctx ends. The backhaul is nil on a node that has none.
func (s *Service) Run(ctx context.Context, backhaul Backhaul) error {
	if s.d.Preset == identity.PresetOpsec { // it advertises no tags
		return nil
	}
	s.backhaul = backhaul
	events := s.d.Agent.Events()
	var parts sync.WaitGroup
	defer parts.Wait()
	defer events.Close()
	parts.Go(func() { s.post.collect(ctx, events) })

	roster := s.d.Roster()
	s.listen()
	s.post.restore(ctx)
	link := s.linkChanged()
	next := s.look(ctx)
	nextNets := s.lookAtNets(ctx)
	close(s.ready)
	for {
		held, progressed := s.backlog.events(s.announcer.counted)
		select {
		case <-held:
		case <-progressed:
		case <-ctx.Done():
			return nil
		case <-roster:
			roster = s.d.Roster()
			s.post.table.version++
		case <-s.d.Agent.ServedChanged():
			s.subscribeSoon()
		case <-s.post.news:
		case <-link:
		case <-next:
		case <-nextNets:
		}
		if !sleep.For(ctx, gather) {
			return nil
		}
		s.listen()
		s.post.correctAges(ctx)
		for _, e := range s.post.drain() {
			s.handle(ctx, e)
		}
		link = s.linkChanged()
		next = s.look(ctx)
		nextNets = s.lookAtNets(ctx)
	}
}

func (s *Service) linkChanged() <-chan struct{} {
	if s.backhaul == nil {
		return nil
	}
	return s.backhaul.Changed()
}

// listen watches the tags of all network secrets.
func (s *Service) listen() {
	for _, secret := range s.d.Secrets() {
		s.post.watch(address{unitTag(secret), secret}, s.d.Agent.WatchQuiet)
		s.post.watch(address{offerTag(secret), secret}, s.d.Agent.WatchQuiet)
		if s.backhaul != nil || s.handover.key != nil {
			s.post.watch(address{nodeTag(secret, s.self), secret}, s.d.Agent.Watch) // a grant may be too large to flood
		}
	}
}

func (s *Service) handle(ctx context.Context, e mesh.Event) {
	switch e := e.(type) {
	case mesh.Arrived:
		if r := s.post.read(ctx, e.ID); r != nil {
			r.arrived = time.Now()
			s.received(ctx, r)
		}
	case mesh.Purged:
		s.post.forget(e.ID)
	case mesh.Expired:
		s.post.forget(e.ID)
	case mesh.Recheck:
		s.askForRecheck(ctx, e)
	case mesh.LinkDown:
		if slices.ContainsFunc(s.serving, func(r *record) bool { return r.signer == e.Peer }) {
			s.lost[e.Peer] = time.Now()
		}
	case mesh.LinkUp:
		if slices.ContainsFunc(otherGateways(s.notes, s.self), func(r *record) bool { return r.signer == e.Peer }) {
			s.announcer.unheard = true
		}
		if slices.Contains(s.upstream, e.Peer) {
			s.d.Agent.SetUpstream(s.upstream) // offers it the files that have waited
		}
	}
}

func (s *Service) received(ctx context.Context, r *record) {
	if len(r.Recheck) > 0 {
		s.recheckFor(ctx, r)
		return
	}
	if r.tag != nodeTag(r.secret, s.self) {
		s.post.keep(r)
		if r.Status != nil && r.signer != s.self && time.Since(r.made) < heartbeatFor && s.d.Member(r.signer) &&
			len(r.Status.Hears) < maxGateways && !slices.Contains(r.Status.Hears, nameOf(s.self)) {
			s.announcer.unheard = true
		}
		return
	}
	var answer []outgoing
	var err error
	if r.Request != nil {
		answer, err = s.handover.grant(r, time.Now())
	} else if r.Grant != nil {
		err = s.handover.take(r)
	}
	if err != nil {
		s.d.Log.Info("refused a hand-over of network secrets through the core", "peer", r.signer.Short(), "err", err)
	}
	if s.post.send(ctx, answer...) {
		_ = s.d.Agent.Consumed(ctx, []bundle.ID{r.id}) // else it is answered again after a restart
	}
}

func (s *Service) subscribeSoon() {
	if time.Until(s.subscribe) > subscribeSpread {
		s.subscribe = time.Now().Add(rand.N(subscribeSpread))
	}
}

// look sends what is due, renews the plan, and returns when to look again.
func (s *Service) look(ctx context.Context) <-chan time.Time {
	changed := s.version != s.post.table.version
	if changed {
		s.notes, s.version = s.post.table.valid(s.d.Member), s.post.table.version
	}
	if s.backhaul == nil && len(s.notes) == 0 && len(s.serving) == 0 {
		return nil
	}
	now := time.Now()
	secrets := s.d.Secrets()
	linked := s.d.Agent.Linked()
	gateways := otherGateways(s.notes, s.self)
	own, near := status{State: stateRetired}, []*record(nil)
	if s.backhaul != nil {
		s.backlog.rearm(now, s.d.Agent.HeldChanged(), s.backhaul.Progressed())
		overIP := s.withoutDrives(withoutPacketRadios(linked, observe.Neighbours(s.d.Agent)))
		own = s.backhaul.Link().status(s.d.Now())
		near = s.withoutSilent(s.inTouch(gateways, overIP, now), overIP, now)
		own.Hears = namesOf(near)
	}
	serving := chosen(gateways, now, own.Synced > 0 && time.Duration(own.Synced)*time.Second < recentFor)
	moved := !slices.Equal(serving, s.serving)
	s.serving = serving
	if changed || moved {
		s.subscribeSoon()
	}
	maps.DeleteFunc(s.lost, func(_ identity.NodeID, at time.Time) bool { return now.Sub(at) > recentFor })
	s.replan(workers(s.self, own, near), secrets, len(gateways) > 0, changed, moved)
	s.route(linked)

	unit := address{unitTag(secrets[0]), secrets[0]}
	heartbeats := slices.ContainsFunc(near, func(r *record) bool { return !slices.Contains(linked, r.signer) })
	s.announce(ctx, own, unit, heartbeats)
	distant := len(serving) > 0 && !serving[0].recent(now)
	if s.backhaul != nil || distant { // the others get secrets from their neighbours
		s.handOver(ctx, secrets, own.State == stateUp || own.State == stateLimited)
	}
	if !now.Before(s.subscribe) {
		s.renew(ctx, unit, distant)
	}
	return time.After(min(s.pause(now, own, gateways, heartbeats), time.Until(s.subscribe)))
}

// inTouch returns the gateways that are known to run and to be reachable now.
func (s *Service) inTouch(gateways []*record, linked []identity.NodeID, now time.Time) (near []*record) {
	for _, r := range gateways {
		alive := now.Sub(r.made) < heartbeatFor && slices.Contains(linked, r.via) || r.recent(now) && slices.Contains(linked, r.signer)
		if alive && r.arrived.After(s.lost[r.signer]) {
			near = append(near, r)
		}
	}
	slices.SortFunc(near, func(a, b *record) int { return a.signer.Compare(b.signer) })
	return near[:min(len(near), maxGateways)]
}

func (s *Service) replan(workers []name, secrets []identity.NetworkSecret, others, notesChanged, servingChanged bool) {
	old, now := s.Plan(), time.Now()
	p := &Plan{
		Gateways: describe(s.serving, workers, now, s.d.Now()), others: others, since: old.since, unwatched: s.unwatched(workers),
		self: nameOf(s.self), workers: workers, subscribed: old.subscribed, alsoLocal: s.d.Local,
	}
	for _, secret := range secrets {
		p.local = append(p.local, unitTag(secret))
	}
	reshared := !slices.Equal(workers, old.workers)
	if reshared {
		p.since = now
	}
	if s.backhaul != nil && (reshared || notesChanged) {
		p.subscribed = subscribed(s.notes, append(slices.Clone(workers), p.self))
	}
	s.plan.Store(p)
	select {
	case s.replanned <- struct{}{}:
	default:
	}
	if servingChanged || !slices.EqualFunc(p.Gateways, old.Gateways, func(a, b Gateway) bool { return a.Silent == b.Silent }) {
		s.d.Changed()
	}
}

// route sends large bundles and files back along the path on which the statuses came.
func (s *Service) route(linked []identity.NodeID) {
	var hops []identity.NodeID
	for _, r := range s.serving {
		hops = append(hops, r.signer)
		if !slices.Contains(linked, r.signer) {
			hops = append(hops, r.via)
		}
	}
	if !slices.Equal(hops, s.upstream) {
		s.upstream = hops
		s.d.Agent.SetUpstream(hops)
	}
}

func (s *Service) announce(ctx context.Context, st status, to address, heartbeats bool) {
	now, a := time.Now(), &s.announcer
	var own []*record
	last := &status{State: stateRetired}
	for _, r := range s.notes {
		if r.signer == s.self && r.Status != nil {
			own = append(own, r)
			if r.Status.Number > last.Number {
				last = r.Status
			}
		}
	}
	life := s.d.Preset.MaxDelay()
	switch {
	case s.backhaul == nil && last.State == stateRetired:
		return
	case s.backhaul == nil: // it was a gateway before this start
	case !s.post.open() || !a.due(now, st, heartbeats, s.backhaul.Waiting):
		return
	default:
		st.Waiting = uint32(s.backhaul.Waiting())
		if last.State != stateRetired {
			life = statusLife(own, to, now, life)
		}
	}
	st.Number = max(last.Number+1, a.last.Number+1, s.d.Now().UnixMilli())
	if s.post.send(ctx, outgoing{note{Status: &st}, to, bundle.Immediate, life}) {
		a.last = st
		a.sent = now
		a.unheard = false
	}
}

func (s *Service) handOver(ctx context.Context, secrets []identity.NetworkSecret, online bool) {
	out, err := s.handover.request(s.notes, secrets, time.Now())
	if err != nil {
		s.d.Log.Warn("cannot request the newest network secret", "err", err)
	}
	if online {
		out = append(out, s.handover.offers(s.notes, secrets)...)
	}
	s.post.send(ctx, out...)
}

// renew subscribes to the tags that lack a subscription.
func (s *Service) renew(ctx context.Context, to address, distant bool) {
	now, life := time.Now(), subscriptionLife
	if distant {
		life = s.d.Preset.MaxDelay()
	}
	s.post.sweep()
	s.subscribe = now.Add(renewEvery/2 + rand.N(renewEvery/2))
	if len(s.serving) == 0 {
		return
	}
	names := namesOf(s.serving)
	tags := uncovered(slices.DeleteFunc(s.d.Agent.Served(), s.Plan().Local), names, s.notes, now)
	if !s.post.send(ctx, subscriptions(tags, names, to, life)...) {
		s.subscribe = now.Add(sendRetry)
	}
}
