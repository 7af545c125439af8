package wifi

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"

	"outrider/node/outrider/internal/hotspot"
	"outrider/store/keep"
)

// The service's profiles for NetworkManager lie below /run. So a change on trial does not outlast a
// power cut, and no further copy of a password reaches the disk.

const (
	joinName = "outrider-join"
	joinUUID = "6f757472-6964-4572-a86a-6f696e303031"
	portName = "outrider-port-"
	fileExt  = ".nmconnection"
)

type profiles struct {
	nm  hotspot.Manager
	dir string
}

// put makes NetworkManager know a profile, and reports whether that is new or changed.
func (p profiles) put(ctx context.Context, name, text string) (changed bool, err error) {
	file := filepath.Join(p.dir, name+fileExt)
	if old, _ := os.ReadFile(file); string(old) == text { // usually there is none
		return false, nil
	}
	if err := errors.Join(os.MkdirAll(p.dir, 0o700), keep.Replace(file, []byte(text))); err != nil {
		return false, err
	}
	if _, err := p.nm.Run(ctx, "connection", "load", file); err != nil {
		return false, errors.Join(err, os.Remove(file)) // so that it is tried again
	}
	return true, nil
}

// isFor reports whether a profile exists, and is bound to an interface.
func (p profiles) isFor(name, iface string) bool {
	text, _ := os.ReadFile(filepath.Join(p.dir, name+fileExt)) // usually there is none
	return strings.Contains(string(text), "\ninterface-name="+iface+"\n")
}

// remove ends a profile's connection and deletes it.
func (p profiles) remove(ctx context.Context, name string) error {
	file := filepath.Join(p.dir, name+fileExt)
	if _, err := os.Stat(file); err != nil {
		return nil
	}
	if _, err := p.nm.Run(ctx, "connection", "delete", "id", name); ctx.Err() != nil {
		return err
	}
	return removeFile(file) // if NetworkManager did not know it
}

// setPorts gives ports their fixed addresses, and returns the others to what they had before.
func (p profiles) setPorts(ctx context.Context, ports map[string]netip.Prefix) error {
	files, err := filepath.Glob(filepath.Join(p.dir, portName+"*"+fileExt))
	for _, file := range files {
		name := strings.TrimSuffix(filepath.Base(file), fileExt)
		if _, fixed := ports[strings.TrimPrefix(name, portName)]; !fixed {
			err = errors.Join(err, p.remove(ctx, name))
		}
	}
	for port, address := range ports {
		changed, failed := p.put(ctx, portName+port, portProfile(port, address))
		if changed { // this fails without a cable, and the profile then starts by itself later
			_, _ = p.nm.Run(context.WithoutCancel(ctx), "--wait", "5", "connection", "up", "id", portName+port)
		}
		err = errors.Join(err, failed)
	}
	return err
}

func portProfile(port string, address netip.Prefix) string {
	return fmt.Sprintf(`[connection]
id=%s%s
uuid=6f757472-6964-4572-a870-%.6x
type=ethernet
interface-name=%[2]s
autoconnect-priority=100

[ipv4]
method=manual
address1=%[4]s

[ipv6]
method=link-local
`, portName, port, sha256.Sum256([]byte(port)), address)
}

// joinProfile is for the Wi-Fi network in s. With a channel, the service starts the connection
// itself. Otherwise NetworkManager does, whenever the network is in range.
func joinProfile(s Settings, iface string, channel int) string {
	var b strings.Builder
	fmt.Fprintf(&b, "[connection]\nid=%s\nuuid=%s\ntype=wifi\ninterface-name=%s\nautoconnect=%t\nautoconnect-retries=0\n", joinName, joinUUID, iface, channel == 0)
	b.WriteString("\n[wifi]\nhidden=true\nssid=") // hidden only makes it ask for the name
	for _, c := range []byte(s.Network) {
		fmt.Fprintf(&b, "%d;", c)
	}
	if channel != 0 {
		fmt.Fprintf(&b, "\nband=bg\nchannel=%d", channel)
	}
	if s.Passphrase != "" {
		fmt.Fprintf(&b, "\n\n[wifi-security]\nkey-mgmt=wpa-psk\npsk=%s", strings.NewReplacer(`\`, `\\`, " ", `\s`).Replace(s.Passphrase))
	}
	b.WriteString("\n\n[ipv4]\nmethod=auto\n\n[ipv6]\nmethod=auto\n")
	return b.String()
}
