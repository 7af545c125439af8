package packetradio

import (
	"context"
	"maps"
	"math"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/steer"
	"outrider/node/api/wire"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/modem"
)

// A radio is a driver with the operator's rules for it.
type radio struct {
	settings
	modem  *modem.Modem
	now    func() time.Time
	silent func(link string) bool
	stop   func() // waits for its goroutines
}

// start runs the driver, and on it the link, which outlasts unplugging and silence.
func (r *radio) start(ctx context.Context, serve func(context.Context)) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { r.modem.Run(ctx) })
	running.Go(func() {
		for ctx.Err() == nil {
			serve(ctx)
			sleep.For(ctx, time.Minute)
		}
	})
	r.stop = func() { cancel(); running.Wait() }
}

func (r *radio) offHours() bool { return !r.hours.Open(steer.Minute(r.now())) }

// wait is mesh.ChannelConfig.Gate. It asks again each minute, because the clock may be set.
func (r *radio) wait(size int, urgent bool) time.Duration {
	if r.silent(r.Name) || r.offHours() {
		return time.Minute
	}
	d, _ := r.modem.Wait(size, urgent)
	return d
}

// dutyPercent is 0 without a limit.
func (r *radio) dutyPercent() float64 {
	if duty := r.modem.Status().DutyPercent; duty < 100 {
		return duty
	}
	return 0
}

func (r *radio) dutyPerMille() int { return int(math.Ceil(10 * r.dutyPercent())) }

func (r *radio) state(up bool) string {
	switch _, hold := r.modem.Wait(r.modem.Link().FrameSize, false); {
	case !up:
		return "down"
	case r.silent(r.Name):
		return "silent"
	case r.offHours():
		return "off-hours"
	case hold == modem.HoldDuty:
		return "budget-spent"
	}
	return "ready"
}

func (r *radio) view(c mesh.ChannelStatus) wire.Radio {
	st := r.modem.Status()
	v := wire.Radio{
		RadioSettings: r.RadioSettings, Up: st.Up, State: r.state(st.Up), RateBps: r.modem.Link().RateBps, Neighbours: len(c.Neighbours),
		UsedS: float64(st.Used.Milliseconds()) / 1000, BudgetS: time.Hour.Seconds(), Waiting: map[string]int{}, OldestS: int64(c.BacklogAge / time.Second),
		Sent: st.Sent, Received: st.Received, Damaged: st.Damaged, Dropped: st.Dropped, Firmware: st.Firmware, DeviceChannels: st.Channels,
	}
	if st.Budget > 0 {
		v.BudgetS = st.Budget.Seconds()
	}
	maps.Copy(v.Waiting, c.Waiting)
	maps.DeleteFunc(v.Waiting, func(_ string, n int) bool { return n == 0 })
	v.Problems, v.Warning = problems(r.Name, st), statusWarning(st.Findings)
	t := st.Tuning
	v.Tuning = wire.RadioTuning{FrequencyHz: t.FrequencyHz, Slot: t.Slot, Slots: t.Slots, Preset: st.Preset, PowerDBm: t.PowerDBm}
	return v
}
