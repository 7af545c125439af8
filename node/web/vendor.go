package web

import (
	"compress/gzip"
	"io"
	"net/http"
	"path"
	"strconv"
	"strings"
)

// vendorPath is where the libraries of others are served. Their names hold their
// versions, so a browser keeps them over upgrades of the node. They are no part of
// the tree: they lie gzipped in the program and go out from there, and cost a node
// whose map nobody opens neither memory nor time.
const (
	vendorPath = "/v/"
	vendorDir  = "static/vendor"
)

// serveVendor answers a request for a library, and reports whether it was one.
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
	h.Set("Content-Security-Policy", WorkerCSP) // for the one that runs as a worker: it can ask nobody for anything
	h.Set("Content-Type", mimeTypes[path.Ext(name)])
	h.Set("Cache-Control", cacheImmutable)
	h.Set("Vary", "Accept-Encoding")
	if r.Method == http.MethodGet {
		_, _ = io.Copy(w, body) // the browser has gone
	}
	return true
}
