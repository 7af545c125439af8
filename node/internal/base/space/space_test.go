package space

import (
	"errors"
	"syscall"
	"testing"
)

func TestTheReserveIsLeftToMessages(t *testing.T) {
	b := Budget{Floor: 1000, Free: func() (int64, error) { return 1000 + Reserve + 5, nil }}
	if fits, over := b.Ask(5), b.Ask(6); fits != nil || !errors.Is(over, syscall.ENOSPC) {
		t.Errorf("5 bytes: %v; 6 bytes: %v", fits, over)
	}
}

func TestOnlyTheNodesDiskHasABudget(t *testing.T) {
	dir := t.TempDir()
	if same, other := For(t.TempDir(), dir, 1<<60).Ask(1), For("/proc", dir, 1<<60).Ask(1); same == nil || other != nil {
		t.Errorf("the same file system: %v; another: %v", same, other)
	}
}
