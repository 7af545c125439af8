// Package board backs up and restores a node's data directory; "board" means the machine that a
// node runs on. [Save] takes a snapshot while the node runs and writes it to an encrypted file,
// [Restore] unpacks such a file, and [Restored] detects a directory that is a copy. The package
// knows the relevant file names, but not their formats.
package board

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"outrider/node/internal/base/layout"
	"outrider/node/internal/base/storagekey"
	"outrider/store/keep"
)

// Entries of a data directory that belong to the machine, and do not move with the node.
const (
	lockName  = "lock"
	placeName = "place"     // identifies the disk and machine at the node's last start
	markName  = "restored"  // records when the directory was restored
	asideName = "replaced-" // prefix of the directories that hold replaced data
)

// isMachineLocal reports whether an entry of the data directory is left out of backups, and
// left in place by a restore.
func isMachineLocal(name string) bool {
	return name == lockName || name == placeName || name == markName || name == backupsName || name == "maps" || name == "setup" || name == "wifi" || name == "outrider.sock" || strings.HasPrefix(name, asideName) ||
		strings.HasPrefix(name, spoolPattern) || strings.HasPrefix(name, stagePattern) || strings.HasSuffix(name, ".new") ||
		name == layout.Unlock || name == layout.Encrypting || strings.TrimSuffix(name, keep.Ext) == layout.KeyCopy ||
		strings.HasPrefix(name, "drive-keys") // they would decrypt network secrets that are made after the backup
}

// A restoreMark records that a data directory was restored from a backup or copy.
type restoreMark struct {
	Restored time.Time `json:"restored"`
	Taken    time.Time `json:"taken,omitzero"` // when the backup was made; zero if unknown
}

// Restored returns when the data directory was restored, or zero if it never was. Call it when
// a node starts, with the directory's lock held. It also detects a directory that was copied by
// hand. The lock file is created only once, so in a copy it has another inode, or is on another
// SD card or machine.
func Restored(dir string, now time.Time) (time.Time, error) {
	at, err := locationID(dir)
	if err != nil {
		return time.Time{}, fmt.Errorf("board: %w", err)
	}
	was, err := os.ReadFile(filepath.Join(dir, placeName))
	switch {
	case errors.Is(err, fs.ErrNotExist): // the directory is new, was just restored, or predates this file
	case err != nil:
		return time.Time{}, fmt.Errorf("board: %w", err)
	case string(was) == at:
		return readMark(dir)
	default:
		if err := writeMark(dir, restoreMark{Restored: now}); err != nil {
			return time.Time{}, err
		}
	}
	if err := write(filepath.Join(dir, placeName), []byte(at)); err != nil {
		return time.Time{}, err
	}
	return readMark(dir)
}

// hardwareIDFiles are the world-readable files that identify the machine and its SD card.
var hardwareIDFiles = []string{"/proc/device-tree/serial-number", "/sys/block/mmcblk0/device/cid"}

// locationID returns a text that identifies this copy of a data directory: its lock file's
// inode and creation time, and the hardware's IDs.
func locationID(dir string) (string, error) {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, layout.Path(dir, lockName), 0, unix.STATX_INO|unix.STATX_BTIME, &st); err != nil {
		return "", fmt.Errorf("look at %s: %w", layout.Path(dir, lockName), err)
	}
	at := []string{fmt.Sprintf("file %d %d.%09d", st.Ino, st.Btime.Sec, st.Btime.Nsec)}
	for _, name := range hardwareIDFiles {
		if b, err := os.ReadFile(name); err == nil {
			at = append(at, strings.Trim(string(b), "\x00\n "))
		}
	}
	return strings.Join(at, "\n") + "\n", nil
}

func readMark(dir string) (time.Time, error) {
	b, err := os.ReadFile(filepath.Join(dir, markName))
	if errors.Is(err, fs.ErrNotExist) {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("board: %w", err)
	}
	var m restoreMark
	if json.Unmarshal(b, &m) != nil { // corrupt: assuming a new restore loses nothing
		m = restoreMark{Restored: time.Now()}
		err = writeMark(dir, m)
	}
	return m.Restored, err
}

func writeMark(dir string, m restoreMark) error {
	b, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("board: %w", err)
	}
	return write(filepath.Join(dir, markName), append(b, '\n'))
}

// write replaces a file atomically and durably.
func write(path string, data []byte) error {
	if err := keep.Replace(path, data); err != nil {
		return fmt.Errorf("board: %w", err)
	}
	return nil
}

// ErrInUse means that a node or a command has the data directory open.
var ErrInUse = errors.New("a node is running on this data directory")

// lock takes the data directory's lock, as a node does.
func lock(dir string) (*os.File, error) {
	f, err := keep.CreateLocked(layout.Path(dir, lockName), 0o640, keep.Try)
	if errors.Is(err, keep.ErrLocked) {
		return nil, fmt.Errorf("board: %s: %w", dir, ErrInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("board: %w", err)
	}
	return f, nil
}

// contents returns the sorted entries of a data directory that move with the node.
func contents(dir string) ([]string, error) {
	if storagekey.Locked(dir) {
		return nil, fmt.Errorf("board: %w", storagekey.ErrLocked)
	}
	var names []string
	for _, part := range slices.Compact([]string{layout.Root(dir), layout.Data(dir)}) {
		list, err := os.ReadDir(part)
		if err != nil {
			return nil, fmt.Errorf("board: %w", err)
		}
		for _, e := range list {
			if name := e.Name(); !isMachineLocal(name) && layout.Path(dir, name) == filepath.Join(part, name) {
				names = append(names, name)
			}
		}
	}
	slices.Sort(names)
	return names, nil
}
