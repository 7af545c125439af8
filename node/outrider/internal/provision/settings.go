package provision

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/store/keep"
)

// settingsEditor is the config.Editor of a data directory.
type settingsEditor struct {
	dir, path string
	read      func() ([]byte, error)
}

func NewSettingsEditor(a *cli.App, dir, file string) settingsEditor {
	path := cmp.Or(file, layout.Path(dir, config.FileName))
	return settingsEditor{dir, path, func() ([]byte, error) { return ReadSettings(a, path) }}
}

func (e settingsEditor) IsSet(key string) bool {
	file, err := e.read()
	state, bootErr := boot.Load(e.dir)
	return err != nil || bootErr != nil || config.Mentions(file, key) ||
		slices.ContainsFunc(state.Setup().Settings, func(p config.Pushed) bool { return p.Key == key })
}

func (e settingsEditor) Set(key, value string) error {
	unlock, err := LockSettings(e.dir)
	if err != nil {
		return err
	}
	defer unlock()
	file, err := e.read()
	if err != nil {
		return err
	}
	if file, err = config.Set(file, key, []string{value}); err != nil {
		return err
	}
	c, err := config.Parse(file)
	if err != nil {
		return err
	}
	if datadir.WithPushed(c, e.dir, true).Value(key) != c.Value(key) {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "wrong_state", Message: "an admin has overridden it remotely; to undo that: outrider node set NODE --reset " + key}
	}
	return WriteSettings(e.path, file)
}

// LockSettings makes concurrent edits take turns, as the owner of the data directory.
func LockSettings(dir string) (unlock func(), err error) {
	if err := datadir.AsOwner(dir); err != nil {
		return nil, err
	}
	d, err := keep.OpenLocked(dir, keep.Wait)
	if err != nil {
		return nil, err
	}
	return func() { _ = d.Close() }, nil
}

// ReadSettings prefers the node's copy of a corrupt file, as config.Load does.
func ReadSettings(a *cli.App, path string) ([]byte, error) {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return []byte(config.Sample()), NodeThere(a)
	}
	if file, _, err := keep.Look(path, nil); err == nil {
		return file, nil
	}
	return os.ReadFile(path)
}

// WriteSettings replaces the file atomically, and keeps its mode and a symbolic link to it.
func WriteSettings(path string, file []byte) error {
	target, mode := path, fs.FileMode(0o640)
	if st, err := os.Stat(path); err == nil {
		if target, err = filepath.EvalSymlinks(path); err != nil {
			return err
		}
		mode = st.Mode().Perm()
	}
	if err := keep.Replace(target, file); err != nil {
		return err
	}
	return errors.Join(os.Chmod(target, mode), keep.Witness(path))
}

func SettingError(err error) error {
	if _, ok := errors.AsType[*cli.Failure](err); ok {
		return err
	}
	var texts []string
	for _, m := range config.Errors(err) {
		if m.Key != "" {
			m.Line = 0 // of a file that was not saved
		}
		texts = append(texts, datadir.MistakeText(m))
	}
	if texts == nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "not_written", Message: "cannot change the settings: " + err.Error(),
			Hint: "this needs free disk space, and root or the account that runs the node"}
	}
	return &cli.Failure{Exit: cli.ExitUsage, Code: "bad_settings", Message: texts[0], Hint: strings.Join(texts[1:], "\n")}
}
