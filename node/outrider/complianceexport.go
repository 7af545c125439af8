package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/offline/compliance"
	"outrider/offline/typed"
)

type complianceExport struct {
	compliance.Options
	to, format  string
	from, until time.Time
	users, find []string
	all         bool
}

func (a *app) complianceExportCmd() *cobra.Command {
	var o complianceExport
	var since, until, key string
	c := &cobra.Command{
		Use:   "export DIR",
		Short: "Copy records out of an archive, checked",
		Long: `Export checks an archive as verify does and copies the records of a period as
they stand, one per line. Days are UTC; without a period all records are copied.

With --user only what a person has sent or received is copied, with --find only
records with that word in their text, file name or link, whatever its capitals.
Both may be repeated: one of the persons, and every word.

Of an archive that is not sound the sound records are copied. What is wrong is
listed on standard error, with --to also in FILE.findings.json, and export exits
with 10. With --all the records in which something is wrong are copied, too.

--format csv writes a table for a spreadsheet, one record a row.

Records of calls name their participants by hashes. With --to FILE, and calls
among the records, FILE.participants.json says whose they are.`,
		Example: "  outrider compliance export /srv/archive --since 2026-01-02 --until 2026-01-03 --to january.jsonl\n" +
			"  outrider compliance export /srv/archive --user mora --find fuel --format csv --to mora.csv",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitMissing, exitConflict, exitFault),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.Dir = args[0]
			if o.from, err = day(since, time.Time{}); err != nil {
				return err
			}
			if o.until, err = day(until, time.Unix(1<<40, 0)); err != nil {
				return err
			}
			if o.Trust, err = trusted(key); err != nil {
				return err
			}
			if o.format != "jsonl" && o.format != "csv" {
				return usageError("--format is jsonl or csv, not %q", o.format)
			}
			return a.complianceExport(cmd.Context(), o)
		},
	}
	f := c.Flags()
	f.StringVar(&since, "since", "", "first day, as 2026-01-02")
	f.StringVar(&until, "until", "", "day after the last, as 2026-01-03")
	f.StringVar(&o.to, "to", "", "file to write, which must not exist (default standard output)")
	f.StringArrayVar(&o.users, "user", nil, "only what this person, by name or id, has sent or received")
	f.StringArrayVar(&o.find, "find", nil, "only records with this word")
	f.StringVar(&o.format, "format", "jsonl", "jsonl: the records as they stand; csv: a table")
	f.BoolVar(&o.all, "all", false, "also records in which something is wrong")
	keyFlag(c, &key)
	archiveFlags(c, &o.Options)
	return c
}

func day(s string, none time.Time) (time.Time, error) {
	if s == "" {
		return none, nil
	}
	t, err := time.Parse(time.DateOnly, s)
	if err != nil {
		return t, usageError("%q is no day; write it as 2026-01-02", s)
	}
	return t, nil
}

// participantsFile is where the map of participants stands beside an export.
func participantsFile(to string) string { return to + ".participants.json" }

// findingsFile says beside an export what is wrong with its archive.
func findingsFile(to string) string { return to + ".findings.json" }

func (a *app) complianceExport(ctx context.Context, o complianceExport) error {
	rep, err := compliance.Verify(o.Options, a.knownHead(ctx), nil)
	if err != nil {
		return archiveError(err)
	}
	if err := a.exportTo(o, rep); err != nil {
		return err
	}
	if rep.Sound() {
		return nil
	}
	a.showFaults(func(format string, args ...any) { _, _ = fmt.Fprintf(a.err, format, args...) }, rep)
	left := fmt.Sprintf("; %s left out", plural(rep.Spoilt, "line was", "lines were"))
	if o.all || rep.Spoilt == 0 {
		left = ""
	}
	return &failure{exit: exitFault, code: "not_sound", message: "the archive is not what was written" + left, next: "outrider compliance verify " + o.Dir}
}

func (a *app) exportTo(o complianceExport, rep compliance.Report) error {
	if o.to == "" {
		_, err := o.records(a.out, rep)
		return err
	}
	beside := []string{participantsFile(o.to)}
	if !rep.Sound() {
		beside = append(beside, findingsFile(o.to))
	}
	for _, path := range beside {
		if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
			return existsFailure(path)
		}
	}
	var names map[string]string
	err := newFile(o.to, func(w io.Writer) (err error) {
		names, err = o.records(w, rep)
		return err
	})
	if err == nil && len(names) > 0 {
		err = newJSON(participantsFile(o.to), names)
	}
	if err == nil && !rep.Sound() {
		err = newJSON(findingsFile(o.to), rep)
	}
	return err
}

// records copies what is asked for, and returns who is behind the hashes of
// participants in it.
func (o complianceExport) records(out io.Writer, rep compliance.Report) (map[string]string, error) {
	names := map[string]string{}
	w := bufio.NewWriter(out)
	put := func(line []byte, _ *compliance.Record) error {
		_, err := w.Write(append(line[:len(line):len(line)], '\n'))
		return err
	}
	table := csv.NewWriter(w)
	if o.format == "csv" {
		if err := table.Write(tableHead); err != nil {
			return nil, err
		}
		put = func(_ []byte, r *compliance.Record) error { return table.Write(tableRow(r)) }
	}
	each := func(line []byte, r *compliance.Record) error {
		if !o.wants(r) {
			return nil
		}
		maps.Copy(names, r.Participants())
		return put(line, r)
	}
	var err error
	if o.all {
		_, err = compliance.Verify(o.Options, nil, each)
	} else {
		err = rep.Each(o.Options, each)
	}
	table.Flush()
	return names, errors.Join(err, table.Error(), w.Flush())
}

// wants tells whether a record is asked for.
func (o complianceExport) wants(r *compliance.Record) bool {
	if at, err := r.When(); err != nil || at.Before(o.from) || !at.Before(o.until) {
		return false
	}
	theirs := len(o.users) == 0
	for _, u := range o.users {
		theirs = theirs || concerns(r, u)
	}
	if !theirs || len(o.find) == 0 {
		return theirs
	}
	text := typed.NameKey(strings.Join(append(links(r), said(r)), " "))
	for _, word := range o.find {
		if !strings.Contains(text, typed.NameKey(word)) {
			return false
		}
	}
	return true
}

// said is what a record says in words.
func said(r *compliance.Record) string {
	switch {
	case r.File != nil:
		return r.File.Filename
	case r.Edit != nil && r.Edit.Text != nil:
		return *r.Edit.Text
	}
	return r.Message
}

func links(r *compliance.Record) (out []string) {
	for _, l := range r.Links {
		out = append(out, l.URL)
	}
	return out
}

// kinds are the words of a table for the types of records.
var kinds = map[compliance.MsgType]string{
	compliance.TypeText: "text", compliance.TypeFile: "file", compliance.TypeLocation: "position", compliance.TypeEdit: "live position",
	compliance.TypeRecall: "recall", compliance.TypeCall: "call", compliance.TypeAttributes: "star", compliance.TypePrivate: "pin",
}

var tableHead = []string{"record", "time (UTC)", "type", "sender", "receiver", "text", "file", "latitude", "longitude", "about", "message id", "conversation"}

func tableRow(r *compliance.Record) []string {
	n, kind, copied, lat, lon, about := "", kinds[r.MsgType], "", "", "", ""
	if r.Outrider != nil {
		n, about = strconv.FormatUint(r.Outrider.N, 10), cmp.Or(r.Outrider.Share, r.Outrider.ReplyTo, r.Outrider.About)
	}
	if kind == "" {
		kind = strconv.Itoa(int(r.MsgType))
	}
	place := func(a, b compliance.Degrees) {
		lat, lon = strconv.FormatFloat(float64(a), 'f', -1, 64), strconv.FormatFloat(float64(b), 'f', -1, 64)
	}
	switch {
	case r.File != nil:
		copied = r.File.LocalFilename
	case r.Location != nil:
		place(r.Location.Latitude, r.Location.Longitude)
	case r.Edit != nil && r.Edit.Latitude != nil && r.Edit.Longitude != nil:
		place(*r.Edit.Latitude, *r.Edit.Longitude)
	case r.Edit != nil && r.Edit.OriginalMessageID != "":
		kind, about = strings.Replace(r.Edit.Type, "text", "edit", 1), r.Edit.OriginalMessageID
	case r.Control != nil:
		kind, about = controlRow(kind, r.Control)
	case r.Call != nil && r.Call.Duration != nil:
		about = r.Call.StartMsgID
	}
	row := []string{n, r.TimeISO, kind, r.Sender, r.Receiver, said(r), copied, lat, lon, about, r.MessageID, r.VGroupID}
	for i, cell := range row {
		if i != 7 && i != 8 {
			row[i] = inert(cell)
		}
	}
	return row
}

// controlRow is the word for a control record, and the message that it is about.
func controlRow(kind string, c *compliance.Control) (word, about string) {
	switch {
	case c.IsRecall != nil && !*c.IsRecall:
		kind = "delete"
	case c.Pinned != nil && !*c.Pinned:
		kind = "unpin"
	case len(c.Attributes) > 0 && !c.Attributes[0].IsStarred:
		return "unstar", c.Attributes[0].MsgID
	case len(c.Attributes) > 0:
		return kind, c.Attributes[0].MsgID
	}
	return kind, c.MsgID
}

// inert keeps a spreadsheet from taking what somebody wrote for a formula.
func inert(cell string) string {
	if cell != "" && strings.ContainsRune("=+-@\t\r", rune(cell[0])) {
		return "'" + cell
	}
	return cell
}

func existsFailure(path string) error {
	return &failure{exit: exitConflict, code: "exists", message: path + " exists already and was not touched"}
}

// newJSON writes a value into a file that must not exist.
func newJSON(path string, v any) error {
	return newFile(path, func(w io.Writer) error {
		e := json.NewEncoder(w)
		e.SetIndent("", "  ")
		e.SetEscapeHTML(false)
		return e.Encode(v)
	})
}

// newFile writes a file that must not exist, and returns when it is on disk.
func newFile(path string, write func(io.Writer) error) (err error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, os.ErrExist) {
		return existsFailure(path)
	}
	if err != nil {
		return usageError("%v", err)
	}
	defer func() { err = errors.Join(err, f.Sync(), f.Close()) }()
	return write(f)
}
