package radiocmd

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
)

func auditCmd(a *cli.App) *cobra.Command {
	var fix bool
	var keep []string
	c := &cobra.Command{
		Use:   "audit NAME",
		Short: "Check a device's own settings, and make them safe",
		Long: `Audit lists the settings of a Meshtastic device or an RNode that discard frames,
disclose something, or change frequency or power. It changes nothing unless you
add --fix, which sets the values shown and reads them back. The device may then
restart. Keys, region and frequency are never changed.

The exit code is 10 while anything but notes and kept settings remains.`,
		Example:     "  outrider radio audit meshtastic\n  outrider radio audit meshtastic --fix --keep bluetooth.enabled",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitMissing, cli.ExitConflict, cli.ExitFault),
		RunE: func(cmd *cobra.Command, args []string) error {
			result, err := audit(cmd.Context(), a, args[0], fix, keep)
			if err != nil {
				return err
			}
			if err := answer(a, result, func() { showAudit(a, result, fix, keep) }); err != nil {
				return err
			}
			if slices.ContainsFunc(result.Findings, func(f wire.RadioFinding) bool { return f.Level != "note" && !slices.Contains(keep, f.Setting) }) {
				return &cli.Failure{Exit: cli.ExitFault, Code: "unsafe_settings", Message: "the device has unsafe settings", Shown: true}
			}
			return nil
		},
	}
	c.Flags().BoolVar(&fix, "fix", false, "set the safe values")
	c.Flags().StringSliceVar(&keep, "keep", nil, "leave these `SETTINGS` as they are")
	return c
}

func audit(ctx context.Context, a *cli.App, name string, fix bool, keep []string) (wire.RadioAudit, error) {
	result, err := requestAudit(ctx, a, name, nil)
	if err != nil {
		return result, err
	}
	for _, setting := range keep {
		if !slices.ContainsFunc(result.Findings, func(f wire.RadioFinding) bool { return f.Setting == setting }) {
			return result, cli.UsageError("--keep: the audit lists no setting %q, so nothing was changed", setting)
		}
	}
	settings := fixable(result, keep)
	if !fix || len(settings) == 0 {
		return result, nil
	}
	if !a.JSON {
		fmt.Fprintln(a.Err, "Changing the settings. This can take a minute.")
	}
	return requestAudit(ctx, a, name, settings)
}

func requestAudit(ctx context.Context, a *cli.App, name string, fix []string) (result wire.RadioAudit, err error) {
	c, err := a.Client()
	if err == nil {
		_, err = c.Call(ctx, http.MethodPost, "/v1/radios/"+url.PathEscape(name)+"/audit", wire.RadioAuditRequest{Fix: fix}, &result)
	}
	return result, err
}

func fixable(result wire.RadioAudit, keep []string) (settings []string) {
	for _, f := range result.Findings {
		if f.Safe != "" && !slices.Contains(keep, f.Setting) {
			settings = append(settings, f.Setting)
		}
	}
	return settings
}

func showAudit(a *cli.App, result wire.RadioAudit, fixed bool, keep []string) {
	a.Printf("radio %s: %s\n", cli.Clean(result.Radio.Name), cli.Clean(result.Radio.State))
	showTuning(a, result.Radio)
	for _, setting := range result.Changed {
		a.Printf("changed: %s\n", cli.Clean(setting))
	}
	for _, f := range result.Findings {
		a.Printf("%s: %s\n", cli.Clean(strings.ToUpper(f.Level)), cli.Clean(f.Message))
		switch {
		case slices.Contains(keep, f.Setting):
			a.Printf("  Kept as it is.\n")
		case f.Safe != "" && fixed:
			a.Printf("  The device did not take the change. Try again, or set it to %s with the device's own tools.\n", cli.Clean(f.Safe))
		case f.Safe != "":
			a.Printf("  --fix sets it to %s.\n", cli.Clean(f.Safe))
		case f.Hint != "":
			a.Printf("  %s\n", cli.Clean(f.Hint))
		}
	}
	switch {
	case len(result.Findings) == 0:
		a.Printf("No unsafe setting was found.\n")
	case !fixed && len(fixable(result, keep)) > 0:
		a.Printf("Nothing was changed. Run the command again with --fix.\n")
	}
}

func showTuning(a *cli.App, r wire.Radio) {
	t := r.Tuning
	if t.FrequencyHz == 0 {
		return
	}
	line := fmt.Sprintf("%s: %.3f MHz", r.Name, float64(t.FrequencyHz)/1e6)
	if t.Slots > 0 {
		line += fmt.Sprintf(" (slot %d of %d)", t.Slot, t.Slots)
	}
	line += ", " + t.Preset
	if t.PowerDBm != 0 {
		line += fmt.Sprintf(", up to %d dBm", t.PowerDBm)
	}
	a.Printf("%s\n", cli.Clean(line))
}
