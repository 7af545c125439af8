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
)

// photoRoutes binds the call of package photos.
func photoRoutes(m *router) {
	desk := photos.NewDesk()
	m.user("POST /v1/photos", func(w http.ResponseWriter, r *http.Request, ses *session) error {
		q, err := queryOf(r, "to", "in", "name", "precedence", "ttl_s", "burn_s", "size", "preview")
		if err != nil {
			return err
		}
		ttl, ttlErr := strconv.ParseInt(cmp.Or(q["ttl_s"], "0"), 10, 64)
		burn, burnErr := strconv.ParseUint(cmp.Or(q["burn_s"], "0"), 10, 32)
		if ttlErr != nil || burnErr != nil || q["name"] == "" {
			return badRequest("name is needed, and ttl_s and burn_s are numbers of seconds")
		}
		in := wire.Draft{To: q["to"], In: q["in"], Precedence: q["precedence"]}
		if q["ttl_s"] != "" {
			in.TTLS = &ttl
		}
		d := chat.FileDraft{Name: q["name"], MediaType: mediaType(r), Burn: time.Duration(burn) * time.Second}
		if d.To, d.Precedence, d.TTL, err = addressed(r, ses.user, in); err != nil {
			return err
		}
		if d.Once, err = onceOf(r); err != nil {
			return err
		}
		return m.files.taking(w, r, ses, func(body io.Reader) (any, error) {
			sent, notes, err := desk.Send(r.Context(), photos.Call{
				Draft: d, Size: q["size"], Preview: q["preview"], Body: body, Length: r.ContentLength, Send: ses.user.SendFile,
				Patiently: talkRequest(w, r, ses, m.timeouts.Progress).Patiently,
			})
			return wire.SentPhoto{Message: messageView(sent), Notes: append([]string{}, notes...)}, err
		})
	})
}
