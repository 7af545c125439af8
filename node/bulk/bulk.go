// Package bulk moves large files between a command and the disk or the node's socket with few
// copies. Conn speeds up uploads to the node, and Save speeds up writing a download. Both fall
// back to ordinary copying where the system has no faster method.
package bulk

import (
	"errors"
	"io"
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// socketBuffer is the socket's send buffer in bytes. It lets the command run ahead of the node.
const socketBuffer = 2 << 20

// Conn wraps the result of a dial so that a Unix socket sends files with sendfile(2), without
// copying them through this process. Other connections and errors are returned unchanged.
func Conn(c net.Conn, err error) (net.Conn, error) {
	if u, ok := c.(*net.UnixConn); ok && err == nil {
		return sendfileConn{u, u}, nil
	}
	return c, err
}

type sendfileConn struct {
	net.Conn
	unix *net.UnixConn
}

// ReadFrom implements io.ReaderFrom. net/http calls it with a request body of known length.
func (c sendfileConn) ReadFrom(r io.Reader) (int64, error) {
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

// sendFile sends up to n bytes from the file's current position. It reports no error, because
// the ordinary copy that follows runs into the same error, and can tell a file error from a
// socket error.
func (c sendfileConn) sendFile(f *os.File, n int64) (sent int64) {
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
