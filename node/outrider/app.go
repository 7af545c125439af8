package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
)

// systemDir is where a node run by the system lives.
const systemDir = "/var/lib/outrider"

// app is one run of the command: its streams and global flags.
type app struct {
	in       io.Reader
	out, err io.Writer
	env      func(string) string
	version  string
	commands func() *cobra.Command // builds the command tree, to recognise commands in hints; may be nil

	json    bool
	rooms   bool
	dirFlag string
	werr    error // first error of writing to out
}

func init() { cobra.EnableCommandSorting = false } // ours is the order of first use

// newRoot builds the command tree.
func newRoot(a *app) *cobra.Command {
	var showVersion bool
	root := &cobra.Command{
		Use:           "outrider",
		Short:         "End-to-end encrypted messaging over a delay-tolerant mesh",
		Long:          rootLong,
		Example:       "  outrider help send\n  outrider help topics",
		Args:          cobra.ArbitraryArgs,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if showVersion {
				return versionCmd(a).RunE(cmd, nil)
			}
			if len(args) == 0 {
				return cmd.Help()
			}
			return unknownVerb(cmd, args[0])
		},
	}
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return &failure{exit: exitUsage, code: "usage", message: err.Error(), hint: suggestFlag(cmd, err), next: cmd.CommandPath() + " --help"}
	})
	pf := root.PersistentFlags()
	pf.StringVar(&a.dirFlag, "dir", "", "data directory (default $OUTRIDER_DIR; see outrider help init)")
	pf.BoolVar(&a.json, "json", false, "print JSON, one value per line")
	pf.BoolVar(&a.rooms, "rooms", false, "with --json, include groups and rooms in lists and events")
	root.Flags().BoolVar(&showVersion, "version", false, "print the version")
	root.SetHelpCommand(helpCmd(a, root))
	root.SetHelpFunc(helpFunc(a, root.HelpFunc()))
	root.SetUsageTemplate(usageTemplate)
	addCommands(a, root)
	prepare(root)
	return root
}

// commandTree builds the commands for looking them up, not for running them.
func commandTree() *cobra.Command { return newRoot(&app{env: func(string) string { return "" }}) }

// prepare gives every command what all of them share.
func prepare(cmd *cobra.Command) {
	cmd.DisableFlagsInUseLine = true
	if cmd.HasSubCommands() && cmd.HasParent() && cmd.RunE == nil {
		cmd.Args = cobra.ArbitraryArgs
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return &failure{exit: exitUsage, code: "usage", message: cmd.CommandPath() + ": a subcommand is required", next: cmd.CommandPath() + " --help"}
			}
			return unknownVerb(cmd, args[0])
		}
	}
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return &failure{exit: exitUsage, code: "usage", message: err.Error(),
					hint: "usage: " + cmd.UseLine(), next: cmd.CommandPath() + " --help"}
			}
			return nil
		}
	}
	for _, c := range cmd.Commands() {
		prepare(c)
	}
}

const annotationExit = "exit-codes"

// exits documents which exit codes a verb can end with, beside 0, 1 and 2.
func exits(codes ...exitCode) map[string]string {
	slices.Sort(codes)
	list := []string{"0", "1", "2"}
	for _, c := range codes {
		list = append(list, fmt.Sprint(int(c)))
	}
	return map[string]string{annotationExit: strings.Join(list, ", ")}
}

// dir returns the node's folder.
func (a *app) dir() (string, error) {
	for _, d := range []string{a.dirFlag, a.env("OUTRIDER_DIR")} {
		if d != "" {
			return filepath.Abs(d)
		}
	}
	if os.Geteuid() == 0 {
		return systemDir, nil
	}
	base := a.env("XDG_DATA_HOME")
	if base == "" {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", &failure{exit: exitSetup, code: "no_folder", message: "cannot find the home directory: " + err.Error(), hint: "set the data directory with --dir or OUTRIDER_DIR"}
		}
		base = filepath.Join(home, ".local", "share")
	}
	own := filepath.Join(base, "outrider")
	// Without a node of one's own, talk to the system's if there is one.
	if _, err := os.Stat(own); os.IsNotExist(err) {
		if _, err := os.Stat(filepath.Join(systemDir, socketName)); err == nil {
			return systemDir, nil
		}
	}
	return own, nil
}

// printf writes one line for people.
func (a *app) printf(format string, args ...any) {
	if _, err := fmt.Fprintf(a.out, format, args...); err != nil && a.werr == nil {
		a.werr = fmt.Errorf("write: %w", err)
	}
}

// next says what can be typed now.
func (a *app) next(format string, args ...any) {
	a.printf("next: %s\n", a.inDir(fmt.Sprintf(format, args...)))
}

// inDir repeats --dir in commands to be typed next: without it they would be
// for another node.
func (a *app) inDir(commands string) string {
	if a.dirFlag == "" || a.commands == nil || strings.HasSuffix(commands, "--help") {
		return commands
	}
	return withFlag(a.commands(), commands, "--dir "+oneWord(a.dirFlag))
}

// oneWord quotes what a shell would otherwise split or act on.
func oneWord(s string) string {
	if strings.ContainsFunc(s, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/._-+:@%,", r)
	}) {
		return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
	}
	return s
}

// text writes a text as it is, or as one value of JSON.
func (a *app) text(s string) error {
	if a.json {
		return a.emit(map[string]string{"text": s})
	}
	a.printf("%s", s)
	return a.werr
}

// emit writes a value as one line of JSON.
func (a *app) emit(v any) error {
	line, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode: %w", err)
	}
	a.printf("%s\n", cleanJSON(line))
	return a.werr
}
