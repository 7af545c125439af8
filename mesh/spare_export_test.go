package mesh

import (
	"outrider/mesh/identity"
	"outrider/mesh/internal/files"
)

// HeardOnChannel is the input of a new neighbour on a shared channel.
func HeardOnChannel(id identity.NodeID) Input { return channelContact{peer: id, up: true} }

// FetchesByChannel reports whether the node would ask a shared channel for pieces of a file.
func (m *Machine) FetchesByChannel(now Time) bool {
	return len(m.files.MissingPieces(now, files.Channel{Rate: 8000}, nil)) > 0
}
