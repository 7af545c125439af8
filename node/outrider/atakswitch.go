package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/fleet/boot"
)

func atakOnCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:         "on",
		Short:       "Turn the TAK bridge on",
		Long:        "On sets atak.enabled. A running node opens its TAK ports without a restart.",
		Example:     "  outrider atak on",
		Args:        cobra.NoArgs,
		Annotations: exits(exitMissing, exitConflict, exitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return switchATAK(cmd.Context(), a, true) },
	}
}

func atakOffCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "off",
		Short: "Turn the TAK bridge off",
		Long: `Off closes the TAK ports and all their connections, and keeps members from
turning the bridge on in the web app. Certificates work again once it is on.`,
		Example:     "  outrider atak off",
		Args:        cobra.NoArgs,
		Annotations: exits(exitMissing, exitConflict, exitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return switchATAK(cmd.Context(), a, false) },
	}
}

func switchATAK(ctx context.Context, a *app, on bool) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	state, word := wire.TAKBridge{Enabled: &on}, map[bool]string{true: "on", false: "off"}[on]
	if running(ctx, dir) {
		return a.do(ctx, http.MethodPut, "/v1/atak/bridge", state, &state, func() { a.printf("the TAK bridge is %s\n", word) })
	}
	if err := nodeThere(a); err != nil {
		return err
	}
	if err := newSettingsEditor(a, dir, "").Set("atak.enabled", fmt.Sprint(on)); err != nil {
		return settingError(err)
	}
	if a.json {
		return a.emit(state)
	}
	a.printf("the TAK bridge will be %s when the node starts\n", word)
	return a.werr
}

// settingsEditor is the config.Editor of a data directory.
type settingsEditor struct {
	dir, path string
	read      func() ([]byte, error)
}

func newSettingsEditor(a *app, dir, file string) settingsEditor {
	path := cmp.Or(file, filepath.Join(dir, config.FileName))
	return settingsEditor{dir, path, func() ([]byte, error) { return readSettings(a, path) }}
}

func (e settingsEditor) IsSet(key string) bool {
	file, err := e.read()
	state, bootErr := boot.Load(e.dir)
	return err != nil || bootErr != nil || config.Mentions(file, key) ||
		slices.ContainsFunc(state.Setup().Settings, func(p config.Pushed) bool { return p.Key == key })
}

func (e settingsEditor) Set(key, value string) error {
	unlock, err := lockSettings(e.dir)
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
	if withPushed(c, e.dir, true).Value(key) != c.Value(key) {
		return &failure{exit: exitConflict, code: "wrong_state", message: "an admin has overridden it remotely; to undo that: outrider node set NODE --reset " + key}
	}
	return writeSettings(e.path, file)
}
