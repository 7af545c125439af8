package modem

import (
	"fmt"
	"slices"
	"time"

	"outrider/mesh/sim/air"
)

// A Problem is a diagnosis for the operator.
type Problem struct {
	Code string // stable, for programs
	What string
	Fix  string
}

func (p *Problem) Error() string { return p.What + ". " + p.Fix }

// Status describes a radio at one moment.
type Status struct {
	Up       bool
	Problem  *Problem // why it is not up; nil while it starts
	Warnings []Problem
	Findings []Finding // in the device's settings, the most serious first; Problem repeats a fatal one
	Tuning   Tuning

	Firmware, Region, Preset string
	Channels                 []string // of a Meshtastic device

	DutyPercent  float64       // that the node may use
	Used, Budget time.Duration // airtime in the last hour, including the device's own traffic
	Queued       int

	Sent, Received uint64
	Damaged        uint64 // frames that could not be decoded
	Dropped        uint64 // by a full queue, the device, or the start of silence
	Reopened       uint64
	RSSI           int     // of the last frame, in dBm; 0 if unknown
	SNR            float64 // in dB

	Silent bool // silence was ordered
	Quiet  bool // and nothing is left that could transmit
}

// maxNoise is how many bytes without a frame suggest a wrong setting.
const maxNoise = 4096

// notableExtraShare is the part of the budget from which the device's own traffic is reported.
const notableExtraShare = 0.25

// health is what a modem has seen over all its connections.
type health struct {
	sent, received, dropped, opened uint64
	disconnects                     [4]time.Time // the latest, oldest first
	failure                         *Problem     // why the port is closed; nil while it is open
	unsaved                         error
	writing                         bool // a frame is on its way to the port
}

func (h *health) disconnected(now time.Time) {
	copy(h.disconnects[:], h.disconnects[1:])
	h.disconnects[len(h.disconnects)-1] = now
}

// Status returns the state of the radio. It does not ask the device.
func (m *Modem) Status() Status {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := &m.device
	h := &m.health
	now := time.Now()
	return Status{
		Up: d.up, Problem: d.problem, Warnings: m.warnings(now), Findings: slices.Clone(d.findings), Tuning: d.tuning,
		Firmware: d.firmware, Region: d.region.Name, Preset: d.preset,
		Channels:    slices.DeleteFunc(slices.Clone(d.channels), func(name string) bool { return name == "" }),
		DutyPercent: m.duty(), Used: m.account.used(now) + m.extra.used(now), Budget: air.Budget(m.duty()), Queued: len(m.queue),
		Sent: h.sent, Received: h.received, Damaged: d.damaged, Dropped: h.dropped, Reopened: max(h.opened, 1) - 1,
		RSSI: d.rssi, SNR: d.snr,
		Silent: d.silent, Quiet: d.silent && !d.autonomous && !h.writing && !m.pacer.free.After(now),
	}
}

func (m *Modem) warnings(now time.Time) []Problem {
	d := &m.device
	list := slices.Clone(d.warnings)
	warn := func(holds bool, code, what, fix string) {
		if holds {
			list = append(list, Problem{code, what, fix})
		}
	}
	warn(d.silent && d.autonomous, "not-silent", "the device has not confirmed that its transmitter is off, so it may still transmit by itself",
		"Switch the device off. Unplugging is not enough if it has a battery.")
	warn(now.Sub(d.directText) < time.Hour, "direct-message", "a Meshtastic user sent the device a direct message in the last hour; it looks delivered, but nobody reads it",
		"Tell Meshtastic users to write to the bridged channel instead.")
	warn(now.Sub(m.health.disconnects[0]) < 10*time.Minute, "unstable", "the connection was lost more than 3 times in 10 minutes",
		"Check cable and power. Over TCP, close other apps: a device may serve only one client.")
	warn(d.noise >= maxNoise, "noise", "the device sends data, but no valid frames",
		"Check the baud rate and the kind of radio. A TNC must be in KISS mode.")
	const ownTrafficFix = "Lower its own position and telemetry rates, or set device.rebroadcast_mode to NONE."
	extra := m.extra.used(now)
	warn(m.duty() < 100 && extra > air.Budget(m.duty()*notableExtraShare), "device-airtime",
		fmt.Sprintf("the device's own and relayed packets took %v of the last hour, which counts against the budget", extra.Round(time.Second)), ownTrafficFix)
	warn(d.spentUntil.After(now), "device-duty", "the device has used up its duty cycle", "Messages wait. "+ownTrafficFix)
	warn(m.driver.airtime(d.frameSize) > air.Budget(m.duty())*9/10, "small-budget", "a full frame takes more airtime than an hour's budget",
		"Choose a faster preset or a higher duty cycle.")
	warn(m.health.unsaved != nil, "unsaved", fmt.Sprintf("the airtime account cannot be saved: %v", m.health.unsaved),
		"Check the disk. After a restart the radio could exceed its duty cycle.")
	return list
}

// dwellWarning reports a modulation whose full frames last longer than the region allows.
func dwellWarning(r air.Region, l air.LoRa) []Problem {
	if r.Dwell == 0 || l.BandwidthHz >= 500_000 || l.Airtime(255) <= r.Dwell {
		return nil
	}
	return []Problem{{"dwell", fmt.Sprintf("a full frame lasts longer than the %v that region %s allows on one frequency", r.Dwell, r.Name),
		"Choose a faster preset, unless your licence permits this one."}}
}
