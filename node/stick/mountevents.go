package stick

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// mountEvents is a descriptor of the mount table, on which the kernel signals each change; see
// proc_pid_mounts(5). It is no os.File, because Go's own poller would consume the signals.
type mountEvents int

func openMountEvents() (mountEvents, error) {
	fd, err := unix.Open(mountTable, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	return mountEvents(fd), os.NewSyscallError("open "+mountTable, err)
}

func (m mountEvents) close() { _ = unix.Close(int(m)) }

// wait returns when the table has changed since the last call, after limit, or when ctx ends.
// A signal to the process can end it earlier.
func (m mountEvents) wait(ctx context.Context, limit time.Duration) error {
	ended, end, err := os.Pipe()
	if err != nil {
		return err
	}
	defer ended.Close()
	defer end.Close()
	stop := context.AfterFunc(ctx, func() { _ = end.Close() })
	defer stop()
	fds := []unix.PollFd{{Fd: int32(m), Events: unix.POLLPRI}, {Fd: int32(ended.Fd()), Events: unix.POLLIN}}
	_, err = unix.Poll(fds, int(limit.Milliseconds()))
	if errors.Is(err, unix.EINTR) {
		return nil
	}
	return err
}
