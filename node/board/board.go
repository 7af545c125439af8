// Package board backs up and restores a node's data directory. It takes a snapshot
// while the node runs, writes it to an encrypted file, restores it, and detects a
// directory that is a copy. It knows the relevant file names, but not their formats.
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

	"outrider/store/keep"
)

// Files of a node's folder that belong to a board and not to the node.
const (
	lockName  = "lock"
	placeName = "place"    // where the folder was when the node started last
	markName  = "restored" // when it was put back from a copy
	asideName = "replaced-"
)

// stays tells whether a file or folder is left where it is when the node moves.
func stays(name string) bool {
	return name == lockName || name == placeName || name == markName || name == backupsName || name == "maps" || name == "setup" || name == "wifi" || name == "outrider.sock" || strings.HasPrefix(name, asideName) ||
		strings.HasPrefix(name, spoolPattern) || strings.HasPrefix(name, stagePattern) || strings.HasSuffix(name, ".new")
}

// A mark says that a folder was put back from a copy.
type mark struct {
	Restored time.Time `json:"restored"`
	Taken    time.Time `json:"taken,omitzero"` // zero where nobody knows
}

// Restored tells when the folder was put back from a copy, zero for never. It
// is called when a node starts, with the folder's lock held, and notices a
// folder that was copied by hand: the file lock, which a node makes once, is
// another one then, or lies on another card or in another board.
func Restored(dir string, now time.Time) (time.Time, error) {
	at, err := placeOf(dir)
	if err != nil {
		return time.Time{}, fmt.Errorf("board: %w", err)
	}
	was, err := os.ReadFile(filepath.Join(dir, placeName))
	switch {
	case errors.Is(err, fs.ErrNotExist): // a new folder, one from before there was this file, or just restored
	case err != nil:
		return time.Time{}, fmt.Errorf("board: %w", err)
	case string(was) == at:
		return readMark(dir)
	default:
		if err := writeMark(dir, mark{Restored: now}); err != nil {
			return time.Time{}, err
		}
	}
	if err := write(filepath.Join(dir, placeName), []byte(at)); err != nil {
		return time.Time{}, err
	}
	return readMark(dir)
}

// hardware names what tells one card or board from another, as far as Linux
// says it to everybody.
var hardware = []string{"/proc/device-tree/serial-number", "/sys/block/mmcblk0/device/cid"}

// placeOf describes where a folder is.
func placeOf(dir string) (string, error) {
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, filepath.Join(dir, lockName), 0, unix.STATX_INO|unix.STATX_BTIME, &st); err != nil {
		return "", fmt.Errorf("look at %s: %w", filepath.Join(dir, lockName), err)
	}
	at := []string{fmt.Sprintf("file %d %d.%09d", st.Ino, st.Btime.Sec, st.Btime.Nsec)}
	for _, name := range hardware {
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
	var m mark
	if json.Unmarshal(b, &m) != nil { // damaged: to start over once more loses nothing
		m = mark{Restored: time.Now()}
		err = writeMark(dir, m)
	}
	return m.Restored, err
}

func writeMark(dir string, m mark) error {
	b, err := json.Marshal(m)
	if err != nil {
		return fmt.Errorf("board: %w", err)
	}
	return write(filepath.Join(dir, markName), append(b, '\n'))
}

// write replaces a file, durably and all or nothing.
func write(path string, data []byte) error {
	if err := keep.Replace(path, data); err != nil {
		return fmt.Errorf("board: %w", err)
	}
	return nil
}

// ErrInUse means that a node or a command has the folder open.
var ErrInUse = errors.New("a node is running on this data directory")

// lock takes the folder's lock, as a node does.
func lock(dir string) (*os.File, error) {
	f, err := keep.CreateLocked(filepath.Join(dir, lockName), 0o640, keep.Try)
	if errors.Is(err, keep.ErrLocked) {
		return nil, fmt.Errorf("board: %s: %w", dir, ErrInUse)
	}
	if err != nil {
		return nil, fmt.Errorf("board: %w", err)
	}
	return f, nil
}

// contents lists what is in a folder and moves with the node, in order.
func contents(dir string) ([]string, error) {
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("board: %w", err)
	}
	var names []string
	for _, e := range list {
		if !stays(e.Name()) {
			names = append(names, e.Name())
		}
	}
	slices.Sort(names)
	return names, nil
}
