package nodecmd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/doctor"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/node/report"
)

// ReportCmd returns "outrider report", which collects redacted diagnostics in a zip file.
func ReportCmd(a *cli.App) *cobra.Command {
	var to string
	var addresses bool
	c := &cobra.Command{
		Use:   "report",
		Short: "Collect diagnostics for a bug report",
		Long: `Report writes a zip file with the version, settings, metrics, doctor's findings,
recent log lines, the last crash's stack traces and system information. It
contains no keys, messages or positions. User names and personal paths are
redacted, as are IP addresses and host names unless --addresses is given. The
node need not be running. Review the file before sharing it.

For a MEDEVAC, SALUTE or SITREP, see "outrider form".`,
		Example:     "  outrider report\n  outrider report --to /media/usb",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := writeReport(cmd.Context(), a, to, addresses)
			if err != nil {
				return err
			}
			if a.JSON {
				return a.Emit(map[string]string{"file": path})
			}
			a.Printf("%s\n", cli.Clean(path))
			return a.WriteErr
		},
	}
	c.Flags().StringVar(&to, "to", ".", "the directory to write to")
	c.Flags().BoolVar(&addresses, "addresses", false, "keep IP addresses and host names")
	return c
}

// writeReport writes the report to a new file in outDir, and returns the file's path.
func writeReport(ctx context.Context, a *cli.App, outDir string, keepAddresses bool) (string, error) {
	dir, err := a.Dir()
	if err != nil {
		return "", err
	}
	if st, err := os.Stat(outDir); err != nil || !st.IsDir() {
		return "", &cli.Failure{Exit: cli.ExitMissing, Code: "no_folder", Message: "there is no folder " + outDir, Hint: "is the drive mounted?"}
	}
	now := time.Now()
	parts, err := reportParts(ctx, a, dir, now, keepAddresses)
	if err != nil {
		return "", err
	}
	path := filepath.Join(outDir, "outrider-report-"+now.UTC().Format("20060102-150405")+".zip")
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", &cli.Failure{Exit: cli.ExitSetup, Code: "not_written", Message: "report: " + err.Error()}
	}
	err = errors.Join(report.Write(f, now, parts), f.Sync(), f.Close()) // sync, since the drive may be unplugged next
	if err != nil {
		err = errors.Join(&cli.Failure{Exit: cli.ExitSetup, Code: "not_written", Message: "report: " + err.Error(), Hint: "check the free space"}, os.Remove(path))
	}
	return path, err
}

// reportParts gathers the report's files. A part that cannot be read contains the error instead.
func reportParts(ctx context.Context, a *cli.App, dir string, now time.Time, keepAddresses bool) ([]report.Part, error) {
	e, err := doctorEnv(ctx, a)
	if err != nil {
		return nil, err
	}
	red := newRedactor(ctx, a, e, keepAddresses)
	lines, err := report.Lines(dir)
	if err != nil {
		lines = append(lines, err.Error()...)
	}
	trace, when := report.Crash(dir, now)
	if when.IsZero() {
		trace = []byte("no crash in the last week\n")
	}
	return []report.Part{
		{Name: "version.txt", Data: fmt.Appendf(nil, "command %s\nmade    %s\n", a.Version, now.UTC().Format(time.RFC3339))},
		{Name: "settings.toml", Data: red.Redact(reportSettings(a))},
		{Name: "status.json", Data: red.Redact(reportHealth(ctx, a))},
		{Name: "doctor.json", Data: red.Log(indented(doctor.Examine(ctx, e)))},
		{Name: "log.txt", Data: red.Log(lines)},
		{Name: "crash.txt", Data: red.Log(trace)},
		{Name: "machine.txt", Data: report.Machine(dir)},
	}, nil
}

// reportSettings returns the settings re-encoded, which omits the operator's private comments.
func reportSettings(a *cli.App) []byte {
	c, _, err := datadir.LoadSettings(a, "")
	if err != nil {
		return fmt.Appendf(nil, "# %v\n", err)
	}
	return []byte(c.Text(false))
}

func reportHealth(ctx context.Context, a *cli.App) []byte {
	h, err := healthOf(ctx, a)
	if err != nil {
		return indented(map[string]string{"no_answer": err.Error()})
	}
	return indented(h)
}

func indented(v any) []byte {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return []byte(err.Error())
	}
	return append(bytes.TrimSpace(b), '\n')
}
