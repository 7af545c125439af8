package rtc

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"

	"github.com/pion/webrtc/v4"
)

const (
	maxAddrs     = 16      // addresses with sockets of their own
	maxPacket    = 1500    // bytes: what fits an Ethernet frame
	socketBuffer = 4 << 20 // bytes requested from the kernel; a key frame goes to all receivers at once
)

// sockets holds the listeners on the media port. Each address has its own sockets, because on a
// machine with several addresses a wildcard socket can answer from the wrong one, and the client
// then drops the path.
type sockets struct {
	listen    netip.AddrPort
	log       *slog.Logger
	batch     *batch
	cert      webrtc.Certificate       // DTLS certificate, used for as long as the sockets are open
	listeners map[netip.Addr]*listener // guarded by Server.opening
}

// openSockets starts listening. It fails if the port is in use or there is no address.
func openSockets(listen netip.AddrPort, b *batch, log *slog.Logger) (*sockets, error) {
	var cert *webrtc.Certificate
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err == nil {
		cert, err = webrtc.GenerateCertificate(key)
	}
	if err != nil {
		return nil, fmt.Errorf("make a DTLS key: %v", err)
	}
	so := &sockets{listen: listen, log: log, batch: b, cert: *cert, listeners: make(map[netip.Addr]*listener)}
	if err := so.refresh(); err != nil {
		so.close()
		return nil, err
	}
	return so, nil
}

// refresh listens at new addresses and closes the listeners of addresses that are gone. It
// fails if no listener remains, not counting the additional ones that serve only this machine's
// browsers.
func (so *sockets) refresh() error {
	sites, lastErr := sites(so.listen.Addr())
	for a, d := range so.listeners {
		if !slices.ContainsFunc(sites, func(p site) bool { return p.addr == a }) {
			d.close() // its address is gone already
			delete(so.listeners, a)
		}
	}
	open := 0
	for _, p := range sites {
		d := so.listeners[p.addr]
		if d == nil {
			var err error
			if d, err = so.open(p); err != nil {
				lastErr = err // an address in duplicate address detection becomes usable later
				continue
			}
			so.listeners[p.addr] = d
		}
		d.site = p
		if !p.inner {
			open++
		}
	}
	if open == 0 {
		if lastErr == nil {
			lastErr = errors.New("this machine has no address")
		}
		return lastErr
	}
	return nil
}

func (so *sockets) close() {
	for _, d := range so.listeners {
		d.close()
	}
	clear(so.listeners)
}
