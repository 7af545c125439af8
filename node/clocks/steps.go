package clocks

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/sleep"
)

// minStep is the smallest jump that a comparison of two readings reports.
const minStep = time.Second

// startTime returns when the node started by this clock. It changes only when the clock jumps.
func (c *Clock) startTime() time.Time { return c.Now().Add(-time.Since(c.started)) }

// WatchSteps announces steps of the underlying clock until ctx ends. The kernel reports those of
// the system clock. Any other clock is sampled, as is the system's if the kernel refuses.
func (c *Clock) WatchSteps(ctx context.Context, isSystem bool) {
	if isSystem {
		_ = watchKernel(ctx, c.Stepped)
	}
	before := c.startTime()
	for sleep.For(ctx, sleep.Aligned(c.pollInterval)) {
		if after := c.startTime(); after.Sub(before).Abs() >= minStep {
			before = after
			c.Stepped()
		}
	}
}

// watchKernel calls stepped whenever the system clock is set or the machine resumes, until ctx
// ends. See TFD_TIMER_CANCEL_ON_SET in timerfd_create(2); the timer need not be armed.
func watchKernel(ctx context.Context, stepped func()) error {
	fd, err := unix.TimerfdCreate(unix.CLOCK_REALTIME, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return err
	}
	timer := os.NewFile(uintptr(fd), "clock steps")
	defer timer.Close()
	err = unix.TimerfdSettime(fd, unix.TFD_TIMER_ABSTIME|unix.TFD_TIMER_CANCEL_ON_SET, &unix.ItimerSpec{}, nil)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { timer.Close() })
	defer stop()
	for {
		_, err := timer.Read(make([]byte, 8))
		if !errors.Is(err, unix.ECANCELED) {
			return err
		}
		stepped()
	}
}
