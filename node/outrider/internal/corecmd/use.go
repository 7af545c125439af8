package corecmd

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"outrider/mesh/lazyregexp"
	"outrider/node/config"
	"outrider/node/internal/base/layout"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/store/keep"
)

// Limits on the directory of credentials that a node gets from the operator of a core (the
// optional relay servers).
const (
	maxCoreFileBytes = 64 << 10 // per file
	maxCoreFiles     = 8
)

func coreUseCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "use FOLDER",
		Short: "Let this node use a core",
		Long: `Use installs a node's directory nodes/NAME from "outrider core provision": it
copies the credentials to the data directory and adds core.toml to the settings.
The node uses the core after a restart. With - it reads the settings from
standard input.`,
		Example:     "  outrider core use /media/usb/nodes/unit7\n  outrider core dev add unit7 --dir /tmp/core | outrider core use -",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup),
		RunE: func(_ *cobra.Command, args []string) error {
			return coreUse(a, args[0])
		},
	}
}

// coreUse installs a core's credentials and settings in the data directory. srcDir is the
// directory that holds them, or "-" for settings on standard input.
func coreUse(a *cli.App, srcDir string) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	lines, files, err := readCoreDir(a.In, srcDir)
	if err != nil {
		return &cli.Failure{Exit: cli.ExitMissing, Code: "no_core", Message: err.Error(), Hint: "name the directory nodes/NAME that outrider core provision has written"}
	}
	if err := datadir.AsOwner(dir); err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "no_folder", Message: err.Error()}
	}
	settings := layout.Path(dir, "outrider.toml")
	text, err := os.ReadFile(settings)
	if errors.Is(err, fs.ErrNotExist) {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "not_initialised", Message: "there is no node in " + dir, Next: "outrider init"}
	}
	if err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "bad_settings", Message: err.Error()}
	}
	changed, err := withCore(string(text), string(lines))
	if err != nil {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "exists", Message: err.Error()}
	}
	c, err := config.Parse([]byte(changed))
	if err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "bad_settings", Message: "the core settings are not valid in " + settings + ": " + err.Error()}
	}
	if err = writeCore(dir, files); err == nil {
		err = keep.Replace(settings, []byte(changed))
	}
	if err != nil {
		return &cli.Failure{Exit: cli.ExitSetup, Code: "not_written", Message: err.Error()}
	}
	if a.JSON {
		return a.Emit(map[string]any{"dir": dir, "servers": c.Core.Servers})
	}
	a.Printf("this node uses the core at %s after a restart\n", cli.Clean(strings.Join(c.Core.Servers, ", ")))
	return a.WriteErr
}

// readCoreDir reads the [core] settings and the credential files in srcDir. If srcDir is "-",
// it reads only the settings, from stdin.
func readCoreDir(stdin io.Reader, srcDir string) (lines []byte, files map[string][]byte, err error) {
	if srcDir == "-" {
		lines, err = io.ReadAll(io.LimitReader(stdin, maxCoreFileBytes))
		return lines, nil, err
	}
	if lines, err = readSmall(filepath.Join(srcDir, "core.toml")); err != nil {
		return nil, nil, err
	}
	list, err := os.ReadDir(filepath.Join(srcDir, "core"))
	if err != nil {
		return nil, nil, err
	}
	if len(list) > maxCoreFiles {
		return nil, nil, fmt.Errorf("%s has %d files, more than a core needs", filepath.Join(srcDir, "core"), len(list))
	}
	files = map[string][]byte{}
	for _, f := range list {
		if files[f.Name()], err = readSmall(filepath.Join(srcDir, "core", f.Name())); err != nil {
			return nil, nil, err
		}
	}
	return lines, files, nil
}

func readSmall(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, maxCoreFileBytes+1))
	if err == nil && len(raw) > maxCoreFileBytes {
		err = fmt.Errorf("%s is larger than any file for a core", path)
	}
	return raw, err
}

// writeCore writes the credential files to the data directory, readable only by its owner.
func writeCore(dir string, files map[string][]byte) error {
	if err := os.MkdirAll(filepath.Join(dir, "core"), 0o700); err != nil {
		return err
	}
	for name, data := range files {
		path := filepath.Join(dir, "core", name)
		if err := errors.Join(keep.Replace(path, data), os.Chmod(path, 0o600)); err != nil {
			return err
		}
	}
	return nil
}

var (
	coreTable  = lazyregexp.New(`(?m)^\[core\][ \t]*(#.*)?\r?$`)
	anyTable   = lazyregexp.New(`(?m)^\[`)
	coreServer = lazyregexp.New(`(?m)^[ \t]*servers[ \t]*=[ \t]*\[[ \t]*["']`)
)

// withCore inserts newTable, the text of a [core] table, into a node's TOML settings, merging
// it with an existing [core] table. It fails if the existing table already names another core.
func withCore(settings, newTable string) (string, error) {
	newTable = strings.TrimSpace(strings.ReplaceAll(newTable, "\r\n", "\n"))
	if !strings.HasPrefix(newTable, "[core]") {
		return "", errors.New("these are not core settings: they must begin with [core]")
	}
	if strings.Contains(settings, newTable) {
		return settings, nil
	}
	at := coreTable().FindStringIndex(settings)
	if at == nil {
		return strings.TrimRight(settings, "\n") + "\n\n" + newTable + "\n", nil
	}
	table := settings[at[1]:]
	if next := anyTable().FindStringIndex(table); next != nil {
		table = table[:next[0]]
	}
	if coreServer().MatchString(table) {
		return "", errors.New("this node uses another core; first run: outrider config unset core")
	}
	return settings[:at[0]] + newTable + settings[at[1]:], nil
}
