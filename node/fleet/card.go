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

// Card returns the card (addresses and Wi-Fi details) that a node sent when this node last
// asked it individually.
func (m *Manager) Card(ctx context.Context, node identity.NodeID) wire.ReportedCard {
	if node == m.env.self && m.env.Card != nil {
		return wire.ReportedCard{Card: new(m.reporter.ownCard(ctx))}
	}
	return m.ledger.card(node)
}

func (rp *reporter) ownCard(ctx context.Context) wire.NodeCard {
	card := rp.env.Card(ctx)
	card.URLs = card.URLs[:min(len(card.URLs), maxCardURLs)]
	return card
}

// encryptedCard returns this node's card, encrypted to the admin's node that asked for it,
// because the card holds the Wi-Fi password.
func (rp *reporter) encryptedCard(ctx context.Context) []byte {
	o, _ := rp.ledger.ownOrders()
	if rp.env.Card == nil || len(o.askMe.ReplyTo) != len(rp.env.self) {
		return nil
	}
	raw, err := identity.Marshal(rp.ownCard(ctx))
	if err == nil {
		raw, err = encryptTo(identity.NodeID(o.askMe.ReplyTo), forCard, raw)
	}
	if err != nil {
		rp.env.Log.Warn("cannot add the node's card to its report", "err", err)
	}
	return raw
}

// storeCard keeps a report's card if it is encrypted to this node. The caller holds the lock.
func (lg *ledger) storeCard(r note.Report, at time.Time) {
	if r.Card == nil || at.Before(lg.cards[r.Node].At.Time) {
		return
	}
	var card wire.NodeCard
	if raw, err := decrypt(lg.env.Home.Key(), forCard, r.Card); err == nil && identity.UnmarshalOpen(raw, &card) == nil {
		lg.cards[r.Node] = wire.ReportedCard{Card: &card, At: wire.At(at)}
	}
}

func (lg *ledger) card(node identity.NodeID) wire.ReportedCard {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	return lg.cards[node]
}
