package epochs

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// BucketWatch is the store's index of watched tags (bundle addresses), keyed by user ID and
// tag. It is unencrypted so that bundles can arrive for locked users. A captured disk therefore
// reveals which tags this node watches.
const BucketWatch = "chat-watch"

// WatchKey returns a key in BucketWatch.
func WatchKey(user identity.UserID, t identity.Tag) string {
	return string(user[:]) + string(t[:])
}

// Values in BucketWatch. watchedToKeep marks an archive user's tag, whose bundles are kept even
// after other readers purge them.
const (
	watchedTag    = "\x01"
	watchedToKeep = "\x02"
)

// Watched tracks which tags the node watches for which users, including locked ones, and which
// users have processed each bundle. One is shared by all sessions.
type Watched struct {
	cfg    *chat.Config
	mu     sync.Mutex
	tags   map[identity.Tag][]identity.UserID
	doneBy map[bundle.ID][]identity.UserID // pending writes to bucketDone; nil deletes
	swept  time.Duration                   // last sweep of bucketDone, by Clock.Elapsed
	// consumed holds the multi-user bundles that were completed in this minute and the previous
	// one. Events about them may still be queued.
	consumed  [2]map[bundle.ID]bool
	rotatedAt time.Duration // when consumed was last rotated

	syncDone atomic.Bool // the next Flush must be durable
}

// NewWatched returns an empty Watched. Load fills it.
func NewWatched(cfg *chat.Config) *Watched {
	return &Watched{cfg: cfg, tags: make(map[identity.Tag][]identity.UserID), doneBy: make(map[bundle.ID][]identity.UserID), consumed: [2]map[bundle.ID]bool{{}}}
}

// Load reads BucketWatch and watches the tags of all users of this node.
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
		// The agent must know the archive's tags before Change announces them to neighbours.
		w.watchForArchive(kept)
		w.Change(user, tags, nil)
	}
	return nil
}

// watchForArchive tells the mesh agent that tags belong to an archive user here, so that it
// keeps their bundles after other readers purge them.
func (w *Watched) watchForArchive(tags []identity.Tag) {
	if a, ok := w.cfg.Agent.(interface{ WatchArchive([]identity.Tag) }); ok && len(tags) > 0 {
		a.WatchArchive(tags)
	}
}

// Change adds and removes watched tags for a user, and updates the mesh agent.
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
