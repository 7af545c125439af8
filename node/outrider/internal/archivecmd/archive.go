// Package archivecmd implements "outrider archive": the commands that run, search, verify,
// export and prune the compliance archive. Start with [ArchiveCmd]. The archiver, which copies
// messages from the node to the archive directory, is in archive.go.
//
// The archive user, called the reader in code, receives a copy of every message and signs the
// archive. An archive consists of journals, which are append-only, hash-chained log files. One
// journal holds the messages. Three more make up the audit log, which the code also calls the
// logbook: network changes, read receipts, and actions on the archive.
package archivecmd

import (
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/base/sleep"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/datadir"
	"outrider/offline/compliance"
)

// ArchiveCmd returns "outrider archive" with all its subcommands.
func ArchiveCmd(a *cli.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "archive",
		Aliases: []string{"compliance"},
		Short:   "Run, search and verify the compliance archive",
		Long: `Archive keeps a compliance copy of a network's messages. A policy names the
archive user (outrider policy set GROUP --compliance NAME). That user receives a
copy of every message from the next full minute on, or at once from nodes that
have the policy, and cannot send. Every conversation shows "archived by NAME".

On the archive user's node, "run" starts the archiver, which writes the copies
to a directory. While it is stopped or the user is locked, copies wait at the
node. The archive is signed every hour, and "verify" checks it on any machine.

The archive's audit log records users, policies, read receipts and every command
run on the archive.`,
		Example: "  outrider archive run keeper --out /srv/archive\n  outrider archive status\n  outrider archive verify /srv/archive",
	}
	c.AddCommand(archiveRunCmd(a), archiveStatusCmd(a), archiveVerifyCmd(a), archiveExportCmd(a), archivePruneCmd(a),
		archiveSearchCmd(a), archiveShowCmd(a), archiveLogCmd(a), archiveLacksCmd(a), archiveHoldCmd(a), archiveReleaseCmd(a))
	c.AddCommand(archiverCmds(a)...)
	return c
}

// archiveRun holds the options of "archive run".
type archiveRun struct {
	name, passwordFile, credential string
	password                       []byte // if nil, it is read from passwordFile or a prompt
	once, fresh                    bool   // the flags --once and --fresh
	keepDays                       uint
	compliance.Options
}

func archiveRunCmd(a *cli.App) *cobra.Command {
	var o archiveRun
	c := &cobra.Command{
		Use:   "run NAME",
		Short: "Run the archiver for the archive user NAME",
		Long: `Run unlocks the archive user and writes incoming messages to the directory --out
until it is stopped (SIGTERM): one JSON record per line in receivedMessages.log,
with attachments beside it. A record is on disk before the node releases its
copy, so a crash neither loses nor duplicates records.

Every hour and on exit, the archive user's key signs the end of the archive in
receivedMessages.seals. Keep that file and the directory "logbook" (the audit
log) with the rest.

With --keep-days it prunes daily, provided that the node's clock is trusted. To
pause, stop it. To move it, restore the archive user on the new node
("outrider user restore"), run it here once more, then continue there with the
same directory.

The directory is never created, since its disk might just be unmounted. The
password comes from a prompt, --password-file (/dev/fd/N for a file descriptor)
or a systemd credential (--credential).`,
		Example: "  outrider archive run keeper --out /srv/archive\n  outrider archive run keeper --out /srv/archive --credential keeper\n" +
			"  outrider archive run keeper --out /srv/archive --password-file /dev/fd/3 --once",
		Args:        cobra.ExactArgs(1),
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitRefused, cli.ExitMissing, cli.ExitConflict, cli.ExitBusy, cli.ExitSetup, cli.ExitFault),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.name = args[0]
			return runArchiver(cmd.Context(), a, o)
		},
	}
	f := c.Flags()
	f.StringVar(&o.Dir, "out", "", "the archive directory (required)")
	archiveFlags(c, &o.Options)
	f.Int64Var(&o.MaxBytes, "rotate-bytes", compliance.DefaultMaxBytes, "size at which to start a new journal file")
	f.BoolVar(&o.LegacyID, "legacy-id", false, "write id as well as message_id, for older parsers")
	f.BoolVar(&o.LegacyQUID, "legacy-quid", false, "write quid instead of guid in saved items, for older parsers")
	f.BoolVar(&o.once, "once", false, "exit when nothing is waiting")
	f.BoolVar(&o.fresh, "fresh", false, "start a new archive even if the node knows of another")
	f.UintVar(&o.keepDays, "keep-days", 0, "remove records older than this many days unless on legal hold (default: keep all)")
	cli.PasswordFlag(c, &o.passwordFile, "password-file", "the archive user's password")
	f.StringVar(&o.credential, "credential", "", "read the archive user's password from this systemd credential (systemd.exec(5), LoadCredential=)")
	return c
}

// runArchiver opens the archive, logs in as the archive user, and archives messages until ctx
// ends or, with --once, until none is waiting.
func runArchiver(ctx context.Context, a *cli.App, o archiveRun) error {
	if o.Dir == "" {
		return cli.UsageError("--out must name the archive directory")
	}
	if o.keepDays > maxKeepDays {
		return cli.UsageError("--keep-days is at most %d; without it nothing is removed", maxKeepDays)
	}
	if o.credential != "" {
		dir := a.Env("CREDENTIALS_DIRECTORY")
		if dir == "" || o.passwordFile != "" || filepath.Base(o.credential) != o.credential {
			return cli.UsageError("--credential needs a service with LoadCredential=, a plain name, and no --password-file")
		}
		o.passwordFile = filepath.Join(dir, o.credential)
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
	if o.password == nil {
		if o.password, err = a.Password(ctx, o.passwordFile, "Password for "+o.name); err != nil {
			return err
		}
	}
	folder, err := filepath.Abs(o.Dir)
	if err != nil {
		return err
	}
	r := &archiver{a: a, c: c, j: j, name: o.name, password: o.password, folder: folder, o: o.Options, keepDays: int(o.keepDays)}
	if err := r.begin(ctx, o.fresh); err != nil {
		return err
	}
	defer r.logout(ctx)
	if err := r.openLogbook(ctx); err != nil {
		return err
	}
	defer r.end(ctx)
	return r.run(ctx, o.once)
}

// archiveError converts an error of the archive directory to a cli.Failure with an exit code
// and a hint.
func archiveError(err error) error {
	var f *cli.Failure
	if errors.As(err, &f) { // already has its exit code and hint
		return f
	}
	f = &cli.Failure{Exit: cli.ExitSetup, Code: "archive", Message: err.Error()}
	switch {
	case errors.Is(err, compliance.ErrNoFolder):
		f.Exit, f.Code = cli.ExitMissing, "no_folder"
	case errors.Is(err, compliance.ErrBusy):
		f.Exit = cli.ExitConflict
		f.Code = "busy"
		f.Hint = "stop the other `outrider archive run` first"
	case errors.Is(err, compliance.ErrDamaged):
		f.Exit = cli.ExitFault
		f.Code = "damaged"
		f.Hint = "move the directory aside unchanged, and continue in a new one with --fresh"
	case errors.Is(err, compliance.ErrFull):
		f.Exit = cli.ExitBusy
		f.Code = "full"
		f.Hint = "free some disk space; the node keeps waiting messages meanwhile"
	}
	return f
}

// An archiver moves message copies from the node's queue to the archive's journal, a
// hash-chained log file. It runs as the archive user, whom the API calls the reader.
type archiver struct {
	a            *cli.App
	c            *cli.Client
	j            *compliance.Journal // the journal of messages
	o            compliance.Options
	log          *archiveLog // the audit log; nil if the node provides none for this user
	keepDays     int         // retention period; 0 keeps everything
	lastPruned   time.Time   // when pruning was last attempted
	indexed      uint64      // number of records and read receipts when the index was last written
	name         string      // the archive user
	password     []byte
	folder       string    // absolute path of the archive directory
	lastSigned   time.Time // time of the last signature by this process's clock, which may differ from the node's
	failingSince time.Time // when signing began to fail; zero if it works
	retryAt      time.Time // earliest time of the next attempt to sign
}

// recordsOf parses the records of a queue entry, which has at least one. The entry's file, if
// any, belongs to the last record.
func recordsOf(e wire.ArchiveEntry) (out []*compliance.Record, err error) {
	bad := func(why string) error { return &cli.Failure{Exit: cli.ExitFailed, Code: "bad_answer", Message: why} }
	if out, err = parseRecords(e.Records); err != nil {
		return nil, err
	}
	switch {
	case len(out) == 0:
		return nil, bad("the node's response has an entry without a record")
	case e.File != nil && (out[len(out)-1].File == nil || out[len(out)-1].Outrider == nil):
		return nil, bad("the node's response has a file without its record")
	}
	return out, nil
}

func parseRecords(lines []json.RawMessage) (out []*compliance.Record, err error) {
	for _, raw := range lines {
		r, err := compliance.Parse(raw)
		if err != nil {
			return nil, &cli.Failure{Exit: cli.ExitFailed, Code: "bad_answer", Message: err.Error()}
		}
		out = append(out, r)
	}
	return out, nil
}

// headOf returns the archive's head (its last record's number and hash) as the node knows it.
func headOf(q wire.ArchiveQueue) (compliance.Head, error) {
	h := compliance.Head{N: q.Head.N, Hash: compliance.Genesis}
	if q.Head.N == 0 {
		return h, nil
	}
	b, err := hex.DecodeString(q.Head.Hash)
	if err != nil || len(b) != len(h.Hash) {
		return h, &cli.Failure{Exit: cli.ExitFailed, Code: "bad_answer", Message: "the node's response is invalid"}
	}
	h.Hash = [32]byte(b)
	return h, nil
}

func (r *archiver) login(ctx context.Context) error {
	var out wire.Session
	r.c.Token = ""
	_, err := r.c.Call(ctx, http.MethodPost, "/v1/session", wire.Login{User: r.name, Password: string(r.password)}, &out)
	r.c.Token = out.Token
	return err
}

// logout ends the session, even if ctx is already cancelled.
func (r *archiver) logout(ctx context.Context) {
	ctx, end := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer end()
	_, _ = r.c.Call(ctx, http.MethodDelete, "/v1/session", nil, nil) // on failure the session expires by itself
}

// queue fetches the state of the node's archive queue and up to n of its entries.
func (r *archiver) queue(ctx context.Context, n int) (q wire.ArchiveQueue, err error) {
	_, err = r.c.Call(ctx, http.MethodGet, fmt.Sprintf("/v1/archive/queue?limit=%d&folder=%s", n, url.QueryEscape(r.folder)), nil, &q)
	return q, err
}

// begin logs in and checks that the directory holds the archive that the node knows of. With
// --fresh it skips that check.
func (r *archiver) begin(ctx context.Context, fresh bool) error {
	if err := r.login(ctx); err != nil {
		return err
	}
	q, err := r.queue(ctx, 0)
	if err != nil {
		return err
	}
	if !q.Reader && q.Waiting == 0 {
		return &cli.Failure{Exit: cli.ExitConflict, Code: "no_reader", Message: r.name + " is not named as archive user by any policy on this node",
			Hint: "an admin names it with: outrider policy set GROUP --compliance NAME"}
	}
	known, err := headOf(q)
	if err != nil || fresh {
		return err
	}
	have := r.j.Head()
	switch {
	case have.N < known.N && have.N == 0:
		return &cli.Failure{Exit: cli.ExitFault, Code: "empty_folder", Message: fmt.Sprintf("the directory is empty, and the node knows of %d records", known.N),
			Hint: "is its disk mounted? --fresh begins a new archive"}
	case have.N < known.N, have.N == known.N && have.Hash != known.Hash:
		return &cli.Failure{Exit: cli.ExitFault, Code: "other_archive", Message: fmt.Sprintf("the directory ends with record %d and is not the archive of %d records that the node knows of", have.N, known.N),
			Hint: "`outrider archive verify` says what is missing; --fresh begins a new archive"}
	}
	if n := r.j.Healed(); n > 0 && !r.a.JSON {
		r.a.Printf("the last line was cut (%d bytes); it was never acknowledged and is written again\n", n)
	}
	return r.a.WriteErr
}

const (
	archiveBatch   = 100              // entries fetched per request
	archivePause   = time.Second      // polling interval when the queue is empty
	archiveBackoff = 30 * time.Second // longest wait between retries
)

// run drains the queue until ctx ends or, with --once, until the queue is empty. It retries
// after temporary faults, such as a node restart or a full disk.
func (r *archiver) run(ctx context.Context, once bool) error {
	pause := archivePause
	for ctx.Err() == nil {
		n, err := r.batch(ctx)
		if err == nil {
			r.signIfDue(ctx, false)
		}
		if err == nil && n == 0 {
			r.maintain(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && (once || !r.shouldRetry(ctx, err)):
			return err
		case err != nil:
			pause = min(2*pause, archiveBackoff)
		case n > 0:
			pause = archivePause
			continue
		case once:
			more, err := r.finish(ctx)
			if err != nil || !more {
				return cmp.Or(err, r.a.WriteErr)
			}
			continue
		default:
			pause = archivePause
		}
		sleep.For(ctx, pause)
	}
	return nil
}

// shouldRetry reports whether err may be temporary. It prints the error of a failed command,
// and logs in again if the session has ended.
func (r *archiver) shouldRetry(ctx context.Context, err error) bool {
	var f *cli.Failure
	if !errors.As(err, &f) {
		return false
	}
	_, _ = fmt.Fprintf(r.a.Err, "outrider: %s; trying again\n", cli.Clean(f.Message))
	switch f.Exit {
	case cli.ExitLogin:
		lerr := r.login(ctx)
		return lerr == nil || !errors.As(lerr, &f) || f.Code != "bad_password"
	case cli.ExitNotRunning, cli.ExitBusy, cli.ExitFailed, cli.ExitMissing:
		return true
	}
	return false
}

// batch archives one batch of messages and one of read receipts, and returns the number of entries.
func (r *archiver) batch(ctx context.Context) (int, error) {
	messages, err := r.archiveMessages(ctx)
	if err != nil || r.log == nil {
		return messages, err
	}
	reads, err := r.log.batch(ctx, r.c)
	return messages + reads, err
}

// archiveMessages archives one batch of messages and returns its size. It writes the
// attachments, then the records, and only then acknowledges them to the node.
func (r *archiver) archiveMessages(ctx context.Context) (int, error) {
	q, err := r.queue(ctx, archiveBatch)
	if err != nil || len(q.Entries) == 0 {
		return 0, err
	}
	if err := checkArchiveSpace(r.a, r.o.Dir, 0); err != nil {
		return 0, err
	}
	ids, files := []string{}, 0
	var records []*compliance.Record
	for _, e := range q.Entries {
		recs, err := recordsOf(e)
		if err != nil {
			return 0, err
		}
		if r.log != nil && len(e.Events) > 0 {
			if err := appendRaw(r.log.network, e.Events); err != nil {
				return 0, err
			}
		}
		if rec := recs[len(recs)-1]; e.File != nil && !r.j.Has(rec.MessageID) {
			if err := r.attach(ctx, e, rec); err != nil {
				return 0, err
			}
			files++
		}
		ids = append(ids, e.ID)
		records = append(records, recs...)
	}
	if err := r.j.Append(records...); err != nil {
		return 0, archiveError(err)
	}
	if err := r.acknowledge(ctx, ids); err != nil {
		return 0, err
	}
	return len(ids), r.printProgress(len(ids), files)
}

// attach copies an entry's file into the archive, and stores its path and hash in rec.
func (r *archiver) attach(ctx context.Context, e wire.ArchiveEntry, rec *compliance.Record) error {
	if err := checkArchiveSpace(r.a, cmp.Or(r.o.Attachments, r.o.Dir), int64(e.File.Size)); err != nil {
		return err
	}
	resp, err := r.c.Request(ctx, http.MethodGet, "/v1/files/"+e.ID, "", nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	// A truncated body makes Read fail; it is not mistaken for the end of the file.
	at, err := r.j.Attach(e.At.Time, e.File.Name, resp.Body)
	if err != nil {
		return archiveError(err)
	}
	if uint64(at.Size) != e.File.Size {
		return &cli.Failure{Exit: cli.ExitFailed, Code: "bad_answer", Message: "the node's response was cut off"}
	}
	rec.File.LocalFilename, rec.Outrider.SHA256 = at.Path, hex.EncodeToString(at.SHA256[:])
	return nil
}

// acknowledge tells the node that the given entries are on disk, so that it may release them.
// It does so even if ctx is cancelled.
func (r *archiver) acknowledge(ctx context.Context, ids []string) error {
	head := r.j.Head()
	ctx, end := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer end()
	_, err := r.c.Call(ctx, http.MethodPost, "/v1/archive/done",
		wire.ArchiveDone{IDs: ids, Head: wire.ArchiveEnd{N: head.N, Hash: hex.EncodeToString(head.Hash[:])}}, nil)
	return err
}

// printProgress reports that n entries were archived, and how many of them had an attachment.
func (r *archiver) printProgress(n, files int) error {
	if r.a.JSON {
		return r.a.Emit(map[string]any{"archived": n, "files": files, "records": r.j.Head().N})
	}
	r.a.Printf("archived %d more, %d of them with files; %d records\n", n, files, r.j.Head().N)
	return r.a.WriteErr
}

func archiveStatusCmd(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show who archives, and the backlog",
		Long: `Status shows who archives the logged-in user's messages, since when, and what
was rejected because of it. For the archive user it also shows the backlog at
this node and the archive's last record.`,
		Example:     "  outrider archive status\n  outrider archive status --json",
		Args:        cobra.NoArgs,
		Annotations: cli.Exits(cli.ExitNotRunning, cli.ExitLogin),
		RunE:        func(cmd *cobra.Command, _ []string) error { return archiveStatus(cmd.Context(), a) },
	}
}

func archiveStatus(ctx context.Context, a *cli.App) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	var v wire.Archive
	var q wire.ArchiveQueue
	raw, err := c.Call(ctx, http.MethodGet, "/v1/archive", nil, &v)
	if err != nil {
		return err
	}
	if _, err := c.Call(ctx, http.MethodGet, "/v1/archive/queue", nil, &q); err != nil {
		return err
	}
	if a.JSON {
		out := map[string]any{}
		if err := json.Unmarshal(raw, &out); err != nil {
			return fmt.Errorf("decode answer: %w", err)
		}
		if q.Reader || q.Waiting > 0 || q.Head.N > 0 {
			out["queue"] = statusQueue{Waiting: q.Waiting, Files: q.Files, Oldest: timeOrNil(q.Oldest), Head: statusHead{N: q.Head.N, Hash: q.Head.Hash, At: timeOrNil(q.Head.At)}}
		}
		return a.Emit(out)
	}
	showArchive(a, v, q)
	return a.WriteErr
}

// A statusQueue is the archive user's queue in the output of "archive status --json". Programs
// depend on this form, which differs from the API's: every field is present, and times have no
// trailing zeros.
type statusQueue struct {
	Head    statusHead `json:"head"`
	Oldest  *time.Time `json:"oldest"`
	Waiting int        `json:"waiting"`
	Files   int        `json:"waiting_files"`
}

type statusHead struct {
	N    uint64     `json:"n"`
	Hash string     `json:"hash"`
	At   *time.Time `json:"at"`
}

func timeOrNil(t wire.TimeOrNull) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t.Time
}

func showArchive(a *cli.App, v wire.Archive, q wire.ArchiveQueue) {
	if len(v.Readers) == 0 {
		a.Printf("nobody archives\n")
	}
	for _, r := range v.Readers {
		since := "since " + cli.When(r.Since.Time)
		if r.Since.After(time.Now()) {
			since = "for everybody from " + cli.When(r.Since.Time) + " on"
		}
		switch {
		case r.Self:
			a.Printf("this user archives, %s\n", since)
		case r.Network != "":
			a.Printf("messages with users of %s are archived by %s, %s\n", cli.Clean(r.Network), cli.Clean(r.User.Name), since)
		case r.HasKeys:
			a.Printf("archived by %s, %s\n", cli.Clean(r.User.Name), since)
		default:
			a.Printf("archived by %s, %s; its keys have not arrived here: nothing is sent until they have\n", cli.Clean(r.User.Name), since)
		}
	}
	for _, f := range v.Refused {
		if f.Code == chat.RefusedUnsent || f.Code == chat.RefusedIncomplete || f.Code == chat.RefusedRefetching {
			continue // not about the archive: inbox list shows it
		}
		a.Printf("%d from", f.Count)
		for _, p := range f.From {
			a.Printf(" %s", cli.Clean(p.Name))
		}
		a.Printf(": %s\n  %s\n", cli.Clean(f.Text), cli.Clean(f.Hint))
	}
	if q.Reader || q.Waiting > 0 || q.Head.N > 0 {
		a.Printf("%d wait to be archived, %d of them for their file; the archive has %d records\n", q.Waiting, q.Files, q.Head.N)
	}
}

// checkArchiveSpace returns an error if n more bytes in dir would exceed the disk budget. The
// archiver then waits, instead of filling the disk on which the node receives messages.
func checkArchiveSpace(a *cli.App, dir string, n int64) error {
	if err := datadir.DiskBudget(a, dir).Ask(n); err != nil {
		return archiveError(fmt.Errorf("%w: %w", compliance.ErrFull, err))
	}
	return nil
}
