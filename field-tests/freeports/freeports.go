// Package freeports allocates the ports on which tests' nodes listen. See Find.
package freeports

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"

	"outrider/store/keep"
)

// A port is chosen long before a node listens on it, and must stay free while the node is down.
// So the ports are below the kernel's ephemeral range, each process locks its own range, and it
// hands out every port once before reusing any. Ports from 30,000 up are for package stranger,
// which cannot import this package.
const (
	firstPort  = 10_100 // 10,080 is the highest port that browsers refuse
	rangePorts = 500
	ranges     = 39
)

// own is this process's range of ports.
var own struct {
	mu    sync.Mutex
	lock  *os.File // held until the process ends
	first int
	next  int // offset of the next port to try
}

// Find returns n ports on ip that are free for both TCP and UDP.
func Find(ip string, n int) ([]int, error) {
	own.mu.Lock()
	defer own.mu.Unlock()
	if own.lock == nil {
		if err := lockRange(); err != nil {
			return nil, err
		}
	}
	var out []int
	var last error
	for range rangePorts {
		port := own.first + own.next
		own.next = (own.next + 1) % rangePorts
		last = probe(ip, port)
		if last != nil {
			continue
		}
		out = append(out, port)
		if len(out) == n {
			return out, nil
		}
	}
	return nil, fmt.Errorf("freeports: find %d free ones: %w", n, last)
}

// lockRange claims a range that no other process has, by locking a file for it.
func lockRange() error {
	for i := range ranges {
		f, err := os.OpenFile(filepath.Join(os.TempDir(), fmt.Sprintf("outrider-ports-%d.lock", i)), os.O_CREATE|os.O_RDWR, 0o666)
		if errors.Is(err, os.ErrPermission) {
			continue // the file belongs to another account
		}
		if err != nil {
			return fmt.Errorf("freeports: find a range: %w", err)
		}
		if keep.Lock(f, keep.Try) == nil {
			own.lock, own.first = f, firstPort+i*rangePorts
			return nil
		}
		f.Close()
	}
	return fmt.Errorf("freeports: find a range: %d processes have all of them", ranges)
}

func probe(ip string, port int) error {
	at := net.JoinHostPort(ip, strconv.Itoa(port))
	l, err := net.Listen("tcp", at)
	if err != nil {
		return err
	}
	defer l.Close()
	p, err := net.ListenPacket("udp", at)
	if err != nil {
		return err
	}
	return p.Close()
}
