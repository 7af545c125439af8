package web

import (
	"compress/gzip"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
)

// vendorPath is where third-party libraries are served. Their names include their versions, so
// browsers keep them cached across node upgrades. Unlike the web app's own files, they are not
// loaded at start-up: they are embedded gzipped and served as they are, so they cost no memory
// or time unless someone opens the map.
const (
	vendorPath = "/v/"
	vendorDir  = "static/vendor"
)

// serveVendor serves a request for a library. It returns false, without responding, for any
// other request.
func serveVendor(w http.ResponseWriter, r *http.Request) bool {
	name, ok := strings.CutPrefix(r.URL.Path, vendorPath)
	if !ok || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	f, err := static.Open(vendorDir + "/" + name + ".gz")
	if err != nil {
		return false
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return false
	}
	h, body := w.Header(), io.Reader(f)
	if acceptsGzip(r.Header.Get("Accept-Encoding")) {
		h.Set("Content-Encoding", "gzip")
		h.Set("Content-Length", strconv.FormatInt(info.Size(), 10))
	} else if body, err = gzip.NewReader(f); err != nil {
		return false
	}
	partHeaders(h)
	h.Set("Content-Security-Policy", WorkerCSP) // a library that runs as a worker gets no network access
	h.Set("Content-Type", mimeTypes[path.Ext(name)])
	h.Set("Cache-Control", cacheImmutable)
	h.Set("Vary", "Accept-Encoding")
	if r.Method == http.MethodGet {
		_, _ = io.Copy(w, body) // fails only if the browser has disconnected
	}
	return true
}
