package listen

import (
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// Nobody is the uid reported for a local client that cannot be identified: its account is not
// mapped on this machine, or it has already closed the connection. All such clients share one
// set of limits.
const Nobody = 65534

// accountOf returns the uid of the local process at the other end of c, or Nobody. Loopback TCP
// has no peer credentials as a Unix socket does, so the kernel is asked for the owner of the
// client's socket.
func accountOf(c net.Conn) uint32 {
	uid, err := uint32(Nobody), error(nil)
	switch c := c.(type) {
	case *net.UnixConn:
		uid, err = peerAccount(c)
	case *net.TCPConn:
		uid, err = socketAccount(addrPort(c.RemoteAddr()), addrPort(c.LocalAddr()))
	}
	if err != nil {
		return Nobody
	}
	return uid
}

func addrPort(a net.Addr) netip.AddrPort {
	t, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	ap := t.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}

// peerAccount returns the uid of the client of a Unix socket (unix(7), SO_PEERCRED).
func peerAccount(c syscall.Conn) (uid uint32, err error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return 0, err
	}
	var cred *unix.Ucred
	if e := raw.Control(func(fd uintptr) { cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) }); e != nil {
		return 0, e
	}
	if err != nil {
		return 0, err
	}
	return cred.Uid, nil
}

// Constants of sock_diag(7), with sizes and offsets in struct inet_diag_req_v2 and inet_diag_msg.
const (
	sockDiagByFamily = 20
	diagRequestBytes = unix.SizeofNlMsghdr + 56
	diagAnswerBytes  = 72
	diagUIDAt        = 64
	diagInodeAt      = 68
	tcpEstablished   = 1
)

var errNoOwner = errors.New("listen: the kernel does not tell whose connection it is")

// socketAccount returns the uid that owns the TCP socket with these local and remote addresses.
// It works only for established connections: a socket that its process has closed has no owner.
func socketAccount(local, remote netip.AddrPort) (uid uint32, err error) {
	if !local.IsValid() || local.Addr().Is4() != remote.Addr().Is4() {
		return 0, errNoOwner
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_INET_DIAG)
	if err != nil {
		return 0, err
	}
	defer unix.Close(fd)
	if err := unix.Sendto(fd, diagRequest(local, remote), 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return 0, err
	}
	var b [512]byte
	n, _, err := unix.Recvfrom(fd, b[:], unix.MSG_DONTWAIT) // the kernel answers before send returns
	if err != nil {
		return 0, err
	}
	return parseDiagResponse(b[:n])
}

// diagRequest encodes the netlink request for one established TCP socket.
func diagRequest(local, remote netip.AddrPort) []byte {
	b := make([]byte, diagRequestBytes)
	ne := binary.NativeEndian
	ne.PutUint32(b, diagRequestBytes)
	ne.PutUint16(b[4:], sockDiagByFamily)
	ne.PutUint16(b[6:], unix.NLM_F_REQUEST)
	q := b[unix.SizeofNlMsghdr:]
	q[0], q[1] = unix.AF_INET6, unix.IPPROTO_TCP
	if local.Addr().Is4() {
		q[0] = unix.AF_INET
	}
	ne.PutUint32(q[4:], 1<<tcpEstablished)
	binary.BigEndian.PutUint16(q[8:], local.Port())
	binary.BigEndian.PutUint16(q[10:], remote.Port())
	copy(q[12:28], local.Addr().AsSlice())
	copy(q[28:44], remote.Addr().AsSlice())
	ne.PutUint64(q[48:], 1<<64-1) // no cookie
	return b
}

// parseDiagResponse returns the owner's uid from the kernel's response to diagRequest.
func parseDiagResponse(b []byte) (uid uint32, err error) {
	ne := binary.NativeEndian
	if len(b) < unix.SizeofNlMsghdr+diagAnswerBytes || ne.Uint16(b[4:]) != sockDiagByFamily {
		return 0, errNoOwner
	}
	m := b[unix.SizeofNlMsghdr:]
	if m[1] != tcpEstablished || ne.Uint32(m[diagInodeAt:]) == 0 {
		return 0, errNoOwner
	}
	return ne.Uint32(m[diagUIDAt:]), nil
}
