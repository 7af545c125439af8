package main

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
	"outrider/offline/compliance"
)

// An act is something done with an archive.
type act struct {
	kind, subject, words string
	facts                map[string]string
}

// An actBook is where acts are written down. No other command writes there while it is open.
type actBook struct {
	j        *compliance.Journal
	c        *client
	reader   compliance.Person // who is logged in at the node
	noReader error             // why nothing can be signed
}

// openActs opens the book; c is nil where there is no node.
func openActs(ctx context.Context, c *client, o compliance.Options) (b *actBook, err error) {
	b = &actBook{c: c}
	b.reader, b.noReader = readerAt(ctx, c)
	b.j, err = compliance.OpenBook(o, compliance.Acts)
	if errors.Is(err, compliance.ErrBusy) {
		return nil, &failure{exit: exitConflict, code: "busy", message: "another command is writing the audit log, and every action must be logged", hint: "try again when pruning has ended"}
	}
	return b, err
}

// readerAt tells who is logged in at the node, if that is a reader.
func readerAt(ctx context.Context, c *client) (compliance.Person, error) {
	if c == nil {
		return compliance.Person{}, errors.New("there is no node")
	}
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	if _, err := c.call(ctx, http.MethodPost, logbookPath, wire.LogbookDone{}, new(wire.Signature)); err != nil {
		return compliance.Person{}, err
	}
	people, err := c.people(ctx)
	for _, p := range people {
		if p.Self {
			return compliance.Person{ID: p.ID, Name: p.Name}, nil
		}
	}
	return compliance.Person{}, err
}

func (b *actBook) close() { _ = b.j.Close() } // everything in it is on disk

// write notes an act with the account and the machine that did it.
func (b *actBook) write(what act) error {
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
		return usageError("the request exceeds the audit log's limit of %d bytes per action; split it up", compliance.MaxAct)
	}
	return b.j.Append(r)
}

// signed writes an act that counts only with the reader's signature.
func (b *actBook) signed(ctx context.Context, what act) (compliance.Proof, error) {
	if b.noReader != nil {
		return compliance.Proof{}, b.noReader
	}
	if err := b.write(what); err != nil {
		return compliance.Proof{}, err
	}
	return b.sign(ctx)
}

func (b *actBook) sign(ctx context.Context) (compliance.Proof, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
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
func noteAct(ctx context.Context, c *client, o compliance.Options, what act) error {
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
func witness(ctx context.Context, a *app, o compliance.Options, what act) error {
	if !o.HasLogbook() {
		return nil
	}
	c, _ := a.client() // nil: this machine has no node
	switch err := noteAct(ctx, c, o, what); {
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		_, _ = fmt.Fprintln(a.err, "outrider: the archive cannot be written, so this is not in its audit log")
	case errors.Is(err, compliance.ErrDamaged):
		_, _ = fmt.Fprintln(a.err, "outrider: the audit log is damaged, so this is not in it; `outrider archive verify` says where")
	case err != nil:
		return archiveError(err)
	}
	return nil
}
