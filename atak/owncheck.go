package atak

import (
	"crypto/tls"
	"errors"
	"io"
	"net"

	"outrider/atak/stream"
)

// isOwnCheck reports whether a handshake that failed with err was a health check from this
// machine: one that named itself, or that only tried the port and sent nothing.
func isOwnCheck(conn *tls.Conn, err error) bool {
	local, _ := conn.LocalAddr().(*net.TCPAddr)
	remote, _ := conn.RemoteAddr().(*net.TCPAddr)
	if local == nil || remote == nil || !remote.IP.IsLoopback() && !remote.IP.Equal(local.IP) {
		return false
	}
	state := conn.ConnectionState()
	return state.ServerName == stream.CheckName || state.Version == 0 && errors.Is(err, io.EOF)
}
