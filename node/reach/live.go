package reach

import (
	"log/slog"

	"outrider/media/cascade"
	"outrider/mesh/identity"
	"outrider/node/config"
)

// NewBus makes the node's bus of live frames. Its datagrams leave from the
// addresses that the mesh listens at.
func NewBus(self identity.NodeID, c config.Config, dial func(), log *slog.Logger) *cascade.Bus {
	return cascade.New(cascade.Config{Self: self, Lanes: cascade.UDP(c.DatagramAddrs()), Dial: dial, Log: log})
}
