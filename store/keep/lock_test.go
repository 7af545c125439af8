package keep

import (
	"errors"
	"path/filepath"
	"testing"
)

func TestLockModes(t *testing.T) {
	for _, c := range []struct {
		held, asked LockMode
		want        error
	}{{Wait, Try, ErrLocked}, {Try, TryShared, ErrLocked}, {TryShared, Try, ErrLocked}, {TryShared, TryShared, nil}} {
		path := filepath.Join(t.TempDir(), "lock")
		first, err := CreateLocked(path, 0o600, c.held)
		if err != nil {
			t.Fatal(err)
		}
		second, err := OpenLocked(path, c.asked)
		if !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
		second.Close()
		go first.Close()
		third, err := OpenLocked(path, Wait)
		if err != nil {
			t.Fatalf("%+v: after the holder closed it: %v", c, err)
		}
		third.Close()
	}
}
