package silence

import (
	"log/slog"

	"outrider/mesh/here"
	"outrider/node/home"
	"outrider/node/internal/transport/packetradio"
)

// For returns the Deps of a node on this machine, without Block.
func For(h *home.Home, log *slog.Logger) Deps {
	return Deps{
		Path: h.Place("silence"), Shelf: h.Shelf(), Interfaces: Interfaces, Log: log,
		Radios: func() []string { return packetradio.Names(h.Place(packetradio.Dir)) },
	}
}

// Interfaces names this machine's interfaces that can be silenced. A port of a bridge has
// no address and is not among them: routes name the bridge.
func Interfaces() (names []string) {
	for _, a := range here.Addrs() {
		if !a.IP.IsLoopback() {
			names = append(names, a.Iface)
		}
	}
	return names
}
