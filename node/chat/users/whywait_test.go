package users

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/say"
)

func TestASenderIsToldTheWaitOnASpentRadio(t *testing.T) {
	for _, c := range []struct {
		wait       time.Duration
		precedence bundle.Precedence
		want       any // seconds; nil if nothing is said
	}{
		{20 * time.Second, bundle.Routine, nil},
		{7*time.Minute + 10*time.Second, bundle.Routine, int64(420)},
		{7 * time.Minute, bundle.Flash, nil},
	} {
		w := chat.Why{Message: chat.Message{Precedence: c.precedence}}
		channelFacts(&w, chat.Channel{Nodes: 3, RateBps: 1000, Packet: true, Wait: c.wait})
		var got any
		if i := slices.IndexFunc(w.Facts, func(s say.Sentence) bool { return s.Code == "channel_wait" }); i >= 0 {
			got = w.Facts[i].Args["left_s"]
		}
		if got != c.want {
			t.Errorf("%v behind a wait of %v: told %v, want %v", c.precedence, c.wait, got, c.want)
		}
	}
}
