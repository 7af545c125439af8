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
	socketBuffer = 4 << 20 // bytes asked of the kernel: a key frame goes to all listeners at once
)

// sockets are the port of calls. Each address has sockets of its own: a
// wildcard socket of a machine with several addresses answers from the wrong
// one, and the client then drops the path.
type sockets struct {
	listen netip.AddrPort
	log    *slog.Logger
	batch  *batch
	cert   webrtc.Certificate   // of DTLS, for as long as the sockets are open
	doors  map[netip.Addr]*door // under Server.opening
}

// openSockets listens. It fails if the port is taken, or no address is there.
func openSockets(listen netip.AddrPort, b *batch, log *slog.Logger) (*sockets, error) {
	var cert *webrtc.Certificate
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err == nil {
		cert, err = webrtc.GenerateCertificate(key)
	}
	if err != nil {
		return nil, fmt.Errorf("make a DTLS key: %v", err)
	}
	so := &sockets{listen: listen, log: log, batch: b, cert: *cert, doors: make(map[netip.Addr]*door)}
	if err := so.refresh(); err != nil {
		so.close()
		return nil, err
	}
	return so, nil
}

// refresh opens doors at addresses that are new and closes those of addresses
// that are gone. It fails when none is left that was asked for.
func (so *sockets) refresh() error {
	sites, last := sites(so.listen.Addr())
	for a, d := range so.doors {
		if !slices.ContainsFunc(sites, func(p site) bool { return p.addr == a }) {
			d.close() // its address is gone already
			delete(so.doors, a)
		}
	}
	open := 0
	for _, p := range sites {
		d := so.doors[p.addr]
		if d == nil {
			var err error
			if d, err = so.open(p); err != nil {
				last = err // an address that is still being checked for doubles can be had later
				continue
			}
			so.doors[p.addr] = d
		}
		d.site = p
		if !p.inner {
			open++
		}
	}
	if open == 0 {
		if last == nil {
			last = errors.New("this machine has no address")
		}
		return last
	}
	return nil
}

func (so *sockets) close() {
	for _, d := range so.doors {
		d.close()
	}
	clear(so.doors)
}
