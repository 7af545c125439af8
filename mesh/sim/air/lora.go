package air

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// LoRa is a modulation, with explicit header and CRC.
type LoRa struct {
	SF          int // spreading factor
	BandwidthHz int
	CodingRate  int // 5 to 8, for 4/5 to 4/8
	Preamble    int // symbols
}

// The two most common Meshtastic presets.
var (
	LongFast  = LoRa{11, 250_000, 5, 16}
	ShortFast = LoRa{7, 250_000, 5, 16}
)

var presets = map[string]LoRa{
	"short-turbo":   {7, 500_000, 5, 16},
	"short-fast":    ShortFast,
	"short-slow":    {8, 250_000, 5, 16},
	"medium-turbo":  {9, 500_000, 5, 16},
	"medium-fast":   {9, 250_000, 5, 16},
	"medium-slow":   {10, 250_000, 5, 16},
	"long-turbo":    {11, 500_000, 8, 16},
	"long-fast":     LongFast,
	"long-moderate": {11, 125_000, 8, 16},
	"long-slow":     {12, 125_000, 8, 16},
	"lite-fast":     {9, 125_000, 5, 16},
	"lite-slow":     {10, 125_000, 5, 16},
	"narrow-fast":   {7, 62_500, 6, 16},
	"narrow-slow":   {8, 62_500, 6, 16},
}

// Presets returns the names that Preset knows.
func Presets() []string { return slices.Sorted(maps.Keys(presets)) }

// Preset returns a modulation by its Meshtastic name: long-fast, LongFast or LONG_FAST.
func Preset(name string) (LoRa, error) {
	for known, l := range presets {
		if sameName(known, name) {
			return l, nil
		}
	}
	return LoRa{}, fmt.Errorf("unknown preset %q: use one of %s", name, strings.Join(Presets(), ", "))
}

var separators = strings.NewReplacer("-", "", "_", "")

func sameName(a, b string) bool {
	return strings.EqualFold(separators.Replace(a), separators.Replace(b))
}

// Symbol returns the duration of one symbol.
func (l LoRa) Symbol() time.Duration { return time.Second << l.SF / time.Duration(l.BandwidthHz) }

// Slot returns how long a radio needs to detect a carrier and to begin transmitting.
func (l LoRa) Slot() time.Duration { return l.Symbol()*5/2 + 7600*time.Microsecond }

// Airtime returns the duration of a frame, by the formula of Semtech's data sheets.
func (l LoRa) Airtime(bytes int) time.Duration {
	blockBits := 4 * l.SF
	if l.Symbol() >= 16*time.Millisecond { // low data rate optimisation
		blockBits -= 8
	}
	blocks := max(0, 8*bytes-4*l.SF+44+blockBits-1) / blockBits
	quarters := 4*(l.Preamble+8+blocks*l.CodingRate) + 17
	return l.Symbol() * time.Duration(quarters) / 4
}
