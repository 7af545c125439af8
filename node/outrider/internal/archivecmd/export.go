package archivecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"outrider/node/chat"
	"outrider/node/internal/base/space"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/offline/compliance"
	"outrider/offline/compliance/export"
	"outrider/offline/compliance/inquiry"
)

// archiveExport holds the options of "archive export".
type archiveExport struct {
	compliance.Options
	queryFlags
	to, format string // to is the output path; if it is empty, the export goes to standard output
	all, bom   bool
}

func archiveExportCmd(a *cli.App) *cobra.Command {
	var o archiveExport
	var key string
	c := &cobra.Command{
		Use:   "export DIR",
		Short: "Verify an archive and export its records",
		Long: `Export verifies an archive and copies all records, or those that match the
filters of "search".

  jsonl   the records unchanged, one per line
  csv     one record per row; text that a spreadsheet could read as a formula,
          number or date is prefixed with an apostrophe
  eml     a directory with one email per record, files attached
  html    a directory of web pages: open index.html

If verification fails, only intact records are copied (all with --all). The
problems are listed on standard error and, with --to, in FILE.findings.json. The
exit code is then 10.

Call records identify participants by hashes. With --to FILE,
FILE.participants.json maps them to users.`,
		Example: "  outrider archive export /srv/archive --since 2026-01-02 --until 2026-01-03 --to january.jsonl\n" +
			"  outrider archive export /srv/archive --user mora --find fuel --format csv --to mora.csv\n" +
			"  outrider archive export /srv/archive --conversation Convoy --format html --to convoy",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitFault),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.Dir = args[0]
			if err := o.parse(); err != nil {
				return err
			}
			if o.Trust, err = parseTrustedKey(key); err != nil {
				return err
			}
			switch {
			case !o.writesDirectory() && o.format != "jsonl" && o.format != "csv":
				return cli.UsageError("--format is eml, html, jsonl or csv, not %q", o.format)
			case o.writesDirectory() && o.to == "":
				return cli.UsageError("--format %s writes a directory: name it with --to", o.format)
			case o.bom && o.format != "csv":
				return cli.UsageError("--bom is for --format csv")
			}
			return exportArchive(cmd.Context(), a, o)
		},
	}
	f := c.Flags()
	o.register(c)
	f.StringVar(&o.to, "to", "", "file or directory to write, which must not exist (default standard output)")
	f.StringVar(&o.format, "format", "jsonl", "jsonl, csv, eml or html")
	f.BoolVar(&o.bom, "bom", false, "start CSV with a UTF-8 byte order mark, for Excel")
	f.BoolVar(&o.all, "all", false, "include records that fail verification")
	keyFlag(c, &key)
	archiveFlags(c, &o.Options)
	return c
}

// writesDirectory reports whether the format produces a directory and not a single file.
func (o archiveExport) writesDirectory() bool { return o.format == "eml" || o.format == "html" }

// parseDay parses a date such as 2026-01-02. It returns fallback for an empty string.
func parseDay(s string, fallback time.Time) (time.Time, error) {
	if s == "" {
		return fallback, nil
	}
	t, err := time.Parse(time.DateOnly, s)
	if err != nil {
		return t, cli.UsageError("%q is not a date; write it as 2026-01-02", s)
	}
	return t, nil
}

// participantsFile returns the name of the file beside an export that maps participant hashes
// to users.
func participantsFile(to string) string { return to + ".participants.json" }

// findingsFile returns the name of the file beside an export that lists the archive's
// verification failures.
func findingsFile(to string) string { return to + ".findings.json" }

// exportArchive verifies and exports an archive. If verification fails it still exports, and
// then returns a failure.
func exportArchive(ctx context.Context, a *cli.App, o archiveExport) error {
	rep, err := verifyAll(ctx, a, o.Options)
	if err != nil {
		return err
	}
	x := &exporter{archiveExport: o, a: a, rep: rep, names: map[string]string{}}
	if err := x.run(ctx); err != nil {
		return err
	}
	if rep.Sound() && x.missing > 0 && o.writesDirectory() {
		return &cli.Failure{Exit: cli.ExitFault, Code: "lacks", Message: "the export lacks " + cli.Plural(x.missing, "attachment", "attachments"),
			Hint: "if attachments are kept in another directory, name it with --attachments"}
	}
	if rep.Sound() {
		return nil
	}
	showFaults(func(format string, args ...any) { _, _ = fmt.Fprintf(a.Err, format, args...) }, rep)
	leftOut := fmt.Sprintf("; %s left out", cli.Plural(rep.Spoilt, "line was", "lines were"))
	if o.all || rep.Spoilt == 0 {
		leftOut = ""
	}
	return &cli.Failure{Exit: cli.ExitFault, Code: "not_sound", Message: "the archive failed verification" + leftOut, Next: "outrider archive verify " + cli.OneWord(o.Dir)}
}

// run writes the export and its companion files, none of which may exist yet.
func (x *exporter) run(ctx context.Context) error {
	a, o, rep := x.a, x.archiveExport, x.rep
	companions := []string{participantsFile(o.to)}
	if !rep.Sound() {
		companions = append(companions, findingsFile(o.to))
	}
	for _, path := range append(companions, o.to) {
		if _, err := os.Lstat(path); o.to != "" && !errors.Is(err, os.ErrNotExist) {
			return cli.ExistsFailure(path)
		}
	}
	var err error
	if x.cast, err = inquiry.ReadCast(o.Options, x.each); err != nil {
		return archiveError(err)
	}
	if err := checkNames(x.cast, o.Options, o.Query); err != nil {
		return err
	}
	if o.to != "" {
		if err := x.fits(datadir.DiskBudget(a, filepath.Dir(filepath.Clean(o.to)))); err != nil {
			return cli.CannotWrite(o.to, err)
		}
	}
	words := fmt.Sprintf("exported %v as %s to %s", o.queryFlags, o.format, cmp.Or(o.to, "standard output"))
	if err := logAccess(ctx, a, o.Options, action{kind: compliance.ActExport, words: words}); err != nil {
		return err
	}
	switch {
	case o.to == "":
		return x.toStream(a.Out)
	case o.writesDirectory():
		err = x.toFolder()
	default:
		err = cli.NewFile(o.to, x.toStream)
	}
	if err == nil && len(x.names) > 0 && !o.writesDirectory() {
		err = writeNewJSON(participantsFile(o.to), x.names)
	}
	if err == nil && !rep.Sound() {
		err = writeNewJSON(findingsFile(o.to), rep)
	}
	if err == nil && o.writesDirectory() && !a.JSON {
		a.Printf("%s in %s\n", cli.Plural(x.count, "record", "records"), cli.Clean(o.to))
	}
	return err
}

// An exporter writes the export of a verified archive.
type exporter struct {
	archiveExport
	a       *cli.App
	rep     compliance.Report // the result of verification
	cast    *inquiry.Cast     // the archive's users and conversations
	names   map[string]string // maps the hashes of call participants to users
	count   int               // records written
	missing int               // of those, the records whose attachment the archive lacks
}

// each calls visit for every record that passed verification or, with --all, for every record.
func (x *exporter) each(visit func([]byte, *compliance.Record) error) error {
	if x.all {
		return x.Options.Each(visit)
	}
	return x.rep.Each(x.Options, visit)
}

// fits estimates the export's size and checks it against the disk budget, before anything is written.
func (x *exporter) fits(disk space.Budget) error {
	if disk.Free == nil {
		return nil
	}
	var size int64
	f := x.cast.Filter(x.Query)
	err := x.each(func(line []byte, r *compliance.Record) error {
		if !f.Wants(r) {
			return nil
		}
		size += 2 * int64(len(line))
		if x.format == "eml" {
			size += 4096 // one file per record
		}
		if !x.writesDirectory() || r.File == nil {
			return nil
		}
		if attached, err := x.OpenCopy(r); err == nil { // a missing attachment is reported later, by the export itself
			defer attached.Close()
			n, _ := attached.Seek(0, io.SeekEnd)
			size += n + n/2 // as base64
		}
		return nil
	})
	return cmp.Or(err, disk.Ask(size))
}

// toStream writes the export as JSON lines or CSV.
func (x *exporter) toStream(out io.Writer) error {
	if x.format == "jsonl" {
		return x.write(export.Lines(out))
	}
	if x.bom {
		if _, err := io.WriteString(out, "\uFEFF"); err != nil {
			return err
		}
	}
	w, err := export.Table(out, x.cast)
	if err != nil {
		return err
	}
	return x.write(w)
}

// toFolder writes the export to a new directory. On failure it removes the directory, because a
// partial export could be mistaken for a complete one.
func (x *exporter) toFolder() (err error) {
	if err := os.Mkdir(x.to, 0o700); err != nil {
		return cli.UsageError("%v", err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.RemoveAll(x.to))
		}
	}()
	dir, err := os.OpenRoot(x.to)
	if err != nil {
		return err
	}
	defer dir.Close()
	w := export.Mails(dir, x.Options, x.cast)
	if x.format == "html" {
		if w, err = export.Pages(dir, x.Options, x.cast, x.note()); err != nil {
			return err
		}
	}
	if err := x.write(w); err != nil {
		return err
	}
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	return errors.Join(unix.Syncfs(int(f.Fd())), f.Close()) // the user may unplug the drive next
}

// note returns the lines on the first HTML page that describe the export and the archive's signature.
func (x *exporter) note() []string {
	note := []string{fmt.Sprintf("Exported on %s UTC: %v.", time.Now().UTC().Format(time.DateTime), x.queryFlags),
		fmt.Sprintf("The archive has %d records and is %s.", x.rep.Records, verdict(x.rep))}
	if p := x.rep.Proof; p != nil {
		return append(note, fmt.Sprintf("The key %s signed it up to record %d on %s.", chat.Fingerprint(p.By.User, p.By.Key), p.N, signedAt(p)))
	}
	return append(note, "It has no valid signature.")
}

// write passes the matching records to w, and closes it.
func (x *exporter) write(w export.Writer) error {
	f := x.cast.Filter(x.Query)
	err := x.each(func(line []byte, r *compliance.Record) error {
		if !f.Wants(r) {
			return nil
		}
		x.count++
		if noteMissingFile(x.a, x.Options, r) {
			x.missing++
		}
		maps.Copy(x.names, r.Participants())
		return w.Add(line, r)
	})
	return errors.Join(err, w.Close())
}

// writeNewJSON writes v as JSON to a file that must not exist yet.
func writeNewJSON(path string, v any) error {
	return cli.NewFile(path, func(w io.Writer) error {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		return e.Encode(v)
	})
}
