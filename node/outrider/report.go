package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/doctor"
	"outrider/node/report"
)

func reportCmd(a *app) *cobra.Command {
	var to string
	var addresses bool
	c := &cobra.Command{
		Use:   "report",
		Short: "Collect diagnostics for a bug report",
		Long: `Report writes a zip file with the version, settings, metrics, doctor's findings,
recent log lines, the last crash's stack traces and system information. It
contains no keys, messages or positions. User names and personal paths are
redacted, as are IP addresses and host names unless --addresses is given. The
node need not be running. Review the file before sharing it.`,
		Example:     "  outrider report\n  outrider report --to /media/usb",
		Args:        cobra.NoArgs,
		Annotations: exits(exitMissing, exitSetup),
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := writeReport(cmd.Context(), a, to, addresses)
			if err != nil {
				return err
			}
			if a.json {
				return a.emit(map[string]string{"file": path})
			}
			a.printf("%s\n", clean(path))
			return a.werr
		},
	}
	c.Flags().StringVar(&to, "to", ".", "the directory to write to")
	c.Flags().BoolVar(&addresses, "addresses", false, "keep IP addresses and host names")
	return c
}

// writeReport makes the file in a folder and returns its path.
func writeReport(ctx context.Context, a *app, to string, addresses bool) (string, error) {
	dir, err := a.dir()
	if err != nil {
		return "", err
	}
	if st, err := os.Stat(to); err != nil || !st.IsDir() {
		return "", &failure{exit: exitMissing, code: "no_folder", message: "there is no folder " + to, hint: "is the drive mounted?"}
	}
	now := time.Now()
	parts, err := reportParts(ctx, a, dir, now, addresses)
	if err != nil {
		return "", err
	}
	path := filepath.Join(to, "outrider-report-"+now.UTC().Format("20060102-150405")+".zip")
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return "", &failure{exit: exitSetup, code: "not_written", message: "report: " + err.Error()}
	}
	err = errors.Join(report.Write(f, now, parts), f.Sync(), f.Close()) // a stick is pulled out soon
	if err != nil {
		err = errors.Join(&failure{exit: exitSetup, code: "not_written", message: "report: " + err.Error(), hint: "check the free space"}, os.Remove(path))
	}
	return path, err
}

// reportParts gathers the report. What cannot be had is told in its place.
func reportParts(ctx context.Context, a *app, dir string, now time.Time, addresses bool) ([]report.Part, error) {
	e, err := surroundings(ctx, a)
	if err != nil {
		return nil, err
	}
	red := redactor(ctx, a, e, addresses)
	lines, err := report.Lines(dir)
	if err != nil {
		lines = append(lines, err.Error()...)
	}
	trace, when := report.Crash(dir, now)
	if when.IsZero() {
		trace = []byte("no crash in the last week\n")
	}
	return []report.Part{
		{Name: "version.txt", Data: fmt.Appendf(nil, "command %s\nmade    %s\n", a.version, now.UTC().Format(time.RFC3339))},
		{Name: "settings.toml", Data: red.Redact(reportSettings(a))},
		{Name: "status.json", Data: red.Redact(reportHealth(ctx, a))},
		{Name: "doctor.json", Data: red.Log(indented(doctor.Examine(ctx, e)))},
		{Name: "log.txt", Data: red.Log(lines)},
		{Name: "crash.txt", Data: red.Log(trace)},
		{Name: "machine.txt", Data: report.Machine(dir)},
	}, nil
}

// reportSettings writes the settings anew: comments in the file are the
// operator's own business.
func reportSettings(a *app) []byte {
	c, _, err := loadConfig(a, "")
	if err != nil {
		return fmt.Appendf(nil, "# %v\n", err)
	}
	return []byte(c.Text(false))
}

func reportHealth(ctx context.Context, a *app) []byte {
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

// keepTraces lets a node that has its folder keep its newest log lines and the
// traces of a crash there. Without room for them the node runs all the same.
func keepTraces(o *upOptions) (stop func()) {
	var ends []func() error
	if l, err := report.OpenLog(o.Dir); err != nil {
		o.Log.Warn("cannot open the log file", "err", err)
	} else {
		kept := slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelInfo, ReplaceAttr: report.Quiet})
		o.Log = slog.New(slog.NewMultiHandler(o.Log.Handler(), kept))
		ends = append(ends, l.Close)
	}
	if end, err := report.WatchCrashes(o.Dir); err != nil {
		o.Log.Warn("cannot open the crash log", "err", err)
	} else {
		ends = append(ends, end)
	}
	log := o.Log
	return func() {
		for i := len(ends) - 1; i >= 0; i-- {
			if err := ends[i](); err != nil {
				log.Warn("cannot close the log files", "err", err)
			}
		}
	}
}
