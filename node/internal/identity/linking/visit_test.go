package linking

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

func TestOnlyTheUsersNodeGetsAVisitorsPassword(t *testing.T) {
	for name, genuine := range map[string]bool{"the user's node": true, "a relay that answers for it": false} {
		synctest.Test(t, func(t *testing.T) {
			homeKey, relayKey := must(identity.NewPrivateKey()), must(identity.NewPrivateKey())
			n := cascadetest.New(t)
			home, relay, visited := n.NodeWithID(identity.NodeID(homeKey.Public())), n.Node("relay"), n.Node("visited")
			radio := cascadetest.Shape{Rate: 64_000, Delay: 50 * time.Millisecond}
			n.Link(home, relay, radio)
			n.Link(relay, visited, radio)
			answering, key := home, homeKey
			if !genuine {
				answering, key = relay, relayKey
			}
			var offered atomic.Bool
			answering.OnForeignTopic(visitPrefix(home.Self()), func(topic cascade.Topic) {
				o, err := newVisitOffer(answering, topic, &testSource{}, key)
				if err == nil {
					offered.Store(true)
					o.run(t.Context())
				} else if t.Context().Err() == nil { // when the offer leaves at the end, the bus reports the topic again and may close
					t.Error(err)
				}
			})
			began := time.Now()
			c, _ := greet(t.Context(), visited, home.Self())
			if !offered.Load() {
				t.Fatalf("%s: made no offer", name)
			}
			if (c != nil) != genuine {
				t.Fatalf("%s: got a session key: %v", name, c != nil)
			}
			if genuine {
				t.Logf("the key arrives over two hops after %v", time.Since(began))
				c.member.Leave()
			}
		})
	}
}

func TestRemoteGuessesAreLimitedForEachUser(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var limits guessLimits
		try := func(user byte, outcome, want error) {
			t.Helper()
			if err := limits.try(identity.UserID{user}, func() error { return outcome }); !errors.Is(err, want) {
				t.Fatalf("got %v, want %v", err, want)
			}
		}
		for range remoteGuesses {
			try(1, nil, nil)
			try(1, context.Canceled, context.Canceled)
			try(1, chat.ErrPassword, chat.ErrPassword)
		}
		try(1, nil, chat.ErrBusy)
		try(2, nil, nil)
		time.Sleep(remoteGuessEvery)
		try(1, chat.ErrPassword, chat.ErrPassword)
		try(1, nil, chat.ErrBusy)
	})
}
