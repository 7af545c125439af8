package mission

import (
	"bytes"
	"context"
	"slices"
	"strings"
)

// A mission's head is replaced as a whole. An edit of its description on a node that has not yet
// heard of a restriction would therefore lift that restriction. So each restriction is also an item
// in the space "locks", which is deleted only by somebody who has seen it.
const (
	locks = "mission/lock"

	inviteLock   = " invite" // follows the guid in the item's key
	passwordLock = " password"
)

type lock struct {
	Password []byte `json:"password,omitempty"`
}

// applyLocks adds the restrictions among items to the mission's properties.
func (m *mission) applyLocks(items []Item) {
	for _, it := range items {
		kind, ours := strings.CutPrefix(it.Key, m.guid())
		if !ours || it.In != m.roomID() || it.gone() {
			continue
		}
		m.locks = append(m.locks, it)
		m.InviteOnly = m.InviteOnly || kind == inviteLock
		if r, ok := read[lock](it); ok && kind == passwordLock && m.Password == nil {
			m.Password = r.decoded.Password
		}
	}
}

// saveLock writes or deletes one restriction, if it differs from what the mission was read with.
func (m mission) saveLock(ctx context.Context, kind string, wanted bool, l lock) error {
	key := m.guid() + kind
	i := slices.IndexFunc(m.locks, func(it Item) bool { return it.Key == key })
	switch {
	case !wanted && i < 0:
		return nil
	case !wanted:
		return erase(ctx, m.s, m.roomID(), locks, key)
	case i >= 0:
		if old, _ := read[lock](m.locks[i]); bytes.Equal(old.decoded.Password, l.Password) {
			return nil
		}
	}
	return write(ctx, m.s, m.roomID(), locks, key, l)
}
