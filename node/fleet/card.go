package fleet

import (
	"context"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/fleet/note"
)

// maxCardURLs keeps the report of a node with many interfaces small.
const maxCardURLs = 3

// Card returns what a node reported when this node last asked it alone.
func (k *Desk) Card(ctx context.Context, node identity.NodeID) wire.ReportedCard {
	if node == k.self && k.d.Card != nil {
		return wire.ReportedCard{Card: new(k.ownCard(ctx))}
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.book.cards[node]
}

func (k *Desk) ownCard(ctx context.Context) wire.NodeCard {
	card := k.d.Card(ctx)
	card.URLs = card.URLs[:min(len(card.URLs), maxCardURLs)]
	return card
}

// encryptedCard is for the admin's node that has asked: the card holds the Wi-Fi password.
func (k *Desk) encryptedCard(ctx context.Context) []byte {
	o, _ := k.orders()
	if k.d.Card == nil || len(o.askMe.ReplyTo) != len(k.self) {
		return nil
	}
	raw, err := identity.Marshal(k.ownCard(ctx))
	if err == nil {
		raw, err = encryptTo(identity.NodeID(o.askMe.ReplyTo), forCard, raw)
	}
	if err != nil {
		k.d.Log.Warn("cannot add the node's card to its report", "err", err)
	}
	return raw
}

// takeCard keeps a report's card if it is for this node. The lock is held.
func (k *Desk) takeCard(r note.Report, at time.Time) {
	if r.Card == nil || at.Before(k.book.cards[r.Node].At.Time) {
		return
	}
	var card wire.NodeCard
	if raw, err := decrypt(k.d.Home.Key(), forCard, r.Card); err == nil && identity.UnmarshalOpen(raw, &card) == nil {
		k.book.cards[r.Node] = wire.ReportedCard{Card: &card, At: wire.At(at)}
	}
}
