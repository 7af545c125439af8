// Package hotspot turns a Wi-Fi access point on and off through NetworkManager. Start with
// [Manager].
//
// The profile is written as a key file (nm-settings-keyfile(5)), because a password
// among the arguments of nmcli would be visible to every account.
package hotspot

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"outrider/mesh/here"
	"outrider/store/keep"
)

const (
	profileName = "outrider-hotspot"
	profileUUID = "6f757472-6964-4572-a86f-7473706f7431"
)

// Errors that a person can mend.
var (
	ErrNoService = errors.New("the hotspot needs NetworkManager: install the packages network-manager, wpasupplicant and dnsmasq-base")
	ErrNoDevice  = errors.New("no Wi-Fi interface is free: plug in an adapter, or give --interface to disconnect one that is in use")
	ErrInvalid   = errors.New("the name takes 1 to 32 letters, digits, spaces or ._- and the password 8 to 63 ASCII characters without a backslash; neither may start or end with a space")
)

// A Hotspot is what phones need to connect.
type Hotspot struct {
	On        bool   `json:"on"`
	SSID      string `json:"ssid,omitempty"`
	Password  string `json:"password,omitempty"`
	Interface string `json:"interface,omitempty"`
	Address   string `json:"address,omitempty"` // the node's
}

// QRText is the text of a QR code that makes a phone's camera join the hotspot.
func (h Hotspot) QRText() string {
	escape := strings.NewReplacer(`;`, `\;`, `,`, `\,`, `:`, `\:`, `"`, `\"`).Replace
	return "WIFI:T:WPA;S:" + escape(h.SSID) + ";P:" + escape(h.Password) + ";;"
}

// A Manager is a machine's NetworkManager.
type Manager struct {
	Command  string // nmcli
	Profiles string // the directory of its key files
}

func (m Manager) file() string { return filepath.Join(m.Profiles, profileName+".nmconnection") }

func (m Manager) run(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, m.Command, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return "", ErrNoService
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("hotspot: NetworkManager answered: %s", cmp.Or(strings.TrimSpace(string(exit.Stderr)), exit.String()))
	}
	return string(out), err
}

func (m Manager) devices(ctx context.Context) (string, error) {
	return m.run(ctx, "--terse", "--fields", "DEVICE,TYPE,STATE,CON-UUID", "device", "status")
}

// Status returns the saved hotspot, and whether it is on.
func (m Manager) Status(ctx context.Context) (Hotspot, error) {
	h, _, _, err := m.look(ctx)
	return h, err
}

// look also lists the Wi-Fi interfaces, and those that carry no other connection, such as the mesh's.
func (m Manager) look(ctx context.Context) (h Hotspot, all, free []string, err error) {
	devices, err := m.devices(ctx)
	if err != nil {
		return h, nil, nil, err
	}
	raw, err := os.ReadFile(m.file())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return h, nil, nil, err
	}
	h = parseProfile(string(raw))
	for line := range strings.Lines(devices) {
		f := strings.Split(strings.TrimSpace(line), ":")
		if len(f) != 4 || f[1] != "wifi" {
			continue
		}
		all = append(all, f[0])
		h.On = h.On || f[3] == profileUUID
		if f[3] == profileUUID || f[2] == "disconnected" || f[2] == "unavailable" {
			free = append(free, f[0])
		}
	}
	return h, all, free, nil
}

// On starts the hotspot, now and at every boot. Empty fields of h keep their saved
// values, or are generated. If it fails, the previous profile is put back.
func (m Manager) On(ctx context.Context, h Hotspot) (Hotspot, error) {
	old, all, free, err := m.look(ctx)
	if err != nil {
		return h, err
	}
	random := strings.ToLower(rand.Text())
	h.On = true
	h.SSID = cmp.Or(h.SSID, old.SSID, "outrider-"+random[:4])
	h.Password = cmp.Or(h.Password, old.Password, random[4:20])
	h.Address = cmp.Or(h.Address, old.Address, newAddress(here.Addrs()))
	if h.Interface == "" && len(free) > 0 {
		h.Interface = free[max(0, slices.Index(free, old.Interface))]
	}
	switch {
	case !validAddress(h.Address):
		return h, ErrAddress
	case !h.valid():
		return h, ErrInvalid
	case !slices.Contains(all, h.Interface):
		return h, ErrNoDevice
	}
	if err = m.start(ctx, h); err == nil {
		return h, nil
	}
	ctx = context.WithoutCancel(ctx)
	if old.On {
		_ = m.start(ctx, old) // the first error is the one to report
		return h, err
	}
	h.On = false
	if old.valid() {
		_ = m.save(ctx, old)
	} else {
		_ = m.save(ctx, h)
	}
	return h, err
}

func (m Manager) start(ctx context.Context, h Hotspot) error {
	if err := m.save(ctx, h); err != nil {
		return err
	}
	if _, err := m.run(ctx, "radio", "wifi", "on"); err != nil {
		return err
	}
	return m.activate(ctx, h.Interface, activationWindow)
}

// Off stops the hotspot, also for later boots. It keeps name and password, which may be printed on cards.
func (m Manager) Off(ctx context.Context) (Hotspot, error) {
	h, err := m.Status(ctx)
	if err != nil || h.SSID == "" {
		return h, err
	}
	running := h.On
	h.On = false
	if err = m.save(ctx, h); err == nil && running {
		_, err = m.run(ctx, "connection", "down", "uuid", profileUUID)
	}
	return h, err
}

func (m Manager) save(ctx context.Context, h Hotspot) error {
	if err := keep.Replace(m.file(), []byte(h.profile())); err != nil {
		return err
	}
	if err := m.saveDNS(h); err != nil {
		return err
	}
	_, err := m.run(ctx, "connection", "load", m.file())
	return err
}

// Neither needs escaping in a key file.
var (
	ssidForm     = regexp.MustCompile(`^[\w. -]{1,32}$`)
	passwordForm = regexp.MustCompile(`^[ -\[\]-~]{8,63}$`)
)

func (h Hotspot) valid() bool {
	return ssidForm.MatchString(h.SSID) && passwordForm.MatchString(h.Password) && h.SSID == strings.TrimSpace(h.SSID) && h.Password == strings.TrimSpace(h.Password)
}

// channel spreads hotspots over the channels 1, 6 and 11, which every country allows. NetworkManager's
// own choice includes 13, where an adapter that knows no country cannot start an access point.
func (h Hotspot) channel() uint32 { return 1 + 5*(crc32.ChecksumIEEE([]byte(h.SSID))%3) }

func (h Hotspot) profile() string {
	return fmt.Sprintf(`[connection]
id=%s
uuid=%s
type=wifi
interface-name=%s
autoconnect=%t
autoconnect-priority=100

[wifi]
mode=ap
band=bg
channel=%d
ssid=%s

[wifi-security]
key-mgmt=wpa-psk
proto=rsn;
pairwise=ccmp;
group=ccmp;
psk=%s

[ipv4]
method=shared
address1=%s/24

[ipv6]
method=ignore
`, profileName, profileUUID, h.Interface, h.On, h.channel(), h.SSID, h.Password, h.Address)
}

func parseProfile(text string) Hotspot {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = value
	}
	address, _, _ := strings.Cut(values["address1"], "/")
	return Hotspot{Address: address, SSID: values["ssid"], Password: values["psk"], Interface: values["interface-name"]}
}
