package api

import (
	"context"
	"encoding/hex"
	"net/http"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/uploads"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// uploadPartGrace is how long the web app's inactivity lock stays suspended after one part of
// an upload, so that the next part can follow.
const uploadPartGrace = 5 * time.Second

// keepRoutes serves the endpoints for content that is not sent yet: the key with which a
// browser encrypts its drafts, and resumable uploads.
type keepRoutes struct {
	key     func(identity.UserID) ([32]byte, error) // returns the key of an unlocked user
	folder  *uploads.Folder
	maxSize int64 // maximum size of a file in bytes
}

// ServeKeep adds GET /v1/keep, which gives a browser the key for its drafts, and the endpoints
// for resumable uploads. The function key returns the key of an unlocked user. Uploads are
// stored in dir, and leave at least minFree bytes of its disk free.
func ServeKeep(key func(identity.UserID) ([32]byte, error), dir string, minFree int64) Feature {
	return func(m *router) {
		k := &keepRoutes{key: key, folder: uploads.In(dir, minFree), maxSize: m.files.most}
		m.files.uploads, m.sessions.tidy = k, func() { k.folder.Sweep(time.Now()) }
		m.Handle("GET /v1/keep", httpd.Users, k.browserKey).Describe(httpd.Doc{
			Summary: "Get the key for browser storage", Response: wire.Keep{},
			Text: "Returns `secret` and `stamp`, both in hex. `secret` is an X25519 key of this user on this node, with which the " +
				"web app encrypts drafts and unsent messages. It stays the same across logins and password changes. `stamp` " +
				"differs for each session, and is not secret.",
		})
		m.Handle("GET /v1/uploads/{name}", httpd.Active, k.upload, httpd.Files, httpd.PerItem("max-file")).Describe(httpd.Doc{
			Summary: "Get an upload's progress", Query: "size at", Response: wire.Upload{},
			Text: "Returns `have`, which is 0 for an upload that the node does not have.",
		})
		m.Handle("POST /v1/uploads/{name}", httpd.Active, k.upload, httpd.Files, httpd.PerItem("max-file")).Describe(httpd.Doc{
			Summary: "Append to an upload", Query: "size at", Request: httpd.Binary, Response: wire.Upload{},
			Text: "Appends the body at byte `at`, and returns how many bytes the node has in `have`. The node keeps whole pieces of " +
				"64 KiB and the end of the file, even if the body breaks off. An `at` other than `have` is `409 wrong_offset`, " +
				"with `error.have`.",
		})
		m.Handle("DELETE /v1/uploads/{name}", httpd.Users, k.upload).Describe(httpd.Doc{
			Summary: "Cancel an upload", Query: "size",
			Text: "Until an upload is removed, sending it can be repeated. The node also removes a sent upload when its message " +
				"ends, its user is locked, or the node restarts.",
		})
	}
}

// browserKey serves GET /v1/keep.
func (k *keepRoutes) browserKey(w http.ResponseWriter, r *httpd.Request) error {
	key, err := k.key(r.User)
	if err != nil {
		return err
	}
	secret := identity.Derive(key, identity.LabelKeystoreVault, []byte("browser"))
	stamp := identity.Derive(key, identity.LabelKeystoreVault, []byte("stamp"), sessionOf(r).key[:])
	httpd.WriteJSON(w, http.StatusOK, wire.Keep{Secret: hex.EncodeToString(secret[:]), Stamp: hex.EncodeToString(stamp[:16])})
	return nil
}

// findUpload returns the caller's upload with this name and size. It fails if the size exceeds
// the limit for files.
func (k *keepRoutes) findUpload(r *httpd.Request, name, size string) (*uploads.Upload, error) {
	key, err := k.key(r.User)
	if err != nil {
		return nil, err
	}
	u, err := k.folder.Upload(key, name, size)
	if err == nil && u.Size > k.maxSize {
		err = fileTooLarge(k.maxSize)
	}
	return u, err
}

// upload serves GET, POST and DELETE /v1/uploads/{name}.
func (k *keepRoutes) upload(w http.ResponseWriter, r *httpd.Request) error {
	q, err := r.Query("size", "at")
	if err != nil {
		return err
	}
	u, err := k.findUpload(r, r.PathValue("name"), q["size"])
	if err != nil {
		return err
	}
	if why := r.Policy.Refuses(chat.Parcel{Type: chat.TypeFile, Size: uint64(u.Size)}); why != nil && r.Method != http.MethodDelete {
		return why
	}
	switch r.Method {
	case http.MethodDelete:
		err = u.Remove()
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
		return err
	case http.MethodPost:
		done := r.Session.Hold()
		defer time.AfterFunc(uploadPartGrace, done)
		body := &progressReader{r: r.Body, rc: http.NewResponseController(w), timeout: r.Pause}
		err = u.Append(q["at"], body)
		_ = body.rc.SetWriteDeadline(time.Now().Add(body.timeout))
		if body.err != nil {
			return httpd.BodyError(body.err)
		} else if err != nil {
			return err
		}
	}
	httpd.WriteJSON(w, http.StatusOK, wire.Upload{Have: u.Have()})
	return nil
}

// toSend returns the upload that POST /v1/files?upload= is to send. Such a request must have no
// body. k is nil on a node without ServeKeep.
func (k *keepRoutes) toSend(r *httpd.Request, name, size string) (*uploads.Upload, error) {
	if k == nil || r.ContentLength != 0 {
		return nil, httpd.BadRequest("upload names a file that came by POST /v1/uploads, and takes no body")
	}
	return k.findUpload(r, name, size)
}

// fileLives returns a function that reports whether u can still read the file of message id.
func fileLives(u User, id chat.MessageID) func() bool {
	return func() bool {
		_, file, err := u.OpenFile(context.Background(), id)
		return err == nil && file.Close() == nil
	}
}
