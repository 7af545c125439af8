package node

import (
	"outrider/mesh/identity"
	"outrider/node/chat/users"
	"outrider/node/typing"
)

func (n *member) newTyping() *typing.Signs {
	bus := n.bus
	if n.root.Preset() == identity.PresetOpsec {
		bus = nil // a sign would tell every node where somebody sits and types
	}
	return typing.New(bus, users.Typists{Service: n.chat}, n.hub.Typing)
}
