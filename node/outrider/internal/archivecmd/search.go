package archivecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
	"outrider/offline/compliance/export"
	"outrider/offline/compliance/inquiry"
)

// A queryFlags is an archive query as given by the filter flags.
type queryFlags struct {
	inquiry.Query
	since, until string // the unparsed values of --since and --until
}

// register adds the filter flags to c.
func (q *queryFlags) register(c *cobra.Command) {
	f := c.Flags()
	f.StringVar(&q.since, "since", "", "first date or time (UTC), as 2026-01-02 or \"2026-01-02 14:30\"")
	f.StringVar(&q.until, "until", "", "the day after the last, as 2026-01-03, or the end time")
	f.StringArrayVar(&q.People, "user", nil, "only what this user (name or id) sent or could see")
	f.StringArrayVar(&q.Conversations, "conversation", nil, "only this room (title or id) or direct chat (as mora+haas)")
	f.StringArrayVar(&q.Words, "find", nil, "only records with this word")
}

// parse sets From and Until from the flags.
func (q *queryFlags) parse() (err error) {
	if q.From, err = parseDayOrTime(q.since); err == nil {
		q.Until, err = parseDayOrTime(q.until)
	}
	switch {
	case err != nil || q.Until.IsZero() || q.Until.After(q.From):
	case q.since == q.until && len(q.until) == len(time.DateOnly): // equal dates select that day
		q.Until = q.Until.AddDate(0, 0, 1)
	default:
		return cli.UsageError("--until must be later than --since")
	}
	return err
}

// parseDayOrTime parses a date with an optional time. It returns the zero time for an empty string.
func parseDayOrTime(s string) (time.Time, error) {
	for _, layout := range []string{"2006-01-02 15:04", time.DateTime, time.RFC3339} {
		if t, err := time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return parseDay(s, time.Time{})
}

// String describes the query in words, for the audit log.
func (q queryFlags) String() string {
	words := "records"
	for _, part := range [][2]string{
		{"of", strings.Join(q.People, " or ")}, {"in", strings.Join(q.Conversations, " or ")}, {"with", strings.Join(q.Words, " and ")}, {"since", q.since}, {"until", q.until},
	} {
		if part[1] != "" {
			words += " " + part[0] + " " + part[1]
		}
	}
	if words == "records" {
		return "all records"
	}
	return words
}

func utc(t time.Time) string { return t.UTC().Format(time.DateTime) }

// checkIsArchive rejects a directory that has no journal (log file) of messages. A search there
// would find nothing, which would be misleading.
func checkIsArchive(o compliance.Options) error {
	if !o.Exists() {
		return &cli.Failure{Exit: cli.ExitMissing, Code: "no_folder", Message: "there is no archive in " + o.Dir, Hint: "is its disk mounted? --prefix names journal files of another name"}
	}
	return nil
}

// beginQuery records an access in the audit log with the given description, updates the search
// index, and returns the archive's users and conversations. It fails if q names unknown ones.
func beginQuery(ctx context.Context, a *cli.App, o compliance.Options, q inquiry.Query, description string) (*inquiry.Cast, error) {
	if err := checkIsArchive(o); err != nil {
		return nil, err
	}
	if err := logAccess(ctx, a, o, action{kind: compliance.ActLook, words: description}); err != nil {
		return nil, err
	}
	if o.HasLogbook() { // an archive without an audit log is never modified
		if err := errors.Join(o.Index(), o.Book(compliance.Reads).Index()); err != nil {
			_, _ = fmt.Fprintf(a.Err, "outrider: this may take long: %s\n", cli.Clean(err.Error()))
		}
	}
	cast, err := inquiry.QuickCast(o)
	if err != nil {
		return nil, archiveError(err)
	}
	return cast, checkNames(cast, o, q)
}

// inquiryCmd completes c as a command whose first argument is an archive directory. The command
// passes the remaining arguments to the callback, and fails if that meets a damaged record.
func inquiryCmd(a *cli.App, c *cobra.Command, run func(ctx context.Context, o compliance.Options, args []string) error) *cobra.Command {
	var o compliance.Options
	if c.Args == nil {
		c.Args = cobra.ExactArgs(1)
	}
	c.Annotations = cli.Exits(cli.ExitMissing, cli.ExitConflict, cli.ExitSetup, cli.ExitFault)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		o.Dir = args[0]
		var damage damageList
		o.OnDamage = damage.add
		err := run(cmd.Context(), o, args[1:])
		return cmp.Or(damage.report(a, o), err)
	}
	archiveFlags(c, &o)
	return c
}

func archiveSearchCmd(a *cli.App) *cobra.Command {
	var q queryFlags
	var limit uint16
	c := inquiryCmd(a, &cobra.Command{
		Use:   "search DIR",
		Short: "Find records by user, word, time and conversation",
		Long: `Search lists matching records in archive order. The filters are repeatable: a
record must match any --user, any --conversation and every --find. Words match
anywhere in texts, edits, file names and titles, ignoring case and accents. The
same date for --since and --until means that day. With --json the records are
printed unchanged.

It needs no node and verifies no signature; "export" takes the same filters and
verifies.`,
		Example: "  outrider archive search /srv/archive --find fuel --since 2026-01-02\n  outrider archive search /srv/archive --conversation mora+haas",
	}, func(ctx context.Context, o compliance.Options, _ []string) error {
		if err := q.parse(); err != nil {
			return err
		}
		return archiveSearch(ctx, a, o, q, int(limit))
	})
	q.register(c)
	c.Flags().Uint16Var(&limit, "limit", 100, "maximum number of records; 0 for all")
	return c
}

// maxTableRows is how many rows are buffered and aligned as one table.
const maxTableRows = 1000

// A recordList prints records: unchanged with --json, and otherwise as rows of a table.
type recordList struct {
	a    *cli.App
	head []string // the table's column headings
	rows [][]string
}

func (l *recordList) add(line []byte, row ...string) error {
	if l.a.JSON {
		l.a.Printf("%s\n", cli.CleanJSON(line))
		return l.a.WriteErr
	}
	if len(l.rows) == maxTableRows {
		l.a.Table(l.head, l.rows)
		l.rows = nil
	}
	l.rows = append(l.rows, row)
	return l.a.WriteErr
}

func (l *recordList) end() error {
	if !l.a.JSON {
		l.a.TableOr("nothing found", l.head, l.rows)
	}
	return l.a.WriteErr
}

func archiveSearch(ctx context.Context, a *cli.App, o compliance.Options, q queryFlags, limit int) error {
	cast, err := beginQuery(ctx, a, o, q.Query, "searched for "+q.String())
	if err != nil {
		return err
	}
	list := recordList{a: a, head: []string{"RECORD", "TIME (UTC)", "IN", "FROM", "TYPE", "TEXT"}}
	more, err := cast.Search(o, q.Query, limit, func(line []byte, r *compliance.Record) error {
		noteMissingFile(a, o, r)
		return list.add(line, fmt.Sprint(r.X().N), utc(inquiry.Time(r)), cli.Shorten(cast.Where(r)), r.Sender, export.Kind(r), cli.Shorten(export.Body(r)))
	})
	if err != nil {
		return archiveError(err)
	}
	if err = list.end(); more {
		_, _ = fmt.Fprintf(a.Err, "these are the first %d; narrow the search, or raise --limit\n", limit)
	}
	return err
}

func archiveShowCmd(a *cli.App) *cobra.Command {
	return inquiryCmd(a, &cobra.Command{
		Use:   "show DIR RECORD",
		Short: "Show a record with its recipients and history",
		Long: `Show prints one record, given its number or message_id: who could see it at the
time, who read it and when, and any edits, replies or recall. It needs no node.

For a room it lists both the members at the time and the users for whom the
message was encrypted. They differ if a membership change had not reached the
sender.`,
		Example: "  outrider archive show /srv/archive 812",
		Args:    cobra.ExactArgs(2),
	}, func(ctx context.Context, o compliance.Options, args []string) error {
		cast, err := beginQuery(ctx, a, o, inquiry.Query{}, "looked at record "+args[0])
		if err != nil {
			return err
		}
		s, err := cast.Story(o, args[0])
		switch {
		case errors.Is(err, inquiry.ErrNoRecord):
			return &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "the archive has no record " + cli.Shorten(args[0]), Next: "outrider archive search " + cli.OneWord(o.Dir)}
		case err != nil:
			return archiveError(err)
		}
		noteMissingFile(a, o, s.Record)
		if a.JSON {
			return a.Emit(s)
		}
		showStory(a, s)
		return a.WriteErr
	})
}

// showStory prints a record, the users who could see it, its read receipts, and the later
// records that refer to it.
func showStory(a *cli.App, s inquiry.Story) {
	r := s.Record
	a.Printf("record %d, %s from %s in %s, %s UTC\n  %s\n", r.X().N, cli.Clean(export.Kind(r)), cli.Clean(r.Sender), cli.Clean(s.Where), utc(inquiry.Time(r)), cli.Clean(export.Body(r)))
	a.Printf("could see it:\n")
	for _, w := range s.Witnesses {
		switch name := cli.Clean(w.Name); {
		case r.X().Audience != "" && !w.Member:
			a.Printf("  %s: not a member then, but it was encrypted for them\n", name)
		case r.X().Audience != "" && !w.Sealed:
			a.Printf("  %s: a member, though this copy was not encrypted for them\n", name)
		default:
			a.Printf("  %s\n", name)
		}
	}
	for _, read := range s.Reads {
		a.Printf("read by %s, reported %s UTC\n", cli.Clean(read.Sender), utc(inquiry.Time(read)))
	}
	for _, l := range s.Later {
		a.Printf("record %d, %s from %s, %s UTC  %s\n", l.X().N, cli.Clean(export.Kind(l)), cli.Clean(l.Sender), utc(inquiry.Time(l)), cli.Clean(cli.Shorten(export.Body(l))))
	}
}

func archiveLogCmd(a *cli.App) *cobra.Command {
	var q queryFlags
	c := inquiryCmd(a, &cobra.Command{
		Use:   "log DIR [network|reads|acts]",
		Short: "Show the archive's audit log",
		Long: `Log lists one part of the archive's audit log; by default, network and acts:

  network   changes of users, keys, devices and policies; recipients of room
            messages; missing sequence numbers; if you name this part, also each
            step by which a node's messages were proven complete
  reads     who read which message
  acts      every start, stop, search, export, verification, hold and removal

It takes the filters of "search". With --json the records are printed unchanged.`,
		Example: "  outrider archive log /srv/archive acts\n  outrider archive log /srv/archive network --user mora",
		Args:    cobra.RangeArgs(1, 2),
	}, func(ctx context.Context, o compliance.Options, args []string) error {
		books := []compliance.Book{compliance.Network, compliance.Acts}
		if len(args) > 0 {
			books = []compliance.Book{compliance.Book(args[0])}
			if !slices.Contains(compliance.Books, books[0]) {
				return cli.UsageError("choose network, reads or acts, not %q", args[0])
			}
		}
		if err := q.parse(); err != nil {
			return err
		}
		return showAuditLog(ctx, a, o, q, books)
	})
	q.register(c)
	return c
}

// showAuditLog lists the matching records of the given books. A book is one of the three parts
// of the audit log, which is also called the logbook.
func showAuditLog(ctx context.Context, a *cli.App, o compliance.Options, q queryFlags, books []compliance.Book) error {
	cast, err := beginQuery(ctx, a, o, q.Query, fmt.Sprintf("looked in the logbook %v for %v", books, q))
	if err != nil {
		return err
	}
	list, f := recordList{a: a, head: []string{"TIME (UTC)", "TYPE", "WHO", "WHAT"}}, cast.Filter(q.Query)
	for _, b := range books {
		err := o.Book(b).Each(func(line []byte, r *compliance.Record) error {
			if !f.Wants(r) || len(books) > 1 && r.Event().Kind == compliance.EventNode { // node events would swamp the others
				return nil
			}
			e, who := r.Event(), r.Sender
			if b == compliance.Acts {
				who = fmt.Sprintf("%s (%s@%s)", cmp.Or(who, "no login"), e.Facts["account"], e.Facts["host"])
			}
			return list.add(line, utc(inquiry.Time(r)), e.Kind, who, r.Message)
		})
		if err != nil {
			return archiveError(err)
		}
	}
	return list.end()
}

// archiveLacksCmd returns "archive gaps".
func archiveLacksCmd(a *cli.App) *cobra.Command {
	return inquiryCmd(a, &cobra.Command{
		Use:     "gaps DIR",
		Aliases: []string{"lacks"},
		Short:   "List what is known to be missing from an archive",
		Long: `Gaps lists messages that were read but never archived, files without content,
replies without their original, and missing policy versions. It exits with 10 if
there are any.

For each node it says from when until when the archive is proven to have all
messages that were sent there, or why there is no proof.

It also notes when archiving began, when the archiver moved or stopped, and
missing sequence numbers. To detect changed or deleted records, use "verify".`,
		Example: "  outrider archive gaps /srv/archive",
	}, func(ctx context.Context, o compliance.Options, _ []string) error {
		cast, err := beginQuery(ctx, a, o, inquiry.Query{}, "asked what the archive lacks")
		if err != nil {
			return err
		}
		lacks, err := cast.Lacks(o)
		if err != nil {
			return archiveError(err)
		}
		nodes, err := cast.Coverage(o)
		if err != nil {
			return archiveError(err)
		}
		missing := 0
		var rows [][]string
		for _, l := range lacks {
			word := "note"
			if !l.Note {
				word, missing = "missing", missing+1
			}
			rows = append(rows, []string{utc(l.At), word, l.Text})
		}
		if a.JSON {
			err = a.Emit(map[string]any{"missing": missing, "lacks": lacks, "nodes": nodes})
		} else {
			a.TableOr("no notes", []string{"TIME (UTC)", "KIND", "WHAT"}, rows)
			a.Printf("\n")
			unproven := printCoverage(a, nodes)
			if missing == 0 {
				printVerdict(a, unproven)
			}
		}
		if err = errors.Join(err, a.WriteErr); err == nil && missing > 0 {
			return &cli.Failure{Exit: cli.ExitFault, Code: "lacks", Message: cli.Plural(missing, "thing is", "things are") + " known to be missing", Shown: a.JSON}
		}
		return err
	})
}
