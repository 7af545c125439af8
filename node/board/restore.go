package board

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"outrider/node/internal/base/layout"
	"outrider/offline/backup"
	"outrider/store/keep"
)

// ErrNotEmpty means that the data directory holds files that a restore would replace.
var ErrNotEmpty = errors.New("the data directory holds a node already")

const (
	stagePattern = "restore.part-" // prefix of the staging directory
	stateName    = "state"         // a directory without this file holds no node
	settingsName = "outrider.toml"
)

// A Restoring holds the arguments of Restore, Verify and Check.
type Restoring struct {
	Dir      string    // the data directory
	File     io.Reader // the backup; bad sectors can be skipped only if it is an io.Seeker
	Password []byte
	Replace  bool // move existing data into a subdirectory instead of failing
	Now      time.Time
	Progress Progress
	// Salvage restores the intact parts of a damaged backup, and lists the rest in
	// Result.Damage. Without it, any damage is an error and nothing changes.
	Salvage bool
	Room    func(bytes int64) error // checks for disk space before each write, and may refuse it; nil allows all
}

// A Result describes a restored or verified backup.
type Result struct {
	backup.Info
	Aside    string  // the directory to which existing data was moved, if any
	Settings bool    // this machine's settings file was kept
	Damage   *Damage // nil if the backup was intact
}

// Check reads a backup to its end and changes nothing. Any damage is an error.
func Check(ctx context.Context, r Restoring) (backup.Info, error) {
	res, err := Verify(ctx, r)
	return res.Info, cmp.Or(err, res.Damage.Err())
}

// Verify reads a backup and changes nothing. It returns the Info and Damage that Restore would
// return if Salvage were set.
func Verify(ctx context.Context, r Restoring) (Result, error) {
	res, _, err := r.scan(ctx, func(backup.Piece) error { return nil })
	return res, err
}

// scan calls the given function for each intact piece of the backup. The returned salvage, the
// plan for restoring a damaged backup, is nil if there was no damage.
func (r Restoring) scan(ctx context.Context, put func(backup.Piece) error) (res Result, s *salvage, err error) {
	in, err := backup.Scan(ctx, r.File, r.Password)
	if err != nil {
		return res, nil, err
	}
	defer in.Close()
	res.Info = in.Info()
	for done := int64(0); ; {
		p, err := in.Next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return res, nil, err
		}
		if err := put(p); err != nil {
			return res, nil, fmt.Errorf("board: %w", err)
		}
		done += int64(len(p.Data))
		if r.Progress != nil {
			r.Progress(done, res.Bytes)
		}
	}
	s, err = assess(in.Report())
	if s != nil {
		res.Damage = &s.damage
	}
	return res, s, err
}

// Restore unpacks a backup into a data directory. Existing data is not touched until the whole
// backup has been read and synced to a staging directory.
func Restore(ctx context.Context, r Restoring) (res Result, err error) {
	if err := os.MkdirAll(r.Dir, 0o750); err != nil {
		return res, fmt.Errorf("board: %w", err)
	}
	held, err := lock(r.Dir)
	if err != nil {
		return res, err
	}
	defer held.Close()
	r.Dir = layout.Data(r.Dir)
	old, err := r.prepareDir()
	if err != nil {
		return res, err
	}
	if len(old) > 0 && !r.Replace {
		return res, fmt.Errorf("board: %s: %w", r.Dir, ErrNotEmpty)
	}
	stage, err := os.MkdirTemp(r.Dir, stagePattern)
	if err != nil {
		return res, fmt.Errorf("board: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(stage)) }()
	if res, err = r.unpack(ctx, stage); err != nil {
		return res, err
	}
	if res.Aside, err = r.moveAside(old); err != nil {
		return res, err
	}
	res.Settings, err = r.install(stage, res.Info)
	return res, err
}

// prepareDir removes the remains of an interrupted restore, and lists the entries that a
// restore would replace. The settings file is not among them: a machine keeps its own.
func (r Restoring) prepareDir() ([]string, error) {
	left, err := filepath.Glob(filepath.Join(r.Dir, stagePattern+"*"))
	for _, path := range left {
		err = errors.Join(err, os.RemoveAll(path))
	}
	if err != nil {
		return nil, fmt.Errorf("board: %w", err)
	}
	names, err := contents(r.Dir)
	return slices.DeleteFunc(names, func(n string) bool { return n == settingsName }), err
}

// unpack writes the backup's files to the staging directory, and syncs them.
func (r Restoring) unpack(ctx context.Context, stage string) (Result, error) {
	out := &unpacker{dir: stage, room: r.Room}
	res, s, err := r.scan(ctx, out.put)
	if err := errors.Join(err, out.close()); err != nil {
		return res, err
	}
	if s != nil {
		if !r.Salvage {
			return res, res.Damage.Err()
		}
		if err := s.apply(stage); err != nil {
			return res, err
		}
	}
	return res, syncFolders(stage)
}

// moveAside moves the given entries of the data directory to a new subdirectory, from which
// they can be moved back, and returns the subdirectory's path.
func (r Restoring) moveAside(old []string) (string, error) {
	if len(old) == 0 {
		return "", nil
	}
	to := filepath.Join(r.Dir, asideName+r.Now.UTC().Format("20060102-150405"))
	if err := os.Mkdir(to, 0o700); err != nil {
		return "", fmt.Errorf("board: %w", err)
	}
	// Move the state file first: from then on the directory holds no node.
	slices.SortStableFunc(old, func(a, b string) int { return strings.Compare(stateFirstKey(a), stateFirstKey(b)) })
	for _, name := range old {
		if err := r.move(layout.Path(r.Dir, name), filepath.Join(to, name)); err != nil {
			return to, fmt.Errorf("board: %w", err)
		}
	}
	return to, errors.Join(keep.SyncDir(to), keep.SyncDir(r.Dir))
}

// move renames an entry. One that enters or leaves a storage lock is copied, because a file
// cannot change whether it is encrypted.
func (r Restoring) move(from, to string) error {
	if !layout.HasLock(r.Dir) || !layout.Outside(filepath.Base(from)) {
		return os.Rename(from, to)
	}
	data, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	if err := keep.ReplaceMode(to, data, 0o640); err != nil {
		return err
	}
	return os.Remove(from)
}

// stateFirstKey is a sort key that puts the state file before all other names.
func stateFirstKey(name string) string {
	if name == stateName {
		return ""
	}
	return name
}

// install moves the unpacked files from the staging directory into the data directory, and
// reports whether it kept existing settings. The state file moves last, so that a half-restored
// directory does not count as a node.
func (r Restoring) install(stage string, info backup.Info) (settings bool, err error) {
	names, err := contents(stage)
	if err != nil {
		return false, err
	}
	if err := os.Remove(filepath.Join(r.Dir, placeName)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return false, fmt.Errorf("board: %w", err)
	}
	if err := writeMark(r.Dir, restoreMark{Restored: r.Now, Taken: info.Taken}); err != nil {
		return false, err
	}
	slices.SortStableFunc(names, func(a, b string) int { return strings.Compare(stateFirstKey(b), stateFirstKey(a)) })
	for _, name := range names {
		to := layout.Path(r.Dir, name)
		if name == settingsName {
			if _, err := os.Lstat(to); err == nil {
				settings = true
				continue
			}
		}
		if err := r.move(filepath.Join(stage, name), to); err != nil {
			return settings, fmt.Errorf("board: %w", err)
		}
	}
	return settings, keep.SyncDir(r.Dir)
}

// GoOn makes this data directory the active node again, although another machine was restored
// from its backup. Of two copies of a node, the one that was restored last stays active. So
// GoOn records a restore at the given time, which makes the other copy retire.
func GoOn(dir string, now time.Time) error {
	held, err := lock(dir)
	if err != nil {
		return err
	}
	defer held.Close()
	return writeMark(dir, restoreMark{Restored: now})
}
