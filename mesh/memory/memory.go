// Package memory shares one budget among the large allocations of a process, so that
// together they stay below its memory cap. Until SetCap is called, nothing is limited.
//
// There are three kinds of reservation:
//
//   - Use is for a job that ends by itself, such as hashing a password. It always gets its turn.
//   - Hold is for as long as a client likes, such as during an upload. Holds leave
//     room for one job, so that slow clients cannot prevent a login.
//   - Borrow takes what is free, for a job that can be abandoned, such as encoding a video.
//
// Each returns a function that releases the reservation and may be called more than once.
package memory

import (
	"context"
	"errors"
	"math"
	"runtime/debug"
	"sync/atomic"
	"time"
)

// MaxJob is the most bytes that Use reserves.
const MaxJob = 64 << 20

const (
	programBytes = 24 << 20 // code in use, and the kernel's buffers
	baseBytes    = 60 << 20 // the heap of a busy node, apart from reservations
	spareBytes   = 16 << 20 // what Borrow leaves for holds

	holdWait   = 20 * time.Second
	evictAfter = 10 * time.Second
)

// ErrBusy means that other work has the memory.
var ErrBusy = errors.New("the node's memory is taken by other transfers or jobs")

var process atomic.Pointer[budget]

// SetCap sizes the budget for a process that is killed above so many bytes, and keeps the
// runtime's soft limit below that. Call it after any debug.SetMemoryLimit.
func SetCap(bytes int64) {
	b := newBudget(bytes)
	b.softLimit = debug.SetMemoryLimit(-1)
	b.addOffHeap(0)
	process.Store(b)
}

// Use waits until n bytes are free, and fails only when ctx ends. A job must not wait for another.
func Use(ctx context.Context, n int64) (release func(), err error) {
	if b := process.Load(); b != nil {
		return b.use(ctx, n)
	}
	return nothing, nil
}

// Job is Use for callers without a context:
//
//	defer memory.Job(n)()
func Job(n int64) (release func()) {
	release, _ = Use(context.Background(), n)
	return release
}

// Hold waits up to 20 seconds for n bytes, and then fails with ErrBusy.
func Hold(ctx context.Context, n int64) (release func(), err error) {
	if b := process.Load(); b != nil {
		return b.hold(ctx, n, holdWait)
	}
	return nothing, nil
}

// TryHold is Hold for memory that is already allocated, so it does not wait.
func TryHold(n int64) (release func(), err error) {
	if b := process.Load(); b != nil {
		return b.hold(context.Background(), n, 0)
	}
	return nothing, nil
}

// MaxHold is the most that one client should be allowed to hold.
func MaxHold() int64 {
	if b := process.Load(); b != nil {
		return b.size - MaxJob - spareBytes
	}
	return math.MaxInt64
}

// Borrow reserves up to most bytes, and returns how many. It calls evict when other work has
// waited for 10 seconds. The caller must then stop. keep releases all but so many bytes.
func Borrow(ctx context.Context, most int64, evict func()) (n int64, keep func(int64), err error) {
	if b := process.Load(); b != nil {
		return b.borrow(ctx, most, evict)
	}
	return most, func(int64) {}, nil
}

// OffHeap tells the garbage collector that n reserved bytes are in a child process or an
// in-memory file, where it does not see them.
func OffHeap(n int64) (undo func()) {
	b := process.Load()
	if b == nil {
		return nothing
	}
	b.addOffHeap(n)
	return func() { b.addOffHeap(-n) }
}

func nothing() {}
