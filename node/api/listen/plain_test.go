package listen

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
)

type scriptedConn struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (c *scriptedConn) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c *scriptedConn) Write(p []byte) (int, error) { return c.out.Write(p) }
func (c *scriptedConn) LocalAddr() net.Addr         { return &net.TCPAddr{} }

// TLS gets a handshake unchanged, and nothing of a request that was answered.
func FuzzPlainHTTPOnATLSPort(f *testing.F) {
	const request = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"
	f.Add(request)
	f.Add("\x16\x03\x01" + request)
	f.Add("GET /" + strings.Repeat("a", 2*MaxHeaderBytes))
	f.Fuzz(func(t *testing.T, sent string) {
		c := &scriptedConn{in: strings.NewReader(sent)}
		passed, _ := io.ReadAll(&plainConn{Conn: c, handler: http.NotFoundHandler()})
		answered := strings.HasPrefix(c.out.String(), "HTTP/1.1 404")
		if answered && len(passed) > 0 || sent == request && !answered || strings.HasPrefix(sent, "\x16") && string(passed) != sent {
			t.Errorf("passed on %q, answered %q", passed, &c.out)
		}
	})
}
