package archivecmd

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/user"
	"strconv"
	"syscall"
	"time"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
)

// An action is an operation on an archive, such as a search or an export, to be recorded in the
// archive's audit log.
type action struct {
	// The field "kind" is one of the compliance.Act constants, "subject" is the user or
	// conversation concerned, and "words" describes the action for people.
	kind, subject, words string
	facts                map[string]string // further details, by name
}

// An auditLog is the open journal of actions, one of the append-only files of an archive's
// audit log. No other command can write to that journal until it is closed. The archive user,
// called the reader in code, signs the journal.
type auditLog struct {
	j        *compliance.Journal
	c        *cli.Client
	reader   compliance.Person // the archive user, if logged in at the node
	noReader error             // why no archive user is available to sign; nil if one is
}

// openAuditLog opens the journal of actions. c is nil if this machine has no node.
func openAuditLog(ctx context.Context, c *cli.Client, o compliance.Options) (b *auditLog, err error) {
	b = &auditLog{c: c}
	b.reader, b.noReader = loggedInReader(ctx, c)
	b.j, err = compliance.OpenBook(o, compliance.Acts)
	if errors.Is(err, compliance.ErrBusy) {
		return nil, &cli.Failure{Exit: cli.ExitConflict, Code: "busy", Message: "another command is writing the audit log, and every action must be logged", Hint: "try again when pruning has ended"}
	}
	return b, err
}

// loggedInReader returns the user who is logged in at the node. It fails if that is not an
// archive user.
func loggedInReader(ctx context.Context, c *cli.Client) (compliance.Person, error) {
	if c == nil {
		return compliance.Person{}, errors.New("there is no node")
	}
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	if _, err := c.Call(ctx, http.MethodPost, logbookPath, wire.LogbookDone{}, new(wire.Signature)); err != nil {
		return compliance.Person{}, err
	}
	people, err := c.People(ctx)
	for _, p := range people {
		if p.Self {
			return compliance.Person{ID: p.ID, Name: p.Name}, nil
		}
	}
	return compliance.Person{}, err
}

func (b *auditLog) close() { _ = b.j.Close() } // all appends have been synced

// write appends an action, with the account and the machine that performed it.
func (b *auditLog) write(act action) error {
	host, _ := os.Hostname() // optional: the account matters more
	account := strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		account = u.Username
	}
	facts := map[string]string{"account": cmp.Or(os.Getenv("SUDO_USER"), account), "host": host}
	for k, v := range act.facts {
		facts[k] = v
	}
	r := compliance.NewEvent(time.Now(), act.words, compliance.Event{Kind: act.kind, Subject: act.subject, Facts: facts}, rand.Text())
	r.Sender, r.Outrider.From = b.reader.Name, b.reader.ID
	if line, err := r.Encode(); err != nil || len(line) > compliance.MaxAct {
		return cli.UsageError("the request exceeds the audit log's limit of %d bytes per action; split it up", compliance.MaxAct)
	}
	return b.j.Append(r)
}

// writeSigned appends an action that is valid only with the archive user's signature, and has
// it signed.
func (b *auditLog) writeSigned(ctx context.Context, act action) (compliance.Proof, error) {
	if b.noReader != nil {
		return compliance.Proof{}, b.noReader
	}
	if err := b.write(act); err != nil {
		return compliance.Proof{}, err
	}
	return b.sign(ctx)
}

// sign has the node sign the journal's end with the archive user's key.
func (b *auditLog) sign(ctx context.Context) (compliance.Proof, error) {
	ctx, cancel := context.WithTimeout(ctx, cli.AnswerTime)
	defer cancel()
	line, err := signStatement(ctx, b.c, b.j.Unsigned())
	if err == nil {
		err = b.j.Seal(line)
	}
	if err != nil {
		return compliance.Proof{}, err
	}
	return compliance.ReadProof(line)
}

// logAction appends an action to the audit log, and signs it if the archive user is logged in.
// Otherwise the next signature covers it.
func logAction(ctx context.Context, c *cli.Client, o compliance.Options, act action) error {
	b, err := openAuditLog(ctx, c, o)
	if err != nil {
		return err
	}
	defer b.close()
	if err = b.write(act); err == nil && b.noReader == nil {
		_, _ = b.sign(ctx) // on failure the next signature covers it
	}
	return err
}

// logAccess records an access to an archive; call it before showing any content. It does
// nothing if the archive has no audit log, and only warns if the log is read-only or corrupt.
func logAccess(ctx context.Context, a *cli.App, o compliance.Options, act action) error {
	if !o.HasLogbook() {
		return nil
	}
	c, _ := a.Client() // nil if this machine has no node
	switch err := logAction(ctx, c, o, act); {
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		_, _ = fmt.Fprintln(a.Err, "outrider: the archive cannot be written, so this is not in its audit log")
	case errors.Is(err, compliance.ErrDamaged):
		_, _ = fmt.Fprintln(a.Err, "outrider: the audit log is damaged, so this is not in it; `outrider archive verify` says where")
	case err != nil:
		return archiveError(err)
	}
	return nil
}
