package wifi

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"outrider/node/outrider/internal/hotspot"
	"outrider/node/outrider/internal/wifi/supplicant"
	"outrider/node/outrider/internal/wifi/tree"
)

const (
	linkMHz = 2407 + 5*hotspot.LinkChannel
	// announceEvery repeats the beacon's element, which is lost if NetworkManager sets the interface up again.
	announceEvery = 10 * time.Second
)

// links carries out the decisions of a tree.Tree, with the station's supplicant and the hotspot's.
type links struct {
	hotspotSockets string // the folder of NetworkManager's wpa_supplicant

	tree    *tree.Tree // nil while stopped
	hotspot hotspot.Hotspot
	scans   tree.Scans
	link    tree.Link

	element     []byte
	beacon      tree.Beacon
	key         [32]byte
	announcedAt time.Time

	associated bool
	signal     int
	sameSubnet bool // a node in range has this node's hotspot address
}

// step makes one round. The hotspot h must be up, on the links' channel.
func (l *links) step(ctx context.Context, station *supplicant.Conn, iface string, h hotspot.Hotspot, keys [][32]byte) error {
	address, err := netip.ParseAddr(h.Address)
	if err != nil || !address.Is4() || address.As4()[3] != 1 {
		return errors.New("links need a hotspot address that ends in .1: choose another, as in `outrider hotspot on --address 10.77.9.1`")
	}
	if l.tree == nil || h != l.hotspot {
		l.tree, l.hotspot, l.element = tree.New([3]byte(address.AsSlice()), rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))), h, nil
	}
	if l.associated, err = station.Associated(); err != nil {
		return err
	}
	scanned, err := l.read(station, keys)
	if err != nil {
		return err
	}
	now := time.Now()
	if err := l.use(ctx, station, iface, l.tree.Step(now, scanned, l.associated)); err != nil {
		return err
	}
	own := l.tree.Beacon(h.Password)
	if err := l.announce(own, keys[0]); err != nil {
		return err
	}
	if joining := l.link != (tree.Link{}) && !l.associated; joining || !l.scans.Due(now, own) {
		return nil
	}
	return station.Scan(fmt.Sprint("freq=", linkMHz))
}

func (l *links) read(station *supplicant.Conn, keys [][32]byte) (scanned []tree.Hotspot, err error) {
	results, err := station.Results()
	now := time.Now()
	l.sameSubnet = false
	for _, bss := range results {
		h := tree.Hotspot{BSSID: bss.BSSID, SSID: bss.SSID, Signal: bss.Signal, At: now.Add(-bss.Age - time.Second)} // the age is rounded down
		h.Beacon, h.Kind = tree.Read(bss.Elements, bss.SSID, keys)
		isOwn := h.SSID == l.hotspot.SSID && h.Kind >= tree.Outdated && slices.Equal(h.Beacon.Subnet, l.beacon.Subnet)
		if bss.MHz != linkMHz || isOwn || h.Kind >= tree.Outdated && !passphraseForm().MatchString(h.Beacon.Password) {
			continue
		}
		if h.BSSID == l.link.BSSID {
			l.signal = h.Signal
		}
		l.sameSubnet = l.sameSubnet || h.Kind == tree.Current && slices.Equal(h.Beacon.Subnet, l.beacon.Subnet)
		scanned = append(scanned, h)
	}
	return scanned, err
}

// use moves the station to a link, or to none for the zero value.
func (l *links) use(ctx context.Context, station *supplicant.Conn, iface string, link tree.Link) (err error) {
	if link == l.link {
		return nil
	}
	moved := link
	moved.Address = l.link.Address
	switch {
	case link == tree.Link{}:
		err = station.Leave()
		l.associated = false
	case moved != l.link:
		err = station.Use("SELECT_NETWORK", fmt.Sprintf("ssid %x", link.SSID), "bssid "+link.BSSID, `psk "`+link.Password+`"`,
			"key_mgmt WPA-PSK", "proto RSN", fmt.Sprint("scan_freq ", linkMHz), fmt.Sprint("freq_list ", linkMHz))
		l.associated = false
	}
	if err = errors.Join(err, setAddress(ctx, iface, link.Address)); err == nil {
		l.link = link
	}
	return err
}

func (l *links) announce(b tree.Beacon, key [32]byte) (err error) {
	if l.element == nil || !b.Equal(l.beacon) || key != l.key {
		if l.element, err = b.Element(key, l.hotspot.SSID); err != nil {
			return err
		}
		l.beacon, l.key, l.announcedAt = b, key, time.Time{}
	}
	if time.Since(l.announcedAt) < announceEvery {
		return nil
	}
	if err := l.setElement(l.element); err != nil {
		return err
	}
	l.announcedAt = time.Now()
	return nil
}

func (l *links) setElement(element []byte) error {
	c, err := supplicant.Dial(l.hotspotSockets, hotspot.Beside)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Announce(element)
}

// stop leaves the parent, and withdraws the beacon's element so that the children leave too. station is
// nil if its supplicant has ended.
func (l *links) stop(ctx context.Context, station *supplicant.Conn, iface string) (err error) {
	if l.tree == nil {
		return nil
	}
	_ = l.setElement(nil) // it fails if the hotspot is down, which sends no beacon
	if station != nil {
		err = station.Leave()
	}
	if exists(iface) {
		err = errors.Join(err, setAddress(context.WithoutCancel(ctx), iface, netip.Prefix{}))
	}
	*l = links{hotspotSockets: l.hotspotSockets}
	return err
}

func (l *links) children() (n int) {
	for _, id := range l.beacon.Children {
		if id != 0 {
			n++
		}
	}
	return n
}

// A childBlock makes the addresses of other nodes on the hotspot unreachable. During a silence that
// spares the phones, nothing is then sent to those nodes, even before they have left.
type childBlock struct{ blocked netip.Prefix }

// set blocks the children of h if on is set, and otherwise none.
func (b *childBlock) set(ctx context.Context, h hotspot.Hotspot, on bool) error {
	var want netip.Prefix
	if address, err := netip.ParseAddr(h.Address); err == nil && on {
		want = tree.ChildAddresses(address)
	}
	if want == b.blocked {
		return nil
	}
	if b.blocked.IsValid() {
		_, _ = run(context.WithoutCancel(ctx), "ip", "route", "del", "unreachable", b.blocked.String()) // it may be gone
		b.blocked = netip.Prefix{}
	}
	if !want.IsValid() {
		return nil
	}
	if _, err := run(context.WithoutCancel(ctx), "ip", "route", "replace", "unreachable", want.String()); err != nil {
		return err
	}
	b.blocked = want
	return nil
}
