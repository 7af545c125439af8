package delivery

import (
	"bytes"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// repeatWindow is how many of a conversation's newest messages are compared with a gateway's text.
const repeatWindow = 500

// repeatsGateway reports whether r is a text from one of the user's TAK gateways that another of them
// has forwarded already. Other authors do not count: they could suppress a text by sending and recalling it.
func (ic *incoming) repeatsGateway(r *history.Record, batch []*history.Record) bool {
	if len(r.Talk.ClientID) == 0 {
		return false
	}
	gateways := chat.TAKGateways(ic.Cfg.Policies.Policy(ic.User))
	if r.Out || !slices.Contains(gateways, r.By()) {
		return false
	}
	for _, other := range gateways {
		in := r.To()
		if in.Kind == identity.Direct {
			in = identity.With(other)
		}
		same := func(o *history.Record) bool {
			return !o.Out && o.To() == in && o.By() == other && o.Text == r.Text && bytes.Equal(o.Talk.ClientID, r.Talk.ClientID)
		}
		if other != r.By() && (slices.ContainsFunc(batch, same) || ic.hasRecent(in, same)) {
			return true
		}
	}
	return false
}

// hasRecent reports false on an error, because a repeated text is better than a lost one.
func (ic *incoming) hasRecent(in identity.Conversation, match func(*history.Record) bool) bool {
	n := 0
	for r, err := range ic.hist.Newest(ic.hist.ConvOf(in)) {
		if err != nil || n == repeatWindow {
			break
		}
		if match(r) {
			return true
		}
		n++
	}
	return false
}
