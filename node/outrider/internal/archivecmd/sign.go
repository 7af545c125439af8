package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"outrider/node/api/wire"
	"outrider/node/outrider/internal/cli"
	"outrider/offline/compliance"
)

// signRetryDelay is how long the archiver waits after a failed attempt to sign.
const signRetryDelay = time.Minute

// signIfDue has the archive user's key sign the end of each journal (log file) of the archive.
// Signing is due in three cases: a new hour has begun, a journal has as many unsigned records
// as one signature can cover, or the archiver is exiting. A failure is reported once and
// retried, and does not stop archiving.
func (r *archiver) signIfDue(ctx context.Context, exiting bool) {
	now, signed := time.Now(), r.lastSigned
	if signed.IsZero() {
		signed = r.j.Signed()
	}
	due := !now.Truncate(time.Hour).Equal(signed.Truncate(time.Hour)) || exiting && (r.j.Waiting() > 0 || r.log != nil) ||
		slices.ContainsFunc(r.journals(), (*compliance.Journal).Full)
	if !due || !exiting && now.Before(r.retryAt) {
		return
	}
	ctx, end := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer end()
	err := r.signAll(ctx)
	if err == nil && r.j.Head().N == 0 { // leave lastSigned unset, so that the first message is signed at once
		return
	}
	if err == nil {
		r.lastSigned, r.failingSince = now, time.Time{}
		return
	}
	var f *cli.Failure
	if errors.As(err, &f) && f.Exit == cli.ExitLogin {
		err = r.login(ctx) // the signing key is created at login
		if err == nil {
			r.retryAt = time.Time{}
			return
		}
	}
	r.retryAt = now.Add(signRetryDelay)
	if r.failingSince.IsZero() { // report only the first failure
		r.failingSince = now
		_, _ = fmt.Fprintf(r.a.Err, "outrider: cannot sign the archive: %s; trying again\n", cli.Clean(err.Error()))
	}
}

// journals returns the journals that the archiver writes. The journal of messages comes last.
func (r *archiver) journals() []*compliance.Journal {
	if r.log == nil {
		return []*compliance.Journal{r.j}
	}
	return []*compliance.Journal{r.log.network, r.log.reads, r.j}
}

// signAll signs those journals of the audit log that have new records, and then the journal of
// messages. That last signature also covers the last record of each audit log journal.
func (r *archiver) signAll(ctx context.Context) error {
	for _, j := range r.journals() {
		s := j.Unsigned()
		if s.N == 0 || j != r.j && j.Waiting() == 0 {
			continue
		}
		if j == r.j && r.log != nil {
			s.Logbook = r.o.Ends()
		}
		line, err := signStatement(ctx, r.c, s)
		if err == nil {
			err = j.Seal(line)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// signStatement asks the node to sign s with the archive user's key, and returns the signed line.
func signStatement(ctx context.Context, c *cli.Client, s compliance.Statement) ([]byte, error) {
	var out wire.Signature
	if s.Book != "" {
		_, err := c.Call(ctx, http.MethodPost, logbookPath, wire.LogbookDone{Sign: &s}, &out)
		return []byte(out.Signature), err
	}
	_, err := c.Call(ctx, http.MethodPost, "/v1/archive/done",
		wire.ArchiveDone{IDs: []string{}, Head: wire.ArchiveEnd{N: s.N, Hash: s.Hash}, Sign: &s}, &out)
	var f *cli.Failure
	if errors.As(err, &f) && f.Code == "bad_request" {
		return nil, &cli.Failure{Exit: cli.ExitFailed, Code: "earlier_node", Message: "the running node is an older version that cannot sign archives; restart it"}
	}
	return []byte(out.Signature), err
}
