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
	"outrider/node/internal/httpd"
)

// betweenParts is how long a page stays open for the next part of an upload.
const betweenParts = 5 * time.Second

// keepRoutes serve what is not sent yet: the key of a browser's drafts, and uploads.
type keepRoutes struct {
	key    func(identity.UserID) ([32]byte, error)
	folder *uploads.Folder
	most   int64 // bytes of a file
}

// ServeKeep adds these calls. key gives the key of an unlocked user; uploads lie in dir,
// and stay clear of the last floor bytes of its disk.
func ServeKeep(key func(identity.UserID) ([32]byte, error), dir string, floor int64) Feature {
	return func(m *router) {
		k := &keepRoutes{key: key, folder: uploads.In(dir, floor), most: m.files.most}
		m.files.uploads, m.sessions.tidy = k, func() { k.folder.Sweep(time.Now()) }
		m.Handle("GET /v1/keep", httpd.Users, k.secret)
		m.Handle("GET /v1/uploads/{name}", httpd.Active, k.upload, httpd.Files, httpd.PerItem("max-file"))
		m.Handle("POST /v1/uploads/{name}", httpd.Active, k.upload, httpd.Files, httpd.PerItem("max-file"))
		m.Handle("DELETE /v1/uploads/{name}", httpd.Users, k.upload)
	}
}

func (k *keepRoutes) secret(w http.ResponseWriter, r *httpd.Request) error {
	key, err := k.key(r.User)
	if err != nil {
		return err
	}
	secret := identity.Derive(key, identity.LabelKeystoreVault, []byte("browser"))
	stamp := identity.Derive(key, identity.LabelKeystoreVault, []byte("stamp"), sessionOf(r).key[:])
	httpd.WriteJSON(w, http.StatusOK, wire.Keep{Secret: hex.EncodeToString(secret[:]), Stamp: hex.EncodeToString(stamp[:16])})
	return nil
}

func (k *keepRoutes) named(r *httpd.Request, name, size string) (*uploads.Upload, error) {
	key, err := k.key(r.User)
	if err != nil {
		return nil, err
	}
	u, err := k.folder.Upload(key, name, size)
	if err == nil && u.Size > k.most {
		err = fileTooLarge(k.most)
	}
	return u, err
}

func (k *keepRoutes) upload(w http.ResponseWriter, r *httpd.Request) error {
	q, err := r.Query("size", "at")
	if err != nil {
		return err
	}
	u, err := k.named(r, r.PathValue("name"), q["size"])
	if err != nil {
		return err
	}
	if why := r.Policy.Refuses(chat.Parcel{Type: chat.TypeFile, Size: uint64(u.Size)}); why != nil && r.Method != http.MethodDelete {
		return why
	}
	switch r.Method {
	case http.MethodDelete:
		if err = u.Remove(); err == nil {
			w.WriteHeader(http.StatusNoContent)
		}
		return err
	case http.MethodPost:
		done := r.Session.Hold()
		defer time.AfterFunc(betweenParts, done)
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

// toSend returns the upload that a request without a body names.
func (k *keepRoutes) toSend(r *httpd.Request, name, size string) (*uploads.Upload, error) {
	if k == nil || r.ContentLength != 0 {
		return nil, httpd.BadRequest("upload names a file that came by POST /v1/uploads, and takes no body")
	}
	return k.named(r, name, size)
}

// fileLives returns a test of whether the user can still read the file of a message.
func fileLives(u User, id chat.MessageID) func() bool {
	return func() bool {
		_, file, err := u.OpenFile(context.Background(), id)
		return err == nil && file.Close() == nil
	}
}
