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

// signAgain is how long after a failure the reader's key is asked again.
const signAgain = time.Minute

// seal lets the reader's key sign where the archive ends: once in every hour,
// when as many records wait as a signature can name, and at the end. That it
// cannot be done keeps nothing from the archive.
func (r *archiver) seal(ctx context.Context, last bool) {
	now, signed := time.Now(), r.signed
	if signed.IsZero() {
		signed = r.j.Signed()
	}
	due := !now.Truncate(time.Hour).Equal(signed.Truncate(time.Hour)) || last && (r.j.Waiting() > 0 || r.log != nil) ||
		slices.ContainsFunc(r.journals(), (*compliance.Journal).Full)
	if !due || !last && now.Before(r.again) {
		return
	}
	ctx, end := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer end()
	err := r.signAll(ctx)
	if err == nil && r.j.Head().N == 0 { // the first message is signed at once
		return
	}
	if err == nil {
		r.signed, r.unsigned = now, time.Time{}
		return
	}
	var f *cli.Failure
	if errors.As(err, &f) && f.Exit == cli.ExitLogin {
		err = r.login(ctx) // the key that signs is made at a login
		if err == nil {
			r.again = time.Time{}
			return
		}
	}
	r.again = now.Add(signAgain)
	if r.unsigned.IsZero() { // once
		r.unsigned = now
		_, _ = fmt.Fprintf(r.a.Err, "outrider: cannot sign the archive: %s; trying again\n", cli.Clean(err.Error()))
	}
}

// journals are those that the archiver writes, the messages last.
func (r *archiver) journals() []*compliance.Journal {
	if r.log == nil {
		return []*compliance.Journal{r.j}
	}
	return []*compliance.Journal{r.log.network, r.log.reads, r.j}
}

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

// signStatement asks the node for the reader's signature.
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
