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

// ErrSuperseded means that this node has a newer command for the same node.
var ErrSuperseded = errors.New("fleet: a newer command has replaced this one")

// States of a node that a config link concerns, besides those of note.Outcome.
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

// Kind is one of wire's kinds of link, or empty for a command that no link may hold.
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
func (k *Desk) OpenLink(text string) (l Link, err error) {
	root := k.d.Roster.Root()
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

// DraftSettings returns the unsigned command for a link with settings or core access, and its node's name.
func (k *Desk) DraftSettings(q wire.NewConfigLink, admin identity.Certificate) (o note.Order, name string, err error) {
	id, err := k.find(q.Node)
	if err != nil {
		return o, "", err
	}
	o = note.Order{Kind: note.Settings, Node: id[:], Signer: admin}
	switch {
	case q.Kind == wire.LinkSettings:
		o.Set, err = changes(wire.NodesCall{Set: q.Set, Reset: q.Reset})
	case note.May(admin, note.Package):
		o.Core, err = packCore(id, q.Files)
	default:
		err = &chat.Plain{Text: "only a full admin may give a node access to a core", Is: chat.ErrRole}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.includeUnconfirmed(&o)
	name, _ = k.nameOf(id)
	return o, name, err
}

// MakeLink signs a command into a link, and adds that to the list. It sends nothing.
func (k *Desk) MakeLink(o note.Order, c deeplink.Change, admin home.Signer) (l Link, err error) {
	k.giving.Lock()
	defer k.giving.Unlock()
	if c.Command, err = k.sign(o, admin); err != nil {
		return l, err
	}
	frame, err := deeplink.SealChange(c, admin.Key, k.d.Roster.Root().ID())
	if err != nil {
		return l, invalid("this change is too large for a link: send it over the mesh or by USB drive")
	}
	if l, err = k.OpenLink(deeplink.Link(frame)); err != nil {
		return l, err
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	links := append([]Link{l}, k.book.links[:min(len(k.book.links), maxLinks-1)]...)
	var texts [][]byte
	for _, l := range links {
		texts = append(texts, []byte(l.text))
	}
	if err = k.writeFile(linksFile, texts...); err == nil {
		k.book.links = links
	}
	return l, err
}

// Knows reports whether this node has a link's command. The error is ErrSuperseded or nil.
func (k *Desk) Knows(o note.Order) (bool, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	old, ok := k.book.orders[slotFor(o)]
	if ok && k.trusted(old) && old.Outranks(o) {
		return false, ErrSuperseded
	}
	return bytes.Equal(old.Raw, o.Raw) || k.book.forgotten(o), nil
}

// Import puts a link's command into the mesh, once.
func (k *Desk) Import(ctx context.Context, o note.Order) error {
	k.giving.Lock()
	defer k.giving.Unlock()
	if known, err := k.Knows(o); known || err != nil {
		return err
	}
	if bytes.Equal(o.Node, k.self[:]) {
		k.imported.Store(o.Number)
	}
	return sorted(k.publish(ctx, o.Raw))
}

// Links lists the links that were made here and that nodes still report on, newest first.
func (k *Desk) Links() []Link {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(k.book.links), func(l Link) bool { return k.stale(l.Order) })
}

// Track tells which nodes have a link's change.
func (k *Desk) Track(l Link) wire.ConfigLink {
	o := l.Order
	out := wire.ConfigLink{
		ID: hex.EncodeToString(o.ID()[:8]), Kind: l.Kind(), Name: l.Name, Link: l.text, Nodes: []wire.LinkTarget{},
		Made: wire.At(time.Unix(o.Made, 0)), Expires: wire.At(time.Unix(l.Expires, 0)), Expired: k.d.Clock.Now().Unix() >= l.Expires,
	}
	receipt := receiptOf(o)
	k.mu.Lock()
	defer k.mu.Unlock()
	for id := range k.members() {
		n, r := wire.LinkTarget{ID: id.String(), Progress: wire.Progress{State: unconfirmed}}, k.book.reports[id]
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
		n.Name, _ = k.nameOf(id)
		out.Nodes = append(out.Nodes, n)
	}
	slices.SortFunc(out.Nodes, func(a, b wire.LinkTarget) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return out
}
