// Package alias maps the bridge's identifiers to those that TAK clients chose themselves: [UIDs]
// for devices and [MessageIDs] for chats. A client that hears another one both by multicast and
// through the node merges the two copies by these identifiers.
//
// Clients can claim any identifier. A uid that two users claim is used for neither.
package alias

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/internal/cursor"
	"outrider/atak/object"
	"outrider/mesh/lazyregexp"
)

const (
	uidTable  = "uids"
	maxClaims = 16 // per user
	claimDays = 30 // a claim this much older than another user's lapses: the device has changed hands
)

// deviceUID matches the uids of devices, and none of the names that clients give to built-in chats.
var deviceUID = lazyregexp.New(`^\w+-[\w.:-]+$`)

// Valid reports whether a device can be shown under its own uid.
func Valid(uid string) bool {
	return len(uid) <= 64 && deviceUID().MatchString(uid) && !object.Reserved(uid)
}

// UIDs holds the claims to device uids that one user knows of. Users and tracks are identified by
// the bridge's uids.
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

// Claim records that a user has a device with the given uid, and which track shows it. If track is
// empty, all of the user's tracks are shown under the bridge's uids.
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
	delete(c.Days, uid)
	if len(c.Days) >= maxClaims {
		delete(c.Days, slices.MinFunc(slices.Collect(maps.Keys(c.Days)), func(a, b string) int { return cmp.Compare(c.Days[a], c.Days[b]) }))
	}
	c.Days[uid] = day
	if track != "" {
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

// Claimed reports whether any user claims a uid for a device.
func (u *UIDs) Claimed(uid string) bool {
	u.mu.RLock()
	defer u.mu.RUnlock()
	return len(u.claimants[uid]) > 0
}

// InUse reports whether some track is shown under a device's uid.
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
