package tree

import (
	"bytes"
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
)

func versionCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "version",
		Short:       "Print the version",
		Long:        "Version prints this program's version, its Go version and its platform.",
		Example:     "  outrider version",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(),
		RunE: func(*cobra.Command, []string) error {
			if a.JSON {
				return a.Emit(map[string]string{"version": a.Version, "go": runtime.Version(), "os": runtime.GOOS, "arch": runtime.GOARCH})
			}
			a.Printf("outrider %s (%s, %s/%s)\n", a.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH)
			return a.WriteErr
		},
	}
}

func exitCodesCmd(a *cli.App) *cobra.Command {
	long := "Every command exits with one of these codes. Their meanings are stable.\n"
	for _, e := range cli.ExitCodes {
		long += fmt.Sprintf("\n  %d  %s", e.Code, e.Text)
	}
	return &cobra.Command{
		Use:     "exit-codes",
		Short:   "List the exit codes",
		Long:    long,
		Example: "  outrider exit-codes\n  outrider exit-codes --json",
		Args:    cobra.NoArgs, Annotations: cli.Exits(),
		RunE: func(*cobra.Command, []string) error {
			if !a.JSON {
				a.Printf("%s\n", long)
				return a.WriteErr
			}
			table := map[string]string{}
			for _, e := range cli.ExitCodes {
				table[fmt.Sprint(int(e.Code))] = e.Text
			}
			return a.Emit(table)
		},
	}
}

func completionCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:         "completion SHELL",
		Short:       "Print shell completions",
		Long:        "Completion prints a completion script for bash, zsh or fish.",
		Example:     "  outrider completion bash > ~/.local/share/bash-completion/completions/outrider",
		Args:        cobra.ExactArgs(1),
		ValidArgs:   []string{"bash", "zsh", "fish"},
		Annotations: cli.Exits(),
		RunE: func(cmd *cobra.Command, args []string) error {
			var script bytes.Buffer
			var err error
			switch args[0] {
			case "bash":
				err = cmd.Root().GenBashCompletionV2(&script, true)
			case "zsh":
				err = cmd.Root().GenZshCompletion(&script)
			case "fish":
				err = cmd.Root().GenFishCompletion(&script, true)
			default:
				return cli.UsageError("no completions for %q: use bash, zsh or fish", cli.Shorten(args[0]))
			}
			if err != nil {
				return err
			}
			return a.Text(script.String())
		},
	}
}
