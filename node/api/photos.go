package api

import (
	"cmp"
	"io"
	"net/http"
	"strconv"
	"time"

	"outrider/node/api/photos"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpd"
)

// photoRoutes adds POST /v1/photos. It parses the query and leaves the conversion to package photos.
func photoRoutes(m *router) {
	converter := photos.NewConverter()
	m.Handle("POST /v1/photos", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
		q, err := r.Query("to", "in", "name", "precedence", "ttl_s", "burn_s", "size", "preview", "screenshot")
		if err != nil {
			return err
		}
		ttl, ttlErr := strconv.ParseInt(cmp.Or(q["ttl_s"], "0"), 10, 64)
		burn, burnErr := strconv.ParseUint(cmp.Or(q["burn_s"], "0"), 10, 32)
		if ttlErr != nil || burnErr != nil || q["name"] == "" {
			return httpd.BadRequest("name is needed, and ttl_s and burn_s are numbers of seconds")
		}
		in := wire.Draft{To: q["to"], In: q["in"], Precedence: q["precedence"]}
		if q["ttl_s"] != "" {
			in.TTLS = &ttl
		}
		d := chat.FileDraft{Name: q["name"], MediaType: mediaType(r), Burn: time.Duration(burn) * time.Second}
		if d.To, d.Precedence, d.TTL, err = httpd.Addressed(r, in); err != nil {
			return err
		}
		d.Screenshot = q["screenshot"] == "1"
		if !d.Screenshot && q["screenshot"] != "" {
			return httpd.BadRequest("screenshot must be 1")
		}
		if d.Once, err = r.IdempotencyKey(); err != nil {
			return err
		}
		return m.files.receiveUpload(w, r, func(body io.Reader) (any, error) {
			sent, notes, err := converter.Send(r.Context(), photos.Call{
				Draft: d, Size: q["size"], Preview: q["preview"], Body: body, Length: r.ContentLength, Send: r.Session.SendFile,
				Patiently: r.WithoutDeadline,
			})
			return wire.SentPhoto{Message: messageView(sent), Notes: append([]string{}, notes...)}, err
		})
	}, httpd.Files, httpd.PerItem("max-file"))
}
