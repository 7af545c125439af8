package users

import (
	"slices"
	"strings"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// contactsSpace is atak.RemoteSpace, in which a gateway lists the people at its TAK server.
const contactsSpace = "tak-contacts"

// onlyAtGateway reports whether a sent message for somebody at a TAK server has reached the gateway
// user, but is not confirmed by that person's device.
func (vw *views) onlyAtGateway(m chat.Message) bool {
	addressed := strings.HasPrefix(m.Text, "[") || m.File != nil && strings.HasPrefix(m.File.Name, "[")
	return addressed && m.State == chat.StateDelivered && !m.Fetched && m.In.Kind == identity.Direct && vw.isOrWasGateway(m.To.ID)
}

// isOrWasGateway reports whether the policy names a user as a gateway, or that user has listed
// contacts. A change of policy must not turn an unconfirmed message into a delivered one.
func (vw *views) isOrWasGateway(user identity.UserID) bool {
	if slices.Contains(chat.TAKGateways(vw.Cfg.Policies.Policy(vw.User)), user) {
		return true
	}
	lists, _ := vw.items.List(contactsSpace, "") // an unreadable list leaves the policy to decide
	return slices.ContainsFunc(lists, func(i chat.Item) bool { return i.Personal && i.Author.ID == user })
}
