// Package datadir tells commands the settings, owner and disk budget of a data directory,
// without opening the node in it. Start with [LoadSettings].
package datadir

import (
	"errors"
	"io/fs"
	"strconv"

	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
)

// LoadSettingsFile reads the settings; a node without a file has the defaults.
func LoadSettingsFile(a *cli.App, path string) (config.Config, string, error) {
	given := path != ""
	if !given {
		dir, err := a.Dir()
		if err != nil {
			return config.Config{}, "", err
		}
		path = layout.Path(dir, config.FileName)
	}
	c, err := config.Load(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !given:
		return config.Default(), "", nil
	case errors.Is(err, fs.ErrNotExist):
		return c, path, &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: "no settings file " + path}
	case err != nil:
		return c, path, configFailure(path, err)
	}
	return c, path, nil
}

func configFailure(path string, err error) error {
	f := &cli.Failure{Exit: cli.ExitSetup, Code: "bad_settings", Next: "outrider config show --defaults"}
	mistakes := config.Errors(err)
	if len(mistakes) == 0 {
		f.Message = err.Error()
		return f
	}
	f.Message = path + ": " + MistakeText(mistakes[0])
	for _, m := range mistakes[1:] {
		f.Hint = cli.JoinHints(f.Hint, MistakeText(m))
	}
	return f
}

func MistakeText(m *config.Error) string {
	s := m.Message
	if m.Key != "" {
		s = m.Key + ": " + s
	}
	if m.Line > 0 {
		s = "line " + strconv.Itoa(m.Line) + ": " + s
	}
	if m.Hint != "" {
		s += " (" + m.Hint + ")"
	}
	return s
}

// WithPushed adds what an admin has pushed to the settings of a file. A node follows a
// trial only under the supervisor that can end it; other commands show what runs.
func WithPushed(c config.Config, dir string, onTrial bool) config.Config {
	s, _ := boot.Load(dir) // the node says so when it starts
	setup := s.Proven
	if onTrial {
		setup = s.Setup()
	}
	c, _ = c.With(setup.Settings)
	return c
}

// LoadSettings reads the settings of a file, or those in force in the node's folder.
func LoadSettings(a *cli.App, path string) (config.Config, string, error) {
	c, from, err := LoadSettingsFile(a, path)
	if dir, noDir := a.Dir(); err == nil && noDir == nil && path == "" {
		c = WithPushed(c, dir, true)
	}
	return c, from, err
}
