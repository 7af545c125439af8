package wire

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// RadioSettings configure a packet radio. Zero values take the defaults of its kind.
type RadioSettings struct {
	Name   string `json:"name"`
	Kind   string `json:"kind"`             // meshtastic, kiss, serial or rnode
	Device string `json:"device,omitempty"` // a path or host:port; shown to the operator only

	BudgetPercent float64  `json:"budget_percent,omitempty"` // of each hour
	Hours         string   `json:"hours,omitempty"`          // 22:00-06:00+02:00
	Classes       []string `json:"classes,omitempty"`        // urgent, messages, positions, receipts, files

	Baud        int    `json:"baud,omitempty"`
	Region      string `json:"region,omitempty"`
	Channel     string `json:"channel,omitempty"`
	Hops        int    `json:"hops,omitempty"`
	Preset      string `json:"preset,omitempty"`
	FrequencyHz int64  `json:"frequency_hz,omitempty"`
	PowerDBm    int    `json:"power_dbm,omitempty"`
	AirBps      int    `json:"air_bps,omitempty"`
	KeyUpMS     int    `json:"key_up_ms,omitempty"`
	FrameSize   int    `json:"frame_size,omitempty"`
	Callsign    string `json:"callsign,omitempty"`
	Cable       bool   `json:"cable,omitempty"`
	KeyRTS      bool   `json:"key_rts,omitempty"`
}

// A Radio is a packet radio with its present state.
type Radio struct {
	RadioSettings
	Up    bool   `json:"up"`    // the device answers, and its settings let it carry frames
	State string `json:"state"` // ready, down, silent, off-hours or budget-spent

	RateBps    uint64         `json:"rate_bps"`
	Neighbours int            `json:"neighbours"`
	UsedS      float64        `json:"used_s"`   // own airtime in the last hour
	BudgetS    float64        `json:"budget_s"` // 3600 without a limit
	Waiting    map[string]int `json:"waiting"`  // by class
	OldestS    int64          `json:"oldest_s"`

	Sent     uint64 `json:"sent"` // frames, since the radio was set up or the node started
	Received uint64 `json:"received"`
	Damaged  uint64 `json:"damaged"`
	Dropped  uint64 `json:"dropped"`

	Warning string `json:"warning,omitempty"` // the code of the status warning about its disclosures

	// For the operator only:
	Firmware       string         `json:"firmware,omitempty"`
	DeviceChannels []string       `json:"device_channels,omitempty"`
	Problems       []RadioProblem `json:"problems,omitempty"`
	Tuning         RadioTuning    `json:"tuning,omitzero"`
}

// A RadioTuning says where and how a LoRa device transmits. Zero values are unknown.
type RadioTuning struct {
	FrequencyHz int64  `json:"frequency_hz,omitempty"`
	Slot        int    `json:"slot,omitempty"` // Meshtastic's frequency slot, from 1 to Slots
	Slots       int    `json:"slots,omitempty"`
	Preset      string `json:"preset,omitempty"`
	PowerDBm    int    `json:"power_dbm,omitempty"` // the hardware may give less
}

// A RadioProblem is a driver's diagnosis.
type RadioProblem struct {
	Code    string `json:"code"`
	Message string `json:"message"`
	Hint    string `json:"hint"`
	Fatal   bool   `json:"fatal"` // the radio cannot be used

	Disclosure bool `json:"disclosure,omitempty"` // the device reveals something to outsiders
}

// A RadioAuditRequest is the body of POST /v1/radios/{name}/audit.
type RadioAuditRequest struct {
	Fix []string `json:"fix,omitempty"` // the settings that get their safe values
}

// A RadioAudit describes a device's own settings, after any changes.
type RadioAudit struct {
	Radio    Radio          `json:"radio"`
	Findings []RadioFinding `json:"findings"` // the most serious first
	Changed  []string       `json:"changed"`  // the settings that the device has confirmed
}

// A RadioFinding is a setting of a device and its consequence.
type RadioFinding struct {
	Level   string `json:"level"` // fatal, disclosure, warning or note
	Code    string `json:"code"`
	Setting string `json:"setting"`
	Message string `json:"message"`
	Hint    string `json:"hint,omitempty"`
	Safe    string `json:"safe,omitempty"` // the value that the node can set
}

// Radios answers GET /v1/radios.
type Radios struct {
	Radios []Radio `json:"radios"`
}

// AirtimeText is the use of the budget, such as "12 s of 180 s".
func (r Radio) AirtimeText() string { return fmt.Sprintf("%.0f s of %.0f s", r.UsedS, r.BudgetS) }

// WaitingText is the queue by class, such as "messages 3, urgent 1".
func (r Radio) WaitingText() string {
	if len(r.Waiting) == 0 {
		return "nothing"
	}
	var parts []string
	for _, class := range slices.Sorted(maps.Keys(r.Waiting)) {
		parts = append(parts, fmt.Sprintf("%s %d", class, r.Waiting[class]))
	}
	return strings.Join(parts, ", ")
}

// A Silence forbids transmitting on some links. In answers ForS is the time that is left.
type Silence struct {
	ForS   int64    `json:"for_s"`
	Links  []string `json:"links,omitempty"`  // radios and network interfaces; none means all
	Except []string `json:"except,omitempty"` // only with all
	// WiFiOff also switches all of the machine's Wi-Fi off, which stops a hotspot's beacons.
	WiFiOff bool `json:"wifi_off,omitempty"`
}

// Covers reports whether a link is among the silent ones.
func (s Silence) Covers(link string) bool {
	if len(s.Links) > 0 {
		return slices.Contains(s.Links, link)
	}
	return !slices.Contains(s.Except, link)
}

// LinksText names the links, such as "all links except wlan0".
func (s Silence) LinksText() string {
	switch {
	case len(s.Links) > 0:
		return strings.Join(s.Links, ", ")
	case len(s.Except) > 0:
		return "all links except " + strings.Join(s.Except, ", ")
	}
	return "all links"
}

// Silences answers the routes of /v1/silence.
type Silences struct {
	Silences []Silence `json:"silences"`
	Warnings []string  `json:"warnings,omitempty"` // why something may still transmit
}

// SilenceEnd is the body of POST /v1/silence/end.
type SilenceEnd struct {
	Links []string `json:"links,omitempty"` // none means all
}
