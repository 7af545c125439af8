package room

import (
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// Default returns the id of the room that a policy names: for one security group, or
// with an empty group for the whole network. It has no operations.
func Default(network identity.NetworkID, group, title string) envelope.ConversationID {
	h := identity.Hash(identity.LabelDefaultRoom, network[:], []byte{byte(len(group))}, []byte(group), []byte(title))
	return envelope.ConversationID(h[:16])
}

// Title returns a title as a room would have it, or why none can.
func Title(s string) (string, error) {
	e := Edit{Title: &s}.tidy()
	return *e.Title, e.check()
}
