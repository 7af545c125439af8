package kdf

import (
	"errors"
	"testing"
)

// This package is tested as it is released, however the test is linked.
func TestMain(m *testing.M) {
	testBuild = ""
	m.Run()
}

func TestReleaseRefusesTheTestCost(t *testing.T) {
	released, err := Lock(t.Context(), password, []byte("secret"), nil, Floor())
	if err != nil {
		t.Fatal(err)
	}
	testBuild = "1"
	cheap, errLock := Lock(t.Context(), password, []byte("secret"), nil, Floor())
	_, errCheap := Unlock(t.Context(), password, cheap, nil)
	_, errReleased := Unlock(t.Context(), password, released, nil)
	testBuild = ""
	if err := errors.Join(errLock, errCheap, errReleased); err != nil {
		t.Fatalf("test build: %v", err)
	}
	if _, err := Unlock(t.Context(), password, cheap, nil); !errors.Is(err, ErrParams) {
		t.Errorf("release: got %v, want ErrParams", err)
	}
}
