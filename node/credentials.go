package node

import (
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/border"
	"outrider/node/internal/credentials"
)

// credentialSources are the parts that issue credentials, apart from the API's logins.
func (n *member) credentialSources() credentials.Sources {
	return credentials.Sources{n.tokens, n.bridge, n.linking, n.accounts}
}

// deviceHere returns the device of an unlocked user: its id is encrypted with their keys.
func (n *member) deviceHere(user identity.UserID) (id identity.DeviceID) {
	if s, ok := n.chat.Session(user); ok {
		id = s.Device
	}
	return id
}

func (n *member) losses() admin.Losses {
	return admin.Losses{Office: n.admin, Policies: n.rules.State, Agreements: border.Office{Border: n.border}.Agreements}
}
