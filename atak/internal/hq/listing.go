package hq

import (
	"bytes"
	"context"
	"io"
	"net/http"
)

// maxListing limits the bytes that are read of the server's list of files. An entry has about 400.
const maxListing = 4 << 20

// storedName returns the name under which a package is uploaded; its offer has the real one.
// OpenTAKServer refuses a second file with the same name, and taky deletes the first.
func storedName(hash string) string { return "outrider-" + clip(hash, 16) + ".zip" }

// exposure reads the list from which ATAK lets its user download files, because OpenTAKServer accepts
// the request to hide a file and ignores it. It returns what a file's sender must know, or "".
func (fs *fileServer) exposure(ctx context.Context, hash string) string {
	var list []byte
	body, err := fs.open(ctx, http.MethodGet, "sync/search?keywords=missionpackage&tool=public", payload{})
	if err == nil {
		list, err = io.ReadAll(io.LimitReader(body, maxListing))
		body.Close()
	}
	switch {
	case bytes.Contains(bytes.ToLower(list), []byte(hash)):
		return "is in the TAK server's public list, so ALL ITS USERS CAN DOWNLOAD IT. Its admin can delete it"
	case err != nil, len(list) == maxListing:
		return "is on the TAK server, which has not confirmed that it is hidden from its other users. Its admin can check that"
	}
	return ""
}

// warnIfListed tells the author of an uploaded file if others than its recipient may get it.
// It runs in the upload's goroutine, and reads only fields of o that never change.
func (ob *outbox) warnIfListed(ctx context.Context, o *outgoing, file share) error {
	warning := ob.files.exposure(ctx, file.Hash)
	if warning == "" || ctx.Err() != nil {
		return ctx.Err()
	}
	text := "Your file \"" + file.Name + "\" to " + o.to + " " + warning + ": look for " + storedName(file.Hash) + "."
	_, err := ob.host.SendText(ctx, o.Peer, text, "hq-"+digest(o.key, warning))
	return err
}
