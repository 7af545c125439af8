package memory

import "context"

const smallCap = 1 << 30

// Small reports whether the cap is below 1 GiB. Buffers that cannot wait for the budget must
// then be smaller, so that together they fit in the memory that the budget leaves.
func Small() bool {
	b := process.Load()
	return b != nil && b.size < smallCap-programBytes-baseBytes
}

// Slots limit how many jobs of one kind run at once under a small cap.
type Slots chan struct{}

// Do runs job when a slot is free, unless ctx ends first.
func (s Slots) Do(ctx context.Context, job func() error) error {
	if Small() {
		select {
		case s <- struct{}{}:
			defer func() { <-s }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return job()
}
