package radiocmd

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/internal/transport/modem"
	"outrider/node/internal/transport/packetradio"
	"outrider/node/outrider/internal/cli"
)

type settings = wire.RadioSettings

// flags change the settings that are given, and leave the others.
type flags struct {
	given   func(name string) bool
	setters []func(*settings)
}

func bind[T any](f *flags, define func(name string, value T, usage string) *T, name, usage string, set func(*settings, T)) {
	value := define(name, *new(T), usage)
	f.setters = append(f.setters, func(s *settings) {
		if f.given(name) {
			set(s, *value)
		}
	})
}

// add defines the flags of one kind of radio, or of all for "".
func (f *flags) add(c *cobra.Command, kind modem.Kind) {
	fs := c.Flags()
	f.given = fs.Changed
	is := func(kinds ...modem.Kind) bool { return kind == "" || slices.Contains(kinds, kind) }
	bind(f, fs.Float64, "budget", "`percent` of each hour that it may transmit; the region's limit also holds", func(s *settings, v float64) { s.BudgetPercent = v })
	bind(f, fs.String, "hours", "when it may transmit, such as 22:00-06:00 (append Z for UTC), or always", func(s *settings, v string) { s.Hours = v })
	bind(f, fs.StringSlice, "classes", "what it sends: all, or some of "+strings.Join(packetradio.Classes, ","), func(s *settings, v []string) { s.Classes = v })
	bind(f, fs.Int, "baud", "speed of the serial port", func(s *settings, v int) { s.Baud = v })
	if kind == "" {
		bind(f, fs.String, "device", "serial device or HOST:PORT", func(s *settings, v string) { s.Device = v })
	}
	if is(modem.Meshtastic) {
		bind(f, fs.String, "channel", "Meshtastic channel, by name or index (default: the first private one)", func(s *settings, v string) { s.Channel = v })
		bind(f, fs.Int, "hops", "how often other Meshtastic devices may repeat a frame", func(s *settings, v int) { s.Hops = v })
	}
	if is(modem.RNode, modem.KISS, modem.Serial) {
		bind(f, fs.String, "region", "whose rules apply, such as eu868", func(s *settings, v string) { s.Region = v })
	}
	if is(modem.RNode) {
		bind(f, fs.String, "preset", "LoRa modulation (default: long-fast)", func(s *settings, v string) { s.Preset = v })
		bind(f, fs.Float64, "frequency", "frequency in `MHz` (default: by region)", func(s *settings, v float64) { s.FrequencyHz = int64(math.Round(v * 1e6)) })
		bind(f, fs.Int, "power", "transmit power in `dBm` (default: by region)", func(s *settings, v int) { s.PowerDBm = v })
	}
	if is(modem.KISS, modem.Serial) {
		bind(f, fs.Int, "air-rate", "rate on the air in bit/s", func(s *settings, v int) { s.AirBps = v })
		bind(f, fs.Duration, "key-up", "time that the transmitter needs before data passes", func(s *settings, v time.Duration) { s.KeyUpMS = int(min(v, time.Hour).Milliseconds()) })
		bind(f, fs.Int, "frame-size", "largest frame in `bytes`", func(s *settings, v int) { s.FrameSize = v })
	}
	if is(modem.KISS) {
		bind(f, fs.String, "callsign", "AX.25 source address, sent unencrypted", func(s *settings, v string) { s.Callsign = v })
	}
	if is(modem.Serial) {
		bind(f, fs.Bool, "cable", "it is a full-duplex cable between two nodes", func(s *settings, v bool) { s.Cable = v })
		bind(f, fs.Bool, "key-rts", "key the transmitter with RTS", func(s *settings, v bool) { s.KeyRTS = v })
	}
}

func (f *flags) apply(s *settings) error {
	for _, set := range f.setters {
		set(s)
	}
	if slices.Equal(s.Classes, []string{"all"}) {
		s.Classes = nil
	}
	if !(s.BudgetPercent >= 0 && s.BudgetPercent <= 100) {
		return cli.UsageError("--budget is a percentage up to 100")
	}
	hours, err := steer.ParseHours(s.Hours, time.Now()) // in the zone of who types them
	if err != nil {
		return cli.UsageError("%v", err)
	}
	s.Hours = hours.String()
	return nil
}
