package hq

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"
)

const (
	maxListing = 4 << 20     // bytes that are read of the server's list of files; an entry has about 400
	commitTime = time.Minute // for which a server may still be storing an upload that was broken off

	listedWarning    = "is in the TAK server's public list, so ALL ITS USERS CAN DOWNLOAD IT. Its admin can delete it"
	uncheckedWarning = "is on the TAK server, which has not confirmed that it is hidden from its other users. Its admin can check that"
)

var errNotStoredYet = errors.New("the TAK server may still be storing the file")

// storedName returns the name under which a package is uploaded; its offer has the real one.
// OpenTAKServer refuses a second file with the same name, and taky deletes the first.
func storedName(hash string) string { return "outrider-" + clip(hash, 16) + ".zip" }

// isListed reads the list from which ATAK lets its user download files, because OpenTAKServer accepts
// the request to hide a file and ignores it. TAK Server and OpenTAKServer narrow the list by uid.
func (fs *fileServer) isListed(ctx context.Context, hash string) (bool, error) {
	body, err := fs.open(limited(ctx), http.MethodGet, "sync/search?keywords=missionpackage&tool=public&uid="+hash, payload{})
	if err != nil {
		return false, err
	}
	defer body.Close()
	list, err := io.ReadAll(io.LimitReader(body, maxListing))
	switch {
	case bytes.Contains(bytes.ToLower(list), []byte(hash)):
		return true, nil
	case len(list) == maxListing:
		return false, Refusal("the TAK server's list of files is too long")
	}
	return false, err
}

// An uncheckedFile is the stored record of an upload that may be in the server's public list.
type uncheckedFile struct {
	Author, To string // uid; callsign
	Name, Hash string
	Began      time.Time
}

// listings tells the authors of files if others than their recipients may get them. A check is
// independent of its message, because a file stays on the server after a recall or an expiry.
type listings struct {
	host      Host
	files     *fileServer
	worker    *worker              // that of the uploads, so that no check overlaps one
	unchecked table[uncheckedFile] // by the key of the message
	transfers map[string]*transfer // by the same key
}

// expect records an upload before it begins. Unlike step, it may be called from the worker.
func (ls *listings) expect(o *outgoing, p Package) {
	ls.unchecked.set(o.key, uncheckedFile{o.Peer, o.to, p.Name, p.Hash, time.Now()})
}

// step starts a check, if one is due.
func (ls *listings) step(ctx context.Context) {
	for key, f := range ls.unchecked.all() {
		t := ls.transfers[key]
		if t == nil {
			t = new(transfer)
			ls.transfers[key] = t
		}
		if !ls.worker.canStart(t) {
			continue
		}
		lastAttempt := t.failures >= maxAttempts-1
		ls.worker.start(ctx, t, func(ctx context.Context) error { return ls.check(ctx, key, f, lastAttempt) }, func(Refusal) {
			ls.unchecked.delete(key)
			ls.files.uploading.delete(f.Hash)
			delete(ls.transfers, key)
		})
	}
}

// check hides a file if its upload has not done so, and warns its author unless the server's list lacks it.
// While the server cannot say whether it has the file, there is no last attempt.
func (ls *listings) check(ctx context.Context, key string, f *uncheckedFile, lastAttempt bool) error {
	_, err := ls.files.locate(ctx, f.Hash)
	if errors.Is(err, errNoFile) && time.Since(f.Began).Abs() < commitTime {
		return errNotStoredYet
	}
	if err != nil {
		return err
	}
	hideErr := ls.files.hide(ctx, f.Hash)
	listed, listErr := ls.files.isListed(ctx, f.Hash)
	warning, failure := listedWarning, hideErr
	if !listed {
		warning, failure = uncheckedWarning, listErr
	}
	_, refused := errors.AsType[Refusal](failure)
	mayPass := failure != nil && !refused && !lastAttempt
	switch {
	case !listed && listErr == nil:
		return nil
	case mayPass, ctx.Err() != nil:
		return errors.Join(failure, ctx.Err())
	}
	text := "Your file \"" + f.Name + "\" to " + f.To + " " + warning + ": look for " + storedName(f.Hash) + "."
	_, err = ls.host.SendText(ctx, f.Author, text, "hq-"+digest(key, warning))
	return err
}
