package api

import (
	"context"
	"net/http"
	"time"

	"outrider/node/api/wire"
	"outrider/node/internal/httpd"
	"outrider/offline/typed"
)

// UserBatchesTable returns the routes for inviting several people at once.
func UserBatchesTable(invite func(context.Context, wire.NewUsers) (wire.AddedUsers, error)) (t httpd.Table) {
	t.Handle("POST /v1/network/users/batch", httpd.Admins, func(w http.ResponseWriter, r *httpd.Request) error {
		var in wire.NewUsers
		if err := r.Decode(&in); err != nil {
			return err
		}
		if err := checkBatch(in); err != nil {
			return err
		}
		// The response is the only copy of the links, however long a slow board takes.
		rc := http.NewResponseController(w)
		_ = rc.SetWriteDeadline(time.Time{})
		out, err := invite(r.Context(), in)
		_ = rc.SetWriteDeadline(time.Now().Add(r.Pause))
		if err == nil {
			httpd.WriteJSON(w, http.StatusCreated, out)
		}
		return err
	})
	return t
}

// checkBatch also normalises the names.
func checkBatch(in wire.NewUsers) error {
	switch {
	case len(in.People) == 0 || len(in.People) > wire.MaxNewUsers:
		return httpd.BadRequest("people has 1 to %d entries", wire.MaxNewUsers)
	case in.TTLS != 0 && (in.TTLS < int64(MinLinkTTL/time.Second) || in.TTLS > int64(MaxLinkTTL/time.Second)):
		return httpd.BadRequest("ttl_s must be from 1 minute to 30 days")
	case in.AdminPassword == "" || len(in.AdminPassword) > httpd.MaxPassword:
		return httpd.BadRequest("admin_password is needed, of at most %d bytes", httpd.MaxPassword)
	case len(in.Addrs) > maxAddrs:
		return httpd.BadRequest("at most %d addresses fit into a link", maxAddrs)
	}
	seen := map[string]bool{}
	for i, p := range in.People {
		key := typed.NameKey(p.Name)
		if p.Name == "" || len(p.Name) > httpd.MaxName || seen[key] {
			return httpd.BadRequest("name %d must be unique and have 1 to %d bytes", i+1, httpd.MaxName)
		}
		seen[key], in.People[i].Name = true, typed.Name(p.Name)
	}
	return nil
}
