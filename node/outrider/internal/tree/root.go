// Package tree builds the command tree and its help, and runs one command line on it. Start
// with [Run].
package tree

import (
	"context"
	"crypto/rand"
	"io"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"outrider/node/home"
	"outrider/node/outrider/internal/chatcmd"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/provision"
	"outrider/node/warden"
)

// Run carries out one command line with the given environment and streams, and returns its exit code.
func Run(ctx context.Context, version string, env func(string) string, args []string, in io.Reader, out, errw io.Writer) int {
	a := &cli.App{In: in, Out: out, Err: errw, Env: env, Version: version, Commands: Commands}
	root := newRoot(a)
	root.SetArgs(chatcmd.PlainMinus(args))
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errw)
	err := execute(ctx, a, root, chatcmd.PlainMinus(args))
	if err == nil {
		err = a.WriteErr
	}
	return a.Report(err)
}

// execute runs a command line. Every verb that opens the admin's key asks for the second factor,
// once and only if there is one. Where no node runs that would write the act down, that is done
// before it begins, and once more if it fails.
func execute(ctx context.Context, a *cli.App, root *cobra.Command, args []string) error {
	opened := false
	caller := warden.Caller{
		Run: rand.Text(),
		Code: sync.OnceValue(func() string {
			if code := a.Env(cli.CodeVariable); code != "" {
				return code
			}
			code, _ := a.Prompt(ctx, "Authenticator code or backup code", true) // without one the node says what is needed
			return string(code)
		}),
		Act: func() warden.Entry {
			cmd, _, _ := root.Find(args)
			return warden.Entry{Via: warden.ViaCommand, Act: cmd.CommandPath(), About: cmd.Flags().Args()}
		},
		Opened: func() { opened = true },
	}
	cmd, err := root.ExecuteContextC(caller.With(ctx))
	cli.SuggestNames(ctx, a, cmd, err)
	cli.SuggestPasswordFlags(cmd, err)
	if dir, none := a.Dir(); opened && err != nil && none == nil {
		e := caller.Act()
		e.Refused = "failed"
		_ = provision.WithHome(dir, func(h *home.Home) error { return warden.Of(h).Note(e) }) // the first failure is the one to tell
	}
	return err
}

func init() { cobra.EnableCommandSorting = false } // ours is the order of first use

// newRoot builds the command tree.
func newRoot(a *cli.App) *cobra.Command {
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
			return cli.UnknownVerb(cmd, args[0])
		},
	}
	root.CompletionOptions.DisableDefaultCmd = true
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return &cli.Failure{Exit: cli.ExitUsage, Code: "usage", Message: err.Error(), Hint: cli.SuggestFlag(cmd, err), Next: cmd.CommandPath() + " --help"}
	})
	pf := root.PersistentFlags()
	pf.StringVar(&a.DirFlag, "dir", "", "data directory (default $OUTRIDER_DIR; see outrider help init)")
	pf.BoolVar(&a.JSON, "json", false, "print JSON, one value per line")
	pf.BoolVar(&a.Rooms, "rooms", false, "with --json, include groups and rooms in lists and events")
	root.Flags().BoolVar(&showVersion, "version", false, "print the version")
	root.SetHelpCommand(helpCmd(a, root))
	root.SetHelpFunc(helpFunc(a, root.HelpFunc()))
	root.SetUsageTemplate(usageTemplate)
	addCommands(a, root)
	prepare(root)
	return root
}

// Commands builds the commands for looking them up, not for running them.
func Commands() *cobra.Command { return newRoot(&cli.App{Env: func(string) string { return "" }}) }

// prepare gives every command what all of them share.
func prepare(cmd *cobra.Command) {
	cmd.DisableFlagsInUseLine = true
	if cmd.HasSubCommands() && cmd.HasParent() && cmd.RunE == nil {
		cmd.Args = cobra.ArbitraryArgs
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return &cli.Failure{Exit: cli.ExitUsage, Code: "usage", Message: cmd.CommandPath() + ": a subcommand is required", Next: cmd.CommandPath() + " --help"}
			}
			return cli.UnknownVerb(cmd, args[0])
		}
	}
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return &cli.Failure{Exit: cli.ExitUsage, Code: "usage", Message: argumentProblem(cmd, err),
					Hint: "usage: " + cmd.UseLine(), Next: cmd.CommandPath() + " --help"}
			}
			return nil
		}
	}
	for _, c := range cmd.Commands() {
		prepare(c)
	}
}

// argumentProblem replaces cobra's "requires at least 2 arg(s)" with the arguments' names.
func argumentProblem(cmd *cobra.Command, err error) string {
	_, wanted, named := strings.Cut(cmd.Use, " ")
	if !named || !strings.Contains(err.Error(), "arg(s)") {
		return err.Error()
	}
	return cmd.CommandPath() + " takes " + wanted
}
