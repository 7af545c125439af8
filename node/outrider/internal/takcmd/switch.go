package takcmd

import (
	"context"
	"fmt"
	"net/http"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

func atakOnCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "on",
		Short:       "Turn the TAK bridge on",
		Long:        "On sets atak.enabled. A running node opens its TAK ports without a restart.",
		Example:     "  outrider atak on",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return switchATAK(cmd.Context(), a, true) },
	}
}

func atakOffCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "off",
		Short: "Turn the TAK bridge off",
		Long: `Off closes the TAK ports and all their connections, and keeps members from
turning the bridge on in the web app. Certificates work again once it is on.`,
		Example:     "  outrider atak off",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE:        func(cmd *cobra.Command, _ []string) error { return switchATAK(cmd.Context(), a, false) },
	}
}

func switchATAK(ctx context.Context, a *cli.App, on bool) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	state, word := wire.TAKBridge{Enabled: &on}, map[bool]string{true: "on", false: "off"}[on]
	if cli.Running(ctx, dir) {
		return a.Do(ctx, http.MethodPut, "/v1/atak/bridge", state, &state, func() { a.Printf("the TAK bridge is %s\n", word) })
	}
	if err := provision.NodeThere(a); err != nil {
		return err
	}
	if err := provision.NewSettingsEditor(a, dir, "").Set("atak.enabled", fmt.Sprint(on)); err != nil {
		return provision.SettingError(err)
	}
	if a.JSON {
		return a.Emit(state)
	}
	a.Printf("the TAK bridge will be %s when the node starts\n", word)
	return a.WriteErr
}
