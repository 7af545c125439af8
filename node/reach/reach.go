// Package reach discovers neighbours and connects to them. It holds the transports, gossip (the
// membership protocol), the stored list of known peers (the peer book), the operator's block
// list (Gate), the dialler and the contact history.
//
// Start with New, whose Reach serves an enrolled node. Before that, a Seeker looks for the
// first neighbour of a node that has joined a network but not yet met it. Neither authorises
// peers: each transport is created with its own admission check.
//
// The package follows these rules:
//
//   - A new network secret is sent to neighbours before it is used, and closes only the links
//     to nodes of the first release. Gossip uses the old secret for another 3 s, or nodes that
//     get the new one slightly later would consider each other lost.
//   - Only LAN links are permanent. An idle Wi-Fi or radio link closes, and is dialled again
//     when there is new data, or after 5 (Wi-Fi) or 15 (radio) minutes.
//   - A node that is heard is dialled at once, whatever its back-off (heard.go). While mail
//     waits, announcements look for new neighbours more often (search.go).
//   - A node without any link dials the peers in its book, two at a time. A node that missed a
//     new secret cannot read gossip, and gets the secret over such a link.
//   - On a broadcast channel nothing is dialled or gossiped, except for calls (live.go) and for
//     unicast nodes that this node was elected to serve (share.go). A node that takes the
//     same subnet for fast dials one of the channel's nodes (broadcasters.go).
//   - The history has one record per contact, written 2 s after a change and every minute. It
//     keeps at most 1,000 for 24 h, unencrypted like the peer book.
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
	"outrider/node/internal/admin/status"
	"outrider/node/internal/transport/radio"
	"outrider/store"
)

// A Finder discovers neighbours. gossip.Gossip implements it.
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

// Deps are the dependencies that a Seeker and a Reach share.
type Deps struct {
	Key      identity.PrivateKey
	Settings config.Config
	Network  identity.NetworkID
	Seeds    []string // gossip sockets that the join link names, "host:port"
	Keys     Keys
	Layers   Layers
	Lanes    datagram.Lanes // datagram channels alongside the links; may be nil
	Finder   func(gossip.Config) (Finder, error)
	Gate     *Gate
	Near     *Near
	Log      *slog.Logger
}

// Keys are the gossip keys derived from the network secrets. The field Now has the currently
// valid keys, newest first, and the field All has the keys of every stored secret. A node with
// only an old key is still discovered, and is told where to get the newer secret.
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

// asker returns the Asker that probes the seed addresses while isAlone reports true.
func (d Deps) asker(p gossip.Profile, isAlone func() bool) Asker {
	return Asker{Network: d.Network, Seeds: d.seeds(), Pause: p.RejoinInterval, Ask: d.Layers.ask, Alone: isAlone, Near: d.Near, Log: d.Log}
}

// meshPort returns the port of the first mesh listener, which gossip advertises.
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

// Member holds the further dependencies of a Reach, which exist only once the node has its
// network's root record.
type Member struct {
	Store  *store.Store
	Now    func() time.Time
	Serve  func(context.Context, cla.Link) // runs the mesh protocol until the link ends
	Linked func() []identity.NodeID
	NameOf func(identity.NodeID) string
	Tell   func(status.Link) // publishes a link's status to user interfaces
	// Vouched reports whether a certificate of a node is known, valid or not. The choice of
	// links does not rely on neighbours without one. If nil, all nodes count as vouched for.
	Vouched func(identity.NodeID) bool
	// ErasureTime expires the contacts of earlier runs, if Now may be provisional. It may be nil.
	ErasureTime func() time.Time
	// Mail makes LAN discovery faster while mail waits. It may be nil.
	Mail Mail

	// The remaining fields are needed only if Near.Measure was called.
	Broadcast Broadcaster
	Trust     Trust
	Demands   func(onDemand func(cla.Info) bool) []cascade.Demand
	// JoiningChanged is called when JoiningRate has changed. It may be nil.
	JoiningChanged func()
}

// A Reach finds an enrolled node's neighbours, keeps links to them and reports on those links.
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
	if m.ErasureTime != nil {
		r.contacts.erasureTime = m.ErasureTime
	}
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
	slices.SortStableFunc(peers, func(a, b gossip.Peer) int { return b.LastHeard.Compare(a.LastHeard) })
	for _, p := range peers {
		known = append(known, p.Addrs...)
	}
	d.Near.probeAt(known)
	if m.Trust != nil {
		d.Near.radios.SetRoot(m.Trust.RootRecord())
	}
	return r, nil
}

// Run finds neighbours and serves links until ctx ends or a component fails.
func (r *Reach) Run(ctx context.Context) error {
	alone := func() bool { return !r.linkedOverIP() && len(r.gossip.Members()) == 0 }
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return r.d.Layers.Run(ctx, r.Serve) })
	g.Go(func() error { return r.gossip.Run(ctx) })
	g.Go(func() error { return r.d.asker(r.profile, alone).Run(ctx) })
	g.Go(func() error { return r.meetBroadcasters(ctx) })
	g.Go(func() error { return r.dialer.run(ctx) })
	g.Go(func() error { return r.contacts.run(ctx) })
	g.Go(func() error { return r.followModes(ctx) })
	if r.m.Mail != nil && searches(r.d.Settings) {
		g.Go(func() error { return r.d.Near.followMail(ctx, r.m.Mail) })
	}
	return g.Wait()
}

// Ready returns channels that are closed when all sockets are open.
func (r *Reach) Ready() []<-chan struct{} { return append(r.d.Layers.Ready(), r.gossip.Ready()) }

// Serve hands a link to the mesh, records its contact and traffic, and returns when the link
// ends. The link need not come from a Layer. For example, the link to a USB drive does not.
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
	l = r.withHaul(l)
	if radios.Path(ip).Ours {
		l = &sharedLink{Link: l, path: func() radio.Path { return radios.Path(ip) }}
	}
	r.contacts.opened(l.Peer(), info.Addr, info.Class.String(), l.Counters)
	defer r.TellLink(l.Peer()) // the mesh agent may have reported the link before it was recorded as closed
	defer r.contacts.closed(l.Peer())
	defer r.traffic.count(info.Class, l.Counters)()
	defer r.dialer.opened(l)()
	r.m.Serve(ctx, l)
}

// serveLive serves a link that carries only calls.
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

// Call triggers dialling because a call has begun or changed.
func (r *Reach) Call() {
	r.dialer.news()
	r.live.wake()
}

// FailingDials lists the neighbours that this node hears but cannot dial.
func (r *Reach) FailingDials() []identity.NodeID { return r.dialer.failingInRange() }

// Unreachable lists the gossip members that this node cannot dial, whether it hears them or not.
func (r *Reach) Unreachable() []identity.NodeID { return r.dialer.failing() }

// News triggers dialling of unlinked neighbours, because there is new data to send.
func (r *Reach) News() { r.dialer.news() }

// Hurry redials neighbours without backoff for a while, including those that did not answer. It
// is for when a call has lost its route.
func (r *Reach) Hurry() { r.dialer.hurry() }

// Unfinished schedules an early redial of a neighbour whose link ended during a transfer.
func (r *Reach) Unfinished(peer identity.NodeID) { r.dialer.unfinished(peer) }

// Want requests a link with a neighbour for the next few minutes, because there is data
// addressed to it. It reports whether a link exists or is being dialled now. It never dials
// over a broadcast channel, and does not block.
func (r *Reach) Want(peer identity.NodeID) bool { return !r.live.has(peer) && r.dialer.want(peer) }

// WakeUp dials all neighbours now. Call it when a path has opened, or when rejected peers may
// now be admitted.
func (r *Reach) WakeUp() { r.dialer.wakeUp() }

// Recheck repeats the admission check of every linked peer.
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

// MeetAgain passes changed network secrets to neighbours, and retries the peers that could not
// be linked before.
func (r *Reach) MeetAgain() {
	r.Spread()
	r.gossip.Recheck()
	r.dialer.wakeUp()
}

// Refused reports the senders that gossip and the link listeners have rejected.
func (r *Reach) Refused() []crowd.Report {
	out := r.gossip.Refused()
	for _, l := range r.d.Layers {
		out = append(out, l.Refused())
	}
	return out
}

// TurnedAway returns two counts of rejected inbound connections: those over the connection
// limit (crowded), and those that failed the admission check (refused).
func (r *Reach) TurnedAway() (crowded, refused uint64) {
	for _, l := range r.d.Layers {
		c, n := l.TurnedAway()
		crowded, refused = crowded+c, refused+n
	}
	return crowded, refused
}

// Foreign returns the number of gossip packets that no key of this network decrypts, and the
// time of the last.
func (r *Reach) Foreign() (n uint64, last time.Time) { return r.gossip.Foreign() }

// Carried returns the bytes sent and received over links of a class since the node started.
func (r *Reach) Carried(c cla.Class) (tx, rx uint64) { return r.traffic.total(c) }

// Peers lists every node ever heard of, including blocked ones. It merges in the current
// neighbours, which reach the peer book a few seconds late.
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
		peer.Addrs = nb.Addrs
		peer.InReach = true
		peer.LastHeard = later(peer.LastHeard, nb.LastHeard)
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

// Links returns the link status and byte counts of every peer met since the node started, and
// of blocked peers.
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

// Contacts returns the contact history of the last day, newest first.
func (r *Reach) Contacts(context.Context) ([]status.Contact, error) {
	out := r.contacts.history()
	byRadio, byChannel := r.channels.radioPeers(), r.channels.peers()
	for i, k := range out {
		out[i].Packet = k.End.IsZero() && byRadio[k.Peer] != "" && byChannel[k.Peer] == "" && !r.d.Layers.Connected(k.Peer)
		out[i].Name = r.m.NameOf(out[i].Peer)
	}
	return out, nil
}

// SetLink unblocks (up) or blocks another node. Blocking ends an open link at once.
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

// TellLink publishes the status of the link with peer through Member.Tell.
func (r *Reach) TellLink(peer identity.NodeID) {
	l, met := r.contacts.linkStatus(peer)
	l.Name, l.Blocked = r.m.NameOf(peer), !r.d.Gate.Allowed(peer)
	if met || l.Blocked {
		r.m.Tell(l)
	}
}
