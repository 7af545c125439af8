package mail

import (
	"context"
	"encoding/hex"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// Bundles lets local programs, such as gateways and benchmarks, send and receive their own
// payloads as bundles, the mesh's unit of delivery.
type Bundles interface {
	// SubmitRaw queues a bundle for delivery. The bundle is on disk when it returns nil.
	SubmitRaw(ctx context.Context, b RawBundle) (bundle.ID, error)
	// Arrived watches a tag (a recipient address) and calls handle for every bundle sent to the
	// tag, starting with those already stored. A bundle is consumed when handle returns nil.
	// Arrived returns when ctx ends or handle fails.
	Arrived(ctx context.Context, tag identity.Tag, handle func(RawArrived) error) error
}

// A RawBundle is a payload with the header fields its sender chooses.
type RawBundle struct {
	Tag        identity.Tag
	Precedence bundle.Precedence
	Lifetime   time.Duration
	Payload    []byte
}

// A RawArrived describes a bundle that arrived for a watched tag.
type RawArrived struct {
	ID     bundle.ID
	SHA256 [32]byte // of the payload
	Size   int
}

// Routes returns the routes for programs that send their own payloads.
func Routes(b Bundles, log *slog.Logger) (t httpd.Table) {
	r := bundleRoutes{b, log}
	t.Handle("POST /v1/bundles", httpd.Operator, r.submit).Describe(httpd.Doc{
		Summary: "Submit a raw bundle", Query: "tag precedence lifetime_min", Request: httpd.Binary, Response: wire.BundleID{}, Status: 201,
		Text: "The body is the payload. **The node does not encrypt it.** `tag` is 8 bytes as 13 characters of lower-case " +
			"base32. `lifetime_min` defaults to 1,440. Returns the bundle's `id`, 32 hexadecimal digits, once it is durable.",
	})
	t.Handle("GET /v1/bundles/arrived", httpd.Operator, r.arrived).Describe(httpd.Doc{
		Summary: "Stream the raw bundles of a tag", Query: "tag", Response: httpd.EventStream,
		Text: "Watches `tag` while the stream is open. Each bundle is an event `bundle`, starting with those already here. The " +
			"event's id is the bundle's, and its data has `id`, `size` and the payload's `sha256` as 64 hexadecimal digits. A " +
			"bundle counts as consumed once its event is written.",
	})
	return t
}

type bundleRoutes struct {
	Bundles
	log *slog.Logger
}

// submit is POST /v1/bundles.
func (b bundleRoutes) submit(w http.ResponseWriter, r *httpd.Request) error {
	q, err := r.Query("tag", "precedence", "lifetime_min")
	if err != nil {
		return err
	}
	raw := RawBundle{Lifetime: 24 * time.Hour}
	if raw.Tag, err = identity.ParseTag(q["tag"]); err != nil {
		return httpd.BadRequest("tag must be the text form of a tag, 13 base32 characters")
	}
	if p := q["precedence"]; p != "" {
		if raw.Precedence, err = bundle.ParsePrecedence(p); err != nil {
			return httpd.BadRequest("precedence must be routine, priority, immediate or flash")
		}
	}
	if l := q["lifetime_min"]; l != "" {
		n, err := strconv.ParseInt(l, 10, 64)
		if err != nil || n < 1 || n > int64(bundle.MaxLifetime/time.Minute) {
			return httpd.BadRequest("lifetime_min must be 1 to %d", int64(bundle.MaxLifetime/time.Minute))
		}
		raw.Lifetime = time.Duration(n) * time.Minute
	}
	if raw.Payload, err = io.ReadAll(http.MaxBytesReader(nil, r.Body, bundle.MaxPayload)); err != nil {
		return httpd.BodyError(err)
	}
	if len(raw.Payload) == 0 {
		return httpd.BadRequest("the body is the payload and must not be empty")
	}
	release, err := listen.From(r.Request).Submit(r.Context())
	if err != nil {
		return err
	}
	defer release()
	id, err := b.SubmitRaw(r.Context(), raw)
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusCreated, wire.BundleID{ID: id.String()})
	return nil
}

// arrived is GET /v1/bundles/arrived.
func (b bundleRoutes) arrived(w http.ResponseWriter, r *httpd.Request) error {
	q, err := r.Query("tag")
	if err != nil {
		return err
	}
	tag, err := identity.ParseTag(q["tag"])
	if err != nil {
		return httpd.BadRequest("tag must be the text form of a tag, 13 base32 characters")
	}
	return r.Streams.Stream(w, func(send httpd.SendEvent) {
		err := b.Arrived(r.Context(), tag, func(a RawArrived) error {
			return send(a.ID.String(), "bundle", httpd.Encode(wire.ArrivedBundle{ID: a.ID.String(), SHA256: hex.EncodeToString(a.SHA256[:]), Size: a.Size}))
		})
		if err != nil {
			b.log.Debug("api: arrived stream ended", "err", err)
		}
	})
}
