package main

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"outrider/node/config"
	"outrider/store/keep"
)

func configGetCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "get [KEY|SECTION]",
		Short: "Print a setting, a section or all settings",
		Long: `Get prints the value of one setting without quotes, and a list one item per line.
For a section, or without an argument, it prints KEY = VALUE lines. Values that an
admin has set remotely are included. "outrider config show" explains each setting.`,
		Example:           "  outrider config get profile\n  outrider config get atak",
		Args:              cobra.MaximumNArgs(1),
		ValidArgsFunction: completeSetting,
		Annotations:       exits(exitSetup),
		RunE: func(_ *cobra.Command, args []string) error {
			name := strings.Join(args, "")
			keys, err := config.Keys(name)
			if err != nil {
				return settingError(err)
			}
			c, _, err := loadConfig(a, "")
			if err != nil {
				return err
			}
			if a.json || keys[0] != name {
				return printSettings(a, c, keys)
			}
			items, _ := c.Items(name)
			for _, item := range items {
				a.printf("%s\n", clean(item))
			}
			return a.werr
		},
	}
}

func configSetCmd(a *app) *cobra.Command {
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
		Annotations:       exits(exitMissing, exitSetup),
		RunE: func(cmd *cobra.Command, args []string) error {
			if add && remove {
				return usageError("use either --add or --remove")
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

func configUnsetCmd(a *app) *cobra.Command {
	return &cobra.Command{
		Use:               "unset KEY|SECTION...",
		Short:             "Reset settings to their defaults",
		Long:              "Unset removes settings from the file, so that their defaults apply from the\nnode's next start. It also removes misspelt keys.",
		Example:           "  outrider config unset profile\n  outrider config unset core",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: completeSetting,
		Annotations:       exits(exitMissing, exitSetup),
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
			return nil, nil, usageError("no value for %q: write KEY VALUE or KEY=VALUE", shorten(arg))
		}
		items := settingItems(key, []string{value})
		if _, list := config.Default().Items(key); list && slices.Equal(items, []string{value}) {
			items = strings.Split(value, ",")
		}
		keys, values = append(keys, key), append(values, items)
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
			return nil, &config.Error{Key: key, Message: shorten(item) + " is not in the list", Hint: "it is " + c.Value(key)}
		case !add:
			list = slices.Delete(list, i, i+1)
		}
	}
	return config.Set(file, key, list)
}

// editSettings applies one edit for each name, and saves all of them or none.
func editSettings(ctx context.Context, a *app, names []string, edit func(file []byte, i int) ([]byte, error)) error {
	dir, err := a.dir()
	if err != nil {
		return err
	}
	unlock, err := lockSettings(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return &failure{exit: exitMissing, code: codeNoNode, message: "there is no node in " + dir, next: "outrider init"}
	}
	if err != nil {
		return settingError(err)
	}
	defer unlock()
	path := filepath.Join(dir, config.FileName)
	file, err := readSettings(a, path)
	for i := 0; err == nil && i < len(names); i++ {
		file, err = edit(file, i)
	}
	if err != nil {
		return settingError(err)
	}
	c, err := config.Parse(file)
	if err == nil {
		err = writeSettings(path, file)
	}
	if err != nil {
		return settingError(err)
	}
	return reportEdit(ctx, a, dir, c, names)
}

// lockSettings makes concurrent edits take turns, as the owner of the data directory.
func lockSettings(dir string) (unlock func(), err error) {
	if err := asOwner(dir); err != nil {
		return nil, err
	}
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(d.Fd()), unix.LOCK_EX); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return func() { _ = d.Close() }, nil
}

// readSettings prefers the node's copy of a corrupt file, as config.Load does.
func readSettings(a *app, path string) ([]byte, error) {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		return []byte(config.Sample()), nodeThere(a)
	}
	if file, _, err := keep.Look(path, nil); err == nil {
		return file, nil
	}
	return os.ReadFile(path)
}

// writeSettings replaces the file atomically, and keeps its mode and a symbolic link to it.
func writeSettings(path string, file []byte) error {
	target, mode := path, fs.FileMode(0o640)
	if st, err := os.Stat(path); err == nil {
		if target, err = filepath.EvalSymlinks(path); err != nil {
			return err
		}
		mode = st.Mode().Perm()
	}
	if err := keep.Replace(target, file); err != nil {
		return err
	}
	return errors.Join(os.Chmod(target, mode), keep.Witness(path))
}

func reportEdit(ctx context.Context, a *app, dir string, saved config.Config, names []string) error {
	var keys []string
	for _, name := range names {
		more, _ := config.Keys(name) // none for a misspelt key that was removed
		keys = append(keys, more...)
	}
	effective := withPushed(saved, dir, true)
	if err := printSettings(a, effective, keys); err != nil || a.json {
		return err
	}
	for _, key := range keys {
		if effective.Value(key) != saved.Value(key) {
			a.printf("an admin has overridden %s remotely; to undo that: outrider node set NODE --reset %s\n", key, key)
		}
	}
	if running(ctx, dir) {
		a.printf("restart the node to apply the change\n")
		a.next("outrider down && %s", startCommand(dir))
	}
	return a.werr
}

func printSettings(a *app, c config.Config, keys []string) error {
	all := settingsJSON(c)
	all["settings"] = slices.DeleteFunc(all["settings"], func(s settingJSON) bool { return !slices.Contains(keys, s.Key) })
	if a.json {
		return a.emit(all)
	}
	for _, s := range all["settings"] {
		a.printf("%s = %s\n", s.Key, clean(s.Value))
	}
	return a.werr
}

func settingError(err error) error {
	if _, ok := errors.AsType[*failure](err); ok {
		return err
	}
	var texts []string
	for _, m := range config.Errors(err) {
		if m.Key != "" {
			m.Line = 0 // of a file that was not saved
		}
		texts = append(texts, mistakeText(m))
	}
	if texts == nil {
		return &failure{exit: exitSetup, code: "not_written", message: "cannot change the settings: " + err.Error(),
			hint: "this needs free disk space, and root or the account that runs the node"}
	}
	return &failure{exit: exitUsage, code: "bad_settings", message: texts[0], hint: strings.Join(texts[1:], "\n")}
}
