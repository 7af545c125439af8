package epochs

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// The clear index of watched tags: user || tag. It tells whoever takes the
// disk which tags are served here, and lets mail arrive for locked users.
const BucketWatch = "chat-watch"

func WatchKey(user identity.UserID, t identity.Tag) string {
	return string(user[:]) + string(t[:])
}

// What stands at a tag in BucketWatch: that it is watched, or that what comes there is also
// kept when it was purged, for a compliance reader.
const (
	watchedTag    = "\x01"
	watchedToKeep = "\x02"
)

// Watched knows for which users which tags are watched, also for locked ones, and which
// of them have opened what came there.
type Watched struct {
	cfg    *chat.Config
	mu     sync.Mutex
	tags   map[identity.Tag][]identity.UserID
	doneBy map[bundle.ID][]identity.UserID // what bucketDone is to have; nil: nothing
	swept  time.Duration                   // when that was looked through last, by Clock.Elapsed
	// consumed are such bundles of this minute and the one before: word of them may be under way.
	consumed [2]map[bundle.ID]bool
	turned   time.Duration
}

func NewWatched(cfg *chat.Config) *Watched {
	return &Watched{cfg: cfg, tags: make(map[identity.Tag][]identity.UserID), doneBy: make(map[bundle.ID][]identity.UserID), consumed: [2]map[bundle.ID]bool{{}}}
}

// Load reads the clear index and watches for everybody.
func (w *Watched) Load() error {
	users, err := w.cfg.Accounts.Users()
	if err != nil {
		return fmt.Errorf("chat: list hosted users: %w", err)
	}
	for _, user := range users {
		var tags, kept []identity.Tag
		for p, err := range w.cfg.Store.List(BucketWatch, string(user[:])) {
			if err != nil {
				return fmt.Errorf("chat: read watched tags: %w", err)
			}
			if len(p.Key) != len(user)+len(identity.Tag{}) {
				return fmt.Errorf("chat: read watched tags: %w", history.ErrShape)
			}
			tag := identity.Tag([]byte(p.Key[len(user):]))
			tags = append(tags, tag)
			if string(p.Value) == watchedToKeep {
				kept = append(kept, tag)
			}
		}
		w.keep(kept) // before neighbours are told what is served here
		w.Change(user, tags, nil)
	}
	return nil
}

// keep tells the agent at which tags this node is a compliance reader's: there it
// keeps what others have purged.
func (w *Watched) keep(tags []identity.Tag) {
	if a, ok := w.cfg.Agent.(interface{ WatchArchive([]identity.Tag) }); ok && len(tags) > 0 {
		a.WatchArchive(tags)
	}
}

// Change changes what is watched for a user.
func (w *Watched) Change(user identity.UserID, add, remove []identity.Tag) {
	w.mu.Lock()
	for _, t := range add {
		if !slices.Contains(w.tags[t], user) {
			w.tags[t] = append(w.tags[t], user)
		}
	}
	var gone []identity.Tag
	for _, t := range remove {
		rest := slices.DeleteFunc(w.tags[t], func(u identity.UserID) bool { return u == user })
		if len(rest) > 0 {
			w.tags[t] = rest
			continue
		}
		delete(w.tags, t)
		gone = append(gone, t)
	}
	w.mu.Unlock()
	if len(add)+len(gone) > 0 {
		w.cfg.Agent.Watch(add, gone)
	}
}

// By lists the users for whom a tag is watched.
func (w *Watched) By(t identity.Tag) []identity.UserID {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.tags[t])
}
