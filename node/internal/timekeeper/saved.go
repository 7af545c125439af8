package timekeeper

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sys/unix"

	"outrider/mesh/identity"
	"outrider/node/clocks"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/offline/roster"
	"outrider/store"
)

// The clock's evidence is in the store: earlier releases refuse a state file with a
// field that they do not know.
const bucketClock, keyEvidence, keyMachine = "clock", "evidence", "machine"

const (
	// bootSlack is how far two readings of one boot's time may differ, in seconds.
	bootSlack = 5
	// savePause is the least time between two saves for a change of the clock.
	savePause = 10 * time.Second
)

// A machineClock is a reading of the machine's own clock, in Unix seconds.
type machineClock struct {
	Now  int64 `cbor:"1,keyasint"`
	Boot int64 `cbor:"2,keyasint"` // when the machine booted, by that clock; 0 if unknown
}

func readMachineClock(clock *clocks.Clock, isSystem bool) machineClock {
	m := machineClock{Now: clock.Local().Unix()}
	var uptime unix.Timespec
	if isSystem && unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) == nil {
		m.Boot = m.Now - int64(uptime.Sec)
	}
	return m
}

// continues reports whether the clock has run without a break since an earlier reading.
func (m machineClock) continues(earlier machineClock) bool {
	return m.Boot != 0 && max(m.Boot-earlier.Boot, earlier.Boot-m.Boot) <= bootSlack
}

// save writes the floor and its evidence for the next start.
func (k *Keeper) save(ctx context.Context) error {
	k.saving.Lock()
	defer k.saving.Unlock()
	evidence, evidenceErr := identity.Marshal(k.Clock.Evidence())
	machine, machineErr := identity.Marshal(readMachineClock(k.Clock, k.SystemClock))
	err := errors.Join(evidenceErr, machineErr)
	if err == nil {
		err = k.Store.Commit(context.WithoutCancel(ctx),
			store.PutKV{Bucket: bucketClock, Key: keyEvidence, Value: evidence}, store.PutKV{Bucket: bucketClock, Key: keyMachine, Value: machine})
	}
	return errors.Join(err, k.Home.KeepFloor(k.Clock.Floor()))
}

// KeepFloor saves the clock at the start, when it changes, every hour and at the end. A disk that
// takes nothing keeps the older floor, which is no reason to stop.
func (k *Keeper) KeepFloor(ctx context.Context) error {
	tick := time.NewTicker(home.FloorStep)
	defer tick.Stop()
	for {
		changed, last := k.Clock.Changed(), ctx.Err() != nil
		if err := k.save(ctx); err != nil {
			k.Log.Warn("cannot save the clock's lower bound", "err", err)
		}
		if last {
			return nil
		}
		select {
		case <-tick.C:
			k.Clock.VouchedBy() // asks the kernel: NTP may have come after an admin's date
		case <-changed:
			sleep.For(ctx, savePause)
		case <-ctx.Done():
		}
	}
}

// Restore gives the clock the evidence of the last run, and tells it whether the machine has been
// off since. Without that evidence the floor still holds.
func Restore(clock *clocks.Clock, isSystem bool, s *store.Store, isAdmin func() bool) {
	evidence, _ := load[roster.ClockEvidence](s, keyEvidence)
	clock.Restore(evidence, isAdmin)
	if last, ok := load[machineClock](s, keyMachine); ok && !readMachineClock(clock, isSystem).continues(last) {
		clock.Rebooted(time.Unix(last.Now, 0))
	}
}

// load returns a saved value, or the zero value and false.
func load[T any](s *store.Store, key string) (value T, ok bool) {
	var saved T
	raw, err := s.Get(bucketClock, key)
	if err != nil || identity.UnmarshalOpen(raw, &saved) != nil {
		return value, false
	}
	return saved, true
}
