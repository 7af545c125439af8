package atak

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"outrider/atak/depot"
)

// A madeGroup records a group that a device created, as that device knows it.
type madeGroup struct {
	In     ConversationID `json:"in"`
	Device string         `json:"device"` // the device's uid
	Title  string         `json:"title"`
	Listed []PersonID     `json:"listed"` // the members that the device added and has not removed
	At     int64          `json:"at"`     // Unix ms by the device's clock; older member lists are out of date
}

// madeGroups stores the groups that a user's devices created, and the user's channel selection.
type madeGroups struct {
	sealedMap[madeGroup]                 // by the uid that the device gave the group
	off                  sealedMap[bool] // by conversation: whether its channel is off; absent if never chosen

	changing sync.Mutex   // serialises changes to groups
	naming   sync.RWMutex // held from the creation of a group until its uid is recorded
}

// openMade loads the groups and the channel selection. A file that no key decrypts counts as
// empty. No group is lost by that: each is found again when the device that created it next
// sends a chat in it.
func openMade(path string, keys *spool) (*madeGroups, error) {
	m := new(madeGroups)
	return m, errors.Join(m.open(path, "groups", keys), m.off.open(path+".channels", "channels", keys))
}

// A sealedMap is a map stored in one encrypted file: a 12-byte nonce, then JSON encrypted by
// AES-256-GCM with the user's spool key.
type sealedMap[V any] struct {
	path, purpose string // purpose names the content in errors, and binds the encryption to it
	keys          *spool // the user's encrypted file store, which holds the keys

	mu sync.Mutex
	by map[string]V
}

func (m *sealedMap[V]) open(path, purpose string, keys *spool) error {
	m.path = path
	m.purpose = purpose
	m.keys = keys
	m.by = map[string]V{}
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("atak: read %s: %w", purpose, err)
	}
	if plain, earlier := keys.Unseal(purpose, b); json.Unmarshal(plain, &m.by) == nil && earlier { // an earlier key decrypted the file: re-encrypt it, because earlier keys are not kept forever
		return m.write(m.by)
	}
	return nil
}

func (m *sealedMap[V]) write(by map[string]V) error {
	plain, err := json.Marshal(by)
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(m.path), 0o700)); err != nil {
		return fmt.Errorf("atak: keep %s: %w", m.purpose, err)
	}
	return depot.WriteFile(m.path, m.keys.Seal(m.purpose, plain))
}

func (m *sealedMap[V]) get(name string) (V, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, ok := m.by[name]
	return v, ok
}

// edit calls change on a copy of the map, and adopts the copy when it is durable.
func (m *sealedMap[V]) edit(change func(by map[string]V)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	by := maps.Clone(m.by)
	change(by)
	err := m.write(by)
	if err == nil {
		m.by = by
	}
	return err
}

// uidOf returns the uid that a device gave a group, if that device created it.
func (m *madeGroups) uidOf(in ConversationID, device string) (string, bool) {
	m.naming.RLock()
	defer m.naming.RUnlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	for uid, g := range m.by {
		if g.In == in && g.Device == device {
			return uid, true
		}
	}
	return "", false
}
