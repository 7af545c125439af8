package users

import (
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// onlyAtGateway reports whether a sent message for somebody at a TAK server has reached the gateway
// user, but is not confirmed by that person's device. A later change of policy does not confirm it.
func (vw *views) onlyAtGateway(r *history.Record, m chat.Message) bool {
	addressed := strings.HasPrefix(m.Text, "[") || m.File != nil && strings.HasPrefix(m.File.Name, "[")
	if !addressed || m.State != chat.StateDelivered || m.Fetched || m.In.Kind != identity.Direct {
		return false
	}
	// Only the policy tells for a message that another device or an earlier release has stored.
	return r.ToGateway || slices.Contains(chat.TAKGateways(vw.Cfg.Policies.Policy(vw.User)), m.To.ID)
}
