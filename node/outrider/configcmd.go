package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"outrider/node/config"
	"outrider/node/home"
)

func configCmd(a *app) *cobra.Command {
	c := &cobra.Command{
		Use:   "config",
		Short: "Show and change this node's settings",
		Long: `Config reads and changes this node's settings, which are stored in ` + config.FileName + `
in the data directory. The node need not be running. Changes take effect at its
next start. For rules that apply across the network, see "outrider policy".`,
		Example: "  outrider config get profile\n  outrider config set profile radio\n  outrider config check",
	}
	c.AddCommand(configGetCmd(a), configSetCmd(a), configUnsetCmd(a), configShowCmd(a), configCheckCmd(a), configPortsCmd(a))
	c.AddCommand(formerConfigCommands(a)...)
	return c
}

// settingsFlag names the settings file.
func settingsFlag(c *cobra.Command) *string {
	return c.Flags().String("file", "", "the settings file (default: "+config.FileName+" in the data directory)")
}

// loadFile reads the settings; a node without a file has the defaults.
func loadFile(a *app, path string) (config.Config, string, error) {
	given := path != ""
	if !given {
		dir, err := a.dir()
		if err != nil {
			return config.Config{}, "", err
		}
		path = filepath.Join(dir, config.FileName)
	}
	c, err := config.Load(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !given:
		return config.Default(), "", nil
	case errors.Is(err, fs.ErrNotExist):
		return c, path, &failure{exit: exitMissing, code: "no_file", message: "no settings file " + path}
	case err != nil:
		return c, path, configFailure(path, err)
	}
	return c, path, nil
}

func configFailure(path string, err error) error {
	f := &failure{exit: exitSetup, code: "bad_settings", next: "outrider config show --defaults"}
	mistakes := config.Errors(err)
	if len(mistakes) == 0 {
		f.message = err.Error()
		return f
	}
	f.message = path + ": " + mistakeText(mistakes[0])
	for _, m := range mistakes[1:] {
		f.hint = joinHints(f.hint, mistakeText(m))
	}
	return f
}

func mistakeText(m *config.Error) string {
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

func configCheckCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitMissing, exitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			c, from, err := loadConfig(a, *path)
			if err == nil && from == "" {
				err = nodeThere(a)
			}
			if err != nil {
				return err
			}
			found := notOurs(cmd.Context(), a, c.Check())
			if a.json {
				err = a.emit(map[string]any{"file": from, "findings": append([]config.Finding{}, found...)})
			} else {
				showFindings(a, from, found)
			}
			if err == nil && len(found) > 0 {
				err = &failure{exit: exitSetup, code: "ports_busy", message: plural(len(found), "port", "ports") + " cannot be used"}
			}
			return err
		},
	}
	path = settingsFlag(c)
	return c
}

// nodeThere says that the folder holds no node, whose settings could be
// checked.
func nodeThere(a *app) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	switch err := home.Find(dir); {
	case errors.Is(err, home.ErrStateLost):
		return setupError(err)
	case errors.Is(err, home.ErrNotInitialised):
		return &failure{exit: exitMissing, code: codeNoNode, message: "there is neither a node nor a settings file in " + dir,
			hint: "choose another directory with --dir, or a settings file with --file", next: "outrider init"}
	}
	return nil
}

// notOurs leaves out the ports that are busy because this very node has them.
func notOurs(ctx context.Context, a *app, found []config.Finding) []config.Finding {
	dir, err := a.dir()
	if err != nil {
		return found
	}
	return besides(found, nodeProcess(ctx, dir))
}

// besides leaves out what a running node holds. The kernel tells only root whose
// ports those are (guardMemory); one that nobody is named for is the node's, which
// would not run without it.
func besides(found []config.Finding, node int) []config.Finding {
	return slices.DeleteFunc(found, func(f config.Finding) bool {
		return f.Busy && node != 0 && (f.Owner.PID == 0 || f.Owner.PID == node)
	})
}

func showFindings(a *app, from string, found []config.Finding) {
	if from == "" {
		from = "no settings file: defaults"
	}
	for _, f := range found {
		a.printf("%s\n  %s\n", clean(f.Message), clean(f.Hint))
	}
	if len(found) == 0 {
		a.printf("%s: valid, all ports are available\n", clean(from))
	}
}

func configShowCmd(a *app) *cobra.Command {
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
		Annotations: exits(exitRefused, exitMissing, exitConflict, exitBusy, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				return preview(cmd.Context(), a, args[0], passwordFile)
			}
			c := config.Default()
			if !defaults {
				var err error
				if c, _, err = loadConfig(a, *path); err != nil {
					return err
				}
			}
			if !a.json {
				a.printf("%s", c.Text(true))
				return a.werr
			}
			return a.emit(settingsJSON(c))
		},
	}
	c.Flags().BoolVar(&defaults, "defaults", false, "print the defaults and ignore the file")
	path = settingsFlag(c)
	passwordFlag(c, &passwordFile, "password-file", "the policy link's password")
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

func configPortsCmd(a *app) *cobra.Command {
	var path *string
	c := &cobra.Command{
		Use:   "ports",
		Short: "List the ports and firewall rules",
		Long: `Ports prints every port that this node uses or reserves, and the nftables or ufw
commands that let other nodes connect.`,
		Example:     "  outrider config ports",
		Args:        cobra.NoArgs,
		Annotations: exits(exitMissing, exitSetup),
		RunE: func(*cobra.Command, []string) error {
			c, _, err := loadConfig(a, *path)
			if err != nil {
				return err
			}
			ports := c.Ports()
			if a.json {
				return a.emit(map[string]any{"ports": ports, "nftables": append([]string{}, config.Firewall(ports)...), "ufw": append([]string{}, config.FirewallUFW(ports)...)})
			}
			rows := [][]string{}
			for _, p := range ports {
				rows = append(rows, []string{fmt.Sprintf("%d/%s", p.Port, p.Proto), p.Where(), p.Name, p.Key, p.Use})
			}
			a.table([]string{"PORT", "LISTENS ON", "NAME", "SETTING", "USE"}, rows)
			lines := config.Firewall(ports)
			if len(lines) == 0 {
				a.printf("\nNo port is reachable from other machines, so no firewall rule is needed.\n")
				return a.werr
			}
			a.printf("\nTo let other machines in, with nftables (table inet filter, chain input):\n")
			for _, line := range lines {
				a.printf("  %s\n", line)
			}
			a.printf("\nor with ufw:\n")
			for _, line := range config.FirewallUFW(ports) {
				a.printf("  %s\n", line)
			}
			return a.werr
		},
	}
	path = settingsFlag(c)
	return c
}
