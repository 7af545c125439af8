package wifi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/lazyregexp"
	"outrider/node/api/wire"
	"outrider/store/keep"
)

const (
	// trialTime is how long a phone has to reach the node again after a change.
	trialTime = 3 * time.Minute
	// silenceMargin lets the node end a silence. The service's own count matters if the node is dead.
	silenceMargin = time.Minute
)

// Settings are what an operator has chosen. The zero value transmits nothing new.
type Settings struct {
	Links      bool                    `json:"links,omitempty"`
	Network    string                  `json:"network,omitempty"` // the SSID of a Wi-Fi network to join
	Passphrase string                  `json:"passphrase,omitempty"`
	Ports      map[string]netip.Prefix `json:"ports,omitempty"` // fixed addresses, by interface
}

var (
	passphraseForm = lazyregexp.New(`^([ -~]{8,63}|[0-9a-fA-F]{64})$`)
	interfaceForm  = lazyregexp.New(`^\w[\w.-]{0,14}$`)
)

// with returns the settings after a change. ports are the machine's Ethernet ports, and hotspot the
// subnet of its hotspot.
func (s Settings) with(c wire.NodeWiFiChange, ports []string, hotspot netip.Prefix) (Settings, error) {
	if c.Links != nil {
		s.Links = *c.Links
	}
	if c.Network != nil {
		s.Network, s.Passphrase = *c.Network, c.Passphrase
		switch {
		case s.Network == "":
			s.Passphrase = ""
		case len(s.Network) > 32:
			return s, errors.New("the name of a Wi-Fi network has at most 32 bytes")
		case s.Passphrase != "" && !passphraseForm().MatchString(s.Passphrase):
			return s, errors.New("a Wi-Fi password has 8 to 63 ASCII characters; leave it empty for an open network")
		}
	}
	if c.Port == "" {
		return s, nil
	}
	s.Ports = maps.Clone(s.Ports)
	delete(s.Ports, c.Port)
	if strings.TrimSpace(c.Address) == "" {
		return s, nil
	}
	if !slices.Contains(ports, c.Port) || !interfaceForm().MatchString(c.Port) {
		return s, fmt.Errorf("%.20q is not an Ethernet port of this machine", c.Port)
	}
	address, err := parseAddress(c.Address)
	if err != nil {
		return s, err
	}
	if address.Overlaps(hotspot) {
		return s, fmt.Errorf("that subnet includes the hotspot's, %s; choose a smaller one, or give the hotspot another address", hotspot.Masked())
	}
	if s.Ports == nil {
		s.Ports = map[string]netip.Prefix{}
	}
	s.Ports[c.Port] = address
	return s, nil
}

// parseAddress reads an IPv4 address with a prefix length or a subnet mask, as radios' manuals give it.
func parseAddress(text string) (netip.Prefix, error) {
	invalid := errors.New("give an IPv4 address with its prefix length or subnet mask, such as 192.168.1.20/24")
	parts := strings.Fields(strings.ReplaceAll(text, "/", " "))
	if len(parts) != 2 {
		return netip.Prefix{}, invalid
	}
	if mask, err := netip.ParseAddr(parts[1]); err == nil && mask.Is4() {
		ones, _ := net.IPMask(mask.AsSlice()).Size() // 0 for a mask with gaps
		parts[1] = strconv.Itoa(ones)
	}
	p, err := netip.ParsePrefix(parts[0] + "/" + parts[1])
	usable := p.Addr().IsGlobalUnicast() || p.Addr().IsLinkLocalUnicast()
	if err != nil || !p.Addr().Is4() || !usable || p.Bits() < 8 || p.Bits() > 30 || p == p.Masked() {
		return netip.Prefix{}, invalid
	}
	return p, nil
}

// stored is the service's one file.
type stored struct {
	Settings
	Silences []wire.Silence `json:"silences,omitempty"`  // as the node last gave them; they begin again at a boot
	RadioOff bool           `json:"radio_off,omitempty"` // the service has switched Wi-Fi off, and must switch it on
	Adapter  string         `json:"adapter,omitempty"`   // the device path of the hotspot's radio
}

// A store holds what is in force, and saves what should outlast a restart.
type store struct {
	path  string
	saved stored

	trial     *Settings // in force in place of saved.Settings
	trialEnds time.Time
	told      time.Time // when saved.Silences began to count
	retired   bool      // the package is being removed, so nothing is in force
}

// openStore returns a usable store even with an error.
func openStore(path string) (*store, error) {
	s := &store{path: path, told: time.Now()}
	raw, _, err := keep.Read(path, func(b []byte) error { return json.Unmarshal(b, new(stored)) }, nil)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		s.saved.RadioOff = true // if it was, nothing else would switch it on
		return s, err
	}
	return s, json.Unmarshal(raw, &s.saved)
}

// update changes what is saved, and overwrites the former file. The change is in force even if that fails.
func (s *store) update(change func(*stored)) error {
	before, _ := json.Marshal(s.saved) // these types always encode
	change(&s.saved)
	after, _ := json.Marshal(s.saved)
	if slices.Equal(before, after) {
		return nil
	}
	return keep.Supersede(s.path, after, nil)
}

func (s *store) settings() Settings {
	if s.retired {
		return Settings{Ports: s.saved.Ports}
	}
	if s.trialLeft() > 0 {
		return *s.trial
	}
	return s.saved.Settings
}

func (s *store) trialLeft() time.Duration {
	if s.trial == nil {
		return 0
	}
	return max(time.Until(s.trialEnds), 0)
}

func (s *store) try(settings Settings) { s.trial, s.trialEnds = &settings, time.Now().Add(trialTime) }

func (s *store) undo() { s.trial = nil }

func (s *store) keep() error {
	if s.trialLeft() == 0 {
		return errors.New("the change has been undone already; make it again")
	}
	kept := *s.trial
	s.trial = nil
	return s.update(func(v *stored) { v.Settings = kept })
}

func (s *store) setSilences(silences []wire.Silence) error {
	s.told = time.Now()
	return s.update(func(v *stored) { v.Silences = silences })
}

// silences returns those that have not run out.
func (s *store) silences() silences {
	elapsed := int64((time.Since(s.told) - silenceMargin) / time.Second)
	return slices.DeleteFunc(slices.Clone(s.saved.Silences), func(o wire.Silence) bool { return s.retired || o.ForS <= elapsed })
}

type silences []wire.Silence

func (all silences) cover(iface string) bool {
	return slices.ContainsFunc(all, func(s wire.Silence) bool { return s.Covers(iface) })
}

func (all silences) wifiOff() bool {
	return slices.ContainsFunc(all, func(s wire.Silence) bool { return s.WiFiOff })
}
