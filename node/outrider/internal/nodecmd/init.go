package nodecmd

import (
	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
)

func InitCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "init",
		Short: "Create a node",
		Long: `Init creates the data directory, the node's keys and a settings file that
explains every default. It never changes an existing node.

All commands use the first of these as the data directory:

  --dir
  $OUTRIDER_DIR
  /var/lib/outrider         for root, or if a node runs there and you have none
  ~/.local/share/outrider   or $XDG_DATA_HOME/outrider`,
		Example:     "  outrider init\n  outrider init --dir /srv/outrider",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitConflict, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			dir, err := a.Dir()
			if err != nil {
				return err
			}
			info, err := provision.Node.Init(cmd.Context(), dir)
			if err != nil {
				return err
			}
			if a.JSON {
				return a.Emit(info)
			}
			a.Printf("node %s in %s\n", cli.Clean(info.Node), cli.Clean(info.Dir))
			a.Next("outrider network create NAME, or outrider join, then %s", cli.StartCommand(dir))
			return a.WriteErr
		},
	}
}
