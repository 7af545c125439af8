package api

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// A releaser is a user who can open what is held back because its sender's key has ended.
type releaser interface {
	Release(ctx context.Context, from identity.UserID) (opened, left int, err error)
}

// release is POST /v1/users/{id}/release.
func release(w http.ResponseWriter, r *httpd.Request) error {
	user, ok := sessionOf(r).user.(releaser)
	from, err := identity.ParseUserID(r.PathValue("id"))
	if err != nil || !ok {
		return chat.ErrNotFound
	}
	var out wire.Released
	if out.Opened, out.Left, err = user.Release(r.Context(), from); err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}
