package api

import (
	"net/http"
	"sync"

	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/httpapi/openapi"
)

// ServeOpenAPI adds the description of all the server's routes. It is made on first use.
func ServeOpenAPI() Feature {
	serve := func(contentType string, build func() []byte) httpd.Handler {
		body := sync.OnceValue(build)
		return func(w http.ResponseWriter, _ *httpd.Request) error {
			w.Header().Set("Content-Type", contentType+"; charset=utf-8")
			_, _ = w.Write(body()) // a client that is gone needs no answer
			return nil
		}
	}
	return func(m *router) {
		const readers = httpd.Monitors | httpd.Users | httpd.Loopback
		m.Handle("GET /v1/openapi.json", readers, serve("application/json", func() []byte { return httpd.Encode(openapi.Document(m.Table, httpd.Version)) })).Describe(httpd.Doc{
			Summary: "Get the OpenAPI description", Response: map[string]any{},
			Text: "The description is OpenAPI 3.0, and needs no internet connection.",
		})
		m.Handle("GET /v1/docs", readers, serve("text/html", func() []byte { return openapi.Page(m.Table) })).Describe(httpd.Doc{
			Summary: "Read this reference", Response: httpd.MediaType("text/html"),
			Text: "Returns the OpenAPI description as a web page, with a curl command for each endpoint.",
		})
	}
}
