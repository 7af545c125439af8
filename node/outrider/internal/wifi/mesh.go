package wifi

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"outrider/mesh/identity"
	"outrider/node/outrider/internal/hotspot"
	"outrider/node/outrider/internal/wifi/supplicant"
)

const (
	meshInterface = "wlmesh0"
	// meshKeyDelay keeps the mesh on the former network secret while the new one spreads over it.
	meshKeyDelay = time.Minute
)

// A meshPoint is this node's place in an 802.11s mesh with SAE. It has a supplicant of its own, since
// NetworkManager 1.52 crashes on such a profile.
type meshPoint struct {
	nm      hotspot.Manager
	sockets string

	adapter    adapter
	supplicant *supplicant.Conn // nil while stopped
	key        [32]byte
	keyCurrent time.Time // when key last was the newest
}

// step keeps the mesh running on an adapter.
func (m *meshPoint) step(ctx context.Context, a adapter, newest [32]byte) error {
	if m.supplicant != nil && a == m.adapter {
		if m.key == newest {
			m.keyCurrent = time.Now()
		}
		if m.supplicant.Do("PING") == nil && exists(meshInterface) && time.Since(m.keyCurrent) < meshKeyDelay {
			return nil
		}
	}
	if err := m.stop(ctx); err != nil {
		return err
	}
	m.adapter, m.key, m.keyCurrent = a, newest, time.Now()
	if err := m.start(ctx); err != nil {
		return errors.Join(fmt.Errorf("no 802.11s mesh on %s: %w", a.iface, err), m.stop(ctx))
	}
	return nil
}

func (m *meshPoint) start(ctx context.Context) (err error) {
	const addressSalt = 2
	if err := addInterface(ctx, m.adapter, meshInterface, "mp", addressSalt); err != nil {
		return err
	}
	_, _ = m.nm.Run(ctx, "device", "set", meshInterface, "managed", "no") // the package's settings say so too, once they are loaded
	if m.supplicant, err = supplicant.Start(ctx, m.sockets, meshInterface); err != nil {
		return err
	}
	secret := identity.Derive(m.key, identity.LabelWiFiMesh)
	err = m.supplicant.Use("MESH_GROUP_ADD", fmt.Sprintf(`ssid "outrider-%x"`, secret[:4]), fmt.Sprintf(`sae_password "%x"`, secret[4:]),
		"mode 5", fmt.Sprint("frequency ", linkMHz), "key_mgmt SAE", "ieee80211w 2", "disable_ht40 1",
		"beacon_int 100") // as the hotspot's, or a shared radio refuses
	if err != nil {
		return err
	}
	iface, err := net.InterfaceByName(meshInterface)
	if err != nil {
		return err
	}
	return setAddress(ctx, meshInterface, meshAddress(iface.HardwareAddr))
}

// meshAddress derives an address in 10.63.0.0/16, which lies just below those of hotspots.
func meshAddress(hardware net.HardwareAddr) netip.Prefix {
	sum := sha256.Sum256(hardware)
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{10, 63, sum[0], 1 + sum[1]%254}), 16)
}

func (m *meshPoint) stop(ctx context.Context) error {
	m.supplicant.Close()
	m.supplicant = nil
	return removeInterface(context.WithoutCancel(ctx), meshInterface)
}
