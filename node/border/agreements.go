package border

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/apierr"
	"outrider/offline/federation"
	"outrider/offline/policy"
)

// Two networks federate by an agreement, which has a half signed by an admin of each. One admin
// makes an offer, the first half. The other admin accepts it and returns an answer, which adds
// the second half. The first admin then accepts the answer. Offers and answers are passed by
// hand as text, called a paper, and checked by comparing a short code.
var _ Federation = (*Border)(nil)

func refuse(is error, format string, args ...any) error {
	return &chat.Plain{Text: fmt.Sprintf(format, args...), Is: is}
}

// Agreements lists the federation agreement that applies with each other network, sorted by name.
func (b *Border) Agreements(context.Context) wire.Agreements {
	out := wire.Agreements{Agreements: []wire.Agreement{}}
	for _, l := range b.currentView().links {
		out.Agreements = append(out.Agreements, b.describe(l))
	}
	slices.SortFunc(out.Agreements, func(x, y wire.Agreement) int { return strings.Compare(x.Name, y.Name) })
	return out
}

func (b *Border) describe(l *link) wire.Agreement {
	a := wire.Agreement{
		Name: l.Partner.Label, State: l.state, Code: l.Sum().Code(), Until: wire.At(l.Until()),
		Ours: side(l.Pact.Ours), Theirs: side(l.Pact.Theirs), BorderHere: l.Pact.Ours.Border == b.self(),
	}
	a.Ours.People, a.Theirs.People = len(l.Partner.Ours), len(l.Partner.Theirs)
	if g := b.gateway.gate(l.network()); g != nil && a.BorderHere {
		a.SentBytes = g.sent.Load()
		a.ReceivedBytes = g.received.Load()
		a.Untold = l.state == parted && g.open(l)
		g.state.Lock()
		a.Contact, a.LastContact = g.current != nil, wire.At(g.last)
		g.state.Unlock()
		b.gateway.mu.Lock()
		a.PortBusy = b.gateway.listenErr != nil && g.open(l)
		b.gateway.mu.Unlock()
	}
	return a
}

func side(h federation.Half) wire.AgreementSide {
	s := wire.AgreementSide{
		Network: h.Root.ID().String(), Name: h.Root.Name(), Groups: h.Groups, Archived: len(h.Readers) > 0,
		Border: h.Border.String(), Addresses: []string{}, Until: wire.At(h.Until),
	}
	for _, a := range h.Addrs {
		s.Addresses = append(s.Addresses, a.String())
	}
	return s
}

// Offer signs this network's half of a new agreement. It returns the half as text, for the
// other network's admin to accept.
func (b *Border) Offer(ctx context.Context, q wire.AgreementTerms) (out wire.AgreementPaper, err error) {
	if q.ForS <= 0 {
		return out, refuse(chat.ErrInvalid, "specify how long the agreement is valid")
	}
	h, err := b.draftHalf(q, time.Time{})
	if err != nil {
		return out, err
	}
	admin, err := b.Admin(ctx, []byte(q.AdminPassword))
	if err == nil {
		h, err = h.Sign(admin.Key, admin.Cert)
	}
	if err != nil {
		return out, err
	}
	return wire.AgreementPaper{Paper: federation.Paper(h), PaperCode: h.Sum().Code(), Ours: b.ourSide(h)}, nil
}

func (b *Border) ourSide(h federation.Half) wire.AgreementSide {
	s := side(h)
	people, _ := b.participants(h.Groups)
	s.People = len(people)
	return s
}

// draftHalf validates an admin's terms and returns this network's unsigned half of an
// agreement. If the half answers an offer, offerEnd is that offer's expiry, which the answer
// does not exceed. Otherwise offerEnd is zero.
func (b *Border) draftHalf(q wire.AgreementTerms, offerEnd time.Time) (h federation.Half, err error) {
	h = federation.Half{Root: b.Roster.Root(), Readers: b.readers(), Border: b.self(), Until: offerEnd}
	if q.ForS < 0 || q.ForS > 0 && q.ForS < 60 || q.ForS > int64(federation.MaxSpan/time.Second) {
		return h, refuse(chat.ErrInvalid, "an agreement is valid for at least a minute and at most %d days", federation.MaxSpan/(24*time.Hour))
	}
	if until := b.Now().Add(time.Duration(q.ForS)*time.Second + time.Minute - 1).Truncate(time.Minute); q.ForS > 0 && (offerEnd.IsZero() || until.Before(offerEnd)) {
		h.Until = until
	}
	known := []string{policy.Default}
	for _, g := range b.Rules.Groups() {
		known = append(known, g.Name)
	}
	known = slices.Compact(slices.Sorted(slices.Values(known)))
	for _, g := range q.Groups {
		g = strings.ToLower(strings.TrimSpace(g))
		if !slices.Contains(known, g) {
			return h, refuse(chat.ErrNotFound, "this network has no group %.40q; it has %s", g, strings.Join(known, ", "))
		}
		h.Groups = append(h.Groups, g)
	}
	if people, _ := b.participants(h.Groups); len(h.Groups) == 0 {
		return h, refuse(chat.ErrInvalid, "name the groups that take part; this network has %s", strings.Join(known, ", "))
	} else if len(people) > federation.MaxPeople {
		return h, refuse(chat.ErrInvalid, "these groups have %d people; an agreement has at most %d of each side", len(people), federation.MaxPeople)
	}
	if len(h.Readers) > federation.MaxReaders {
		return h, refuse(chat.ErrState, "this network has %d archives; an agreement names at most %d", len(h.Readers), federation.MaxReaders)
	}
	h.Addrs, err = b.addresses(q.Addresses)
	return h, err
}

// addresses returns the gateway addresses that the admin typed, or else this node's own.
func (b *Border) addresses(typed []string) (list []netip.AddrPort, err error) {
	listen, on := b.Settings.FederationAddr()
	if len(typed) > federation.MaxAddrs {
		return nil, refuse(chat.ErrInvalid, "a federation gateway has at most %d addresses", federation.MaxAddrs)
	}
	for _, text := range typed {
		a, err := netip.ParseAddrPort(strings.TrimSpace(text))
		if ip, bad := netip.ParseAddr(strings.TrimSpace(text)); bad == nil {
			a, err = netip.AddrPortFrom(ip, listen.Port()), nil
		}
		if err != nil || federation.CheckAddr(a) != nil {
			return nil, refuse(chat.ErrInvalid, "%.60q is not an address at which this node can be reached; give one such as 10.0.0.5 or 10.0.0.5:7413", text)
		}
		list = append(list, a)
	}
	if len(list) > 0 || !on {
		return list, nil
	}
	if federation.CheckAddr(listen) == nil {
		return []netip.AddrPort{listen}, nil
	}
	for _, text := range b.Settings.Reachable() {
		own, _ := netip.ParseAddrPort(text)
		if a := netip.AddrPortFrom(own.Addr(), listen.Port()); a.IsValid() && federation.CheckAddr(a) == nil {
			list = append(list, a)
		}
	}
	return list, nil
}

// Accept signs the other admin's offer, or that admin's answer to this network's offer, and
// publishes the agreement in this network. For an offer, it returns the answer to send back.
func (b *Border) Accept(ctx context.Context, q wire.AgreementTerms) (out wire.AgreementPaper, err error) {
	a, theirs, err := b.read(q)
	if err != nil {
		return out, err
	}
	out = wire.AgreementPaper{Code: theirs.Sum().Code(), Answers: a.Answer.Root == nil, Theirs: new(side(theirs))}
	ours := a.Offer
	if out.Answers {
		if ours, err = b.draftHalf(q, theirs.Until); err != nil {
			return out, err
		}
		ours.Answers = theirs.Sum()
	}
	if out.Name, err = b.label(q.Name, theirs.Root); err != nil {
		return out, err
	}
	if len(ours.Addrs)+len(theirs.Addrs) == 0 {
		return out, refuse(chat.ErrInvalid, "neither gateway has an address; give this node's")
	}
	out.Ours = b.ourSide(ours)
	if q.DryRun {
		return out, nil
	}
	if digits(q.Code) != digits(out.Code) {
		return out, refuse(chat.ErrInvalid, "that is not the code of this offer or answer: it is not the one that the other admin made, or a digit is wrong. Nothing was signed")
	}
	admin, err := b.Admin(ctx, []byte(q.AdminPassword))
	if err != nil {
		return out, err
	}
	if out.Answers {
		if a.Answer, err = ours.Sign(admin.Key, admin.Cert); err != nil {
			return out, err
		}
		out.Paper, out.PaperCode = federation.Paper(a.Offer, a.Answer), a.Sum().Code()
	}
	at := b.Now()
	if l := b.currentView().with(theirs.Root.ID()); l != nil && !l.Void && !at.After(l.Pact.Signed) {
		at = l.Pact.Signed.Add(time.Millisecond) // the newest statement about an agreement applies, so be later than the previous one even if its signer's clock was ahead
	}
	w, err := federation.Standing(b.Roster.Root().ID(), a, out.Name, at, admin.Key, admin.Cert)
	if err != nil {
		return out, err
	}
	return out, b.publish(ctx, w)
}

func digits(code string) string {
	return strings.Map(func(r rune) rune {
		if r < '0' || r > '9' {
			return -1
		}
		return r
	}, code)
}

// read decodes an offer or answer, checks that this network can sign it, and also returns the
// other network's half.
func (b *Border) read(q wire.AgreementTerms) (a federation.Agreement, theirs federation.Half, err error) {
	own := b.Roster.Root()
	if a, err = federation.ReadPaper([]byte(q.Paper)); err != nil {
		return a, theirs, refuse(chat.ErrInvalid, "the offer or answer cannot be used: %v", err)
	}
	offered := a.Offer.Root.ID() == own.ID()
	theirs = a.Offer
	if offered {
		theirs = a.Answer
	}
	pacts := b.Book.Pacts()
	switch {
	case offered && a.Answer.Root == nil:
		err = refuse(chat.ErrInvalid, "this is your own network's offer: the admin of the other network accepts it")
	case !offered && a.Answer.Root != nil:
		err = refuse(chat.ErrInvalid, "this is an answer, for the admin of the network that made the offer")
	case offered && (len(q.Groups) > 0 || q.ForS != 0 || len(q.Addresses) > 0):
		err = refuse(chat.ErrInvalid, "your offer fixes your groups, duration and addresses; to change them, make a new offer")
	case offered && b.Roster.KeyRevoked(a.Offer.Admin.Key):
		err = refuse(chat.ErrState, "the admin who made the offer was removed; make a new one")
	case theirs.Root.Preset() != own.Preset():
		err = refuse(chat.ErrState, "the other network has the preset %v and this one %v: %v, and cannot be joined", theirs.Root.Preset(), own.Preset(), federation.ErrPresets)
	case !b.Now().Before(theirs.Until):
		err = refuse(chat.ErrState, "its time ended on %s; a new offer is needed", theirs.Until.UTC().Format("2006-01-02 15:04 UTC"))
	case offered && slices.ContainsFunc(pacts, func(p federation.Pact) bool { return p.Sum() == a.Sum() && (p.Parting != nil || p.TheyParted) }):
		err = refuse(chat.ErrState, "this agreement was ended permanently; a new offer is needed")
	case len(pacts) >= federation.MaxPacts:
		err = refuse(chat.ErrState, "this network has made %d agreements, the most that it can", federation.MaxPacts)
	}
	return a, theirs, err
}

// label returns the label that follows the @ in the names of another network's users. A label
// never changes, and belongs to one network.
func (b *Border) label(typed string, other *identity.RootRecord) (string, error) {
	v := b.currentView()
	label := federation.LabelOf(cmp.Or(typed, other.Name()))
	if l := v.with(other.ID()); l != nil && (typed == "" || label == l.Partner.Label) {
		return l.Partner.Label, nil
	} else if l != nil {
		return "", refuse(chat.ErrState, "that network is called %s here, and keeps its name", l.Partner.Label)
	}
	switch {
	case !federation.ValidLabel(label):
		return "", refuse(chat.ErrInvalid, "%q cannot follow the @ in a user name: give the network a name of up to 24 letters, digits and hyphens", label)
	case label == federation.LabelOf(b.Roster.Root().Name()), slices.ContainsFunc(v.links, func(l *link) bool { return l.Partner.Label == label }):
		return "", refuse(chat.ErrState, "another network is called %s here; give this one a name of its own", label)
	}
	return label, nil
}

// Part permanently ends all agreements with the named network.
func (b *Border) Part(ctx context.Context, q wire.AgreementTerms) (out wire.Agreement, err error) {
	v, name := b.currentView(), federation.LabelOf(strings.TrimPrefix(strings.TrimSpace(q.Name), "@"))
	i := slices.IndexFunc(v.links, func(l *link) bool { return l.Partner.Label == name || l.network().String() == name })
	if i < 0 {
		return out, refuse(chat.ErrNotFound, "there is no agreement with a network of that name")
	}
	admin, err := b.Admin(ctx, []byte(q.AdminPassword))
	if err != nil {
		return out, err
	}
	var statements []federation.Word
	for _, p := range b.Book.Pacts() { // earlier agreements too, or one of them could come back into force
		if p.Theirs.Root.ID() == v.links[i].network() && p.Parting == nil {
			w, err := federation.Parting(b.Roster.Root().ID(), p.Sum(), admin.Key, admin.Cert)
			if err != nil {
				return out, err
			}
			statements = append(statements, w)
		}
	}
	err = b.publish(ctx, statements...)
	return b.describe(b.currentView().with(v.links[i].network())), err
}

// publish queues signed federation statements for this network's mesh, and waits until this
// node has applied them.
func (b *Border) publish(ctx context.Context, statements ...federation.Word) (err error) {
	for _, w := range statements {
		err = errors.Join(err, b.Publish(w.Object()))
	}
	b.Published(ctx)
	return apierr.FolderError(err)
}
