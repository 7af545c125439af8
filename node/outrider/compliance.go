package main

import (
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
	"outrider/offline/compliance"
)

func (a *app) complianceCmd() *cobra.Command {
	c := &cobra.Command{
		Use:     "archive",
		Aliases: []string{"compliance"},
		Short:   "Archive what a network says, visibly",
		Long: `Compliance writes the archive of a network whose configuration names an archive
reader (outrider config push GROUP --compliance NAME). The reader is a user like
any other, but for this: it gets a copy of everything said from the next full
minute on, from a node that has heard of it at once, sends nothing, and everybody
sees "archived by NAME" in each conversation.

On the reader's node, "run" writes what has arrived into a folder, until it is
stopped. While it does not run, nothing is lost: copies wait at the node, also
while the reader is locked. Every hour the reader's key signs where the archive
ends: "verify" says up to when that is proven, on any machine.

Beside the messages the archive has a logbook: people, policies, who has read what,
and every command that was run on the archive.`,
		Example: "  outrider compliance run keeper --out /srv/archive\n  outrider compliance status\n  outrider compliance verify /srv/archive",
	}
	c.AddCommand(a.complianceRunCmd(), a.complianceStatusCmd(), a.complianceVerifyCmd(), a.complianceExportCmd(), a.compliancePruneCmd(),
		a.complianceSearchCmd(), a.complianceShowCmd(), a.complianceLogCmd(), a.complianceLacksCmd(), a.complianceHoldCmd(), a.complianceReleaseCmd())
	return c
}

type complianceRun struct {
	name, passwordFile, credential string
	once, fresh                    bool
	keepDays                       uint
	compliance.Options
}

func (a *app) complianceRunCmd() *cobra.Command {
	var o complianceRun
	c := &cobra.Command{
		Use:   "run NAME",
		Short: "Write what arrives for the archive reader NAME into a folder",
		Long: `Run unlocks the archive reader and writes what arrives into the folder --out,
one JSON record per line in receivedMessages.log and files beside it, until it
is stopped (SIGTERM). A record is on disk before the node lets its copy go:
whatever is killed when, no record is lost and none is there twice.

With every hour, and when it ends, the reader's key signs the archive's end in
receivedMessages.seals: keep that file and the folder logbook with the others.

With --keep-days it does once a day what "prune" does, if something confirms the
node's clock. To pause, stop it. To move, restore the reader on the other node
("outrider user restore"), run it here once more, and go on there with the folder.

The folder must exist: it is never made, because its disk might only be
unmounted. The password is asked for, or read from --password-file (for a file
descriptor name /dev/fd/N), or from a systemd credential (--credential).`,
		Example: "  outrider compliance run keeper --out /srv/archive\n  outrider compliance run keeper --out /srv/archive --credential keeper\n" +
			"  outrider compliance run keeper --out /srv/archive --password-file /dev/fd/3 --once",
		Args:        cobra.ExactArgs(1),
		Annotations: exits(exitNotRunning, exitRefused, exitMissing, exitConflict, exitBusy, exitSetup, exitFault),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.name = args[0]
			return a.complianceRun(cmd.Context(), o)
		},
	}
	f := c.Flags()
	f.StringVar(&o.Dir, "out", "", "the archive's folder (needed)")
	archiveFlags(c, &o.Options)
	f.Int64Var(&o.MaxBytes, "rotate-bytes", compliance.DefaultMaxBytes, "size at which a new journal file is begun")
	f.BoolVar(&o.LegacyID, "legacy-id", false, "write id beside message_id, for old readers")
	f.BoolVar(&o.LegacyQUID, "legacy-quid", false, "write quid in place of guid in saved items, for old readers")
	f.BoolVar(&o.once, "once", false, "end when nothing waits any more")
	f.BoolVar(&o.fresh, "fresh", false, "begin a new archive although the node knows of another")
	f.UintVar(&o.keepDays, "keep-days", 0, "remove what is older than so many days and not held (default: nothing)")
	passwordFlag(c, &o.passwordFile, "password-file", "the reader's password")
	f.StringVar(&o.credential, "credential", "", "read the reader's password from this systemd credential (systemd.exec(5), LoadCredential=)")
	return c
}

func (a *app) complianceRun(ctx context.Context, o complianceRun) error {
	if o.Dir == "" {
		return usageError("--out must name the archive's folder")
	}
	if o.keepDays > maxKeepDays {
		return usageError("--keep-days is at most %d; without it nothing is removed", maxKeepDays)
	}
	if o.credential != "" {
		dir := a.env("CREDENTIALS_DIRECTORY")
		if dir == "" || o.passwordFile != "" || filepath.Base(o.credential) != o.credential {
			return usageError("--credential needs a service with LoadCredential=, a plain name, and no --password-file")
		}
		o.passwordFile = filepath.Join(dir, o.credential)
	}
	j, err := compliance.Open(o.Options)
	if err != nil {
		return archiveError(err)
	}
	defer func() { _ = j.Close() }() // everything in it is on disk
	c, err := a.client()
	if err != nil {
		return err
	}
	password, err := a.password(ctx, o.passwordFile, "Password for "+o.name)
	if err != nil {
		return err
	}
	folder, err := filepath.Abs(o.Dir)
	if err != nil {
		return err
	}
	r := &archiver{a: a, c: c, j: j, name: o.name, password: password, folder: folder, o: o.Options, keepDays: int(o.keepDays)}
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

// archiveError gives a fault of the folder its exit code and its cure.
func archiveError(err error) error {
	var f *failure
	if errors.As(err, &f) { // a call to the node has named its cure
		return f
	}
	f = &failure{exit: exitSetup, code: "archive", message: err.Error()}
	switch {
	case errors.Is(err, compliance.ErrNoFolder):
		f.exit, f.code = exitMissing, "no_folder"
	case errors.Is(err, compliance.ErrBusy):
		f.exit, f.code, f.hint = exitConflict, "busy", "stop the other `outrider compliance run` first"
	case errors.Is(err, compliance.ErrDamaged):
		f.exit, f.code, f.hint = exitFault, "damaged", "move the folder aside as it is, and go on in a new one with --fresh"
	case errors.Is(err, compliance.ErrFull):
		f.exit, f.code, f.hint = exitBusy, "full", "free space; nothing is lost meanwhile, the node keeps what waits"
	}
	return f
}

// An archiver brings what waits at the node into a journal.
type archiver struct {
	a        *app
	c        *client
	j        *compliance.Journal
	o        compliance.Options
	log      *archiveLog // nil: the node has no logbook for this user
	keepDays int
	pruned   time.Time // when retention was tried last
	indexed  uint64    // records and reads when the index was written last
	name     string
	password []byte
	folder   string
	signed   time.Time // when it was signed last, by this program's clock: the node's may be another
	unsigned time.Time // since when nothing can be signed
	again    time.Time // not before that it is tried again
}

// recordsOf reads an entry's records, one or more. A file is of the last.
func recordsOf(e wire.ArchiveEntry) (out []*compliance.Record, err error) {
	bad := func(why string) error { return &failure{exit: exitFailed, code: "bad_answer", message: why} }
	if out, err = parseRecords(e.Records); err != nil {
		return nil, err
	}
	switch {
	case len(out) == 0:
		return nil, bad("the node's answer has an entry without a record")
	case e.File != nil && (out[len(out)-1].File == nil || out[len(out)-1].Outrider == nil):
		return nil, bad("the node's answer has a file without its record")
	}
	return out, nil
}

func parseRecords(lines []json.RawMessage) (out []*compliance.Record, err error) {
	for _, raw := range lines {
		r, err := compliance.Parse(raw)
		if err != nil {
			return nil, &failure{exit: exitFailed, code: "bad_answer", message: err.Error()}
		}
		out = append(out, r)
	}
	return out, nil
}

func endOf(q wire.ArchiveQueue) (compliance.Head, error) {
	h := compliance.Head{N: q.Head.N, Hash: compliance.Genesis}
	if q.Head.N == 0 {
		return h, nil
	}
	b, err := hex.DecodeString(q.Head.Hash)
	if err != nil || len(b) != len(h.Hash) {
		return h, &failure{exit: exitFailed, code: "bad_answer", message: "the node's answer makes no sense"}
	}
	h.Hash = [32]byte(b)
	return h, nil
}

func (r *archiver) login(ctx context.Context) error {
	var out wire.Session
	r.c.Token = ""
	_, err := r.c.call(ctx, http.MethodPost, "/v1/session", wire.Login{User: r.name, Password: string(r.password)}, &out)
	r.c.Token = out.Token
	return err
}

// logout gives the session back, also when the command was told to stop.
func (r *archiver) logout(ctx context.Context) {
	ctx, end := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer end()
	_, _ = r.c.call(ctx, http.MethodDelete, "/v1/session", nil, nil) // it ends by itself else
}

func (r *archiver) queue(ctx context.Context, n int) (q wire.ArchiveQueue, err error) {
	_, err = r.c.call(ctx, http.MethodGet, fmt.Sprintf("/v1/archive/queue?limit=%d&folder=%s", n, url.QueryEscape(r.folder)), nil, &q)
	return q, err
}

// begin checks that the folder is the archive that the node knows of.
func (r *archiver) begin(ctx context.Context, fresh bool) error {
	if err := r.login(ctx); err != nil {
		return err
	}
	q, err := r.queue(ctx, 0)
	if err != nil {
		return err
	}
	if !q.Reader && q.Waiting == 0 {
		return &failure{exit: exitConflict, code: "no_reader", message: r.name + " is not named as archive reader by any configuration known here",
			hint: "an admin names it with: outrider config push GROUP --compliance NAME"}
	}
	known, err := endOf(q)
	if err != nil || fresh {
		return err
	}
	have := r.j.Head()
	switch {
	case have.N < known.N && have.N == 0:
		return &failure{exit: exitFault, code: "empty_folder", message: fmt.Sprintf("the folder is empty, and the node knows of %d records", known.N),
			hint: "is its disk mounted? --fresh begins a new archive"}
	case have.N < known.N, have.N == known.N && have.Hash != known.Hash:
		return &failure{exit: exitFault, code: "other_archive", message: fmt.Sprintf("the folder ends with record %d and is not the archive of %d records that the node knows of", have.N, known.N),
			hint: "`outrider compliance verify` says what is missing; --fresh begins a new archive"}
	}
	if n := r.j.Healed(); n > 0 && !r.a.json {
		r.a.printf("the last line was cut (%d bytes); it was never acknowledged and is written again\n", n)
	}
	return r.a.werr
}

const (
	archiveBatch   = 100 // entries asked for at once
	archivePause   = time.Second
	archiveBackoff = 30 * time.Second
)

// run drains the queue until ctx ends. A node that is restarted, and a disk
// that is full, are waited for.
func (r *archiver) run(ctx context.Context, once bool) error {
	pause := archivePause
	for ctx.Err() == nil {
		n, err := r.batch(ctx)
		if err == nil {
			r.seal(ctx, false)
		}
		if err == nil && n == 0 {
			r.tidy(ctx)
		}
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && (once || !r.passes(ctx, err)):
			return err
		case err != nil:
			pause = min(2*pause, archiveBackoff)
		case n > 0:
			pause = archivePause
			continue
		case once:
			return r.a.werr
		default:
			pause = archivePause
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
	return nil
}

// passes tells whether a fault may pass by itself.
func (r *archiver) passes(ctx context.Context, err error) bool {
	var f *failure
	if !errors.As(err, &f) {
		return false
	}
	_, _ = fmt.Fprintf(r.a.err, "outrider: %s; trying again\n", clean(f.message))
	switch f.exit {
	case exitLogin:
		lerr := r.login(ctx)
		return lerr == nil || !errors.As(lerr, &f) || f.code != "bad_password"
	case exitNotRunning, exitBusy, exitFailed, exitMissing:
		return true
	}
	return false
}

// batch writes some of what waits, and tells how many entries that were.
func (r *archiver) batch(ctx context.Context) (int, error) {
	messages, err := r.messages(ctx)
	if err != nil || r.log == nil {
		return messages, err
	}
	reads, err := r.log.batch(ctx, r.c)
	return messages + reads, err
}

// messages writes what is ready: files first, then the records, then the node is
// told that they are on disk.
func (r *archiver) messages(ctx context.Context) (int, error) {
	q, err := r.queue(ctx, archiveBatch)
	if err != nil || len(q.Entries) == 0 {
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
		ids, records = append(ids, e.ID), append(records, recs...)
	}
	if err := r.j.Append(records...); err != nil {
		return 0, archiveError(err)
	}
	if err := r.done(ctx, ids); err != nil {
		return 0, err
	}
	return len(ids), r.said(len(ids), files)
}

// attach writes the copy of a file.
func (r *archiver) attach(ctx context.Context, e wire.ArchiveEntry, rec *compliance.Record) error {
	resp, err := r.c.request(ctx, http.MethodGet, "/v1/files/"+e.ID, "", nil, 0)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	// What breaks off in the middle is an error of the reader, not the end.
	at, err := r.j.Attach(e.At.Time, e.File.Name, resp.Body)
	if err != nil {
		return archiveError(err)
	}
	if uint64(at.Size) != e.File.Size {
		return &failure{exit: exitFailed, code: "bad_answer", message: "the node's answer broke off"}
	}
	rec.File.LocalFilename, rec.Outrider.SHA256 = at.Path, hex.EncodeToString(at.SHA256[:])
	return nil
}

func (r *archiver) done(ctx context.Context, ids []string) error {
	head := r.j.Head()
	ctx, end := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer end()
	_, err := r.c.call(ctx, http.MethodPost, "/v1/archive/done",
		wire.ArchiveDone{IDs: ids, Head: wire.ArchiveEnd{N: head.N, Hash: hex.EncodeToString(head.Hash[:])}}, nil)
	return err
}

func (r *archiver) said(n, files int) error {
	if r.a.json {
		return r.a.emit(map[string]any{"archived": n, "files": files, "records": r.j.Head().N})
	}
	r.a.printf("archived %d more, %d of them with files; %d records\n", n, files, r.j.Head().N)
	return r.a.werr
}

func (a *app) complianceStatusCmd() *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Who archives, and what waits to be archived",
		Long: `Status tells who archives what the logged-in user says and is told, since when,
and what was not let in because of it. If that user is the archive reader, it
also tells what waits at this node and where the archive ends.`,
		Example:     "  outrider compliance status\n  outrider compliance status --json",
		Args:        cobra.NoArgs,
		Annotations: exits(exitNotRunning, exitLogin),
		RunE:        func(cmd *cobra.Command, _ []string) error { return a.complianceStatus(cmd.Context()) },
	}
}

func (a *app) complianceStatus(ctx context.Context) error {
	c, err := a.client()
	if err != nil {
		return err
	}
	var v wire.Archive
	var q wire.ArchiveQueue
	raw, err := c.call(ctx, http.MethodGet, "/v1/archive", nil, &v)
	if err != nil {
		return err
	}
	if _, err := c.call(ctx, http.MethodGet, "/v1/archive/queue", nil, &q); err != nil {
		return err
	}
	if a.json {
		out := map[string]any{}
		if err := json.Unmarshal(raw, &out); err != nil {
			return fmt.Errorf("decode answer: %w", err)
		}
		if q.Reader || q.Waiting > 0 || q.Head.N > 0 {
			out["queue"] = statusQueue{Waiting: q.Waiting, Files: q.Files, Oldest: timeOrNil(q.Oldest), Head: statusHead{N: q.Head.N, Hash: q.Head.Hash, At: timeOrNil(q.Head.At)}}
		}
		return a.emit(out)
	}
	a.showArchive(v, q)
	return a.werr
}

// A statusQueue is what compliance status --json prints of a reader's queue. Programs
// read it in this form, which is not the interface's: every field is there, and times
// have no more digits than they need.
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

func (a *app) showArchive(v wire.Archive, q wire.ArchiveQueue) {
	if len(v.Readers) == 0 {
		a.printf("nobody archives\n")
	}
	for _, r := range v.Readers {
		since := "since " + when(r.Since.Time)
		if r.Since.After(time.Now()) {
			since = "for everybody from " + when(r.Since.Time) + " on"
		}
		switch {
		case r.Self:
			a.printf("this user archives, %s\n", since)
		case r.Network != "":
			a.printf("what is said with people of %s is archived by %s, %s\n", clean(r.Network), clean(r.User.Name), since)
		case r.HasKeys:
			a.printf("archived by %s, %s\n", clean(r.User.Name), since)
		default:
			a.printf("archived by %s, %s; its keys have not arrived here: nothing is sent until they have\n", clean(r.User.Name), since)
		}
	}
	for _, f := range v.Refused {
		a.printf("%d from", f.Count)
		for _, p := range f.From {
			a.printf(" %s", clean(p.Name))
		}
		a.printf(": %s\n  %s\n", clean(f.Text), clean(f.Hint))
	}
	if q.Reader || q.Waiting > 0 || q.Head.N > 0 {
		a.printf("%d wait to be archived, %d of them for their file; the archive has %d records\n", q.Waiting, q.Files, q.Head.N)
	}
}

// archiveNotice says who archives, before something is sent. It says nothing
// when the node cannot tell: sending then tells why.
func (a *app) archiveNotice(ctx context.Context, c *client) {
	var v wire.Archive
	if _, err := c.call(ctx, http.MethodGet, "/v1/archive", nil, &v); err != nil {
		return
	}
	for _, r := range v.Readers {
		if r.Network != "" {
			_, _ = fmt.Fprintf(a.err, "what is said with people of %s is ", clean(r.Network))
		}
		_, _ = fmt.Fprintf(a.err, "archived by %s\n", clean(r.User.Name))
	}
}
