package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
	"outrider/offline/typed"
)

// archivePrune holds the options for removing old records from an archive.
//
// An archive consists of journals, which are append-only log files. One journal holds the
// messages. Three more make up the audit log, also called the logbook: read receipts, network
// changes, and actions on the archive. A legal hold, which exempts the records of a user or
// conversation from pruning, is stored as such an action.
type archivePrune struct {
	compliance.Options
	before          time.Time // the cutoff: records of earlier messages are removed
	hold            []string  // users and conversations to keep, besides those on legal hold
	holdFile        string
	dryRun          bool
	ignoreLogFaults bool // prune even if the audit log fails verification
	byClock         bool // the cutoff was derived from this machine's clock, which must therefore be trusted
}

func archivePruneCmd(a *cli.App) *cobra.Command {
	var o archivePrune
	var before string
	c := &cobra.Command{
		Use:   "prune DIR",
		Short: "Remove records from before a date",
		Long: `Prune permanently removes the records and attachments of messages sent before a
date (UTC). The archive user signs the removal, so that "verify" can tell it
from tampering.

Records on legal hold stay. --hold and --hold-file add holds for this run: a
user's name or id keeps everything they sent or could see; a room title or
conversation id keeps that conversation. If a name is unknown, nothing is
removed.

Read receipts in the audit log are pruned too. Its users, policies and actions
stay. So do the changes of a room that still exists or has records, because they
show who could see what.

Records that fail verification stay, as do the record after each and the newest
record. The archive user must be logged in on this node and the archiver
stopped; new messages wait meanwhile.`,
		Example: "  outrider archive prune /srv/archive --before 2026-01-01 --dry-run\n" +
			"  outrider archive prune /srv/archive --before 2026-01-01 --hold mora --hold lindqvist\n" +
			"  outrider archive prune /srv/archive --before 2026-01-01 --hold-file holds.txt",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup, cli.ExitFault),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			o.Dir = args[0]
			if before == "" {
				return cli.UsageError("--before needs a date such as 2026-01-02; earlier messages are removed")
			}
			if o.before, err = parseDay(before, time.Time{}); err != nil {
				return err
			}
			// A user removes all records by giving tomorrow's date. Two days are allowed, so
			// that tomorrow's date in any time zone is accepted.
			if o.before.After(time.Now().AddDate(0, 0, 2)) {
				return cli.UsageError("--before %s is in the future; nothing was removed", before)
			}
			return pruneArchive(cmd.Context(), a, o)
		},
	}
	f := c.Flags()
	f.StringVar(&before, "before", "", "the first day to keep, as 2026-01-02 (required)")
	f.StringArrayVar(&o.hold, "hold", nil, "a user or conversation whose records to keep (repeatable)")
	f.StringVar(&o.holdFile, "hold-file", "", "a file of users and conversations to keep, one per line")
	f.BoolVar(&o.dryRun, "dry-run", false, "show what would be removed")
	f.BoolVar(&o.ignoreLogFaults, "despite-logbook", false, "prune even if the audit log fails verification and may be missing holds")
	archiveFlags(c, &o.Options)
	return c
}

func pruneArchive(ctx context.Context, a *cli.App, o archivePrune) error {
	var err error
	if o.hold, err = o.holds(); err != nil {
		return err
	}
	j, err := compliance.Open(o.Options)
	if err != nil {
		return archiveError(err)
	}
	defer func() { _ = j.Close() }() // all appends have been synced
	c, err := a.Client()
	if err != nil {
		return err
	}
	if err := checkOwnArchive(ctx, c, j); err != nil {
		return err
	}
	if err := checkNamesKnown(ctx, c, o.Options, o.hold, "nothing was removed"); err != nil {
		return err
	}
	reads, err := compliance.OpenBook(o.Options, compliance.Reads)
	if err != nil {
		return archiveError(err)
	}
	defer func() { _ = reads.Close() }() // all appends have been synced
	done, err := o.prune(ctx, c, j, reads)
	if err != nil {
		return archiveError(err)
	}
	if a.JSON {
		return a.Emit(map[string]any{"dry_run": o.dryRun, "before": o.before.Format(time.DateOnly), "pruned": done})
	}
	what := "removed"
	if o.dryRun {
		what = "would be removed"
	}
	a.Printf("%s %s, with %s; %d stay\n", cli.Plural(int(done.Removed), "record", "records"), what, cli.Plural(done.Attachments, "file", "files"), done.Left)
	if done.Held > 0 {
		a.Printf("%d older ones are on legal hold\n", done.Held)
	}
	if done.Needed > 0 {
		a.Printf("%d older ones stay because they record room membership\n", done.Needed)
	}
	if done.Unsound > 0 {
		a.Printf("%d older ones stay because they or the preceding record failed verification\n", done.Unsound)
		a.Next("outrider archive verify %s", cli.OneWord(o.Dir))
	}
	return a.WriteErr
}

// prune removes old records from the journals of messages and of read receipts. It keeps the
// journal of actions locked throughout. Otherwise a legal hold could be confirmed during the
// removal, too late to protect its records.
func (o archivePrune) prune(ctx context.Context, c *cli.Client, messages, reads *compliance.Journal) (done compliance.Pruned, err error) {
	actionLog, err := openAuditLog(ctx, c, o.Options)
	if err != nil {
		return done, err
	}
	defer actionLog.close()
	day := o.before.Format(time.DateOnly)
	asked := action{kind: compliance.ActPrune, words: "asked to remove what is older than " + day}
	if o.dryRun {
		asked = action{kind: compliance.ActLook, words: "asked what is older than " + day}
	}
	if o.ignoreLogFaults {
		asked.words += ", whatever is wrong with the logbook"
	}
	proof, err := actionLog.writeSigned(ctx, asked)
	if err != nil {
		return done, err
	}
	if o.byClock && (proof.Clock == "unsynced" || time.Since(proof.At).Abs() > time.Hour) {
		return done, errors.New("this machine's clock is not trusted")
	}
	p, err := o.plan(proof.By)
	if err != nil {
		return done, err
	}
	sign := func(s compliance.Statement) ([]byte, error) { return signStatement(ctx, c, s) }
	if done, err = messages.Prune(p, sign); err != nil || o.dryRun {
		return done, err
	}
	prunedReads, err := reads.Prune(p, sign)
	if err != nil {
		return done, err
	}
	_, err = actionLog.writeSigned(ctx, action{kind: compliance.ActPrune, words: fmt.Sprintf("removed %d records, %d files and %d reads older than %s; %d records are held",
		done.Removed, done.Attachments, prunedReads.Removed, day, done.Held)})
	return done, err
}

// plan decides which records to keep, using only records that pass verification. Its argument
// is the archive user, whose signature makes a hold valid.
func (o archivePrune) plan(reader compliance.Signer) (p compliance.Pruning, err error) {
	messageReport, err := compliance.Verify(o.Options, nil, nil)
	if err != nil {
		return p, err
	}
	// Verify the audit log in a copy of the report without the findings about messages, so that
	// only faults of the audit log stop the pruning.
	logReport := messageReport
	logReport.Findings = nil
	if err := logReport.VerifyLogbook(o.Options, compliance.Acts, compliance.Network); err != nil {
		return p, err
	}
	if !logReport.Sound() && !o.ignoreLogFaults {
		return p, &cli.Failure{Exit: cli.ExitFault, Code: "not_sound", Message: "the audit log failed verification, so holds may be missing from it; nothing was removed",
			Hint: "restore the directory logbook from a copy, or give every hold with --hold and add --despite-logbook", Next: "outrider archive verify " + cli.OneWord(o.Dir)}
	}
	holds, err := inquiry.Holds(o.Options, reader)
	if err != nil {
		return p, err
	}
	for _, h := range holds {
		o.hold = append(o.hold, h.Of)
	}
	eachVerified := func(each func([]byte, *compliance.Record) error) error { return messageReport.Each(o.Options, each) }
	cast, err := inquiry.ReadCast(o.Options, eachVerified)
	if err != nil {
		return p, err
	}
	p, err = cast.Retention(eachVerified, o.before, o.hold)
	p.Try = o.dryRun
	return p, err
}

// checkOwnArchive checks that the logged-in user is the archive user of j. Another user's key
// could sign the removal too, but verifiers would not recognise it.
func checkOwnArchive(ctx context.Context, c *cli.Client, j *compliance.Journal) error {
	var q wire.ArchiveQueue
	if _, err := c.Call(ctx, "GET", "/v1/archive/queue", nil, &q); err != nil {
		return err
	}
	known, err := headOf(q)
	if err != nil {
		return err
	}
	if have := j.Head(); known.N == 0 || have != known {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "other_archive", Message: "the logged-in user is not this archive's user, or the archive has records that the node does not know of",
			Hint: "log in as the archive user; `outrider archive run NAME --out DIR --once` brings the node up to date"}
	}
	return nil
}

// holds returns the users and conversations given with --hold and --hold-file.
func (o archivePrune) holds() (out []string, err error) {
	out = append(out, o.hold...)
	if o.holdFile != "" {
		f, err := os.Open(o.holdFile)
		if err != nil {
			return nil, &cli.Failure{Exit: cli.ExitMissing, Code: "no_file", Message: err.Error()}
		}
		defer f.Close()
		for lines := typed.NewLines(f); ; {
			line, err := lines.Next(1024)
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				return nil, cli.UsageError("%s: %v", o.holdFile, err)
			}
			text, err := line.Text()
			if err != nil {
				return nil, cli.UsageError("%s: %v", o.holdFile, err)
			}
			out = append(out, text)
		}
	}
	n := 0
	for _, h := range out {
		h = strings.TrimSpace(h)
		if h != "" {
			out[n] = h
			n++
		}
	}
	return out[:n], nil
}

// checkNamesKnown rejects a name that neither the archive nor the node knows. Such a name is a
// typo, and would leave the intended records unprotected. The last argument is appended to the
// error message.
func checkNamesKnown(ctx context.Context, c *cli.Client, o compliance.Options, names []string, outcome string) error {
	if len(names) == 0 {
		return nil
	}
	people, err := c.People(ctx)
	if err != nil {
		return err
	}
	cast, err := inquiry.QuickCast(o)
	if err != nil {
		return archiveError(err)
	}
	for _, name := range names {
		unknown, err := cast.Unknown(o, inquiry.Query{People: []string{name}, Conversations: []string{name}})
		if err != nil {
			return archiveError(err)
		}
		known := len(unknown) < 2 // as a user or as a conversation
		for _, p := range people {
			known = known || strings.EqualFold(p.ID, name) || p.Name != "" && typed.SameName(p.Name, name)
		}
		if !known {
			return &cli.Failure{Exit: cli.ExitMissing, Code: "not_found", Message: "no user or conversation in the archive is called " + cli.Shorten(name) + "; " + outcome, Next: "outrider user list"}
		}
	}
	return nil
}
