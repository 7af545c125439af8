package cli

import (
	"context"

	"github.com/spf13/cobra"
)

// A DryRun lists what a command would remove. It only reads.
type DryRun func(ctx context.Context, a *App, args []string) ([]string, error)

// WithDryRun gives --dry-run to an irreversible command whose endpoint has no preview.
func (a *App) WithDryRun(list DryRun, c *cobra.Command) *cobra.Command {
	run, dry := c.RunE, c.Flags().Bool("dry-run", false, "show what would be removed, and change nothing")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !*dry {
			return run(cmd, args)
		}
		items, err := list(cmd.Context(), a, args)
		if err != nil {
			return err
		}
		if a.JSON {
			return a.Emit(map[string]any{"dry_run": true, "would_remove": append([]string{}, items...)})
		}
		if len(items) == 0 {
			items = []string{"nothing"}
		}
		for _, item := range items {
			a.Printf("would remove %s\n", Clean(item))
		}
		return a.WriteErr
	}
	return c
}
