package nodecmd

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"outrider/node/config"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/outrider/internal/provision"
)

func configGetCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "get [KEY|SECTION]",
		Short: "Print a setting, a section or all settings",
		Long: `Get prints the value of one setting without quotes, and a list one item per line.
For a section, or without an argument, it prints KEY = VALUE lines. Values that an
admin has set remotely are included. "outrider config show" explains each setting.`,
		Example:           "  outrider config get profile\n  outrider config get atak",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeSetting,
		Annotations:       cli.Exits(cli.ExitSetup),
		RunE: func(_ *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			keys, err := config.Keys(name)
			if err != nil {
				return provision.SettingError(err)
			}
			c, _, err := datadir.LoadSettings(a, "")
			if err != nil {
				return err
			}
			if a.JSON || keys[0] != name {
				return printSettings(a, c, keys)
			}
			items, _ := c.Items(name)
			for _, item := range items {
				a.Printf("%s\n", cli.Clean(item))
			}
			return a.WriteErr
		},
	}
}

func configSetCmd(a *cli.App) *cobra.Command {
	var add, remove bool
	c := &cobra.Command{
		Use:   "set KEY VALUE...",
		Short: "Change a setting",
		Long: `Set changes a setting and saves the file only if the result is valid. The change
takes effect at the node's next start. Comments are kept, unless the file uses
dotted keys or inline tables.

For a list, give one argument per item, or '[]' for none. To change several
settings together, write each as KEY=VALUE, with commas between list items.`,
		Example: "  outrider config set profile radio\n  outrider config set page.listen 127.0.0.1 0.0.0.0\n" +
			"  outrider config set gossip.seeds --add 10.0.0.7\n  outrider config set atak.enabled=true atak.interval_s=10",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeSetting,
		Annotations:       cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if add && remove {
				return cli.UsageError("use either --add or --remove")
			}
			keys, values, err := assignments(args)
			if err != nil {
				return err
			}
			return editSettings(cmd.Context(), a, keys, func(file []byte, i int) ([]byte, error) {
				if add || remove {
					return changeList(file, keys[i], values[i], add)
				}
				return config.Set(file, keys[i], values[i])
			})
		},
	}
	c.Flags().BoolVar(&add, "add", false, "add the items to a list")
	c.Flags().BoolVar(&remove, "remove", false, "remove the items from a list")
	return c
}

func configUnsetCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:               "unset KEY|SECTION...",
		Short:             "Reset settings to their defaults",
		Long:              "Unset removes settings from the file, so that their defaults apply from the\nnode's next start. It also removes misspelt keys.",
		Example:           "  outrider config unset profile\n  outrider config unset core",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeSetting,
		Annotations:       cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			return editSettings(cmd.Context(), a, args, func(file []byte, i int) ([]byte, error) { return config.Unset(file, args[i]) })
		},
	}
}

func completeSetting(_ *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveDefault
	}
	keys, _ := config.Keys("")
	return keys, cobra.ShellCompDirectiveNoFileComp
}

// assignments reads KEY VALUE... or KEY=VALUE...
func assignments(args []string) (keys []string, values [][]string, err error) {
	if len(args) > 1 && !strings.Contains(args[0], "=") {
		return args[:1], [][]string{settingItems(args[0], args[1:])}, nil
	}
	for _, arg := range args {
		key, value, ok := strings.Cut(arg, "=")
		if !ok {
			return nil, nil, cli.UsageError("no value for %q: write KEY VALUE or KEY=VALUE", cli.Shorten(arg))
		}
		items := settingItems(key, []string{value})
		if _, list := config.Default().Items(key); list && slices.Equal(items, []string{value}) {
			items = strings.Split(value, ",")
		}
		keys = append(keys, key)
		values = append(values, items)
	}
	return keys, values, nil
}

// settingItems also accepts a list as the settings file has it: ["a", "b"].
func settingItems(key string, args []string) (items []string) {
	if _, list := config.Default().Items(key); !list || len(args) != 1 {
		return args
	}
	if args[0] == "" || args[0][0] == '[' && json.Unmarshal([]byte(args[0]), &items) == nil {
		return items
	}
	return args
}

func changeList(file []byte, key string, items []string, add bool) ([]byte, error) {
	_, unknown := config.Keys(key)
	c, err := config.Parse(file)
	if err := errors.Join(unknown, err); err != nil {
		return nil, err
	}
	list, ok := c.Items(key)
	if !ok {
		return nil, &config.Error{Key: key, Message: "--add and --remove work only on lists"}
	}
	for _, item := range items {
		switch i := slices.Index(list, item); {
		case add && i < 0:
			list = append(list, item)
		case !add && i < 0:
			return nil, &config.Error{Key: key, Message: cli.Shorten(item) + " is not in the list", Hint: "it is " + c.Value(key)}
		case !add:
			list = slices.Delete(list, i, i+1)
		}
	}
	return config.Set(file, key, list)
}

// editSettings applies one edit for each name, and saves all of them or none.
func editSettings(ctx context.Context, a *cli.App, names []string, edit func(file []byte, i int) ([]byte, error)) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	unlock, err := provision.LockSettings(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return &cli.Failure{Exit: cli.ExitMissing, Code: cli.CodeNoNode, Message: "there is no node in " + dir, Next: "outrider init"}
	}
	if err != nil {
		return provision.SettingError(err)
	}
	defer unlock()
	path := layout.Path(dir, config.FileName)
	file, err := provision.ReadSettings(a, path)
	for i := 0; err == nil && i < len(names); i++ {
		file, err = edit(file, i)
	}
	if err != nil {
		return provision.SettingError(err)
	}
	c, err := config.Parse(file)
	if err == nil {
		err = provision.WriteSettings(path, file)
	}
	if err != nil {
		return provision.SettingError(err)
	}
	return reportEdit(ctx, a, dir, c, names)
}

func reportEdit(ctx context.Context, a *cli.App, dir string, saved config.Config, names []string) error {
	var keys []string
	for _, name := range names {
		more, _ := config.Keys(name) // none for a misspelt key that was removed
		keys = append(keys, more...)
	}
	effective := datadir.WithPushed(saved, dir, true)
	if err := printSettings(a, effective, keys); err != nil || a.JSON {
		return err
	}
	for _, key := range keys {
		if effective.Value(key) != saved.Value(key) {
			a.Printf("an admin has overridden %s remotely; to undo that: outrider node set NODE --reset %s\n", key, key)
		}
	}
	if cli.Running(ctx, dir) {
		a.Printf("restart the node to apply the change\n")
		a.Next("outrider down && %s", cli.StartCommand(dir))
	}
	return a.WriteErr
}

func printSettings(a *cli.App, c config.Config, keys []string) error {
	all := settingsJSON(c)
	all["settings"] = slices.DeleteFunc(all["settings"], func(s settingJSON) bool { return !slices.Contains(keys, s.Key) })
	if a.JSON {
		return a.Emit(all)
	}
	for _, s := range all["settings"] {
		a.Printf("%s = %s\n", s.Key, cli.Clean(s.Value))
	}
	return a.WriteErr
}
