package datadir

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// AsOwner makes root act as the one who owns the node's folder, so that what
// it makes there can be read by the service that runs under that account. It
// changes the whole process, for good; anybody else stays who they are.
func AsOwner(dir string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	st, err := os.Stat(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil // the folder will be root's own
	}
	if err != nil {
		return fmt.Errorf("cannot access %s: %w", dir, err)
	}
	owner, ok := st.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 {
		return nil
	}
	uid, gid := int(owner.Uid), int(owner.Gid)
	AllowLocking() // while this process still may
	if err := errors.Join(syscall.Setgroups([]int{gid}), syscall.Setgid(gid), syscall.Setuid(uid)); err != nil {
		return fmt.Errorf("act as the owner of %s (user %d): %w", dir, uid, err)
	}
	return nil
}

// AllowLocking lifts the limit of locked memory, for a process that is about to lose
// the right to.
func AllowLocking() {
	_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY})
}
