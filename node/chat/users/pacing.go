package users

import (
	"context"
	"time"

	"outrider/node/chat/receipts"
	"outrider/node/internal/base/paths"
)

// withReceipts is the receipts.User of a session.
func (s *Session) withReceipts(do func(*receipts.Receipts)) {
	if s.lock() == nil {
		defer s.mu.Unlock()
		do(s.parts.Receipts)
	}
}

// sendReceipts sends what is due from some users on some channels, their tallies together.
func sendReceipts(ctx context.Context, sessions []*Session, on receipts.Channels) {
	users := make([]receipts.User, len(sessions))
	for i, s := range sessions {
		users[i] = s.withReceipts
		s.withReceipts(func(rc *receipts.Receipts) { rc.SendDueOn(ctx, on) })
	}
	receipts.SendTalliesOn(ctx, users, on)
}

// paceReceipts sends the receipts that are due, on each channel that has room for them.
func (s *Service) paceReceipts(ctx context.Context) {
	sessions := s.unlocked()
	due := map[string]receipts.Batch{}
	for _, u := range sessions {
		u.withReceipts(func(rc *receipts.Receipts) {
			for channel, b := range rc.DueBatches() {
				due[channel] = due[channel].Join(b)
			}
		})
	}
	now := s.cfg.Clock.Elapsed()
	for _, b := range due {
		if s.ledger.ReceiptsReady(now, b.Channel, b.Devices, b.Urgent) {
			bundles, bytes := sendBatch(ctx, sessions, b.Channel.Name)
			s.ledger.ReceiptsSent(now, b.Channel, b.Devices, bundles, bytes)
		}
	}
}

// sendBatch sends what is due on one channel, and returns the bundles and their bytes of payload.
func sendBatch(ctx context.Context, sessions []*Session, channel string) (bundles, bytes int) {
	sendReceipts(ctx, sessions, func(name string) bool { return name == channel })
	for _, u := range sessions {
		u.withReceipts(func(rc *receipts.Receipts) {
			n, size := rc.Spent()
			bundles, bytes = bundles+n, bytes+size
		})
	}
	return bundles, bytes
}

// lastReceiptsWithin bounds how long receipts delay the locking of a user.
const lastReceiptsWithin = time.Second

// lastReceipts sends what waits only for airtime. It would otherwise wait for the next login.
func (s *Service) lastReceipts(u *Session) {
	gathered := false
	u.withReceipts(func(rc *receipts.Receipts) {
		gathered = rc.EndRadioWaits()
		rc.EndSpacing()
	})
	if gathered || s.cfg.PathTo(paths.Reader{}).Scarce() {
		ctx, done := context.WithTimeout(context.Background(), lastReceiptsWithin)
		defer done()
		sendReceipts(ctx, []*Session{u}, receipts.AllChannels)
	}
}
