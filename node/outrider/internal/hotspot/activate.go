package hotspot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	activationWindow = 20 * time.Second // no attempt begins later
	activationPause  = 500 * time.Millisecond
	maxActivations   = 3
	connectTimeout   = "40" // seconds, with DHCP
)

var errUnavailable = errors.New("the Wi-Fi interface stays unavailable: set the Wi-Fi country, check `rfkill list`, and install the package wpasupplicant")

// Connect brings another profile up on a Wi-Fi interface, as the hotspot's is.
func (m Manager) Connect(ctx context.Context, iface, uuid string) error {
	return m.activate(ctx, iface, activationWindow, "--wait", connectTimeout, "connection", "up", "uuid", uuid)
}

var hotspotUp = []string{"connection", "up", "uuid", ProfileUUID}

// activate runs nmcli with the arguments up once an interface is ready, and repeats a failed attempt.
// After Wi-Fi is enabled, NetworkManager refuses until wpa_supplicant has taken the interface over.
func (m Manager) activate(ctx context.Context, iface string, window time.Duration, up ...string) error {
	deadline := time.Now().Add(window)
	attempts := 0
	for {
		err := m.checkAvailable(ctx, iface)
		if err == nil {
			attempts++
			_, err = m.Run(ctx, up...)
		}
		if err == nil || attempts == maxActivations || time.Until(deadline) < activationPause {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(activationPause):
		}
	}
}

func (m Manager) checkAvailable(ctx context.Context, iface string) error {
	devices, err := m.Devices(ctx)
	switch i := slices.IndexFunc(devices, func(d Device) bool { return d.Name == iface }); {
	case err != nil:
		return err
	case i < 0 || devices[i].State == "unavailable":
		return errUnavailable
	case devices[i].State == "unmanaged":
		return fmt.Errorf("NetworkManager does not manage %s; with Wi-Fi links, the hotspot's interface is %s", iface, Beside)
	}
	return nil
}
