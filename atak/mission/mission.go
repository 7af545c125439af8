package mission

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// Limits of a mission. The limits of items, the replicated key-value entries that store a
// mission, apply as well.
const (
	MaxName     = 255 // bytes of a name, a keyword or a uid
	MaxKeywords = 64  // set in one request
	MaxContents = 500 // added or removed in one request
)

// A Service serves one user's missions.
type Service struct{ Host }

// Names of the item spaces (namespaces) that store missions. The space "heads" holds each
// mission's properties, and the space "ends" holds the tombstones of deleted missions, both
// keyed by guid. Each of the other names is the last segment of a space that belongs to one
// mission.
const (
	heads = "mission/head"
	ends  = "mission/end"

	marks      = "marks"
	logs       = "log"
	layers     = "layers"
	keywords   = "keywords"
	roles      = "roles"
	devices    = "devices"
	links      = "links"
	placements = "placements"
	detached   = "detached"
)

// A head holds a mission's own properties, as opposed to its contents.
type head struct {
	Name        string            `json:"name"`
	Creator     string            `json:"creator,omitempty"`
	Created     time.Time         `json:"created"`
	DefaultRole role              `json:"role,omitempty"`
	InviteOnly  bool              `json:"invite,omitempty"`
	Password    []byte            `json:"password,omitempty"` // salted hash of the password; nil if there is none
	Ends        int64             `json:"ends,omitempty"`     // expiry in Unix seconds
	Texts       map[string]string `json:"texts,omitempty"`    // values of the parameters that the variable "texts" lists
}

func (h head) expired(now time.Time) bool { return h.Ends > 0 && h.Ends <= now.Unix() }

// texts are the parameters that are stored and returned unchanged.
var texts = []string{"description", "chatRoom", "baseLayer", "bbox", "boundingPolygon", "path", "classification", "tool"}

// A mission is one mission as the Service's user sees it.
type mission struct {
	head
	s     Service
	item  Item   // the item that stores the head
	locks []Item // the items that store its restrictions
}

// roomID returns the id of the mission's room.
func (m mission) roomID() string           { return m.item.In }
func (m mission) guid() string             { return m.item.Key }
func (m mission) space(part string) string { return "mission/" + m.guid() + "/" + part }
func (m mission) drawer() Drawer           { return Drawer{m.s, m.roomID(), drawers + m.guid()} }
func (m mission) tool() string             { return cmp.Or(m.Texts["tool"], "public") }

// group returns the name under which clients know the mission's room.
func (m mission) group(ctx context.Context) (string, error) {
	rooms, err := m.s.Rooms(ctx)
	if i := slices.IndexFunc(rooms, func(r Room) bool { return r.In == m.roomID() }); i >= 0 {
		return rooms[i].Name, nil
	}
	return "", err
}

func (m mission) put(ctx context.Context, part, key string, v any, rest ...byte) error {
	return write(ctx, m.s, m.roomID(), m.space(part), key, v, rest...)
}

func (m mission) erase(ctx context.Context, part, key string) error {
	return erase(ctx, m.s, m.roomID(), m.space(part), key)
}

// guidOf returns the guid of a mission, which is the same on every node. n counts the deleted
// missions that had the same name in that room, so that a reused name gets a new guid.
func guidOf(in, name string, n int) string {
	h := sha256.Sum256(fmt.Appendf(nil, "mission %q %q %d", in, name, n))
	h[6], h[8] = h[6]&0x0f|0x80, h[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", h[:4], h[4:6], h[6:8], h[8:10], h[10:16])
}

// A place identifies a mission by its room and guid.
type place struct{ in, guid string }

// ended returns the set of deleted missions.
func (s Service) ended(ctx context.Context) (map[place]bool, error) {
	items, err := s.Items(ctx, ends)
	over := map[place]bool{}
	for _, it := range items {
		over[place{it.In, it.Key}] = !it.gone()
	}
	return over, err
}

// missions returns the missions that are neither deleted nor expired, sorted by name.
func (s Service) missions(ctx context.Context) (out []mission, err error) {
	over, err := s.ended(ctx)
	if err != nil {
		return nil, err
	}
	restrictions, err := s.Items(ctx, locks)
	if err != nil {
		return nil, err
	}
	items, err := s.Items(ctx, heads)
	for _, it := range items {
		r, ok := read[head](it)
		if ok && !it.gone() && isGUID(it.Key) && !over[place{it.In, it.Key}] && !r.decoded.expired(s.Now()) {
			m := mission{head: r.decoded, s: s, item: it}
			m.applyLocks(restrictions)
			out = append(out, m)
		}
	}
	slices.SortFunc(out, func(a, b mission) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.guid(), b.guid())) })
	return out, err
}

func isGUID(s string) bool { return len(s) == 36 && strings.Trim(s, "0123456789abcdef-") == "" }

var errNoMission = refuse(http.StatusNotFound, "there is no such mission in your rooms, or it has not come to this node yet")

// find finds a mission by name or guid. Anybody can add the user to another room that has a
// mission of the same name. Several matches are therefore an error, unless the user has
// subscribed to exactly one of them.
func (s Service) find(ctx context.Context, nameOrGUID string) (mission, error) {
	all, err := s.missions(ctx)
	if err != nil {
		return mission{}, err
	}
	found := slices.DeleteFunc(all, func(m mission) bool { return m.Name != nameOrGUID && m.guid() != nameOrGUID })
	switch len(found) {
	case 0:
		return mission{}, errNoMission
	case 1:
		return found[0], nil
	}
	var own []mission
	for _, m := range found {
		uids, err := m.ownDevices(ctx)
		if err != nil {
			return mission{}, err
		}
		if len(uids) > 0 {
			own = append(own, m)
		}
	}
	if len(own) != 1 {
		return mission{}, refuse(http.StatusConflict, "%d of your rooms have a mission of that name: subscribe to one of them by its guid", len(found))
	}
	return own[0], nil
}

// make writes a new mission and makes the user its owner. Open missions of one name and room have
// one guid, and merge. A restricted one merges with nobody else's, and none inherits the contents
// of an expired one.
func (s Service) make(ctx context.Context, in string, h head) (mission, error) {
	over, err := s.ended(ctx)
	if err != nil {
		return mission{}, err
	}
	for p, deleted := range over { // clean up missions that ended while the user was away
		if deleted {
			if err := s.deleteOwnItems(ctx, p); err != nil {
				return mission{}, err
			}
		}
	}
	earlier, err := liveRecords[head](ctx, s, in, heads)
	if err != nil {
		return mission{}, err
	}
	for _, r := range earlier {
		if r.decoded.expired(s.Now()) {
			over[place{in, r.Key}] = true
		}
	}
	m := mission{head: h, s: s, item: Item{In: in, Author: s.Self(), Changed: s.Now()}}
	seed := h.Name
	if m.closed() {
		seed += "\n" + s.Self().UID
	}
	for n := 0; m.guid() == "" || over[place{in, m.guid()}]; n++ {
		m.item.Key = guidOf(in, seed, n)
	}
	if err := m.put(ctx, roles, s.Self().UID, grant{Role: owner}); err != nil {
		return m, err
	}
	m.Created = s.Now().UTC().Truncate(time.Millisecond)
	return m, m.save(ctx)
}

// save writes the mission's properties.
func (m mission) save(ctx context.Context) error {
	if err := write(ctx, m.s, m.roomID(), heads, m.guid(), m.head); err != nil {
		return err
	}
	return errors.Join(m.saveLock(ctx, inviteLock, m.InviteOnly, lock{}), m.saveLock(ctx, passwordLock, m.Password != nil, lock{m.Password}))
}

// An end is the tombstone of a deleted mission. It has its own space, so that no change from the
// other side of a partition can overwrite it.
type end struct {
	Name    string `json:"name"`
	Tool    string `json:"tool"`
	Creator string `json:"creator,omitempty"`
}

// end deletes the mission: it writes the tombstone, then deletes the head.
func (m mission) end(ctx context.Context, creator string) error {
	if err := write(ctx, m.s, m.roomID(), ends, m.guid(), end{m.Name, m.tool(), creator}); err != nil {
		return err
	}
	return m.s.Put(ctx, Item{In: m.roomID(), Space: heads, Key: m.guid()})
}

// deleteOwnItems deletes the items that the user wrote in a deleted mission. Each author
// deletes only their own items, so nothing is deleted twice, and the deletions do not count
// against another user's limit of items.
func (s Service) deleteOwnItems(ctx context.Context, p place) error {
	m := mission{s: s, item: Item{In: p.in, Key: p.guid}}
	spaces := []string{heads, locks, m.drawer().space}
	for _, part := range []string{marks, logs, layers, keywords, roles, devices, links, placements, detached} {
		spaces = append(spaces, m.space(part))
	}
	for _, space := range spaces {
		items, err := s.Items(ctx, space)
		if err != nil {
			return err
		}
		for _, it := range items {
			if it.In != p.in || it.gone() || it.Author.UID != s.Self().UID || !strings.Contains(space, p.guid) && !strings.HasPrefix(it.Key, p.guid) {
				continue
			}
			if err := s.Put(ctx, Item{In: it.In, Space: space, Key: it.Key}); err != nil {
				return err
			}
		}
	}
	return nil
}

// renew rewrites the properties, the roles and the user's subscriptions when half of their lifetime
// has passed. Items expire, so this keeps a mission alive as long as somebody works in it.
func (m mission) renew(ctx context.Context) error {
	items := append([]Item{m.item}, m.locks...)
	for _, part := range []string{roles, devices, links} {
		more, err := m.s.Items(ctx, m.space(part))
		if err != nil {
			return err
		}
		items = append(items, more...)
	}
	for _, it := range items {
		if it.isHalfOver(m.s.Now()) && it.In == m.roomID() && !it.gone() && (it.Space != m.space(devices) || it.Author.UID == m.s.Self().UID) {
			if err := m.s.Put(ctx, it); err != nil {
				return err
			}
		}
	}
	return nil
}
