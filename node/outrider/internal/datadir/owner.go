package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// AsOwner makes a root process switch to the account that owns the data directory, so that the
// service can read the files that it creates there. The switch is permanent and affects the
// whole process. It does nothing for other accounts.
func AsOwner(dir string) error { return AsOwnerWithDevice(dir, "") }

// AsOwnerWithDevice is like AsOwner, but if tpm is a TPM device the process also joins the
// device's group, unless that is root's.
func AsOwnerWithDevice(dir, tpm string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	st, err := os.Stat(dir)
	if errors.Is(err, os.ErrNotExist) {
		return nil // the directory will belong to root
	}
	if err != nil {
		return fmt.Errorf("cannot access %s: %w", dir, err)
	}
	owner, ok := st.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 {
		return nil
	}
	uid, gid := int(owner.Uid), int(owner.Gid)
	groups := []int{gid}
	var device unix.Stat_t
	if isTPM, _ := filepath.Match("/dev/tpm*", tpm); isTPM && unix.Stat(tpm, &device) == nil && device.Gid != 0 {
		groups = append(groups, int(device.Gid))
	}
	AllowLocking() // while this process is still root
	if err := errors.Join(syscall.Setgroups(groups), syscall.Setgid(gid), syscall.Setuid(uid)); err != nil {
		return fmt.Errorf("act as the owner of %s (user %d): %w", dir, uid, err)
	}
	return nil
}

// AllowLocking removes the limit on locked memory. Call it before giving up root.
func AllowLocking() {
	_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY})
}
