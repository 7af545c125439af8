package atak

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"outrider/atak/board"
	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/depot"
	"outrider/atak/internal/cursor"
	"outrider/atak/internal/hq"
)

// A gatewayAccount is a User with the optional methods that a gateway needs.
type gatewayAccount interface {
	User
	Filer
	gatewayPolicy
	historyLister
	messageGetter
	fetchReporter
}

// A gatewayHost implements hq.Host for one session of the gateway user.
type gatewayHost struct {
	Gates
	user     gatewayAccount
	self     Person
	registry *registry
	files    *fileHost
	clients  *clientSet
	board    *board.Objects
	over     <-chan struct{}
	gateways atomic.Pointer[[]PersonID] // all users whom a policy names as a gateway, as of the last call of Members
}

// Attach makes the server pass the gateway user's direct messages and the positions to g.
func (gu *feedGroup) Attach(g *hq.Gateway) {
	gu.gateway.Store(g)
	gu.attached.Store(gu)
}

// Host unlocks the gateway user.
func (gu *feedGroup) Host(ctx context.Context) (hq.Host, error) {
	us, err := gu.open(ctx)
	if err != nil {
		return nil, err
	}
	user, ok := us.user.(gatewayAccount)
	if !ok {
		return nil, ErrRefused
	}
	h := gu.newHost(us, user)
	if _, err := h.Members(ctx); err != nil {
		return nil, err
	}
	gu.host.Store(h)
	return h, nil
}

func (gu *feedGroup) newHost(us *userSession, user gatewayAccount) *gatewayHost {
	return &gatewayHost{Gates: gu.Gates, user: user, self: us.self, registry: us.registry, files: us.files, board: us.board, clients: us.clients, over: us.over}
}

// toGateway passes on a message of the gateway user. Of the positions in groups, it passes on only
// those of TAK clients and those in the exported room, since only their senders were warned.
func (g *gates) toGateway(user PersonID, m Message) {
	if g == nil {
		return
	}
	gu := g.attached.Load()
	if gu == nil {
		return
	}
	h, room := gu.host.Load(), gu.place.Load()
	switch {
	case h == nil || h.self.ID != user:
	case m.Kind != Place && m.Group.In == "":
		gu.gateway.Load().Changed(string(m.ID))
	case m.Kind != Place || m.Out || m.Caveat != "":
	case m.Group.In == "", m.Position.Team+m.Position.UID != "", room != nil && room.in == m.Group.In && g.Clear(room.in):
		if e, ok := g.env.eventOf(m); ok {
			gu.gateway.Load().Moved(e.Shifted(-h.ClockAhead()))
		}
	}
}

// regroupGateway tells the gateway, if there is one, that its members may have changed.
func (g *gates) regroupGateway() {
	if g == nil {
		return
	}
	if gu := g.attached.Load(); gu != nil {
		gu.gateway.Load().Regroup()
	}
}

// isFromGateway reports whether the feed has a gateway, and a user is a gateway user. Exporting
// what such a user has posted would return it to the server.
func (gu *feedGroup) isFromGateway(author PersonID) bool {
	h := gu.host.Load()
	if h == nil {
		return gu.gateway.Load() != nil && author == gu.place.Load().user.ID
	}
	return slices.Contains(*h.gateways.Load(), author)
}

func (h *gatewayHost) Self() string { return h.self.uid() }

func (h *gatewayHost) Done() <-chan struct{} { return h.over }

func (h *gatewayHost) Ended() bool {
	select {
	case <-h.over:
		return true
	default:
	}
	held := h.clients.hold()
	if held {
		h.clients.release()
	}
	return !held
}

// A loggedStore logs the errors of a cursor.Store.
type loggedStore struct {
	*cursor.Store
	check func(error)
}

func (s loggedStore) SetAll(table string, values map[string]string) {
	s.check(s.Store.SetAll(table, values))
}

func (h *gatewayHost) Store() hq.Store { return loggedStore{h.registry.store, h.registry.check} }

// Members omits gateway users, who would answer each other's notices.
func (h *gatewayHost) Members(ctx context.Context) (out []hq.Member, err error) {
	people, err := usersOf(ctx, h.user, h.self)
	if err != nil {
		return nil, err
	}
	all := []PersonID{h.self.ID}
	for _, p := range people {
		gateways := h.user.Gateways(p.ID)
		all = append(all, gateways...)
		if slices.Contains(gateways, h.self.ID) {
			out = append(out, hq.Member{UID: p.uid(), Name: p.Name, Shared: len(gateways) > 1, Emergencies: exportsEmergencies(h.user, p.ID)})
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	h.gateways.Store(&all)
	return slices.DeleteFunc(out, func(m hq.Member) bool {
		id, _ := personOf(m.UID)
		return slices.Contains(all, id)
	}), nil
}

func (h *gatewayHost) Allows(uid string) (member, positions bool) {
	id, _ := personOf(uid)
	member = slices.Contains(h.user.Gateways(id), h.self.ID)
	return member, member && h.Tracks(id)
}

func (h *gatewayHost) ClockAhead() time.Duration { return h.files.cfg.aheadOfSystem() }

// forGateway converts a message, and its times to the system clock.
func (m Message) forGateway(clockAhead time.Duration) hq.Message {
	m.Sent = m.Sent.Add(-clockAhead)
	if !m.Expires.IsZero() {
		m.Expires = m.Expires.Add(-clockAhead)
	}
	out := hq.Message{
		ID: string(m.ID), Version: string(m.versionID()), Peer: m.Peer.uid(), Out: m.Out, Urgency: m.Urgency,
		Sent: m.Sent, Expires: m.Expires, Delivered: m.Delivered, Read: m.Read, Failed: m.Failed,
	}
	switch {
	case m.Kind == Package:
		out.Text, out.File = m.File.Name, true
		out.Partial = !m.File.Complete && m.Withheld == ""
		out.Failed = cmp.Or(m.Failed, m.Withheld, m.Caveat) // an offer cannot carry a warning
	case m.Kind == Mark && !m.Gone:
		out.Failed = "share a live position, or write the coordinates in a text"
	case m.Kind == Text && !m.Recalled:
		out.Text = m.Text
	}
	out.Note = m.warnings()
	out.OfEmergency = m.Medevac || m.Step
	out.Edited = !m.Edited.IsZero()
	if out.Edited {
		out.Note += "[edited] "
	}
	return out
}

func (h *gatewayHost) History(ctx context.Context, visit func(hq.Message)) error {
	return h.user.History(ctx, func(m Message) {
		if m.Group.In == "" {
			visit(m.forGateway(h.ClockAhead()))
		}
	})
}

func (h *gatewayHost) Message(ctx context.Context, id string) (hq.Message, error) {
	m, err := h.user.Message(ctx, MessageID(id))
	if errors.Is(err, ErrNotFound) {
		return hq.Message{ID: id}, hq.ErrGone
	}
	return m.forGateway(h.ClockAhead()), err
}

// asRefusal marks the errors that a retry would repeat.
func asRefusal(err error) error {
	_, forbidden := errors.AsType[*Forbidden](err)
	if forbidden || errors.Is(err, ErrTooLarge) || errors.Is(err, datapkg.ErrUnsafe) || errors.Is(err, datapkg.ErrNoZip) {
		return hq.Refusal(err.Error())
	}
	return err
}

func (h *gatewayHost) Package(ctx context.Context, id, name string) (hq.Package, error) {
	m, err := h.user.Message(ctx, MessageID(id))
	if err != nil {
		return hq.Package{}, err
	}
	m.File.Name = name
	f, err := h.files.depot().Receive(ctx, heldOf(m), m.Peer.uid())
	if err != nil {
		return hq.Package{}, asRefusal(err)
	}
	r, err := h.files.spool.Reader(f)
	return hq.Package{ReadCloser: r, Name: f.Name, Hash: f.Hash, Size: f.Size}, err
}

func (h *gatewayHost) Confirm(ctx context.Context, id string, read bool) error {
	err := h.user.Fetched(ctx, []string{id})
	if err == nil && read {
		err = h.user.Read(ctx, MessageID(id))
	}
	return err
}

// withUser calls send with the direct chat of a user.
func (h *gatewayHost) withUser(ctx context.Context, uid string, send func(ConversationID) (MessageID, error)) (string, error) {
	people, err := h.user.People(ctx)
	if err != nil {
		return "", err
	}
	i := slices.IndexFunc(people, func(p Person) bool { return p.uid() == uid })
	if i < 0 {
		return "", hq.Refusal("the user has left the network")
	}
	id, err := send(people[i].In)
	if err != nil {
		return "", asRefusal(err)
	}
	return string(id), nil
}

func (h *gatewayHost) SendText(ctx context.Context, member, text, once string) (string, error) {
	return h.withUser(ctx, member, func(in ConversationID) (MessageID, error) { return forwardText(ctx, h.user, in, text, once) })
}

// forwardText sends a text with an id made from its idempotency key. All gateways have the same key
// for one message of the server, so a member's node can discard the second copy.
func forwardText(ctx context.Context, u User, in ConversationID, text, once string) (MessageID, error) {
	carrier, ok := u.(idCarrier)
	if !ok {
		return u.SendText(ctx, in, text, once)
	}
	id := sha256.Sum256([]byte(once))
	return carrier.SendTextAs(ctx, in, text, once, string(id[:8]))
}

func (h *gatewayHost) SendFile(ctx context.Context, member, name, hash, once string, r io.Reader) (string, error) {
	f := File{Name: name, MediaType: depot.PackageType, ContentID: "tak server " + hash} // r fails unless it has that hash
	return h.withUser(ctx, member, func(in ConversationID) (MessageID, error) { return h.user.SendTyped(ctx, in, f, once, r) })
}

func (h *gatewayHost) SendObject(ctx context.Context, member string, e cot.Event) error {
	_, err := h.withUser(ctx, member, func(in ConversationID) (MessageID, error) { return "", h.board.Relay(ctx, in, e) })
	return err
}

func (h *gatewayHost) SendContacts(ctx context.Context, member string, callsigns []string) error {
	_, err := h.withUser(ctx, member, func(in ConversationID) (MessageID, error) {
		_, err := h.user.PutItem(ctx, ItemDraft{To: in, Space: RemoteSpace, Key: "list", Body: []byte(strings.Join(callsigns, "\n")), Personal: true})
		return "", err
	})
	return err
}
