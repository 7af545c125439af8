package listen

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
)

var errPlain = errors.New("answered a plain HTTP request on a TLS port")

// A plainListener lies beneath TLS and answers clients that speak plain HTTP.
type plainListener struct {
	net.Listener
	handler http.Handler
}

func (l plainListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &plainConn{Conn: c, handler: l.handler}, nil
}

// A plainConn looks at the first byte that TLS reads, so the deadline of the handshake applies.
type plainConn struct {
	net.Conn
	handler http.Handler // nil after the first byte
}

func (c *plainConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	h := c.handler
	if h == nil || n == 0 {
		return n, err
	}
	c.handler = nil
	if p[0] < 'A' || p[0] > 'Z' { // a method begins with a capital, a handshake with 0x16
		return n, err
	}
	r, err := http.ReadRequest(bufio.NewReader(io.MultiReader(bytes.NewReader(p[:n]), io.LimitReader(c.Conn, MaxHeaderBytes))))
	if err != nil {
		return 0, errors.New("neither TLS nor HTTP") // err quotes the request
	}
	r.Body = http.NoBody
	w := bufferedResponse{head: http.Response{StatusCode: http.StatusOK, ProtoMajor: 1, ProtoMinor: 1, Header: http.Header{}, Close: true, Request: r}}
	h.ServeHTTP(&w, r.WithContext(context.WithValue(r.Context(), http.LocalAddrContextKey, c.LocalAddr())))
	w.head.ContentLength, w.head.Body = int64(w.Len()), io.NopCloser(&w.Buffer)
	out := bufio.NewWriter(c.Conn)
	return 0, errors.Join(errPlain, w.head.Write(out), out.Flush())
}

type bufferedResponse struct {
	head http.Response
	bytes.Buffer
}

func (w *bufferedResponse) Header() http.Header    { return w.head.Header }
func (w *bufferedResponse) WriteHeader(status int) { w.head.StatusCode = status }
