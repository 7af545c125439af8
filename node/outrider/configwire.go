package main

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"

	"outrider/node"
	"outrider/node/api"
	"outrider/node/config"
	"outrider/node/home"
)

// withPolicies opens the policies of a stopped node.
func withPolicies(dir string, use func(api.Configs) error) error {
	return withHome(dir, func(h *home.Home) error {
		c, err := config.Load(filepath.Join(dir, config.FileName))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		policies, shut, err := node.OfflineConfigs(h, c, slog.New(slog.DiscardHandler))
		if err != nil {
			return err
		}
		return errors.Join(use(policies), shut())
	})
}
