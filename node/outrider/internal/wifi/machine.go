package wifi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"outrider/mesh/here"
	"outrider/node/outrider/internal/hotspot"
)

const sysNet = "/sys/class/net"

// An adapter is one Wi-Fi radio.
type adapter struct {
	phy    string
	device string // its path in sysfs, which a restart does not change
	iface  string // the interface that its driver has made
	index  int    // of that interface; it changes if the adapter is plugged in again
}

func exists(iface string) bool {
	_, err := os.Stat(filepath.Join(sysNet, iface))
	return err == nil
}

// phyOf returns the radio of an interface, or "".
func phyOf(iface string) string {
	name, _ := os.ReadFile(filepath.Join(sysNet, iface, "phy80211/name"))
	return strings.TrimSpace(string(name))
}

func adapters() (found []adapter) {
	all, _ := net.Interfaces() // by index, so each radio's first interface comes first
	for _, i := range all {
		phy := phyOf(i.Name)
		known := slices.ContainsFunc(found, func(a adapter) bool { return a.phy == phy })
		if phy == "" || known || i.Name == hotspot.Beside || i.Name == meshInterface {
			continue
		}
		device, _ := filepath.EvalSymlinks(filepath.Join(sysNet, i.Name, "device"))
		found = append(found, adapter{phy: phy, device: device, iface: i.Name, index: i.Index})
	}
	return found
}

// ethernetPorts lists the wired interfaces that are not a bridge, a tunnel or a container's.
func ethernetPorts() (names []string) {
	all, _ := net.Interfaces()
	for _, i := range all {
		_, virtual := os.Stat(filepath.Join(sysNet, i.Name, "device"))
		wired := len(i.HardwareAddr) == 6 && phyOf(i.Name) == ""
		if wired && (virtual == nil || strings.HasPrefix(i.Name, "eth")) { // in a container, eth0 has no device
			names = append(names, i.Name)
		}
	}
	return names
}

// addressesOf returns the IPv4 addresses of an interface that has a carrier.
func addressesOf(all []here.Addr, iface string) []string {
	found := []string{}
	for _, a := range all {
		if a.Iface == iface && a.Carrier && a.IP.Is4() {
			found = append(found, netip.PrefixFrom(a.IP, a.Bits).String())
		}
	}
	return found
}

// run runs iw or ip, whose arguments never hold a secret.
func run(ctx context.Context, program string, args ...string) (string, error) {
	out, err := exec.CommandContext(ctx, program, args...).CombinedOutput()
	switch {
	case errors.Is(err, exec.ErrNotFound):
		return "", errors.New("Wi-Fi links need the packages iw and iproute2")
	case err != nil:
		return "", fmt.Errorf("%s %s: %w: %.100s", program, strings.Join(args[:min(len(args), 4)], " "), err, strings.TrimSpace(string(out)))
	}
	return string(out), nil
}

// setAddress gives an interface one IPv4 address, or none for the zero value.
func setAddress(ctx context.Context, iface string, address netip.Prefix) error {
	if _, err := run(ctx, "ip", "-4", "address", "flush", "dev", iface); err != nil || !address.IsValid() {
		return err
	}
	_, err := run(ctx, "ip", "address", "add", address.String(), "broadcast", "+", "dev", iface)
	return err
}

// addInterface adds an interface to an adapter. Its address is the adapter's, changed by salt.
func addInterface(ctx context.Context, a adapter, name, kind string, salt byte) error {
	base, err := net.InterfaceByName(a.iface)
	if err != nil {
		return err
	}
	address := slices.Clone(base.HardwareAddr)
	address[0] = address[0]&^1 ^ salt<<2 | 2 // locally administered
	_, err = run(ctx, "iw", "dev", a.iface, "interface", "add", name, "type", kind, "addr", address.String())
	return err
}

func removeInterface(ctx context.Context, name string) error {
	if !exists(name) {
		return nil
	}
	_, err := run(ctx, "iw", "dev", name, "del")
	return err
}

// modes remembers which interface modes the adapters offer.
type modes map[adapter]string

// offer reports whether an adapter has a mode, such as "AP" or "mesh point".
func (m modes) offer(ctx context.Context, a adapter, mode string) bool {
	if m[a] == "" {
		m[a], _ = run(ctx, "iw", "phy", a.phy, "info") // sharing a radio reports a missing iw
	}
	return strings.Contains(m[a], "* "+mode+"\n")
}

// claims takes interfaces from NetworkManager and gives them back. Each claim is also a file, so
// that after a crash the service can tell its own from those of somebody else.
type claims struct {
	nm   hotspot.Manager
	dir  string
	held map[string]int // the interfaces' indices
}

var errInUse = errors.New("it is used for something else")

func (c *claims) file(iface string) string { return filepath.Join(c.dir, "claimed-"+iface) }

func (c *claims) has(a adapter) bool {
	_, err := os.Stat(c.file(a.iface))
	return err == nil
}

// available reports whether an adapter carries nothing but this service's own profiles.
func (c *claims) available(devices []hotspot.Device, a adapter) bool {
	i := slices.IndexFunc(devices, func(d hotspot.Device) bool { return d.Name == a.iface })
	return i >= 0 && (devices[i].IsFree() || devices[i].Profile == hotspot.ProfileUUID || devices[i].Profile == joinUUID || c.has(a))
}

func (c *claims) take(ctx context.Context, a adapter) error {
	if c.held[a.iface] == a.index {
		return nil
	}
	devices, err := c.nm.Devices(ctx)
	if err != nil {
		return err
	}
	if !c.available(devices, a) {
		return fmt.Errorf("cannot use %s: %w", a.iface, errInUse)
	}
	if err := os.WriteFile(c.file(a.iface), nil, 0o600); err != nil {
		return err
	}
	if _, err := c.nm.Run(ctx, "device", "set", a.iface, "managed", "no"); err != nil {
		return err
	}
	c.held[a.iface] = a.index
	return nil
}

func (c *claims) release(ctx context.Context, a adapter) error {
	if !c.has(a) {
		return nil
	}
	delete(c.held, a.iface)
	if _, err := c.nm.Run(ctx, "device", "set", a.iface, "managed", "yes"); err != nil {
		return err
	}
	return removeFile(c.file(a.iface))
}

func removeFile(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
