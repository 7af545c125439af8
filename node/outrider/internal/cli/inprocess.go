package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/url"

	"outrider/node/api/wire"
)

// InProcessClient returns a client whose requests h answers, without a socket.
func InProcessClient(dir string, h http.Handler) *Client {
	return &Client{Dir: dir, Client: &wire.Client{HTTP: &http.Client{Transport: inProcess{h}}}}
}

// inProcess answers requests by a handler in this process.
type inProcess struct{ h http.Handler }

func (t inProcess) RoundTrip(r *http.Request) (*http.Response, error) {
	w := &recorded{head: http.Header{}, status: http.StatusOK}
	if r.Body == nil {
		r.Body = http.NoBody
	}
	r.URL = &url.URL{Path: r.URL.Path, RawQuery: r.URL.RawQuery}
	t.h.ServeHTTP(w, r)
	return &http.Response{
		Status: http.StatusText(w.status), StatusCode: w.status, Header: w.head, Body: io.NopCloser(&w.body), ContentLength: int64(w.body.Len()),
		Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1, Request: r,
	}, nil
}

// recorded is an answer in memory.
type recorded struct {
	head   http.Header
	status int
	body   bytes.Buffer
}

func (w *recorded) Header() http.Header         { return w.head }
func (w *recorded) WriteHeader(status int)      { w.status = status }
func (w *recorded) Write(b []byte) (int, error) { return w.body.Write(b) }
