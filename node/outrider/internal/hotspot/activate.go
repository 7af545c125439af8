package hotspot

import (
	"context"
	"errors"
	"strings"
	"time"
)

const (
	activationWindow = 20 * time.Second // no attempt begins later
	activationPause  = 500 * time.Millisecond
	maxActivations   = 3
)

var errUnavailable = errors.New("the Wi-Fi interface stays unavailable: set the Wi-Fi country, check `rfkill list`, and install the package wpasupplicant")

// activate brings the saved profile up once its interface is ready, and repeats a failed attempt.
// After Wi-Fi is enabled, NetworkManager refuses until wpa_supplicant has taken the interface over.
func (m Manager) activate(ctx context.Context, iface string, window time.Duration) error {
	deadline := time.Now().Add(window)
	attempts := 0
	for {
		err := m.checkAvailable(ctx, iface)
		if err == nil {
			attempts++
			_, err = m.run(ctx, "connection", "up", "uuid", profileUUID)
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
	devices, err := m.devices(ctx)
	if strings.Contains("\n"+devices, "\n"+iface+":wifi:unavailable:") {
		return errUnavailable
	}
	return err
}
