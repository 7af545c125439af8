//go:build field

package moving

import "time"

// A radio is one of the simulator's models with its parameters. air/air.cc describes the models.
type radio struct {
	model string
	pipe  pipe // zero for the 802.11 models
}

// A pipe is the transmitter of each node in the models pipe and fading.
type pipe struct {
	bps        int
	delay      time.Duration // one way
	queueBytes int
	slot       time.Duration // of TDMA; 0 if frames leave at once
}

var (
	wifiG = radio{model: "802.11g"}
	wifiB = radio{model: "802.11b"}

	// These have path loss and fading but no collisions, and need little processor time.
	fastRadio = radio{"fading", pipe{bps: 6_000_000, queueBytes: 150_000}}
	thinRadio = radio{"fading", pipe{bps: 64_000, delay: 10 * time.Millisecond, queueBytes: 16_000}}
)

// satellite is a geostationary hop whose modem queues eight seconds of traffic.
func satellite(bps int) radio {
	return radio{"pipe", pipe{bps: bps, delay: 320 * time.Millisecond, queueBytes: bps}}
}

// slotted is a TDMA radio that gives each node bps, and queues two seconds of traffic.
func slotted(bps int) radio {
	return radio{"pipe", pipe{bps: bps, delay: 5 * time.Millisecond, queueBytes: bps / 4, slot: 40 * time.Millisecond}}
}

// airtime returns how long the pipe takes to send so many bytes.
func (p pipe) airtime(bytes int) time.Duration {
	return time.Duration(bytes) * 8 * time.Second / time.Duration(p.bps)
}
