package bench

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"outrider/field-tests/scenario"
)

// recoveryLimit is for filling the store and for all runs together.
const recoveryLimit = 30 * time.Minute

// BenchmarkRecovery measures how long a user is without mail when a node dies
// that holds so many bundles of 1 KB: from SIGKILL until the user has logged in
// to the node that was started again at once, and has read a message. It fails
// when one of the bundles is gone then.
func BenchmarkRecovery(b *testing.B) {
	for _, n := range []int{1_000, 100_000} {
		b.Run(fmt.Sprintf("bundles=%d", n), func(b *testing.B) { benchRecovery(b, n) })
	}
}

func benchRecovery(b *testing.B, bundles int) {
	ctx, cancel := context.WithTimeout(b.Context(), recoveryLimit)
	defer cancel()
	box := member(b, Binary(b))
	if err := box.HostUser(ctx, "bob"); err != nil {
		b.Fatal(err)
	}
	defer box.Kill()
	if err := box.Up(ctx); err != nil {
		b.Fatal(err)
	}
	id, err := received(ctx, box)
	if err != nil {
		b.Fatal(err)
	}
	if err := NewLoad(bundles, forwardBytes, 1).Submit(ctx, box); err != nil {
		b.Fatal(err)
	}
	var took time.Duration
	runs := 0
	for b.Loop() {
		d, err := recovered(ctx, box, id)
		if err != nil {
			b.Fatal(err)
		}
		if st, err := box.API.Status(ctx); err != nil || st.Store.Bundles < bundles {
			b.Fatalf("%d of %d bundles are left, %v", st.Store.Bundles, bundles, err)
		}
		took, runs = took+d, runs+1
	}
	b.ReportMetric(took.Seconds()/float64(runs), "s")
	b.ReportMetric(0, "ns/op") // the same and the count
	if err := box.Stop(); err != nil {
		b.Fatal(err)
	}
}

const recoveryText = "the ford by the old mill is clear"

// received has bob write to alice, whose node is his, and returns her message.
func received(ctx context.Context, box *scenario.Box) (id string, err error) {
	alice := scenario.NewClient(box.Socket())
	for user, c := range map[string]*scenario.Client{"alice": alice, "bob": box.API} {
		if err := enter(ctx, c, user); err != nil {
			return "", err
		}
	}
	if _, err := box.API.Send(ctx, "alice", recoveryText); err != nil {
		return "", err
	}
	return id, scenario.Poll(ctx, "the message to arrive", func() (bool, error) {
		in, err := alice.Inbox(ctx)
		if err != nil || len(in) == 0 {
			return false, err
		}
		id = in[0].ID
		return true, nil
	})
}

// enter logs in, as soon as the node knows the user.
func enter(ctx context.Context, c *scenario.Client, user string) error {
	return scenario.Poll(ctx, user+" to log in", func() (bool, error) {
		_, err := c.Login(ctx, user, scenario.UserPassword)
		return err == nil, err
	})
}

// recovered kills the node, starts it, and tells when alice has read.
func recovered(ctx context.Context, box *scenario.Box, id string) (time.Duration, error) {
	began := time.Now()
	box.Kill()
	up := make(chan error, 1)
	go func() { up <- box.Up(ctx) }()
	if at := <-firstAnswer(ctx, box); at.IsZero() {
		return 0, errors.Join(errors.New("bench: the node does not answer"), <-up)
	}
	alice := scenario.NewClient(box.Socket())
	if err := enter(ctx, alice, "alice"); err != nil {
		return 0, err
	}
	m, err := alice.Message(ctx, id)
	took := time.Since(began)
	if err == nil && m.Words() != recoveryText {
		err = fmt.Errorf("bench: the message says %q", m.Words())
	}
	return took, errors.Join(err, <-up)
}
