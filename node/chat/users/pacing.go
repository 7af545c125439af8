package users

import (
	"context"
	"time"

	"outrider/node/chat/receipts"
)

// withReceipts is the receipts.User of a session.
func (s *Session) withReceipts(do func(*receipts.Receipts)) {
	if s.lock() == nil {
		defer s.mu.Unlock()
		do(s.parts.Receipts)
	}
}

// sendReceipts sends what is due from some users, their tallies together.
func sendReceipts(ctx context.Context, sessions []*Session) {
	users := make([]receipts.User, len(sessions))
	for i, s := range sessions {
		users[i] = s.withReceipts
		s.withReceipts(func(rc *receipts.Receipts) { rc.SendDue(ctx) })
	}
	receipts.SendTallies(ctx, users)
}

// paceReceipts sends the receipts that are due if the channel has room for them.
func (s *Service) paceReceipts(ctx context.Context) {
	sessions := s.unlocked()
	now := s.cfg.Clock.Elapsed()
	channel := s.cfg.ChannelInUse()
	devices, urgent := 0, false
	for _, u := range sessions {
		u.withReceipts(func(rc *receipts.Receipts) {
			n, hurry := rc.Due()
			devices, urgent = max(devices, n), urgent || hurry
		})
	}
	if devices == 0 || !s.receipts.Ready(now, channel, devices, urgent) {
		return
	}
	sendReceipts(ctx, sessions)
	bundles, bytes := 0, 0
	for _, u := range sessions {
		u.withReceipts(func(rc *receipts.Receipts) {
			n, size := rc.Spent()
			bundles, bytes = bundles+n, bytes+size
		})
	}
	s.receipts.Sent(now, channel, devices, bundles, bytes)
}

// lastReceiptsWithin bounds how long receipts delay the locking of a user.
const lastReceiptsWithin = time.Second

// lastReceipts sends what waits only for airtime. It would otherwise wait for the next login.
func (s *Service) lastReceipts(u *Session) {
	gathered := false
	u.withReceipts(func(rc *receipts.Receipts) { gathered = rc.EndRadioWaits() })
	if gathered || s.cfg.OnThinChannel() {
		ctx, done := context.WithTimeout(context.Background(), lastReceiptsWithin)
		defer done()
		sendReceipts(ctx, []*Session{u})
	}
}
