package fleet

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/fleet/note"
	"outrider/node/home"
	"outrider/offline/deeplink"
)

// ErrSuperseded means that this node has a newer order for the same target node.
var ErrSuperseded = errors.New("fleet: a newer command has replaced this one")

// The states of a config link's target node, in addition to those of note.Outcome.
const (
	unconfirmed = "unconfirmed"
	superseded  = "superseded"
)

// A Link is an authentic config link.
type Link struct {
	deeplink.Change
	Order note.Order
	text  string
}

// Kind returns the link's kind as package wire names it, or "" if no link may hold its order.
func (l Link) Kind() string {
	switch o := l.Order; {
	case o.Kind == note.ConfirmPolicy:
		return wire.LinkPolicy
	case o.Kind == note.ConfirmRevocation:
		return wire.LinkRevocation
	case o.Kind == note.Settings && o.Core != nil:
		return wire.LinkCore
	case o.Kind == note.Settings:
		return wire.LinkSettings
	}
	return ""
}

// OpenLink verifies a link's signatures. It does not check dates or revocations.
func (lg *ledger) OpenLink(text string) (l Link, err error) {
	root := lg.env.Roster.Root()
	l.text = text
	l.Change, err = deeplink.OpenChange(text, root.ID(), func(command []byte) (_ identity.PublicKey, err error) {
		l.Order, err = note.ReadOrder(root, command)
		return l.Order.Signer.Key, err
	})
	if err == nil && l.Kind() == "" {
		err = deeplink.ErrVersion
	}
	return l, err
}

// DraftSettings returns the unsigned order for a link with settings or core access, and the
// target node's name.
func (is *issuer) DraftSettings(q wire.NewConfigLink, admin identity.Certificate) (o note.Order, name string, err error) {
	id, err := is.ledger.find(q.Node)
	if err != nil {
		return o, "", err
	}
	o = note.Order{Kind: note.Settings, Node: id[:], Signer: admin}
	switch {
	case q.Kind == wire.LinkSettings:
		o.Set, err = settingChanges(wire.NodesCall{Set: q.Set, Reset: q.Reset})
	case note.May(admin, note.Package):
		o.Core, err = packCore(id, q.Files)
	default:
		err = &chat.Plain{Text: "only a full admin may give a node access to a core", Is: chat.ErrRole}
	}
	is.ledger.includeUnconfirmed(&o)
	return o, is.ledger.displayName(id), err
}

// MakeLink signs an order into a config link, and adds the link to this node's list. It sends
// nothing.
func (is *issuer) MakeLink(o note.Order, c deeplink.Change, admin home.Signer) (l Link, err error) {
	is.mu.Lock()
	defer is.mu.Unlock()
	if c.Command, err = is.sign(o, admin); err != nil {
		return l, err
	}
	frame, err := deeplink.SealChange(c, admin.Key, is.env.Roster.Root().ID())
	if err != nil {
		return l, invalid("this change is too large for a link: send it over the mesh or by USB drive")
	}
	if l, err = is.ledger.OpenLink(deeplink.Link(frame)); err != nil {
		return l, err
	}
	return l, is.ledger.addLink(l)
}

// addLink saves the list with l added, and then updates it in memory.
func (lg *ledger) addLink(l Link) (err error) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	links := append([]Link{l}, lg.links[:min(len(lg.links), maxLinks-1)]...)
	var texts [][]byte
	for _, l := range links {
		texts = append(texts, []byte(l.text))
	}
	if err = lg.env.writeFile(linksFile, texts...); err == nil {
		lg.links = links
	}
	return err
}

// Knows reports whether this node already has a link's order. The error is ErrSuperseded or nil.
func (lg *ledger) Knows(o note.Order) (bool, error) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	old, ok := lg.orders[slotFor(o)]
	if ok && lg.env.trusted(old) && old.Outranks(o) {
		return false, ErrSuperseded
	}
	return bytes.Equal(old.Raw, o.Raw) || lg.forgotten(o), nil
}

// Import sends a link's order into the mesh, unless this node already has it.
func (is *issuer) Import(ctx context.Context, o note.Order) error {
	is.mu.Lock()
	defer is.mu.Unlock()
	if known, err := is.ledger.Knows(o); known || err != nil {
		return err
	}
	if bytes.Equal(o.Node, is.env.self[:]) {
		is.imported.Store(o.Number)
	}
	return classifyError(is.publish(ctx, o.Raw))
}

// Links lists the links that were made here and that nodes still report on, newest first.
func (lg *ledger) Links() []Link {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(lg.links), func(l Link) bool { return lg.env.stale(l.Order) })
}

// Track reports which nodes have applied a link's change.
func (lg *ledger) Track(l Link) wire.ConfigLink {
	o := l.Order
	out := wire.ConfigLink{
		ID: hex.EncodeToString(o.ID()[:8]), Kind: l.Kind(), Name: l.Name, Link: l.text, Nodes: []wire.LinkTarget{},
		Made: wire.At(time.Unix(o.Made, 0)), Expires: wire.At(time.Unix(l.Expires, 0)), Expired: lg.env.Clock.Now().Unix() >= l.Expires,
	}
	receipt := receiptOf(o)
	lg.mu.Lock()
	defer lg.mu.Unlock()
	for id := range lg.env.members() {
		n, r := wire.LinkTarget{ID: id.String(), Progress: wire.Progress{State: unconfirmed}}, lg.reports[id]
		switch {
		case o.Confirms():
			if hasReceipts(r.Receipts, receipt) {
				n.State = note.Done
			}
		case !bytes.Equal(o.Node, id[:]):
			continue
		case r.Settings.Order == o.Number:
			n.State, n.Why = r.Settings.State, r.Settings.Why
		case r.Settings.Order > o.Number:
			n.State = superseded
		}
		n.Name, _ = lg.nameOf(id)
		out.Nodes = append(out.Nodes, n)
	}
	slices.SortFunc(out.Nodes, func(a, b wire.LinkTarget) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}
