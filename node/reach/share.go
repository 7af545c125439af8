package reach

import (
	"context"
	"sync"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/cla"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/radio"
)

const (
	frameCost  = 160             // bytes of headers and acknowledgement for a frame
	shareBurst = 4 * time.Second // of the share, so that a single text does not wait
)

// A sharedLink is a link to a unicast node on a broadcast channel. Both directions
// are paced: what is read late is acknowledged late, which slows the sender.
type sharedLink struct {
	cla.Link
	path func() radio.Path

	mu    sync.Mutex
	spent time.Time // until when the share is used up
}

func (l *sharedLink) Send(ctx context.Context, frame []byte) error {
	if err := l.wait(ctx); err != nil {
		return err
	}
	l.charge(len(frame))
	return l.Link.Send(ctx, frame)
}

func (l *sharedLink) Recv(ctx context.Context) ([]byte, error) {
	if err := l.wait(ctx); err != nil {
		return nil, err
	}
	frame, err := l.Link.Recv(ctx)
	l.charge(len(frame))
	return frame, err
}

func (l *sharedLink) charge(bytes int) {
	p := l.path()
	if !p.Shared || p.RateBps == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	air := time.Duration(bytes+frameCost) * 8 * time.Second / time.Duration(p.RateBps)
	l.spent = later(l.spent, time.Now()).Add(air * 100 / airtime.UnicastLinks * time.Duration(max(p.Unicast, 1)))
}

func (l *sharedLink) wait(ctx context.Context) error {
	l.mu.Lock()
	d := time.Until(l.spent.Add(-shareBurst))
	l.mu.Unlock()
	if d <= 0 {
		return nil
	}
	if !sleep.For(ctx, d) {
		return ctx.Err()
	}
	return nil
}
