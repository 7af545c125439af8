package rtc

import (
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	readInterval = 10 * time.Millisecond // between reads of a busy socket
	busyRate     = 400                   // packets a second: eight open microphones
	largestAudio = 600                   // bytes; a larger packet is taken for video
)

// A socketLoad detects whether a socket receives so much audio that it should be read at intervals.
// A socket with video never is, because video senders estimate their bandwidth from arrival times.
type socketLoad struct {
	since   time.Time
	packets int
	video   bool
	busy    bool
}

func (l *socketLoad) count(size int) {
	l.packets++
	l.video = l.video || size > largestAudio
}

func (l *socketLoad) isBusy(now time.Time) bool {
	if elapsed := now.Sub(l.since); elapsed >= time.Second {
		*l = socketLoad{since: now, busy: !l.video && float64(l.packets) >= busyRate*elapsed.Seconds()}
	}
	return l.busy && !l.video
}

// A coalescingSocket is a UDP socket that is read at intervals while it is busy, because waking a
// thread costs more than handling an audio packet.
//
// The runtime wakes up for every packet on a descriptor in its poller, even if no goroutine waits
// for it. So reads and writes use a descriptor outside the poller. A second descriptor, for
// waiting, exists only while the socket is not busy.
type coalescingSocket struct {
	syscall.RawConn // of file
	file            *os.File
	local           net.Addr
	load            socketLoad // only the reading goroutine uses it

	mu      sync.Mutex
	polled  *net.UDPConn
	waiting syscall.RawConn // of polled
}

// newCoalescingSocket takes over conn. The caller closes it only after an error.
func newCoalescingSocket(conn *net.UDPConn) (*coalescingSocket, error) {
	s := &coalescingSocket{local: conn.LocalAddr(), polled: conn}
	var err error
	s.waiting, err = conn.SyscallConn()
	if err != nil {
		return nil, err
	}
	var fd int
	closed := s.waiting.Control(func(own uintptr) { fd, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) })
	if err := errors.Join(closed, err); err != nil {
		return nil, err
	}
	blocking := unix.SetNonblock(fd, false) // NewFile adds only non-blocking descriptors to the poller
	s.file = os.NewFile(uintptr(fd), "udp")
	s.RawConn, err = s.file.SyscallConn()
	if err := errors.Join(blocking, err, unix.SetNonblock(fd, true)); err != nil {
		return nil, errors.Join(err, s.file.Close())
	}
	return s, nil
}

// Read calls try until it returns true or the socket is closed.
func (s *coalescingSocket) Read(try func(fd uintptr) bool) error {
	for {
		if waiting := s.usePoller(!s.load.isBusy(time.Now())); waiting != nil {
			return waiting.Read(try)
		}
		done := false
		if err := s.Control(func(fd uintptr) { done = try(fd) }); err != nil || done {
			return err
		}
		time.Sleep(readInterval - time.Duration(time.Now().Nanosecond())%readInterval) // all sockets wake together
	}
}

// usePoller opens or closes the descriptor for waiting, and returns it. If it cannot be opened, the
// result is nil and reading at intervals continues.
func (s *coalescingSocket) usePoller(on bool) syscall.RawConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !on {
		s.leavePoller()
	} else if s.polled == nil {
		if conn, err := net.FilePacketConn(s.file); err == nil {
			s.polled = conn.(*net.UDPConn)
			s.waiting, _ = s.polled.SyscallConn() // it cannot fail for an open socket
		}
	}
	return s.waiting
}

func (s *coalescingSocket) leavePoller() {
	if s.polled != nil {
		_ = s.polled.Close()
		s.polled, s.waiting = nil, nil
	}
}

func (s *coalescingSocket) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leavePoller()
	return s.file.Close()
}

func (s *coalescingSocket) LocalAddr() net.Addr { return s.local }
