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

// An act is something done with an archive.
type act struct {
	kind, subject, words string
	facts                map[string]string
}

// An auditLog is where acts are written down. No other command writes there while it is open.
type auditLog struct {
	j        *compliance.Journal
	c        *cli.Client
	reader   compliance.Person // who is logged in at the node
	noReader error             // why nothing can be signed
}

// openActs opens the book; c is nil where there is no node.
func openActs(ctx context.Context, c *cli.Client, o compliance.Options) (b *auditLog, err error) {
	b = &auditLog{c: c}
	b.reader, b.noReader = readerAt(ctx, c)
	b.j, err = compliance.OpenBook(o, compliance.Acts)
	if errors.Is(err, compliance.ErrBusy) {
		return nil, &cli.Failure{Exit: cli.ExitConflict, Code: "busy", Message: "another command is writing the audit log, and every action must be logged", Hint: "try again when pruning has ended"}
	}
	return b, err
}

// readerAt tells who is logged in at the node, if that is a reader.
func readerAt(ctx context.Context, c *cli.Client) (compliance.Person, error) {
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

func (b *auditLog) close() { _ = b.j.Close() } // everything in it is on disk

// write notes an act with the account and the machine that did it.
func (b *auditLog) write(what act) error {
	host, _ := os.Hostname() // the account says more
	account := strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		account = u.Username
	}
	facts := map[string]string{"account": cmp.Or(os.Getenv("SUDO_USER"), account), "host": host}
	for k, v := range what.facts {
		facts[k] = v
	}
	r := compliance.NewEvent(time.Now(), what.words, compliance.Event{Kind: what.kind, Subject: what.subject, Facts: facts}, rand.Text())
	r.Sender, r.Outrider.From = b.reader.Name, b.reader.ID
	if line, err := r.Encode(); err != nil || len(line) > compliance.MaxAct {
		return cli.UsageError("the request exceeds the audit log's limit of %d bytes per action; split it up", compliance.MaxAct)
	}
	return b.j.Append(r)
}

// signed writes an act that counts only with the reader's signature.
func (b *auditLog) signed(ctx context.Context, what act) (compliance.Proof, error) {
	if b.noReader != nil {
		return compliance.Proof{}, b.noReader
	}
	if err := b.write(what); err != nil {
		return compliance.Proof{}, err
	}
	return b.sign(ctx)
}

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

// noteAct writes an act down, signed if the reader is logged in. Else the next signature covers it.
func noteAct(ctx context.Context, c *cli.Client, o compliance.Options, what act) error {
	b, err := openActs(ctx, c, o)
	if err != nil {
		return err
	}
	defer b.close()
	if err = b.write(what); err == nil && b.noReader == nil {
		_, _ = b.sign(ctx) // as without a reader
	}
	return err
}

// witness notes a look at an archive, before anything is shown. An archive without a logbook
// and one on a medium that cannot be written stay as they are.
func witness(ctx context.Context, a *cli.App, o compliance.Options, what act) error {
	if !o.HasLogbook() {
		return nil
	}
	c, _ := a.Client() // nil: this machine has no node
	switch err := noteAct(ctx, c, o, what); {
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		_, _ = fmt.Fprintln(a.Err, "outrider: the archive cannot be written, so this is not in its audit log")
	case errors.Is(err, compliance.ErrDamaged):
		_, _ = fmt.Fprintln(a.Err, "outrider: the audit log is damaged, so this is not in it; `outrider archive verify` says where")
	case err != nil:
		return archiveError(err)
	}
	return nil
}
