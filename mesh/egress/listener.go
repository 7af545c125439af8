package egress

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Listen opens a TCP listener that does not answer on blocked interfaces.
func Listen(ctx context.Context, c net.ListenConfig, address string) (net.Listener, error) {
	changing.Lock()
	defer changing.Unlock()
	c.SetMultipathTCP(false) // its sockets lack the options used here
	r, first := current.Load(), c.Control
	if r == nil {
		return c.Listen(ctx, "tcp", address)
	}
	var socket syscall.RawConn
	c.Control = func(network, address string, raw syscall.RawConn) error {
		socket = raw
		if first != nil {
			if err := first(network, address, raw); err != nil {
				return err
			}
		}
		return with(raw, func(fd int) error { return errors.Join(requireTTL(fd, maxTTL), sharePort(fd, 1)) })
	}
	l, err := c.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if err := with(socket, func(fd int) error { return errors.Join(r.restrict(fd), requireTTL(fd, 0), sharePort(fd, 0)) }); err != nil {
		return nil, errors.Join(fmt.Errorf("radio silence at %s: %w", address, err), l.Close())
	}
	return l, nil
}

func with(raw syscall.RawConn, do func(fd int) error) (err error) {
	closed := raw.Control(func(fd uintptr) { err = do(int(fd)) })
	return errors.Join(closed, err)
}

// restrict keeps a listener from answering on blocked interfaces. Recent kernels reserve filters on
// TCP sockets for CAP_NET_ADMIN, and old ones reserve what sinks need, so there are two ways.
func (r *rule) restrict(fd int) error {
	if option(fd, unix.SO_LOCK_FILTER) != 0 { // a sink, or a listener for this machine only
		return nil
	}
	err := r.attachFilter(fd)
	if !errors.Is(err, unix.EPERM) {
		return err
	}
	local, err := unix.Getsockname(fd)
	if err != nil {
		return err
	}
	err = sharePort(fd, 1)
	for _, index := range r.blocked {
		err = errors.Join(err, addSink(fd, local, index))
	}
	return errors.Join(err, sharePort(fd, 0))
}

// attachFilter has the kernel drop, unanswered, what does not arrive on an open interface.
func (r *rule) attachFilter(fd int) error {
	const interfaceIndex, wholePacket = 0xfffff000 + 8, 1<<32 - 1 // SKF_AD_OFF + SKF_AD_IFINDEX
	code := []unix.SockFilter{{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: interfaceIndex}}
	for index := range r.open {
		code = append(code, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: uint32(index), Jf: 1}, unix.SockFilter{Code: unix.BPF_RET, K: wholePacket})
	}
	code = append(code, unix.SockFilter{Code: unix.BPF_RET})
	return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(code)), Filter: &code[0]})
}

func removeFilter(fd int) error {
	err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_DETACH_FILTER, 0)
	if errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EPERM) { // it has none, or a locked one
		return nil
	}
	return err
}

func sharePort(fd, on int) error {
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEPORT, on)
}
