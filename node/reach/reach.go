// Package reach discovers neighbours and connects to them. It holds the transports,
// gossip, the list of known peers, the operator's block list, the dialler and the contact
// history.
//
// A Seeker looks for the first neighbour of a node that has joined a network and
// met nobody of it; a Reach serves a node from then on. Neither authorises
// anybody: that is the admission which the layers were made with.
//
// These rules bind:
//
//   - A new network secret goes to neighbours before it is used, and closes only the
//     links to nodes of the first release. Gossip is sealed under the old one for 3 s
//     more: those who get the new one a moment later would take each other for lost.
//   - A standing link is for LAN. On Wi-Fi and radio a link with nothing to carry
//     closes. It is dialled again for news, or after 5 and 15 minutes.
//   - A node without any link dials the peers of its book, two at once. Who missed a
//     new secret cannot read gossip; a link brings the secret.
//   - On a broadcast channel nothing is dialled or gossiped, but for calls (live.go) and
//     for unicast nodes that this node was elected to serve (share.go).
//   - Contacts are one record per stay, written 2 s after a change and each minute, at
//     most 1,000 for 24 h. They lie in the clear, as the peer book does.
package reach

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/media/cascade"
	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/crowd"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/internal/radio"
	"outrider/node/internal/status"
	"outrider/store"
)

// A Finder knows who is around, as gossip.Gossip does.
type Finder interface {
	Run(context.Context) error
	Ready() <-chan struct{}
	Gossip // Members, Sighted
	Remembered() []gossip.Neighbour
	Changes() <-chan gossip.Change
	SetKeys([][]byte) error
	SetFormerKeys([][]byte)
	Recheck()
	Refused() []crowd.Report
	Foreign() (n uint64, last time.Time)
}

// Deps are what the search for neighbours needs of its node.
type Deps struct {
	Key      identity.PrivateKey
	Settings config.Config
	Network  identity.NetworkID
	Seeds    []string // gossip sockets that the join link names, "host:port"
	Keys     Keys
	Layers   Layers
	Lanes    datagram.Lanes // beside the links; may be nil
	Finder   func(gossip.Config) (Finder, error)
	Gate     *Gate
	Near     *Near
	Log      *slog.Logger
}

// Keys open gossip: those of the secrets that count now, newest first, and those
// of all secrets that are kept. Whoever has only an old one is still found, and
// told where the newer is to be had.
type Keys struct{ Now, All [][]byte }

func (d Deps) finder(b *book, p gossip.Profile) (Finder, error) {
	g, err := d.Finder(gossip.Config{
		Self: d.Key.Public().NodeID(), Key: d.Key, SecretKeys: d.Keys.Now, FormerKeys: d.Keys.All, Directed: d.Near.Found, Bind: d.Settings.GossipAddr().String(),
		MeshPort: meshPort(d.Settings), Profile: p, Seeds: d.seeds(), Book: b, Gate: d.Gate, Permit: d.Near.mayGossip, Log: d.Log,
	})
	if err == nil {
		d.Near.Follow(g)
	}
	return g, err
}

func (d Deps) seeds() []string { return slices.Concat(d.Settings.Seeds(), d.Seeds) }

// asker asks at the addresses of the join link and the settings while this node
// is alone.
func (d Deps) asker(p gossip.Profile, alone func() bool) Asker {
	return Asker{Network: d.Network, Seeds: d.seeds(), Pause: p.RejoinInterval, Ask: d.Layers.ask, Alone: alone, Near: d.Near, Log: d.Log}
}

// meshPort is the port of the first mesh listener, which gossip tells.
func meshPort(c config.Config) int {
	for _, a := range c.MeshListen() {
		if _, p, err := net.SplitHostPort(a); err == nil {
			if v, err := strconv.Atoi(p); err == nil {
				return v
			}
		}
	}
	return 0
}

// A Member is what a node has that knows its network.
type Member struct {
	Store  *store.Store
	Now    func() time.Time
	Serve  func(context.Context, cla.Link) // until the link ends
	Linked func() []identity.NodeID
	NameOf func(identity.NodeID) string
	Tell   func(status.Link) // screens, how a link stands
	// Vouched reports whether a certificate of a node is known, valid or not.
	// Neighbours without one are not relied on. Nil: they all are.
	Vouched func(identity.NodeID) bool

	// These are needed after Measure.
	Broadcast Broadcaster
	Trust     Trust
	Demands   func(onDemand func(cla.Info) bool) []cascade.Demand
}

// A Reach is the way of a member to others.
type Reach struct {
	d        Deps
	m        Member
	gossip   Finder
	profile  gossip.Profile
	book     *book
	dialer   *dialer
	contacts *contacts
	traffic  traffic
	channels *channels
	live     *liveLinks
}

// New makes a Reach. Nothing is opened before Run.
func New(d Deps, m Member) (*Reach, error) {
	r := &Reach{d: d, m: m, profile: gossip.ProfileOf(d.Settings.LinkClass()), book: newBook(m.Store), contacts: newContacts(m.Store, m.Now, d.Log)}
	r.contacts.load()
	var err error
	if r.gossip, err = d.finder(r.book, r.profile); err != nil {
		return nil, err
	}
	r.dialer = newDialer(d.Key.Public().NodeID(), d.Layers, d.Near, r.gossip, d.Gate, m.Vouched)
	r.channels, r.live = newChannels(d, m), newLiveLinks(d, m)
	r.dialer.covered = func() bool { return len(r.channels.peers()) > 0 }
	known := d.seeds()
	peers, _ := r.book.Peers() // gossip warns of damage
	for _, p := range peers {
		known = append(known, p.Addrs...)
	}
	d.Near.probeAt(known)
	if m.Trust != nil {
		d.Near.radios.SetRoot(m.Trust.RootRecord())
	}
	return r, nil
}

// Run finds neighbours and serves links until ctx ends or a part fails.
func (r *Reach) Run(ctx context.Context) error {
	alone := func() bool { return !r.linkedOverIP() && len(r.gossip.Members()) == 0 }
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.d.Layers.Run(ctx, r.Serve) })
	g.Go(func() error { return r.gossip.Run(ctx) })
	g.Go(func() error { return r.d.asker(r.profile, alone).Run(ctx) })
	g.Go(func() error { return r.dialer.run(ctx) })
	g.Go(func() error { return r.contacts.run(ctx) })
	g.Go(func() error { return r.followModes(ctx) })
	return g.Wait()
}

// Ready returns channels that are closed when all sockets are open.
func (r *Reach) Ready() []<-chan struct{} { return append(r.d.Layers.Ready(), r.gossip.Ready()) }

// Serve keeps count of a link until it ends. The link may come from elsewhere than
// a layer, as that of a stick does.
func (r *Reach) Serve(ctx context.Context, l cla.Link) {
	info := l.Info()
	if liveOnly(info) {
		r.serveLive(ctx, l)
		return
	}
	ip, radios := crowd.Of(info.Addr), r.d.Near.radios
	if !radios.Serve(ip, radio.Short(l.Peer())) {
		return
	}
	radios.Met(ip)
	defer radios.Recheck(ip)
	defer r.redialOnlyWay(l)
	if l = r.hauled(l); radios.Path(ip).Ours {
		l = &sharedLink{Link: l, path: func() radio.Path { return radios.Path(ip) }}
	}
	r.contacts.opened(l.Peer(), info.Addr, info.Class.String(), l.Counters)
	defer r.TellLink(l.Peer()) // the agent's word may have come to screens before the next line
	defer r.contacts.closed(l.Peer())
	defer r.traffic.count(info.Class, l.Counters)()
	defer r.dialer.opened(l)()
	r.m.Serve(ctx, l)
}

func (r *Reach) serveLive(ctx context.Context, l cla.Link) {
	if r.m.Broadcast == nil {
		return
	}
	defer r.traffic.count(l.Info().Class, l.Counters)()
	defer r.live.opened(l)()
	if err := r.m.Broadcast.ServeLive(ctx, l); err != nil && ctx.Err() == nil {
		r.d.Log.Debug("link for calls ended", "peer", l.Peer().Short(), "err", err)
	}
}

// redialOnlyWay replaces an ended link to a peer that cannot dial this node.
func (r *Reach) redialOnlyWay(l cla.Link) {
	if k, ok := l.(interface{ OnlyWay() bool }); ok && k.OnlyWay() {
		r.dialer.unfinished(l.Peer())
	}
}

// Call has links made for a call that began or changed.
func (r *Reach) Call() {
	r.dialer.news()
	r.live.wake()
}

// FailingDials lists the neighbours that are heard and cannot be dialled.
func (r *Reach) FailingDials() []identity.NodeID { return r.dialer.failing() }

// News has neighbours dialled who are not linked: there is something for them.
func (r *Reach) News() { r.dialer.news() }

// Hurry has neighbours dialled for a while without a pause, also those who did not
// answer: a call has lost its way.
func (r *Reach) Hurry() { r.dialer.hurry() }

// Unfinished has a neighbour dialled again soon: its link ended while something was under way.
func (r *Reach) Unfinished(peer identity.NodeID) { r.dialer.unfinished(peer) }

// Want asks for a link with a neighbour, for some minutes: there is something for it
// alone. It reports whether there is one, or the neighbour is in reach and is dialled
// now; never over a broadcast channel. It does not wait.
func (r *Reach) Want(peer identity.NodeID) bool { return !r.live.has(peer) && r.dialer.want(peer) }

// WakeUp has all neighbours dialled now: a way was opened, or who was turned away
// may be admitted.
func (r *Reach) WakeUp() { r.dialer.wakeUp() }

// Recheck asks again who may stay linked.
func (r *Reach) Recheck() {
	for _, l := range r.d.Layers {
		l.Recheck()
	}
	if r.m.Broadcast != nil {
		r.m.Broadcast.RecheckChannels()
	}
}

// Spread offers neighbours the network secrets that they lack.
func (r *Reach) Spread() {
	for _, l := range r.d.Layers {
		l.Spread()
	}
}

// SetKeys replaces the keys of gossip.
func (r *Reach) SetKeys(k Keys) error {
	if err := r.gossip.SetKeys(k.Now); err != nil {
		return err
	}
	r.gossip.SetFormerKeys(k.All)
	r.d.Near.SetKeys(k.All)
	return nil
}

// MeetAgain gives neighbours what changed with the network secrets, and looks for
// those who could not be met before.
func (r *Reach) MeetAgain() {
	r.Spread()
	r.gossip.Recheck()
	r.dialer.wakeUp()
}

// Refused reports who was turned away by gossip and at the listeners of links.
func (r *Reach) Refused() []crowd.Report {
	out := r.gossip.Refused()
	for _, l := range r.d.Layers {
		out = append(out, l.Refused())
	}
	return out
}

// TurnedAway counts strangers who found no place, and those who were not admitted.
func (r *Reach) TurnedAway() (crowded, refused uint64) {
	for _, l := range r.d.Layers {
		c, n := l.TurnedAway()
		crowded, refused = crowded+c, refused+n
	}
	return crowded, refused
}

// Foreign tells how much gossip came from other networks, and when last.
func (r *Reach) Foreign() (n uint64, last time.Time) { return r.gossip.Foreign() }

// Carried is what links of a class carried since the start, in bytes.
func (r *Reach) Carried(c cla.Class) (tx, rx uint64) { return r.traffic.of(c) }

// Peers lists every node that was ever heard of, the gate's included. The book gets
// new ones some seconds late.
func (r *Reach) Peers(context.Context) (out []status.Peer) {
	self := r.d.Key.Public().NodeID()
	all := map[identity.NodeID]*status.Peer{}
	of := func(id identity.NodeID) *status.Peer {
		if all[id] == nil {
			all[id] = &status.Peer{ID: id, Name: r.m.NameOf(id), Blocked: !r.d.Gate.Allowed(id)}
		}
		return all[id]
	}
	known, err := r.book.Peers()
	if err != nil { // gossip has warned at the start
		r.d.Log.Debug("peer book not readable whole", "err", err)
	}
	for _, p := range known {
		peer := of(p.ID)
		peer.Addrs, peer.LastHeard = p.Addrs, p.LastHeard
	}
	for _, nb := range r.d.Near.Members() {
		peer := of(nb.ID)
		peer.Addrs, peer.InReach, peer.LastHeard = nb.Addrs, true, later(peer.LastHeard, nb.LastHeard)
	}
	for _, l := range r.contacts.list() {
		peer := of(l.Peer)
		peer.LastHeard = later(peer.LastHeard, l.LastHeard)
	}
	for _, id := range r.m.Linked() {
		peer := of(id)
		peer.Up, peer.InReach = true, true
		if at := r.d.Near.radios.Addr(radio.Short(id)); at.IsValid() && !slices.Contains(peer.Addrs, at.String()) {
			peer.Addrs = append([]string{at.String()}, peer.Addrs...)
		}
	}
	for id, name := range r.channels.radioPeers() {
		of(id).Radio = name
	}
	for _, id := range r.d.Gate.Blocked() {
		of(id)
	}
	delete(all, self)
	for _, p := range all {
		out = append(out, *p)
	}
	slices.SortFunc(out, func(a, b status.Peer) int { return cmp.Or(cmp.Compare(a.Name, b.Name), a.ID.Compare(b.ID)) })
	return out
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// Links lists the contacts of this run, with what they carried so far.
func (r *Reach) Links(context.Context) []status.Link {
	out := r.contacts.list()
	for i := range out {
		out[i].Name, out[i].Blocked = r.m.NameOf(out[i].Peer), !r.d.Gate.Allowed(out[i].Peer)
	}
	for _, id := range r.d.Gate.Blocked() {
		if !slices.ContainsFunc(out, func(l status.Link) bool { return l.Peer == id }) {
			out = append(out, status.Link{Peer: id, Name: r.m.NameOf(id), Blocked: true})
		}
	}
	return out
}

// Contacts lists who was near in the last day.
func (r *Reach) Contacts(context.Context) ([]status.Contact, error) {
	out := r.contacts.history()
	byRadio, byChannel := r.channels.radioPeers(), r.channels.peers()
	for i, k := range out {
		out[i].Packet = k.End.IsZero() && byRadio[k.Peer] != "" && byChannel[k.Peer] == "" && !r.d.Layers.Connected(k.Peer)
		out[i].Name = r.m.NameOf(out[i].Peer)
	}
	return out, nil
}

// SetLink opens or shuts the gate towards another node. A link that is open ends
// at once.
func (r *Reach) SetLink(_ context.Context, node identity.NodeID, up bool) error {
	if err := r.d.Gate.Set(node, up); err != nil {
		return err
	}
	r.d.Log.Info("gate changed", "peer", node.Short(), "up", up)
	r.Recheck()
	r.gossip.Recheck()
	if up {
		r.dialer.wakeUp()
	}
	r.TellLink(node)
	return nil
}

// TellLink tells screens how a link stands.
func (r *Reach) TellLink(peer identity.NodeID) {
	l, met := r.contacts.one(peer)
	l.Name, l.Blocked = r.m.NameOf(peer), !r.d.Gate.Allowed(peer)
	if met || l.Blocked {
		r.m.Tell(l)
	}
}
