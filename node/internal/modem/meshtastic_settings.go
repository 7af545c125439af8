package modem

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"outrider/mesh/sim/air"
)

// Presets and regions by their numbers in the client API.
var (
	meshtasticPresets = map[uint32]string{
		0: "long-fast", 1: "long-slow", 3: "medium-slow", 4: "medium-fast", 5: "short-slow", 6: "short-fast", 7: "long-moderate",
		8: "short-turbo", 9: "long-turbo", 10: "lite-fast", 11: "lite-slow", 12: "narrow-fast", 13: "narrow-slow", 16: "medium-turbo",
	}
	meshtasticRegions = map[uint32]string{
		1: "us", 2: "eu433", 3: "eu868", 4: "cn", 5: "jp", 6: "anz", 7: "kr", 8: "tw", 9: "ru", 10: "in", 11: "nz865", 12: "th",
		13: "lora24", 14: "ua433", 15: "ua868", 16: "my433", 17: "my919", 18: "sg923", 19: "ph433", 20: "ph868", 21: "ph915",
		22: "anz433", 23: "kz433", 24: "kz863", 25: "np865", 26: "br902", 29: "eu866", 32: "eu868",
	}
	amateurRegions = []uint32{27, 28, 33, 34, 35, 36, 37}
)

// meshtasticSettings are a device's own. The node changes none but the transmit switch.
type meshtasticSettings struct {
	node          uint32
	lora          message // whole, so that writing it back keeps the fields that we do not know
	slots         [8]channelSlot
	amateur       bool
	corePortsOnly bool
}

type channelSlot struct {
	name             string
	enabled, private bool
}

func (s *meshtasticSettings) setChannel(c message) {
	if i := c.uint(channelIndex); i < uint32(len(s.slots)) {
		settings := c.bytes(channelSettings)
		key := len(settings.bytes(settingsKey))
		inherits := key == 0 && i > 0 && s.slots[0].private
		s.slots[i] = channelSlot{printable(settings.bytes(settingsName), maxName), c.uint(channelRole) != 0, key == 16 || key == 32 || inherits}
	}
}

func (s *meshtasticSettings) setConfig(c message) {
	if lora := c.bytes(configLoRa); lora != nil {
		s.lora = lora
	}
	if d := c.bytes(configDevice); d != nil {
		s.corePortsOnly = d.uint(deviceRebroadcast) == 5
	}
}

func (s *meshtasticSettings) transmits() bool { return s.lora.uint(loraTransmit) != 0 }

// modulation assumes a very slow one if it is unknown, which keeps the duty cycle.
func (s *meshtasticSettings) modulation() (name string, l air.LoRa) {
	sf := s.lora.uint(loraSF)
	kHz := s.lora.uint(loraBandwidth)
	rate := s.lora.uint(loraCodingRate)
	if s.lora.uint(loraUsePreset) != 0 {
		name = meshtasticPresets[s.lora.uint(loraPreset)]
		l, _ = air.Preset(name)
	} else if sf >= 5 && sf <= 12 && kHz >= 7 && kHz <= 1625 {
		name, l = "custom", air.LoRa{SF: int(sf), BandwidthHz: int(kHz) * 1000, CodingRate: 5, Preamble: 16}
	}
	if name == "" {
		return "unknown", air.LoRa{SF: 12, BandwidthHz: 62_500, CodingRate: 8, Preamble: 16}
	}
	l.CodingRate = max(l.CodingRate, int(min(rate, 8)))
	return name, l
}

// region returns the stricter of the device's region and the configured one. For a band
// whose rules are not in our table, the configured one decides, or else a cautious guess.
func (s *meshtasticSettings) region(configured air.Region) air.Region {
	name := meshtasticRegions[s.lora.uint(loraRegion)]
	r, err := air.FindRegion(name)
	switch {
	case err == nil && r.DutyPercent <= configured.DutyPercent:
		return r
	case configured.Name != "":
		return configured
	case name != "":
		return air.Region{Name: name, DutyPercent: 10}
	}
	return air.Region{Name: "unknown", DutyPercent: 2.5}
}

// channelNames calls a channel without a name after the preset, as the apps do.
func (s *meshtasticSettings) channelNames(preset string) []string {
	unnamed := ""
	for word := range strings.SplitSeq(strings.Replace(preset, "moderate", "mod", 1), "-") {
		unnamed += strings.ToUpper(word[:1]) + word[1:]
	}
	names := make([]string, len(s.slots))
	for i, c := range s.slots {
		if c.enabled {
			names[i] = cmp.Or(c.name, unnamed)
		}
	}
	return names
}

func (s *meshtasticSettings) defaultChannel() string {
	return strconv.Itoa(max(0, slices.IndexFunc(s.slots[:], func(c channelSlot) bool { return c.enabled && c.private })))
}

// findChannel returns the index of the channel with that name or index, or -1.
func findChannel(names []string, channel string) int {
	for i, name := range names {
		if name != "" && (Text{Channel: name, Index: i}).On(channel) {
			return i
		}
	}
	return -1
}

func noChannel(channel string) *Problem {
	return &Problem{"no-channel", fmt.Sprintf("the device has no channel %q", channel), "Add it in the Meshtastic app, with the same name and key on all devices."}
}

// problem says why the device cannot carry frames on any channel.
func (s *meshtasticSettings) problem(silent bool) *Problem {
	switch region := s.lora.uint(loraRegion); {
	case region == 0:
		return &Problem{"no-region", "the device has no region, so it does not transmit", "Set the LoRa region in the Meshtastic app."}
	case s.amateur || slices.Contains(amateurRegions, region):
		return &Problem{"amateur", "the device is set up for amateur radio, where encryption is forbidden", "Turn off licensed mode and choose a licence-free region in the Meshtastic app."}
	case !s.transmits() && !silent:
		return &Problem{"transmit-off", "the device's transmitter is switched off", "Turn on LoRa transmit in the Meshtastic app."}
	}
	return nil
}

func (s *meshtasticSettings) warnings(channel, hops int) (list []Problem) {
	if channel >= 0 && !s.slots[channel].private {
		list = append(list, Problem{"public-channel", "the channel has no private key: messages stay encrypted, but anybody can recognise the traffic",
			"Add a channel with a random key in the Meshtastic app, and share it with all your devices."})
	}
	if hops > 0 && s.corePortsOnly {
		list = append(list, Problem{"rebroadcast", "the device does not repeat Outrider's frames", "Set the rebroadcast mode to ALL, here and on your routers."})
	}
	if name, _ := s.modulation(); name == "unknown" {
		list = append(list, Problem{"preset", "the device's preset is unknown, so the node assumes a very slow one", "Choose a common preset, such as LongFast."})
	}
	return list
}
