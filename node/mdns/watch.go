package mdns

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// A watcher follows this machine's interfaces and addresses (rtnetlink(7)).
type watcher struct {
	socket  *os.File
	changed chan struct{}

	mu   sync.Mutex
	down map[int]bool // by index of the interface
}

// subscribe opens the netlink socket, so that the kernel queues changes for run from now on.
func (w *watcher) subscribe() error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("mdns: watch addresses: %w", err)
	}
	groups := uint32(unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR)
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: groups}); err != nil {
		return fmt.Errorf("mdns: watch addresses: %w", errors.Join(err, unix.Close(fd)))
	}
	w.socket, w.changed = os.NewFile(uintptr(fd), "rtnetlink"), make(chan struct{}, 1)
	return nil
}

// run signals w.changed after each change, until ctx ends.
func (w *watcher) run(ctx context.Context) error {
	defer w.socket.Close()
	defer context.AfterFunc(ctx, func() { w.socket.Close() })()
	buf := make([]byte, 16<<10)
	for {
		n, err := w.socket.Read(buf)
		// ENOBUFS means that the kernel has dropped some reports.
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			if ctx.Err() != nil {
				return nil
			}
			return fmt.Errorf("mdns: watch addresses: %w", err)
		}
		w.noteDown(buf[:n])
		select {
		case w.changed <- struct{}{}:
		default:
		}
	}
}

// noteDown records the interfaces that the kernel reports without carrier.
func (w *watcher) noteDown(report []byte) {
	messages, _ := syscall.ParseNetlinkMessage(report) // a truncated report still signals a change
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, m := range messages {
		if m.Header.Type != unix.RTM_NEWLINK {
			continue
		}
		var link unix.IfInfomsg
		if _, err := binary.Decode(m.Data, binary.NativeEndian, &link); err != nil || link.Flags&unix.IFF_RUNNING != 0 {
			continue
		}
		if w.down == nil {
			w.down = map[int]bool{}
		}
		w.down[int(link.Index)] = true
	}
}

// takeDown returns the interfaces that have been down since the last call. They may be
// up again, on another network, and their present state would not show it.
func (w *watcher) takeDown() map[int]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	down := w.down
	w.down = nil
	return down
}
