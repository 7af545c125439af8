package modem

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"outrider/mesh/sim/air"
)

// Presets and regions by their numbers in the client API.
var (
	meshtasticPresets = map[uint32]string{
		0: "long-fast", 1: "long-slow", 3: "medium-slow", 4: "medium-fast", 5: "short-slow", 6: "short-fast", 7: "long-moderate",
		8: "short-turbo", 9: "long-turbo", 10: "lite-fast", 11: "lite-slow", 12: "narrow-fast", 13: "narrow-slow", 16: "medium-turbo",
	}
	amateurRegions = []uint32{27, 28, 33, 34, 35, 36, 37}
)

const (
	maxChannels = 8
	maxIgnored  = 64 // ignored nodes that one audit reports and corrects

	// publishedKey is the default channel key without its last byte, which numbers its variants.
	publishedKey = "\xd4\xf1\xbb\x3a\x20\x29\x07\x59\xf0\xbc\xff\xab\xcf\x4e\x69"
)

// meshtasticSettings are a device's own, including its keys. Unless the operator asks for safe
// values, the node changes none but the transmit switch.
type meshtasticSettings struct {
	node     uint32
	version  []int // of the firmware; nil if unknown
	edition  uint32
	amateur  bool
	sections map[section]message // whole, so that writing one back keeps the fields that we do not know
	ignored  []uint32
}

func (s *meshtasticSettings) setChannel(c message) {
	if i := c.uint(channelIndex); i < maxChannels {
		s.sections[channelSection(int(i))] = c
	}
}

// setSections stores the fields of c, which the given admin request would write.
func (s *meshtasticSettings) setSections(setter protowire.Number, c message) {
	for number := range c.fields() {
		if content := c.bytes(number); content != nil && number <= maxSection {
			s.sections[section{setter, number}] = content
		}
	}
}

func (s *meshtasticSettings) setNode(info message) {
	switch node := info.uint(nodeNumber); {
	case node == s.node:
		s.amateur = info.bytes(nodeUser).uint(userLicensed) != 0
	case info.uint(nodeIgnored) != 0 && len(s.ignored) < maxIgnored && !slices.Contains(s.ignored, node):
		s.ignored = append(s.ignored, node)
	}
}

func (s *meshtasticSettings) setVersion(firmware string) {
	v := make([]int, 3)
	if n, _ := fmt.Sscanf(firmware, "%d.%d.%d", &v[0], &v[1], &v[2]); n >= 2 {
		s.version = v
	}
}

// since reports whether the firmware has at least that version. An unknown one counts as new.
func (s *meshtasticSettings) since(version ...int) bool {
	return s.version == nil || slices.Compare(s.version, version) >= 0
}

// locate returns the message that holds a setting, and its field there.
func (s *meshtasticSettings) locate(of setting) (message, protowire.Number) {
	m, last := s.sections[of.section], len(of.path)-1
	for _, field := range of.path[:last] {
		m = m.bytes(field)
	}
	return m, of.path[last]
}

func (s *meshtasticSettings) value(of setting) uint32 {
	m, field := s.locate(of)
	return m.uint(field)
}

// isSet reports whether a setting is neither zero nor empty.
func (s *meshtasticSettings) isSet(of setting) bool {
	m, field := s.locate(of)
	return m.uint(field) != 0 || len(m.bytes(field)) > 0
}

func (s *meshtasticSettings) lora() message { return s.sections[sectionLoRa] }

type channelSlot struct {
	name, key string
	enabled   bool
}

func (c channelSlot) hasFullKey() bool { return len(c.key) == 16 || len(c.key) == 32 }

// public reports whether the channel is in use with a missing, short or published key.
func (c channelSlot) public() bool {
	return c.enabled && (!c.hasFullKey() || strings.HasPrefix(c.key, publishedKey))
}

// channel returns the channel with that index. Without a key of its own, it has the primary's.
func (s *meshtasticSettings) channel(index int) channelSlot {
	c := s.sections[channelSection(index)]
	own, primary := c.bytes(channelSettings), s.sections[channelSection(s.primary())].bytes(channelSettings)
	key := cmp.Or(string(own.bytes(settingsKey)), string(primary.bytes(settingsKey)))
	return channelSlot{string(own.bytes(settingsName)), key, c.uint(channelRole) != 0}
}

// publicChannels returns the indexes of the channels that anybody can read and write.
func (s *meshtasticSettings) publicChannels() (indexes []int) {
	for i := range maxChannels {
		if s.channel(i).public() {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func (s *meshtasticSettings) primary() int {
	for i := range maxChannels {
		if s.sections[channelSection(i)].uint(channelRole) == channelPrimary {
			return i
		}
	}
	return 0
}

// locked reports whether the device hides its settings. Any other has at least one channel.
func (s *meshtasticSettings) locked() bool {
	for i := range maxChannels {
		if s.channel(i).enabled {
			return false
		}
	}
	return true
}

func (s *meshtasticSettings) transmits() bool { return s.lora().uint(loraTransmit) != 0 }

// modulation assumes a very slow one if it is unknown, which keeps the duty cycle.
func (s *meshtasticSettings) modulation() (name string, l air.LoRa) {
	sf := s.lora().uint(loraSF)
	kHz := s.lora().uint(loraBandwidth)
	rate := s.lora().uint(loraCodingRate)
	if s.lora().uint(loraUsePreset) != 0 {
		name = meshtasticPresets[s.lora().uint(loraPreset)]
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
	name := s.band().name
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

// defaultChannelName is the name of a channel that has none of its own.
func defaultChannelName(preset string) (name string) {
	for word := range strings.SplitSeq(strings.Replace(preset, "moderate", "mod", 1), "-") {
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	return name
}

func (s *meshtasticSettings) channelNames(preset string) []string {
	names := make([]string, maxChannels)
	for i := range names {
		if c := s.channel(i); c.enabled {
			names[i] = cmp.Or(printable([]byte(c.name), maxName), defaultChannelName(preset))
		}
	}
	return names
}

// defaultChannel goes by the key's length alone, because all releases must choose the same channel.
func (s *meshtasticSettings) defaultChannel() string {
	for i := range maxChannels {
		if c := s.channel(i); c.enabled && c.hasFullKey() {
			return strconv.Itoa(i)
		}
	}
	return "0"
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
	return &Problem{"no-channel", fmt.Sprintf("the device has no channel %q", channel), "Add it in the Meshtastic app, with the same name and key on all devices." + appHint}
}
