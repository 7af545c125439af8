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
	"slices"
	"strconv"
	"strings"

	"outrider/mesh/here"
	"outrider/mesh/lazyregexp"
	"outrider/store/keep"
)

const (
	profileName = "outrider-hotspot"
	// ProfileUUID identifies the hotspot's profile in NetworkManager.
	ProfileUUID = "6f757472-6964-4572-a86f-7473706f7431"

	// Beside is the interface that carries the hotspot while its radio also runs a station.
	Beside = "wlap0"
	// LinkChannel is the channel of all hotspots that link to each other. A radio has one channel for
	// its hotspot and its station.
	LinkChannel = 6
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
	Channel   int    `json:"channel,omitempty"`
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

// Run runs nmcli.
func (m Manager) Run(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, m.Command, args...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	out, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return "", ErrNoService
	}
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("NetworkManager answered: %s", cmp.Or(strings.TrimSpace(string(exit.Stderr)), exit.String()))
	}
	return string(out), err
}

// A Device is a network interface as NetworkManager sees it.
type Device struct {
	Name, Type, State string
	Profile           string // the UUID of the active one
}

// IsFree reports whether NetworkManager has the device, and uses it for nothing.
func (d Device) IsFree() bool { return d.State == "disconnected" || d.State == "unavailable" }

// Devices lists the machine's interfaces.
func (m Manager) Devices(ctx context.Context) (devices []Device, err error) {
	out, err := m.Run(ctx, "--terse", "--fields", "DEVICE,TYPE,STATE,CON-UUID", "device", "status")
	for line := range strings.Lines(out) {
		if f := strings.Split(strings.TrimSpace(line), ":"); len(f) == 4 {
			devices = append(devices, Device{Name: f[0], Type: f[1], State: f[2], Profile: f[3]})
		}
	}
	return devices, err
}

// Saved returns the hotspot of the profile without asking NetworkManager. On says whether it should run.
func (m Manager) Saved() (Hotspot, error) {
	raw, err := os.ReadFile(m.file())
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return parseProfile(string(raw)), err
}

// exclusively runs f while no other process changes the hotspot.
func (m Manager) exclusively(f func() (Hotspot, error)) (Hotspot, error) {
	if lock, err := keep.OpenLocked(m.Profiles, keep.Wait); err == nil { // otherwise f fails with the better message
		defer lock.Close()
	}
	return f()
}

// Status returns the saved hotspot, and whether it is on.
func (m Manager) Status(ctx context.Context) (Hotspot, error) {
	h, _, _, err := m.look(ctx)
	return h, err
}

// look also lists the Wi-Fi interfaces, and those that carry no other connection, such as the mesh's.
func (m Manager) look(ctx context.Context) (h Hotspot, all, free []string, err error) {
	devices, err := m.Devices(ctx)
	if err != nil {
		return h, nil, nil, err
	}
	if h, err = m.Saved(); err != nil {
		return h, nil, nil, err
	}
	h.On = false
	for _, d := range devices {
		if d.Type != "wifi" {
			continue
		}
		all = append(all, d.Name)
		h.On = h.On || d.Profile == ProfileUUID
		if d.Profile == ProfileUUID || d.IsFree() {
			free = append(free, d.Name)
		}
	}
	return h, all, free, nil
}

// choose returns the free interface for a hotspot that was last on former, or "".
func choose(free []string, former string) string {
	for _, name := range slices.Concat([]string{former, Beside}, free) {
		if slices.Contains(free, name) {
			return name
		}
	}
	return ""
}

// On starts the hotspot, now and at every boot. Empty fields of h keep their saved
// values, or are generated. If it fails, the previous profile is put back.
func (m Manager) On(ctx context.Context, h Hotspot) (Hotspot, error) {
	return m.exclusively(func() (Hotspot, error) { return m.turnOn(ctx, h) })
}

func (m Manager) turnOn(ctx context.Context, h Hotspot) (Hotspot, error) {
	old, all, free, err := m.look(ctx)
	if err != nil {
		return h, err
	}
	random := strings.ToLower(rand.Text())
	h.On = true
	h.SSID = cmp.Or(h.SSID, old.SSID, "outrider-"+random[:4])
	h.Password = cmp.Or(h.Password, old.Password, random[4:20])
	h.Address = cmp.Or(h.Address, old.Address, newAddress(here.Addrs()))
	h.Interface = cmp.Or(h.Interface, choose(free, old.Interface))
	h.Channel = cmp.Or(old.Channel, h.firstChannel())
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
	if _, err := m.Run(ctx, "radio", "wifi", "on"); err != nil {
		return err
	}
	return m.activate(ctx, h.Interface, activationWindow, hotspotUp...)
}

// Resume starts a hotspot that should run, on the given channel. With an empty iface it chooses one. It
// does not enable Wi-Fi, and the hotspot stays due after a failure.
func (m Manager) Resume(ctx context.Context, iface string, channel int) error {
	_, err := m.exclusively(func() (Hotspot, error) {
		h, err := m.Saved()
		if err != nil || !h.On {
			return h, err
		}
		running, _, free, err := m.look(ctx)
		if err != nil {
			return h, err
		}
		iface = cmp.Or(iface, choose(free, h.Interface))
		if iface == "" {
			return h, ErrNoDevice
		}
		moved := h
		moved.Interface, moved.Channel = iface, channel
		var unsaved error
		if moved != h {
			unsaved = m.save(ctx, moved)
		}
		// A command may have started it meanwhile. On a full disk, the old channel is better than none.
		if (moved == h || unsaved != nil) && running.On && h.IsUp() {
			return h, unsaved
		}
		return h, errors.Join(unsaved, m.activate(ctx, iface, activationWindow, hotspotUp...))
	})
	return err
}

// IsUp reports whether the hotspot's interface runs and has its address.
func (h Hotspot) IsUp() bool {
	return slices.ContainsFunc(here.Addrs(), func(a here.Addr) bool { return a.Iface == h.Interface && a.Carrier && a.IP.String() == h.Address })
}

// Off stops the hotspot, also for later boots. It keeps name and password, which may be printed on cards.
func (m Manager) Off(ctx context.Context) (Hotspot, error) {
	return m.exclusively(func() (Hotspot, error) { return m.turnOff(ctx) })
}

func (m Manager) turnOff(ctx context.Context) (Hotspot, error) {
	h, err := m.Status(ctx)
	if err != nil || h.SSID == "" {
		return h, err
	}
	running := h.On
	h.On = false
	if err = m.save(ctx, h); err == nil && running {
		_, err = m.Run(ctx, "connection", "down", "uuid", ProfileUUID)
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
	_, err := m.Run(ctx, "connection", "load", m.file())
	return err
}

// Neither needs escaping in a key file.
var (
	ssidForm     = lazyregexp.New(`^[\w. -]{1,32}$`)
	passwordForm = lazyregexp.New(`^[ -\[\]-~]{8,63}$`)
)

func (h Hotspot) valid() bool {
	return ssidForm().MatchString(h.SSID) && passwordForm().MatchString(h.Password) && h.SSID == strings.TrimSpace(h.SSID) && h.Password == strings.TrimSpace(h.Password)
}

// firstChannel spreads hotspots that do not link over the channels 1, 6 and 11, which every country allows. NetworkManager's
// own choice includes 13, where an adapter that knows no country cannot start an access point.
func (h Hotspot) firstChannel() int {
	if h.Interface == Beside {
		return LinkChannel
	}
	return 1 + 5*int(crc32.ChecksumIEEE([]byte(h.SSID))%3)
}

// profile turns management frame protection off (pmf=1), because the chip of a Raspberry Pi 3B
// is reported to refuse its key, and then to start no hotspot.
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
pmf=1
psk=%s

[ipv4]
method=shared
address1=%s/24

[ipv6]
method=ignore
`, profileName, ProfileUUID, h.Interface, h.On, cmp.Or(h.Channel, h.firstChannel()), h.SSID, h.Password, h.Address)
}

func parseProfile(text string) Hotspot {
	values := map[string]string{}
	for line := range strings.Lines(text) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[key] = value
	}
	address, _, _ := strings.Cut(values["address1"], "/")
	channel, _ := strconv.Atoi(values["channel"]) // a profile of release 3 has none
	return Hotspot{
		On:      values["ssid"] != "" && values["autoconnect"] != "false", // NetworkManager omits true
		Address: address, SSID: values["ssid"], Password: values["psk"],
		Interface: values["interface-name"], Channel: channel,
	}
}
