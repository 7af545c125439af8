package lan

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"outrider/node/api/wire"
)

// checkDirectDelivery checks that a text goes only to its recipient's node, with no copies on
// relays, by asking the sender's node for the message's explanation. That holds only for a text
// that arrives within two seconds, so it tries up to ten.
func (t *talker) checkDirectDelivery(ctx context.Context, to *talker) error {
	for i := range 10 {
		text := fmt.Sprintf("straight to you (%d)", i)
		m, err := t.api.Send(ctx, to.ID, text)
		if err == nil {
			err = await(ctx, to.received, text)
		}
		if err == nil {
			err = await(ctx, t.delivered, m.ID)
		}
		var why wire.Why
		if err == nil {
			err = t.api.Do(ctx, "GET", "/v1/messages/"+url.PathEscape(m.ID)+"/why", nil, &why)
		}
		if err != nil {
			return fmt.Errorf("lan: %q from %s to %s: %w", text, t.Name, to.Name, err)
		}
		if slices.ContainsFunc(why.FactsSaid, func(s wire.Sentence) bool { return s.Code == "straight" }) {
			return nil
		}
	}
	return fmt.Errorf("lan: ten texts from %s to %s, and others carry each", t.Name, to.Name)
}

// countPeers returns how many peers the node has a link to, and how many are in reach.
func (m *member) countPeers(ctx context.Context) (linked, inReach int, err error) {
	var peers wire.Peers
	err = m.API.Do(ctx, "GET", "/v1/peers", nil, &peers)
	for _, p := range peers.Peers {
		if p.Up {
			linked++
		}
		if p.InReach {
			inReach++
		}
	}
	return linked, inReach, err
}
