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
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/pictures"
)

// photoRoutes adds POST /v1/photos. It parses the query and leaves the conversion to package photos.
func photoRoutes(m *router) {
	converter := photos.NewConverter()
	m.Handle("POST /v1/photos", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
		q, err := r.Query("to", "in", "name", "precedence", "ttl_s", "burn_s", "size", "preview", "screenshot", "on_request")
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
		onRequest := q["on_request"] == "1"
		if !onRequest && q["on_request"] != "" {
			return httpd.BadRequest("on_request must be 1")
		}
		if d.Once, err = r.IdempotencyKey(); err != nil {
			return err
		}
		return m.files.receiveUpload(w, r, func(body io.Reader) (any, error) {
			sent, notes, err := converter.Send(r.Context(), photos.Call{
				Draft: d, Size: q["size"], Preview: q["preview"], Body: body, Length: r.ContentLength, Send: r.Session.SendFile,
				Patiently: r.WithoutDeadline, Plan: pictures.For(r.Session.Talk().Transfers(), d, onRequest),
			})
			return wire.SentPhoto{Message: messageView(sent), Notes: append([]string{}, notes...)}, err
		})
	}, httpd.Files, httpd.PerItem("max-file")).Describe(httpd.Doc{
		Summary: "Send a photo or video", Query: "to in name precedence ttl_s burn_s size preview screenshot on_request", Request: httpd.Binary,
		Response: wire.SentPhoto{}, Status: 201, Idempotent: true,
		Text: "The body is a JPEG, PNG, HEIC, AVIF or WebP of at most 64 MiB, or an MP4 or MOV of at most 128 MiB (80 on a node " +
			"capped at 256 MB). The node removes location, time and camera metadata, in memory and one file at a time. It " +
			"returns `message` and `notes`. `notes` are sentences for the sender, such as that a video has no preview because " +
			"the machine has no ffmpeg. `screenshot=1` works as for files.\n\n" +
			"The message's `file` has `preview`, a JPEG in base64, as soon as the message arrives. A client should check its " +
			"size in pixels before decoding it.\n\n" +
			"On a slow path a reduced copy of a photo goes first, as a message of its own with the given precedence. Its " +
			"`file` has `reduced`, and `file.reduced_copy` of the response names it. The photo follows as `routine`. With " +
			"`on_request=1`, a photo that needs over a minute of airtime has no preview and waits for a recipient's request " +
			"or a fast path. If no copy can be made, the photo goes alone, and its `file` has `not_reduced`.",
	})
}
