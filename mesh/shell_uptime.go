package mesh

import (
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// minSuspension is the shortest suspension of the machine that is counted at once.
const minSuspension = time.Second

// An uptime measures elapsed time, including the suspensions that Go's monotonic clock omits. After
// begin, it is safe for concurrent use.
type uptime struct {
	start     time.Time
	suspended func() time.Duration // the machine's total since it booted
	before    time.Duration        // that total at the start

	mu    sync.Mutex
	lead  time.Duration // of the wall clock over the monotonic clock, when slept was last read
	slept time.Duration // suspended since the start
}

// begin starts the measurement. Until then, elapsed is meaningless.
func (u *uptime) begin(suspended func() time.Duration) {
	u.start = time.Now()
	u.suspended = suspended
	u.before = suspended()
}

func (u *uptime) elapsed() time.Duration {
	now := time.Now()
	return u.withSuspensions(now.Sub(u.start), now.Round(0).Sub(u.start))
}

// withSuspensions takes the time since the start by both of Go's clocks. A suspension moves them
// apart, so only then is the kernel asked. That saves system calls, and leaves virtual time alone.
func (u *uptime) withSuspensions(monotonic, wall time.Duration) time.Duration {
	u.mu.Lock()
	defer u.mu.Unlock()
	if lead := wall - monotonic; (lead - u.lead).Abs() >= minSuspension {
		u.lead = lead
		u.slept = max(u.slept, u.suspended()-u.before)
	}
	return monotonic + u.slept
}

// timeSuspended returns how long the machine has been suspended since it booted, or 0 if unknown.
func timeSuspended() time.Duration {
	var boot, awake unix.Timespec
	if unix.ClockGettime(unix.CLOCK_BOOTTIME, &boot) != nil || unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil {
		return 0
	}
	return time.Duration(boot.Nano() - awake.Nano())
}
