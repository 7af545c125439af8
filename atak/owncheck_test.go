package atak

import (
	"crypto/tls"
	"io"
	"net"
	"testing"

	"outrider/atak/stream"
)

func TestOwnChecksAreNotCountedAsRejections(t *testing.T) {
	server := world(t, "alpha")[0].srv
	addr, _ := server.Addrs()
	for _, c := range []struct {
		serverName string // without one, no handshake
		want       int
	}{{"", 0}, {stream.CheckName, 0}, {"client.invalid", 1}} {
		conn, err := net.Dial("tcp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		if c.serverName != "" {
			_ = tls.Client(conn, &tls.Config{ServerName: c.serverName, InsecureSkipVerify: true}).Handshake()
		}
		_ = conn.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, conn) // the bridge counts before it closes
		conn.Close()
		if got := int(server.Stats().Refused); got != c.want {
			t.Errorf("after %q: got %d rejections, want %d", c.serverName, got, c.want)
		}
	}
}
