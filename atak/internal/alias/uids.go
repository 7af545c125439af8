// Package alias maps the bridge's identifiers to those that TAK clients have chosen themselves.
// A client that hears another both by multicast and through the node merges the two by these.
//
// Clients can claim any identifier. One that two users claim stands for neither.
package alias

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/cursor"
	"outrider/atak/object"
)

const (
	uidTable  = "uids"
	maxClaims = 16 // of one user
	claimDays = 30 // after which a claim that was not renewed yields: the device has changed hands
)

// deviceUID fits the uids of devices, and none of the names that clients give to built-in chats.
var deviceUID = regexp.MustCompile(`^\w+-[\w.:-]+$`)

// Valid tells whether a device can be shown under its own uid.
func Valid(uid string) bool {
	return len(uid) <= 64 && deviceUID.MatchString(uid) && !object.Reserved(uid)
}

// UIDs are the device uids that one user knows of. Users and tracks are named by the bridge's uids.
type UIDs struct {
	store *cursor.Store
	now   func() time.Time

	mu        sync.RWMutex
	users     map[string]claims
	claimants map[string][]string // by device uid
	shown     map[string]string   // device uid by track
}

type claims struct {
	Days   map[string]int64  `json:"days"`   // when each uid was last claimed
	Tracks map[string]string `json:"tracks"` // device uid by track
}

// OpenUIDs loads the claims.
func OpenUIDs(store *cursor.Store, now func() time.Time) *UIDs {
	u := &UIDs{store: store, now: now, users: map[string]claims{}}
	for user, text := range store.All(uidTable) {
		var c claims
		if json.Unmarshal([]byte(text), &c) == nil && c.Days != nil && c.Tracks != nil {
			u.users[user] = c
		}
	}
	u.index()
	return u
}

func (u *UIDs) index() {
	newest := map[string]int64{}
	for _, c := range u.users {
		for uid, day := range c.Days {
			newest[uid] = max(newest[uid], day)
		}
	}
	u.claimants, u.shown = map[string][]string{}, map[string]string{}
	for user, c := range u.users {
		for uid, day := range c.Days {
			if newest[uid]-day <= claimDays {
				u.claimants[uid] = append(u.claimants[uid], user)
			}
		}
	}
	for user, c := range u.users {
		for track, uid := range c.Tracks {
			if slices.Equal(u.claimants[uid], []string{user}) {
				u.shown[track] = uid
			}
		}
	}
}

// Claim notes that a user has a device of that uid, and which track shows it. Without a track,
// all of the user's keep the bridge's uids.
func (u *UIDs) Claim(user, track, uid string) error {
	day := u.now().Unix() / (24 * 60 * 60)
	u.mu.Lock()
	defer u.mu.Unlock()
	c, known := u.users[user]
	if known && c.Days[uid] == day && (track == "" && len(c.Tracks) == 0 || c.Tracks[track] == uid) || !Valid(uid) {
		return nil
	}
	if !known {
		c = claims{map[string]int64{}, map[string]string{}}
	}
	if delete(c.Days, uid); len(c.Days) >= maxClaims {
		delete(c.Days, slices.MinFunc(slices.Collect(maps.Keys(c.Days)), func(a, b string) int { return cmp.Compare(c.Days[a], c.Days[b]) }))
	}
	if c.Days[uid] = day; track != "" {
		maps.DeleteFunc(c.Tracks, func(_, other string) bool { return other == uid })
		c.Tracks[track] = uid
	} else {
		clear(c.Tracks)
	}
	u.users[user] = c
	u.index()
	text, _ := json.Marshal(c) // strings and numbers
	return u.store.Set(uidTable, user, string(text))
}

// Shown returns the uid under which clients see a user or a track. Any other text is returned as it is.
func (u *UIDs) Shown(track string) string {
	u.mu.RLock()
	defer u.mu.RUnlock()
	return cmp.Or(u.shown[track], track)
}

// Owner returns the only user who claims a uid. Any other text is returned as it is.
func (u *UIDs) Owner(uid string) string {
	u.mu.RLock()
	defer u.mu.RUnlock()
	if users := u.claimants[uid]; len(users) == 1 {
		return users[0]
	}
	return uid
}

// Claimed tells whether a uid is that of anybody's device.
func (u *UIDs) Claimed(uid string) bool {
	u.mu.RLock()
	defer u.mu.RUnlock()
	return len(u.claimants[uid]) > 0
}

// InUse tells whether some track is shown under a device's uid.
func (u *UIDs) InUse(uid string) bool {
	u.mu.RLock()
	defer u.mu.RUnlock()
	users := u.claimants[uid]
	return len(users) == 1 && slices.Contains(slices.Collect(maps.Values(u.users[users[0]].Tracks)), uid)
}

// Rewrite replaces attribute values at any depth. It copies what it changes, since events share elements.
func Rewrite(list []cot.Element, replace func(cot.Attr) string) (out []cot.Element, changed bool) {
	out = list
	for i, e := range list {
		var below, here bool
		e.Children, below = Rewrite(e.Children, replace)
		for j, a := range e.Attrs {
			if v := replace(a); v != a.Value {
				if !here {
					e.Attrs, here = slices.Clone(e.Attrs), true
				}
				e.Attrs[j].Value = v
			}
		}
		if below || here {
			if !changed {
				out, changed = slices.Clone(list), true
			}
			out[i] = e
		}
	}
	return out, changed
}
