package packetradio

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"outrider/mesh/lazyregexp"
	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/internal/transport/modem"
)

// Classes are the kinds of traffic that a radio can be restricted to. Keys and the link's own
// frames always pass, because nothing else works without them.
var Classes = []string{"urgent", "messages", "positions", "receipts", "files"}

var validName = lazyregexp.New(`^[a-z][a-z0-9-]{0,19}$`)

// settings are checked wire.RadioSettings.
type settings struct {
	wire.RadioSettings
	hours steer.Hours
}

func check(in wire.RadioSettings) (s settings, err error) {
	if !slices.Contains(modem.Kinds, modem.Kind(in.Kind)) {
		return s, errors.New("the kind of radio must be meshtastic, kiss, serial or rnode")
	}
	if !validName().MatchString(in.Name) {
		return s, errors.New("a radio's name has up to 20 small letters, digits and hyphens, and begins with a letter")
	}
	if in.KeyUpMS < 0 || in.KeyUpMS > 60_000 {
		return s, errors.New("the key-up time is out of range")
	}
	for _, class := range in.Classes {
		if !slices.Contains(Classes, class) {
			return s, fmt.Errorf("%.20q is no class of traffic: choose from %s", class, strings.Join(Classes, ", "))
		}
	}
	if s.hours, err = steer.ParseHours(in.Hours, time.Now()); err != nil {
		return s, err
	}
	in.Hours = ""
	if !s.hours.Always() {
		in.Hours = s.hours.String()
	}
	in.Classes = slices.Compact(slices.Sorted(slices.Values(in.Classes)))
	s.RadioSettings = in
	return s, s.driver().Check()
}

func (s settings) driver() modem.Config {
	return modem.Config{
		Kind: modem.Kind(s.Kind), Device: s.Device, Baud: s.Baud, Region: s.Region, DutyPercent: s.BudgetPercent, Channel: s.Channel, Hops: s.Hops,
		Preset: s.Preset, FrequencyHz: s.FrequencyHz, PowerDBm: s.PowerDBm, AirBps: s.AirBps, KeyUp: time.Duration(s.KeyUpMS) * time.Millisecond,
		FrameSize: s.FrameSize, Callsign: s.Callsign, Cable: s.Cable, KeyRTS: s.KeyRTS,
	}
}

func (s settings) carries(class string) bool {
	return len(s.Classes) == 0 || slices.Contains(s.Classes, class)
}

// kinds is mesh.PacketRadio.Kinds. A radio for messages also takes the urgent ones.
func (s settings) kinds() []string {
	if len(s.Classes) == 0 {
		return nil
	}
	kinds := append([]string{"keys", "overhead"}, s.Classes...)
	if s.carries("messages") {
		kinds = append(kinds, "urgent")
	}
	return kinds
}
