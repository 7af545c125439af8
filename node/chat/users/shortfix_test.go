package users

import (
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// The protobuf of such a position has 208 B.
func TestAPositionIsShortForWhoUnderstandsThat(t *testing.T) {
	for old, size := range map[bool]int{false: 203, true: 267} {
		two := newBattalion(t, 2, 2)
		a, b := two.all[0], two.all[1]
		b.user.old = old
		say := func() {
			must(a.session().SendLocation(t.Context(), chat.LocationDraft{To: identity.With(b.user.id), Location: phoneAt(59.9127, 0), TTL: 24 * time.Hour}))
		}
		say() // starts the epoch
		if made := two.made(say); len(made) != 1 || len(made[0].Append(nil)) != size {
			t.Errorf("for a reader of the first release (%v): %d bundles, the first of %d B", old, len(made), len(made[0].Append(nil)))
		}
		two.close()
	}
}
