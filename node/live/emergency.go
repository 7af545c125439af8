package live

import (
	"context"
	"errors"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/messaging/emergency"
)

const maxObjectID = 512 // bytes

// A follower is a Position that moves an emergency with its sender.
type follower interface {
	Follow(user identity.UserID, emergency string)
}

// Follow moves one of the user's emergencies with the positions of their devices, until it ends.
func (w *Shares) Follow(user identity.UserID, id string) {
	w.emergencies.Store(user, id)
	select {
	case w.followed <- struct{}{}:
	default:
	}
}

func (w *Shares) moveEmergency(ctx context.Context, s *users.Session, user identity.UserID) {
	id, raised := w.emergencies.Load(user)
	w.mu.Lock()
	f, known := w.device[user]
	w.mu.Unlock()
	if !raised || !known {
		return
	}
	// After any other error the next tick tries again.
	if err := emergency.Follow(ctx, s.Talk().Items(), id.(string), w.locationOf(f, time.Since(f.At)), w.d.Now()); errors.Is(err, chat.ErrNotFound) {
		w.emergencies.CompareAndDelete(user, id)
	}
}
