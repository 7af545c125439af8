package nodecmd

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"outrider/node/config"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/policycmd"
	"outrider/node/outrider/internal/provision"
)

func ConfigCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "config",
		Short: "Show and change this node's settings",
		Long: `Config reads and changes this node's settings, which are stored in ` + config.FileName + `
in the data directory. The node need not be running. Changes take effect at its
next start. For rules that apply across the network, see "outrider policy".`,
		Example: "  outrider config get profile\n  outrider config set profile radio\n  outrider config check",
	}
	c.AddCommand(configGetCmd(a), configSetCmd(a), configUnsetCmd(a), configShowCmd(a), configCheckCmd(a), configPortsCmd(a))
	c.AddCommand(policycmd.FormerCommands(a)...)
	return c
}

// settingsFlag names the settings file.
func settingsFlag(c *cobra.Command) *string {
	return c.Flags().String("file", "", "the settings file (default: "+config.FileName+" in the data directory)")
}

func configCheckCmd(a *cli.App) *cobra.Command {
	var path *string
	c := &cobra.Command{
		Use:   "check",
		Short: "Validate the settings and test the ports",
		Long: `Check reports every mistake in the settings with its line: unknown keys, values
out of range and conflicting ports. It then tests the ports and, where possible,
names the program that uses a busy one. Ports used by this node itself are fine.
It exits with 9 if it finds a problem.`,
		Example:     "  outrider config check\n  outrider config check --file outrider.toml",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, from, err := datadir.LoadSettings(a, *path)
			if err == nil && from == "" {
				err = provision.NodeThere(a)
			}
			if err != nil {
				return err
			}
			found := notOurs(cmd.Context(), a, c.Check())
			if a.JSON {
				err = a.Emit(map[string]any{"file": from, "findings": append([]config.Finding{}, found...)})
			} else {
				showFindings(a, from, found)
			}
			if err == nil && len(found) > 0 {
				err = &cli.Failure{Exit: cli.ExitSetup, Code: "ports_busy", Message: cli.Plural(len(found), "port", "ports") + " cannot be used"}
			}
			return err
		},
	}
	path = settingsFlag(c)
	return c
}

// notOurs leaves out the ports that are busy because this very node has them.
func notOurs(ctx context.Context, a *cli.App, found []config.Finding) []config.Finding {
	dir, err := a.Dir()
	if err != nil {
		return found
	}
	return besides(found, cli.NodeProcess(ctx, dir))
}

// besides leaves out what a running node holds. The kernel tells only root whose
// ports those are (guardMemory); one that nobody is named for is the node's, which
// would not run without it.
func besides(found []config.Finding, node int) []config.Finding {
	return slices.DeleteFunc(found, func(f config.Finding) bool {
		return f.Busy && node != 0 && (f.Owner.PID == 0 || f.Owner.PID == node)
	})
}

func showFindings(a *cli.App, from string, found []config.Finding) {
	if from == "" {
		from = "no settings file: defaults"
	}
	for _, f := range found {
		a.Printf("%s\n  %s\n", cli.Clean(f.Message), cli.Clean(f.Hint))
	}
	if len(found) == 0 {
		a.Printf("%s: valid, all ports are available\n", cli.Clean(from))
	}
}

func configShowCmd(a *cli.App) *cobra.Command {
	var defaults bool
	var path *string
	var passwordFile string
	c := &cobra.Command{
		Use:   "show [LINK|FILE|-]",
		Short: "Print all settings with explanations",
		Long: `Show prints every setting with its meaning, unit and default, in the format of
the settings file. With --defaults it prints the file that a new node starts
with.

With an argument it does the same as "outrider policy show".`,
		Example:     "  outrider config show\n  outrider config show --defaults > outrider.toml",
		Args:        cobra.MaximumNArgs(1),
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return policycmd.Preview(cmd.Context(), a, args[0], passwordFile)
			}
			c := config.Default()
			if !defaults {
				var err error
				if c, _, err = datadir.LoadSettings(a, *path); err != nil {
					return err
				}
			}
			if !a.JSON {
				a.Printf("%s", c.Text(true))
				return a.WriteErr
			}
			return a.Emit(settingsJSON(c))
		},
	}
	c.Flags().BoolVar(&defaults, "defaults", false, "print the defaults and ignore the file")
	path = settingsFlag(c)
	cli.PasswordFlag(c, &passwordFile, "password-file", "the policy link's password")
	return c
}

type settingJSON struct {
	Key     string `json:"key"`
	Value   string `json:"value"` // as in the file
	Default string `json:"default"`
	Unit    string `json:"unit"`
	Doc     string `json:"doc"`
}

func settingsJSON(c config.Config) map[string][]settingJSON {
	var out []settingJSON
	def := config.Default()
	for _, f := range config.Fields {
		out = append(out, settingJSON{f.Key, c.Value(f.Key), def.Value(f.Key), f.Unit, f.Doc})
	}
	return map[string][]settingJSON{"settings": out}
}

func configPortsCmd(a *cli.App) *cobra.Command {
	var path *string
	c := &cobra.Command{
		Use:   "ports",
		Short: "List the ports and firewall rules",
		Long: `Ports prints every port that this node uses or reserves, and the nftables or ufw
commands that let other nodes connect.`,
		Example:     "  outrider config ports",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE: func(*cobra.Command, []string) error {
			c, _, err := datadir.LoadSettings(a, *path)
			if err != nil {
				return err
			}
			ports := c.Ports()
			if a.JSON {
				return a.Emit(map[string]any{"ports": ports, "nftables": append([]string{}, config.Firewall(ports)...), "ufw": append([]string{}, config.FirewallUFW(ports)...)})
			}
			rows := [][]string{}
			for _, p := range ports {
				rows = append(rows, []string{fmt.Sprintf("%d/%s", p.Port, p.Proto), p.Where(), p.Name, p.Key, p.Use})
			}
			a.Table([]string{"PORT", "LISTENS ON", "NAME", "SETTING", "USE"}, rows)
			lines := config.Firewall(ports)
			if len(lines) == 0 {
				a.Printf("\nNo port is reachable from other machines, so no firewall rule is needed.\n")
				return a.WriteErr
			}
			a.Printf("\nTo let other machines in, with nftables (table inet filter, chain input):\n")
			for _, line := range lines {
				a.Printf("  %s\n", line)
			}
			a.Printf("\nor with ufw:\n")
			for _, line := range config.FirewallUFW(ports) {
				a.Printf("  %s\n", line)
			}
			return a.WriteErr
		},
	}
	path = settingsFlag(c)
	return c
}
