package lan

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"outrider/field-tests/scenario"
)

// A talker is a logged-in user who sends texts and follows the node's events.
type talker struct {
	scenario.Person
	api       *scenario.Client
	received  chan string // texts that arrived
	delivered chan string // IDs of own messages that were delivered
}

// login logs a member's user in and listens until ctx ends.
func (c *crowd) login(ctx context.Context, m *member) *talker {
	c.Helper()
	t := &talker{api: scenario.NewClient(m.Socket()), received: make(chan string, 256), delivered: make(chan string, 256)}
	var err error
	t.Person, err = t.api.Login(ctx, m.name, userPassword)
	c.must(err)
	subscribed := make(chan struct{})
	c.watches.Go(func() {
		_ = t.api.Events(ctx, func(e scenario.Event) { // if the stream ends, the waiting caller times out
			if e.Name == "hello" {
				close(subscribed)
			}
			t.handleEvent(e)
		})
	})
	select {
	case <-subscribed:
	case <-ctx.Done():
		c.must(fmt.Errorf("lan: events of %s: %w", m.name, ctx.Err()))
	}
	return t
}

func (t *talker) handleEvent(e scenario.Event) {
	var m scenario.Message
	if e.Name != "message" && e.Name != "state" || json.Unmarshal(e.Data, &m) != nil {
		return
	}
	switch {
	case !m.Outgoing && e.Name == "message":
		t.received <- m.Words()
	case m.Outgoing && m.State == "delivered":
		t.delivered <- m.ID
	}
}

// awaitKeys waits until t's node has the keys of other.
func (t *talker) awaitKeys(ctx context.Context, other *talker) error {
	return scenario.Poll(ctx, other.Name+"'s keys", func() (bool, error) {
		people, err := t.api.Users(ctx)
		return slices.ContainsFunc(people, func(p scenario.User) bool { return p.ID == other.ID && p.HasKeys }), err
	})
}

// sendAndTime sends a text and returns how long it took to arrive. It also waits for the
// delivery receipt.
func (t *talker) sendAndTime(ctx context.Context, to *talker, text string) (took time.Duration, err error) {
	began := time.Now()
	m, err := t.api.Send(ctx, to.ID, text)
	if err != nil {
		return 0, err
	}
	if err := await(ctx, to.received, text); err != nil {
		now, _ := t.api.Message(ctx, m.ID)
		return 0, fmt.Errorf("lan: %q from %s to %s, which is %s %s: %w", text, t.Name, to.Name, now.State, now.Reason, err)
	}
	took = time.Since(began)
	if err := await(ctx, t.delivered, m.ID); err != nil {
		return 0, fmt.Errorf("lan: the receipt for %q: %w", text, err)
	}
	return took, nil
}

func await(ctx context.Context, from <-chan string, want string) error {
	for {
		select {
		case got := <-from:
			if got == want {
				return nil
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func median(list []time.Duration) time.Duration {
	sorted := slices.Sorted(slices.Values(list))
	return sorted[len(sorted)/2]
}
