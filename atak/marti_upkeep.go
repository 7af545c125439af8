package atak

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"time"

	"outrider/atak/depot"
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
)

// maxUpkeepPause is the longest time between two rounds of a fileUpkeep, which also retry failures.
const maxUpkeepPause = time.Hour

// A fileUpkeep shares the attachments of one user's markers, and ends files at their expiration.
// It copies files, so it runs in a goroutine of its own.
type fileUpkeep struct {
	due     chan struct{}
	markers *recentByID[bool] // uids of the markers whose changes start a round

	mu      sync.Mutex
	changed chan struct{} // see nextChange; nil while nobody waits
}

// An upkeepHost is a fileHost whose time never passes Config.ErasureTime, so that a provisional
// time withdraws no attachment.
type upkeepHost struct{ *fileHost }

func (h upkeepHost) Now() time.Time {
	shown, erasure := h.cfg.Now(), h.cfg.ErasureTime()
	if shown.Before(erasure) {
		return shown
	}
	return erasure
}

func (h *fileHost) upkeepDepot() depot.Depot {
	d := h.depot()
	d.Host = upkeepHost{h}
	return d
}

func newFileUpkeep() *fileUpkeep {
	return &fileUpkeep{due: make(chan struct{}, 1), markers: newRecentByID[bool]()}
}

// nextChange returns a channel that the next call of itemChanged closes.
func (u *fileUpkeep) nextChange() <-chan struct{} {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.changed == nil {
		u.changed = make(chan struct{})
	}
	return u.changed
}

// itemChanged must be called for every changed item. It does not block.
func (u *fileUpkeep) itemChanged(it Item) {
	if it.Mine && (mission.Item{Space: it.Space, Key: it.Key, Body: it.Body}).Attachments() != nil {
		u.markers.add(MessageID(it.Key), true)
	}
	if _, watched := u.markers.get(MessageID(it.Key)); watched && !strings.Contains(it.Space, "drawer/") { // a round must not start the next
		signal(u.due)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.changed != nil {
		close(u.changed)
		u.changed = nil
	}
}

// run works until ctx ends. Its first round completes what an earlier session left undone.
func (u *fileUpkeep) run(ctx context.Context, files depot.Depot, now func() time.Time, log *slog.Logger) {
	var reported string
	for {
		next, expireErr := files.ExpireFilesAt(ctx, now())
		markers, err := files.SyncAttachments(ctx)
		for _, uid := range markers {
			u.markers.add(MessageID(uid), true)
		}
		if errors.Is(err, marti.ErrAttachment) && err.Error() != reported && ctx.Err() == nil {
			reported = err.Error()
			files.Tell("Your marker was sent, but " + reported)
		}
		pause := maxUpkeepPause
		if failed := cmp.Or(expireErr, err); failed != nil && statusOf(failed) == 0 && ctx.Err() == nil { // not a refusal, so it may pass
			log.Debug("atak: share attachments and expire files", "err", failed)
			pause = time.Minute
		}
		if left := next.Sub(now()); !next.IsZero() {
			pause = min(pause, max(left, time.Second))
		}
		select {
		case <-u.due:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}
