package gossip

import (
	"context"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/hashicorp/memberlist"
)

// sendGossip is one round of memberlist: it sends the queued news, if any, to a few members.
// memberlist exports no way to pause its own ticker for this. A version without the method fails to link.
//
//go:linkname sendGossip github.com/hashicorp/memberlist.(*Memberlist).gossip
func sendGossip(*memberlist.Memberlist)

const (
	lingerRounds = 2  // after the last activity, which may come just before the news is queued
	restRounds   = 20 // without activity, one in so many rounds still runs
)

// An activity signals that memberlist may have news to send: it has received or sent a packet,
// merged a member list, or logged a suspicion. It holds one signal. A nil activity discards them.
type activity chan struct{}

func (a activity) note() {
	select {
	case a <- struct{}{}:
	default:
	}
}

// runRounds calls round at multiples of interval until ctx ends, as a ticker would, but skips
// rounds while there is no activity. A round that sends something is activity itself.
func (a activity) runRounds(ctx context.Context, interval time.Duration, round func()) {
	if interval <= 0 {
		return
	}
	start := time.Now()
	untilNext := func() time.Duration { return interval - time.Since(start)%interval }
	timer := time.NewTimer(interval)
	defer timer.Stop()
	for left := lingerRounds; ; {
		select {
		case <-ctx.Done():
			return
		case <-a:
			if left == 0 {
				timer.Reset(untilNext())
			}
			left = lingerRounds
		case <-timer.C:
			round()
			left = max(0, left-1)
			wait := untilNext()
			if left == 0 {
				wait += (restRounds - 1) * interval
			}
			timer.Reset(wait)
		}
	}
}
