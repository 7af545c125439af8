package wait

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestOnlySlowWaitsAreReported(t *testing.T) {
	file := filepath.Join(t.TempDir(), "slow")
	t.Setenv("OUTRIDER_SLOW_WAITS", file)
	synctest.Test(t, func(t *testing.T) {
		for what, after := range map[string]time.Duration{"the quick one": 29 * time.Second, "the late one": 31 * time.Second} {
			began := time.Now()
			Until(t, what, func() bool { return time.Since(began) >= after })
		}
	})
	got, err := os.ReadFile(file)
	if _, text, _ := strings.Cut(string(got), ": "); text != "31 of 60 s for the late one\n" {
		t.Errorf("reported %q, %v", got, err)
	}
}

func TestTimeoutNamesTheLastAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), Limit)
		defer cancel()
		err := Poll(ctx, "a reply", func() (bool, error) { return false, errors.New("not connected") })
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "not connected") {
			t.Errorf("got %v", err)
		}
	})
}
