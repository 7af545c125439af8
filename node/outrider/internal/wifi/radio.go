package wifi

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"outrider/mesh/here"
	"outrider/node/internal/base/sleep"
	"outrider/node/outrider/internal/hotspot"
	"outrider/node/outrider/internal/wifi/supplicant"
)

const (
	// searchEvery is how often the joined Wi-Fi network is looked for while it is out of range.
	searchEvery = time.Minute
	// searchTime is how long a scan of all channels takes, at most.
	searchTime = 8 * time.Second
	// joinGrace is how long NetworkManager may try to get a lost Wi-Fi network back.
	joinGrace = 20 * time.Second
	// lastChannel is the highest of the band in which the hotspot runs.
	lastChannel = 13
)

// A sharedRadio is the adapter that carries the hotspot and one station. The hotspot is on the added
// interface, because a Raspberry Pi's driver allows no station beside a hotspot on its first one.
// The station either links to another node, or is NetworkManager's for the joined Wi-Fi network.
type sharedRadio struct {
	nm       hotspot.Manager
	claims   *claims
	profiles profiles
	sockets  string

	adapter adapter          // the zero value while no radio is shared
	station *supplicant.Conn // nil while NetworkManager has the station
	links   links

	joined      Settings  // in force for the connection to the Wi-Fi network
	channel     int       // of that connection, or 0
	connectedAt time.Time // when it was last seen up
	connecting  retry
	searchedAt  time.Time
	outOfRange  bool
}

// hotspotChannel returns where the hotspot must be.
func (r *sharedRadio) hotspotChannel() int {
	if r.channel != 0 {
		return r.channel
	}
	return hotspot.LinkChannel
}

// share adds the hotspot's interface to an adapter that the caller has claimed.
func (r *sharedRadio) share(ctx context.Context, a adapter) error {
	if a == r.adapter && phyOf(hotspot.Beside) == a.phy {
		return raise(ctx, a.iface)
	}
	r.stop(ctx)
	if err := errors.Join(r.profiles.remove(ctx, joinName), r.claims.take(ctx, a)); err != nil { // it may have been in a Wi-Fi network
		return err
	}
	if phyOf(hotspot.Beside) != a.phy {
		const addressSalt = 1
		_, _ = run(ctx, "iw", "dev", a.iface, "set", "type", "managed") // if the hotspot has left it an access point
		if err := errors.Join(removeInterface(ctx, hotspot.Beside), addInterface(ctx, a, hotspot.Beside, "__ap", addressSalt)); err != nil {
			return err
		}
	}
	r.adapter = a
	return raise(ctx, a.iface)
}

// raise sets an interface up, as it must be for a Raspberry Pi's driver to serve the added one. An idle
// station transmits nothing.
func raise(ctx context.Context, name string) error {
	if iface, err := net.InterfaceByName(name); err != nil || iface.Flags&net.FlagUp != 0 {
		return err
	}
	_, _ = run(ctx, "ip", "link", "set", name, "up") // it fails while Wi-Fi is switched off, and is repeated
	return nil
}

// stop ends the links and the supplicant. The hotspot and a joined Wi-Fi network stay.
func (r *sharedRadio) stop(ctx context.Context) {
	r.stopStation(ctx)
	r.adapter, r.channel = adapter{}, 0
}

func (r *sharedRadio) stopStation(ctx context.Context) {
	_ = r.links.stop(ctx, nil, r.adapter.iface) // the supplicant's end disconnects anyway
	r.station.Close()
	r.station = nil
}

// withStation runs f with the service's own supplicant, which it replaces after a failure.
func (r *sharedRadio) withStation(ctx context.Context, f func(*supplicant.Conn) error) (err error) {
	if r.station == nil {
		if r.station, err = supplicant.Start(ctx, r.sockets, r.adapter.iface); err != nil {
			return err
		}
	}
	if err = f(r.station); err != nil && r.station.Do("PING") != nil {
		r.stopStation(ctx)
	}
	return err
}

// link makes one round of linking to other nodes.
func (r *sharedRadio) link(ctx context.Context, h hotspot.Hotspot, keys [][32]byte) error {
	return r.withStation(ctx, func(c *supplicant.Conn) error { return r.links.step(ctx, c, r.adapter.iface, h, keys) })
}

func (r *sharedRadio) stopLinks(ctx context.Context) error {
	return r.links.stop(ctx, r.station, r.adapter.iface)
}

// keepJoined connects to the Wi-Fi network in s while it is in range. An empty one ends the connection.
func (r *sharedRadio) keepJoined(ctx context.Context, s Settings) error {
	if s.Network != r.joined.Network || s.Passphrase != r.joined.Passphrase {
		if err := r.leave(ctx); err != nil {
			return err
		}
		r.joined, r.searchedAt, r.outOfRange = s, time.Time{}, false
	}
	if r.channel != 0 {
		if len(addressesOf(here.Addrs(), r.adapter.iface)) > 0 {
			r.connectedAt = time.Now()
		}
		if time.Since(r.connectedAt) < joinGrace {
			return nil
		}
		r.connecting.fail(errors.New("the Wi-Fi network has been lost")) // each return restarts the hotspot
		return r.leave(ctx)
	}
	if s.Network == "" || !r.connecting.isDue() || time.Since(r.searchedAt) < searchEvery {
		return nil
	}
	channel, err := r.find(ctx, s.Network)
	if err != nil {
		return err
	}
	r.searchedAt, r.outOfRange = time.Now(), channel == 0
	if !r.outOfRange {
		r.connecting.do(ctx, func() error { return r.join(ctx, channel) })
	}
	return nil
}

// join moves the hotspot to the network's channel, and gives NetworkManager the station.
func (r *sharedRadio) join(ctx context.Context, channel int) error {
	r.stopStation(ctx)
	r.channel = channel
	if err := r.connect(ctx); err != nil {
		return errors.Join(fmt.Errorf("cannot join the Wi-Fi network; check its password (%w)", err), r.leave(context.WithoutCancel(ctx)))
	}
	r.connectedAt = time.Now()
	return nil
}

func (r *sharedRadio) connect(ctx context.Context) error {
	if _, err := r.profiles.put(ctx, joinName, joinProfile(r.joined, r.adapter.iface, r.channel)); err != nil {
		return err
	}
	if err := errors.Join(r.nm.Resume(ctx, hotspot.Beside, r.channel), r.claims.release(ctx, r.adapter)); err != nil {
		return err
	}
	return r.nm.Connect(ctx, r.adapter.iface, joinUUID)
}

// find returns the channel on which a network is strongest, or 0.
func (r *sharedRadio) find(ctx context.Context, ssid string) (channel int, err error) {
	err = r.withStation(ctx, func(c *supplicant.Conn) error {
		began := time.Now()
		for channel == 0 && time.Since(began) < searchTime {
			if err := c.Scan(fmt.Sprintf("ssid %x freq=2412-2472", ssid)); err != nil {
				return err
			}
			if !sleep.For(ctx, searchTime/4) {
				return ctx.Err()
			}
			results, err := c.Results()
			if err != nil {
				return err
			}
			channel = strongest(results, ssid, time.Since(began))
		}
		return nil
	})
	return channel, err
}

func strongest(results []supplicant.BSS, ssid string, maxAge time.Duration) (channel int) {
	signal := 0
	for _, bss := range results {
		at := (bss.MHz - 2407) / 5
		fits := bss.SSID == ssid && bss.Age <= maxAge && at >= 1 && at <= lastChannel
		if fits && (channel == 0 || bss.Signal > signal) {
			channel, signal = at, bss.Signal
		}
	}
	return channel
}

// leave takes the station back from NetworkManager.
func (r *sharedRadio) leave(ctx context.Context) error {
	if r.channel == 0 {
		return nil
	}
	if err := errors.Join(r.profiles.remove(ctx, joinName), r.claims.take(ctx, r.adapter)); err != nil {
		return err
	}
	r.channel = 0
	return nil
}
