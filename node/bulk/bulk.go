// Package bulk moves large files between a command and the disk or the node's socket
// with few copies. It falls back to ordinary copying where the system has no faster
// method.
package bulk

import (
	"errors"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// socketBuffer lets the command run ahead of the node, bytes.
const socketBuffer = 2 << 20

// Conn returns a connection to which a file is sent without passing this process.
func Conn(c net.Conn, err error) (net.Conn, error) {
	if u, ok := c.(*net.UnixConn); ok && err == nil {
		return conn{u, u}, nil
	}
	return c, err
}

type conn struct {
	net.Conn
	unix *net.UnixConn
}

// ReadFrom is what net/http calls with the body of a request of known length.
func (c conn) ReadFrom(r io.Reader) (int64, error) {
	_ = c.unix.SetWriteBuffer(socketBuffer) // or as much as the system allows
	var sent int64
	if part, ok := r.(*io.LimitedReader); ok {
		if f, ok := part.R.(*os.File); ok {
			sent = c.sendFile(f, part.N)
			part.N -= sent
		}
	}
	n, err := io.Copy(struct{ io.Writer }{c.Conn}, r)
	return sent + n, err
}

// sendFile sends as much of n bytes as it can, from the file's position on. What stops
// it stops the usual way too, which tells whose fault it is.
func (c conn) sendFile(f *os.File, n int64) (sent int64) {
	to, err := c.unix.SyscallConn()
	from, ferr := f.SyscallConn()
	if err != nil || ferr != nil {
		return 0
	}
	_ = from.Control(func(file uintptr) {
		_ = to.Write(func(socket uintptr) (done bool) {
			for sent < n {
				m, err := unix.Sendfile(int(socket), int(file), nil, int(min(n-sent, socketBuffer)))
				if err != nil || m == 0 {
					return !errors.Is(err, unix.EAGAIN)
				}
				sent += int64(m)
			}
			return true
		})
	})
	return sent
}
