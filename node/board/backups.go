package board

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"outrider/offline/backup"
)

// backupsName is the file that lists where backups were written, so that they can be found when
// the node is destroyed. It has one path per line, newest last.
const (
	backupsName = "backups"
	maxBackups  = 256
)

// Backups returns the paths to which backups of a data directory were written.
func Backups(dir string) []string {
	raw, err := os.ReadFile(filepath.Join(dir, backupsName))
	if err != nil {
		return nil
	}
	return parseBackups(raw)
}

func parseBackups(raw []byte) (list []string) {
	for line := range strings.SplitSeq(string(raw), "\n") {
		if filepath.IsAbs(line) && !strings.Contains(line, "\x00") && !slices.Contains(list, line) {
			list = append(list, line)
		}
	}
	return list[max(0, len(list)-maxBackups):]
}

// noteBackup adds a path to the list of backups. Call it before writing the backup.
func noteBackup(dir, file string) error {
	file, err := filepath.Abs(file)
	if err != nil || strings.Contains(file, "\n") {
		return err
	}
	list := append(slices.DeleteFunc(Backups(dir), func(s string) bool { return s == file }), file)
	path := filepath.Join(dir, backupsName)
	if err := write(path, []byte(strings.Join(list[max(0, len(list)-maxBackups):], "\n")+"\n")); err != nil {
		return err
	}
	if st, err := os.Stat(dir); err == nil && os.Geteuid() == 0 { // root may make the backup, but the node's account must own the list
		if owner, ok := st.Sys().(*syscall.Stat_t); ok {
			return os.Lchown(path, int(owner.Uid), int(owner.Gid))
		}
	}
	return nil
}

// SpoilBackup makes a backup undecryptable, by overwriting each copy of its encrypted key, and
// removes the file. It refuses a file that is not a backup.
func SpoilBackup(file string) error {
	f, err := os.OpenFile(file, os.O_RDWR|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	if !backup.Is(f) {
		return fmt.Errorf("board: %s is no longer a backup", file)
	}
	if err := backup.Spoil(f); err != nil {
		return err
	}
	return errors.Join(f.Sync(), os.Remove(file))
}

// SpoilBackups calls SpoilBackup for each path and its unfinished ".part" file. It returns the
// files destroyed, the backups not found (such as those on an unplugged drive), and the errors
// of those that could not be destroyed.
func SpoilBackups(list []string) (destroyed, notFound, failures []string) {
	for _, file := range list {
		for _, name := range []string{file, file + ".part"} {
			switch err := SpoilBackup(name); {
			case err == nil:
				destroyed = append(destroyed, name)
			case !errors.Is(err, fs.ErrNotExist):
				failures = append(failures, err.Error())
			case name == file:
				notFound = append(notFound, file)
			}
		}
	}
	return destroyed, notFound, failures
}
