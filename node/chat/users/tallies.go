package users

import (
	"context"

	"outrider/node/chat/receipts"
)

// sendTallies sends what the users of this node have to confirm in large rooms, together.
func sendTallies(ctx context.Context, sessions []*Session) {
	users := make([]receipts.User, len(sessions))
	for i, s := range sessions {
		users[i] = func(do func(*receipts.Receipts)) {
			if s.enter() == nil {
				defer s.mu.Unlock()
				do(s.parts.Receipts)
			}
		}
	}
	receipts.SendTallies(ctx, users)
}
