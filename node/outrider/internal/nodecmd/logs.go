package nodecmd

import (
	"bytes"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/internal/base/sleep"
	"outrider/node/outrider/internal/cli"
	"outrider/node/report"
)

func LogsCmd(a *cli.App) *cobra.Command {
	var follow bool
	var last uint
	c := &cobra.Command{
		Use:   "logs",
		Short: "Print the node's log",
		Long: `Logs prints the end of the log in the data directory, whether or not the node is
running. That log holds the newest 256 to 512 KiB at level info and above. Debug
lines go only to the node's standard error (the journal, under systemd).`,
		Example:     "  outrider logs\n  outrider logs -f -n 10",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitRefused, cli.ExitMissing),
		RunE:        func(cmd *cobra.Command, _ []string) error { return printLog(cmd.Context(), a, last, follow) },
	}
	c.Flags().BoolVarP(&follow, "follow", "f", false, "keep printing new lines until interrupted")
	c.Flags().UintVarP(&last, "lines", "n", 100, "number of lines to print from the end")
	return c
}

func printLog(ctx context.Context, a *cli.App, last uint, follow bool) error {
	dir, err := a.Dir()
	if err != nil {
		return err
	}
	seen, err := readLog(dir)
	if err != nil {
		return err
	}
	if len(seen) == 0 && !follow {
		return &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: "there is no log in " + dir, Hint: "start the node, or choose another data directory with --dir"}
	}
	printLogLines(a, seen[len(seen)-int(min(last, uint(len(seen)))):])
	for follow && a.WriteErr == nil {
		if !sleep.For(ctx, 500*time.Millisecond) {
			return nil
		}
		lines, err := readLog(dir)
		if err != nil {
			return err
		}
		printLogLines(a, newLines(seen, lines))
		seen = lines
	}
	return a.WriteErr
}

// readLog returns the complete lines of the log.
func readLog(dir string) ([]string, error) {
	raw, err := report.Lines(dir)
	if err != nil {
		return nil, &cli.Failure{Exit: cli.ExitRefused, Code: "no_permission", Message: err.Error(), Hint: "run this command as root or as the account that runs the node"}
	}
	return slices.Collect(strings.Lines(string(raw[:bytes.LastIndexByte(raw, '\n')+1]))), nil
}

// newLines returns what was appended to a log whose start may have been rotated away.
func newLines(before, now []string) []string {
	overlap := min(len(before), len(now))
	for !slices.Equal(before[len(before)-overlap:], now[:overlap]) {
		overlap--
	}
	return now[overlap:]
}

func printLogLines(a *cli.App, lines []string) {
	for _, line := range lines {
		line = strings.TrimSuffix(line, "\n")
		if a.JSON {
			_ = a.Emit(map[string]string{"line": line}) // a write error is kept in a.WriteErr
		} else {
			a.Printf("%s\n", cli.Clean(line))
		}
	}
}
