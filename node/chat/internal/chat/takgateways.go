package chat

import (
	"strings"

	"outrider/mesh/identity"
)

// TAKGateways returns the users whom a policy lets forward messages to and from a TAK server.
func TAKGateways(p Policy) (users []identity.UserID) {
	for text := range strings.SplitSeq(p.TAKGateways, ",") {
		if id, err := identity.ParseUserID(text); err == nil {
			users = append(users, id)
		}
	}
	return users
}
