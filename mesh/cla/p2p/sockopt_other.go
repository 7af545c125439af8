//go:build !linux

package p2p

import (
	"syscall"
	"time"

	"outrider/mesh/cla"
)

// tuneSocket does nothing where the options differ: only Linux is supported
// in the field.
func (p Profile) tuneSocket(_, _ string, _ syscall.RawConn) error { return nil }

func (p Profile) limitSegments(_, _ string, _ syscall.RawConn) error { return nil }

func endSilent(syscall.RawConn, time.Duration) {}

func (p Profile) tuneLane(_, _ string, _ syscall.RawConn) error { return nil }

func roundTrip(syscall.RawConn) time.Duration { return 0 }

func losses(syscall.RawConn) cla.Losses { return cla.Losses{} }
