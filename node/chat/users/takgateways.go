package users

import (
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// onlyAtGateway reports whether a sent message for somebody at a TAK server has reached the gateway
// user, but is not confirmed by that person's device.
func (vw *views) onlyAtGateway(m chat.Message) bool {
	addressed := strings.HasPrefix(m.Text, "[") || m.File != nil && strings.HasPrefix(m.File.Name, "[")
	return addressed && m.State == chat.StateDelivered && !m.Fetched && m.In.Kind == identity.Direct &&
		slices.Contains(chat.TAKGateways(vw.Cfg.Policies.Policy(vw.User)), m.To.ID)
}
