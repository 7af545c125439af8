package modem

import (
	"cmp"
	"math"
)

// A band is a region as the Meshtastic firmware defines it. Frequencies are in MHz, and have
// the firmware's precision because rounding decides the number of slots.
type band struct {
	name      string
	low, high float32
	powerDBm  int
}

// Regions whose slots are laid out differently.
const (
	region24GHz  = 13
	regionLite   = 29
	regionNarrow = 32
)

// meshtasticBands are indexed by the region's number in the client API.
var meshtasticBands = map[uint32]band{
	1: {"us", 902, 928, 30}, 2: {"eu433", 433, 434, 10}, 3: {"eu868", 869.4, 869.65, 27}, 4: {"cn", 470, 510, 19},
	5: {"jp", 920.5, 923.5, 13}, 6: {"anz", 915, 928, 30}, 7: {"kr", 920, 923, 23}, 8: {"tw", 920, 925, 27},
	9: {"ru", 868.7, 869.2, 20}, 10: {"in", 865, 867, 30}, 11: {"nz865", 864, 868, 36}, 12: {"th", 920, 925, 27},
	14: {"ua433", 433, 434.7, 10}, 15: {"ua868", 868, 868.6, 14}, 16: {"my433", 433, 435, 20}, 17: {"my919", 919, 924, 27},
	18: {"sg923", 917, 925, 20}, 19: {"ph433", 433, 434.7, 10}, 20: {"ph868", 868, 869.4, 14}, 21: {"ph915", 915, 918, 24},
	22: {"anz433", 433.05, 434.79, 14}, 23: {"kz433", 433.075, 434.775, 10}, 24: {"kz863", 863, 868, 30},
	25: {"np865", 865, 868, 30}, 26: {"br902", 902, 907.5, 30},
	region24GHz: {"lora24", 2400, 2483.5, 10}, regionLite: {"eu866", 865.6, 867.6, 27}, regionNarrow: {"eu868", 869.4, 869.65, 27},
}

// exactBandwidths are the kHz that some values of lora.bandwidth stand for.
var exactBandwidths = map[uint32]float32{8: 7.8, 10: 10.4, 16: 15.6, 21: 20.8, 31: 31.25, 42: 41.7, 62: 62.5, 200: 203.125, 400: 406.25, 800: 812.5, 1600: 1625}

// A Tuning says where a device transmits. Zero values are unknown.
type Tuning struct {
	FrequencyHz int64
	Slot, Slots int // of a Meshtastic device, counted from 1; 0 if the frequency is set directly
	PowerDBm    int // the hardware may give less
}

// tuning computes the frequency to the nearest kHz, because the device does not report it.
func (s *meshtasticSettings) tuning() Tuning {
	limit := s.band().powerDBm
	t := Tuning{PowerDBm: min(cmp.Or(int(int8(s.lora().uint(loraPower))), limit), limit)}
	mhz := s.lora().float(loraFrequency)
	if mhz == 0 {
		t.Slot, t.Slots, mhz = s.slot()
	}
	if mhz != 0 {
		mhz = min(max(mhz+s.lora().float(loraOffset), 0), 10_000)
		t.FrequencyHz = int64(math.Round(mhz*1000)) * 1000
	}
	return t
}

func (s *meshtasticSettings) band() band { return meshtasticBands[s.lora().uint(loraRegion)] }

// slot returns the frequency slot and its centre, or zeros for an unknown region or preset.
func (s *meshtasticSettings) slot() (slot, slots int, mhz float64) {
	b, region, chosen := s.band(), s.lora().uint(loraRegion), s.lora().uint(loraSlot)
	preset, l := s.modulation()
	kHz := float32(l.BandwidthHz) / 1000
	if preset == "custom" {
		kHz = cmp.Or(exactBandwidths[s.lora().uint(loraBandwidth)], kHz)
	} else if region == region24GHz {
		kHz *= 3.25
	}
	var gap, margin float32
	switch region {
	case regionLite:
		gap, margin = 0.4, 0.0375
	case regionNarrow:
		margin, chosen = 0.0104, cmp.Or(chosen, 1)
	}
	width := gap + 2*margin + kHz/1000
	fitting := float64((b.high - b.low + gap) / width)
	if s.since(2, 8, 0) { // earlier versions round down
		fitting = math.Round(fitting)
	}
	if fitting < 1 || preset == "unknown" {
		return 0, 0, 0
	}
	index := chosen - 1
	if chosen == 0 {
		index = djb2(cmp.Or(s.channel(s.primary()).name, defaultChannelName(preset)))
	}
	index %= uint32(fitting)
	return int(index) + 1, int(fitting), float64(b.low) + float64(kHz/2000+margin+float32(index)*width)
}

// djb2 is Bernstein's string hash.
func djb2(s string) uint32 {
	h := uint32(5381)
	for _, c := range []byte(s) {
		h = 33*h + uint32(c)
	}
	return h
}
