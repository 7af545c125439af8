// Package freeports gives tests the ports on which their nodes listen.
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

// Ports are chosen long before a node listens on them, and while a node is down
// nobody else may have them. So they lie below those that the kernel gives to
// connections, each process has a range of its own, and gives each port once
// before it gives one twice. Ports from 30,000 on are the stranger's, which imports
// nothing of ours.
const (
	firstPort  = 10_100 // 10,080 is the highest port that browsers refuse
	rangePorts = 500
	ranges     = 39
)

var own struct {
	mu    sync.Mutex
	lock  *os.File // held until the process ends
	first int
	next  int
}

// Find finds ports that are free for tcp and udp alike.
func Find(ip string, n int) ([]int, error) {
	own.mu.Lock()
	defer own.mu.Unlock()
	if own.lock == nil {
		if err := ownRange(); err != nil {
			return nil, err
		}
	}
	var out []int
	var last error
	for range rangePorts {
		port := own.first + own.next
		own.next = (own.next + 1) % rangePorts
		if last = probe(ip, port); last != nil {
			continue
		}
		if out = append(out, port); len(out) == n {
			return out, nil
		}
	}
	return nil, fmt.Errorf("freeports: find %d free ones: %w", n, last)
}

// ownRange takes a range that no other process has.
func ownRange() error {
	for i := range ranges {
		f, err := os.OpenFile(filepath.Join(os.TempDir(), fmt.Sprintf("outrider-ports-%d.lock", i)), os.O_CREATE|os.O_RDWR, 0o666)
		if errors.Is(err, os.ErrPermission) {
			continue // another account's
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
