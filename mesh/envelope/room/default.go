package room

import (
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

// Default returns the ID of a default room, which a policy defines for one security group or,
// if the parameter "group" is empty, for the whole network. Such a room has no log of
// operations (signed changes).
func Default(network identity.NetworkID, group, title string) envelope.ConversationID {
	h := identity.Hash(identity.LabelDefaultRoom, network[:], []byte{byte(len(group))}, []byte(group), []byte(title))
	return envelope.ConversationID(h[:16])
}

// Title returns s normalised as a room title, and an error if it is not a valid title.
func Title(s string) (string, error) {
	e := Edit{Title: &s}.tidy()
	return *e.Title, e.check()
}
