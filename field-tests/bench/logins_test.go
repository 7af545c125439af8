package bench

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

const (
	loginUsers  = 4   // at once: a board of 512 MB must bear them
	loginRSSMax = 160 // MiB
)

// BenchmarkLogins measures the memory of a node when four users log in at the
// same moment. Each password costs 64 MiB; one at a time is worked on. rss-MB
// is the peak since the process began; a node above the bound fails.
func BenchmarkLogins(b *testing.B) {
	bin := Binary(b)
	var peak, took float64
	runs := 0
	for b.Loop() {
		m, d := logins(b, bin)
		peak, took, runs = max(peak, m), took+d.Seconds(), runs+1
	}
	b.ReportMetric(peak, "rss-MB")
	b.ReportMetric(took/float64(runs), "s/4-logins")
	if peak > loginRSSMax {
		b.Errorf("a peak of %.0f MiB, at most %d are allowed", peak, loginRSSMax)
	}
}

// logins returns the peak of memory and the time until all are logged in.
func logins(b *testing.B, bin string) (rssMiB float64, took time.Duration) {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), 5*time.Minute)
	defer cancel()
	box := member(b, bin)
	users := []string{"alice"}
	for i := 1; i < loginUsers; i++ {
		users = append(users, fmt.Sprintf("user%d", i))
		if err := box.HostUser(ctx, users[i]); err != nil {
			b.Fatal(err)
		}
	}
	if err := box.Up(ctx); err != nil {
		b.Fatal(err)
	}
	defer box.Kill()
	begin := time.Now()
	var wait sync.WaitGroup
	errs := make([]error, len(users))
	for i, user := range users {
		wait.Go(func() { errs[i] = login(ctx, box, user) })
	}
	wait.Wait()
	took = time.Since(begin)
	for i, err := range errs {
		if err != nil {
			b.Fatalf("%s: %v", users[i], err)
		}
	}
	rssMiB, err := PeakRSS(box.Pid())
	if err != nil {
		b.Fatal(err)
	}
	if err := box.Stop(); err != nil {
		b.Fatal(err)
	}
	return rssMiB, took
}

// login asks once, as a person does. The node knows a user's name a moment
// after it is up, so a first refusal may come too early.
func login(ctx context.Context, box *scenario.Box, user string) error {
	return scenario.Poll(ctx, user+" to log in", func() (bool, error) {
		var s struct{ Token string }
		err := box.API.Do(ctx, "POST", "/v1/session", map[string]string{"user": user, "password": scenario.UserPassword}, &s)
		return s.Token != "", err
	})
}
