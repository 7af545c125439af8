package status

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/crowd"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// nodeRoutes has the handlers that report on the node, its peers and its links.
type nodeRoutes struct {
	node        Node
	chat        httpd.Chat
	isOldDevice func(*http.Request) bool
}

// Routes returns the routes that report on the node, its peers and its links, and that block or
// unblock a link. isOldDevice is api.Config.OldDevice, and may be nil. A user for whose request
// it returns true gets the warning "page_shared".
func Routes(node Node, chat httpd.Chat, isOldDevice func(*http.Request) bool) (t httpd.Table) {
	n := nodeRoutes{node, chat, isOldDevice}
	t.Handle("GET /v1/status", httpd.Monitors|httpd.Users|httpd.Loopback, n.status).Describe(httpd.Doc{
		Summary: "Get the node's status", Response: wire.Status{},
		Text: "`network` is `null` before the node has one. `banner.state` is `alone`, `contact` or `core`. `banner.core_last` " +
			"is when the core was last reachable, or `null` for never. `store.bytes` and `limit_bytes` are as in " +
			"`GET /v1/health`. `store.syncs` counts how often the store has waited for the disk since the start. `users`, " +
			"only on the socket, lists the users hosted here; `waiting` counts the bundles that wait for a user to log in.\n\n" +
			"`failing_dials` lists the nodes (`node`, `name`) that are heard, although dials to them have failed for three " +
			"minutes. `channels` has one entry for each interface that is used as a shared radio channel. Both are absent " +
			"when empty. They, `warnings` and `has_admin` (this node holds an admin's key) need the socket or a session.",
	})
	t.Handle("GET /v1/peers", httpd.Monitors|httpd.Member, n.peers).Describe(httpd.Doc{
		Summary: "List known peers", Response: wire.Peers{},
		Text: "Returns `peers`, each with `id`, `name`, `addrs`, `up`, `blocked`, `last_heard` and `in_reach`. A node keeps " +
			"only a few links (`up`). `in_reach` also covers the peers that it links with as soon as it has data for them. " +
			"`last_heard` is now while the link is up, and otherwise when gossip or a link last had the peer.\n\n" +
			"`refused` lists the clients that were rejected most since the start, at most 8 for each listener, with " +
			"`listener`, `addr`, `refused` and `last`. `addr` is an address, or a text like `uid 1000` for a local account at " +
			"`socket`, `metrics` or the web app on loopback. `GET /v1/status` has the totals.",
	})
	t.Handle("GET /v1/links", httpd.Insiders, n.links).Describe(httpd.Doc{
		Summary: "List links to other nodes", Response: wire.Links{},
		Text: "Returns `links`, as in `GET /v1/status`. `rate_bps` is the rate in bit/s at which this node has sent over a link " +
			"that is up. It is absent until traffic has filled the link.",
	})
	t.Handle("GET /v1/contacts", httpd.Insiders, n.contacts).Describe(httpd.Doc{
		Summary: "List contacts with other nodes", Response: wire.Contacts{},
		Text: "Returns `hours` and at most 1,000 `contacts` of that period, newest first. Each has `node`, `name`, `class`, " +
			"`start`, `end`, `tx_bytes`, `rx_bytes` and `times`. `end` is `null` while the contact lasts. An interruption of " +
			"less than a minute does not end a contact; `times` counts how often the link came up. The list survives " +
			"restarts. After a node was killed, its open contacts end at the time when it last wrote them, at most a minute " +
			"earlier.",
	})
	t.Handle("POST /v1/links/{node}/up", httpd.Operator, n.setLink(true)).Describe(httpd.Doc{
		Summary: "Unblock a node", Response: wire.Gate{},
		Text: "Durably undoes `POST /v1/links/{node}/down`.",
	})
	t.Handle("POST /v1/links/{node}/down", httpd.Operator, n.setLink(false)).Describe(httpd.Doc{
		Summary: "Block a node", Response: wire.Gate{},
		Text: "Blocks the node in this node's listener, dialler and gossip. The change is durable, and an open link is closed " +
			"at once. Returns `node` and `blocked`.",
	})
	return t
}

// status handles GET /v1/status for the operator, for logged-in users, and for the login screen
// on the machine itself. Each sees a different subset of the fields.
func (n nodeRoutes) status(w http.ResponseWriter, r *httpd.Request) error {
	operator, user := r.Kind.Has(httpd.Monitors), r.Kind.Has(httpd.Users)
	st, banner := n.node.Status(r.Context()), n.chat.Banner()
	out := wire.Status{
		Node: st.Node.String(), Name: st.Name, Version: st.Version, API: httpd.Version, UptimeS: int64(st.Uptime / time.Second),
		Store:    wire.Store{Bundles: st.Bundles, Bytes: st.Bytes, LimitBytes: st.LimitBytes, Syncs: st.Syncs},
		Contacts: st.Contacts, Banner: BannerView(banner, r.Offset()), Links: linkViews(n.node.Links(r.Context()), r.Offset()), Refused: refusedCounts(st.Refused),
	}
	if !st.Network.IsZero() {
		out.Network = &wire.NetworkName{ID: st.Network.String(), Name: st.NetworkName}
	}
	if operator {
		out.Users = hostedViews(n.chat.Hosted())
	}
	if operator || user { // any user may be the person who can fix a warning
		if !operator && n.isOldDevice != nil && n.isOldDevice(r.Request) {
			st.Warnings = append(st.Warnings, "page_shared")
		}
		out.Warnings = append(wire.Warned(st.Warnings, st.Missing), spaceWarnings(st, r)...)
		out.Warnings = append(out.Warnings, archiveWarnings(st, operator)...)
		out.HasAdmin = st.HasAdmin
		out.Channels = st.Channels
		out.FailingDials = st.FailingDials
		out.Gateway = gatewayView(banner.Gateway)
	}
	if operator || r.Kind.Has(httpd.Insiders) {
		out.Radios, out.Silences = st.Radios, st.Silences
	}
	if user && !r.Kind.Has(httpd.Insiders) {
		out.Links = []wire.Link{}
		out.Channels = nil
		out.FailingDials = nil
		out.Gateway = nil
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// hostedViews lists the users of this node for the operator.
func hostedViews(hosted []chat.Hosted) []wire.Hosted {
	out := make([]wire.Hosted, len(hosted))
	for i, h := range hosted {
		out[i] = wire.Hosted{ID: h.User.String(), Name: h.Name, Unlocked: h.Unlocked, Waiting: h.Waiting}
	}
	return out
}

// BannerView converts the connectivity banner to its API form.
func BannerView(b chat.Banner, offset httpd.ClockOffset) wire.Banner {
	v := wire.Banner{State: string(b.State), Contacts: b.Contacts, CoreLast: wire.AtOrNull(b.CoreLast)}
	if !b.Silence.Ends.IsZero() {
		v.SilentUntil, v.SilentAll = offset.Shown(b.Silence.Ends).UTC().Truncate(time.Second), b.Silence.All
	}
	return v
}

func gatewayView(g chat.Gateway) *wire.Gateway {
	if g == (chat.Gateway{}) {
		return nil
	}
	return &wire.Gateway{
		Node: g.Node.String(), Name: g.Name, Up: g.Up, Silent: g.Silent, ServiceFails: g.ServiceFails, Limited: g.Limited,
		Heard: wire.At(g.Heard), Synced: wire.AtOrNull(g.Synced), Waiting: g.Waiting,
	}
}

func (n nodeRoutes) peers(w http.ResponseWriter, r *httpd.Request) error {
	out := wire.Peers{Peers: []wire.Peer{}, Refused: offenders(n.node.Status(r.Context()).Refused)}
	for _, p := range n.node.Peers(r.Context()) {
		out.Peers = append(out.Peers, wire.Peer{
			ID: p.ID.String(), Name: p.Name, Addrs: httpd.OrEmpty(p.Addrs), Up: p.Up, InReach: p.InReach, Blocked: p.Blocked, Radio: p.Radio, LastHeard: wire.AtOrNull(r.Offset().Shown(p.LastHeard)),
		})
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

func (n nodeRoutes) links(w http.ResponseWriter, r *httpd.Request) error {
	httpd.WriteJSON(w, http.StatusOK, wire.Links{Links: linkViews(n.node.Links(r.Context()), r.Offset())})
	return nil
}

func linkViews(ls []Link, offset httpd.ClockOffset) []wire.Link {
	out := make([]wire.Link, len(ls))
	for i, l := range ls {
		out[i] = LinkView(l, offset)
	}
	return out
}

// LinkView converts a link to its API form.
func LinkView(l Link, offset httpd.ClockOffset) wire.Link {
	return wire.Link{
		Node: l.Peer.String(), Name: l.Name, Addr: l.Addr, Class: l.Class, Up: l.Up, Since: wire.AtOrNull(offset.Shown(l.Since)),
		TxBytes: l.TxBytes, RxBytes: l.RxBytes, RateBps: l.RateBps, LastHeard: wire.AtOrNull(offset.Shown(l.LastHeard)), Blocked: l.Blocked,
	}
}

// contacts handles GET /v1/contacts, the history of contacts with neighbours.
func (n nodeRoutes) contacts(w http.ResponseWriter, r *httpd.Request) error {
	cs, err := n.node.Contacts(r.Context())
	if err != nil {
		return err
	}
	out := wire.Contacts{Contacts: make([]wire.Contact, len(cs)), Hours: int(ContactsKept / time.Hour)}
	for i, c := range cs {
		out.Contacts[i] = wire.Contact{
			Node: c.Peer.String(), Name: c.Name, Class: c.Class, Start: wire.At(c.Start), End: wire.AtOrNull(c.End),
			TxBytes: c.TxBytes, RxBytes: c.RxBytes, Times: c.Times,
		}
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

// refusedCounts returns the number of rejected connections for each listener.
func refusedCounts(rs []crowd.Report) map[string]uint64 {
	out := make(map[string]uint64, len(rs))
	for _, r := range rs {
		out[r.Listener] = r.Refused
	}
	return out
}

// offenders lists the addresses that the listeners' rate limits rejected.
func offenders(rs []crowd.Report) []wire.Offender {
	out := []wire.Offender{}
	for _, r := range rs {
		for _, o := range r.Offenders {
			out = append(out, wire.Offender{Listener: r.Listener, Addr: o.Who, Refused: o.Refused, Last: wire.AtOrNull(o.Last)})
		}
	}
	return out
}

// setLink returns the handler of POST /v1/links/{node}/up or /down, which unblocks or blocks a peer.
func (n nodeRoutes) setLink(up bool) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		id, err := identity.ParseNodeID(r.PathValue("node"))
		if err != nil {
			return httpd.BadRequest("the path must name a node by its id")
		}
		if err := r.Decode(nil); err != nil {
			return err
		}
		if err := n.node.SetLink(r.Context(), id, up); err != nil {
			return err
		}
		httpd.WriteJSON(w, http.StatusOK, wire.Gate{Node: id.String(), Blocked: !up})
		return nil
	}
}

// HealthRoutes returns the routes for the node's health data.
func HealthRoutes(health func(context.Context) wire.Health) (t httpd.Table) {
	t.Handle("GET /v1/health", httpd.Monitors, func(w http.ResponseWriter, r *httpd.Request) error {
		httpd.WriteJSON(w, http.StatusOK, health(r.Context()))
		return nil
	}).Describe(httpd.Doc{
		Summary: "Get the node's health", Response: wire.Health{},
		Text: "Metrics for monitoring programs. They name no node, and no user except archive users.",
	})
	return t
}
