package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/layout"
)

// maxSystemUID is the highest user ID that distributions give to a service's account.
const maxSystemUID = 999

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
	st, err := os.Stat(ownedDir(dir))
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

// ownedDir returns the directory whose owner root must become to work in dir. A service can
// remove its encrypted subdirectory or replace it with a link at any time, which would keep the
// process root. So the parent decides, whatever it contains now. In a person's folder, a
// directory of that name may be the whole data directory of another account.
func ownedDir(dir string) string {
	var parent unix.Stat_t
	err := unix.Stat(filepath.Dir(dir), &parent)
	if err == nil && filepath.Base(dir) == layout.Encrypted && parent.Uid != 0 && parent.Uid <= maxSystemUID {
		return filepath.Dir(dir)
	}
	return dir
}

// AllowLocking removes the limit on locked memory. Call it before giving up root.
func AllowLocking() {
	_ = unix.Setrlimit(unix.RLIMIT_MEMLOCK, &unix.Rlimit{Cur: unix.RLIM_INFINITY, Max: unix.RLIM_INFINITY})
}
