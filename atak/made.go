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

// A madeGroup is a group that a device has made, as that device knows it.
type madeGroup struct {
	In     ConversationID `json:"in"`
	Device string         `json:"device"` // uid
	Title  string         `json:"title"`
	Listed []PersonID     `json:"listed"` // whom it has added, and not removed
	At     int64          `json:"at"`     // ms by its clock: lists from before are out of date
}

// madeGroups are what the devices of one user have made of groups.
type madeGroups struct {
	sealedMap[madeGroup]                 // by the uids that their devices gave them
	off                  sealedMap[bool] // the channels that were chosen among, by conversation

	changing sync.Mutex   // one change of a group at a time
	naming   sync.RWMutex // held while a group is there and its uid is not noted yet
}

// openMade reads the files. One that no key opens counts as empty: each group is found
// again by its device's next chat.
func openMade(path string, keys *spool) (*madeGroups, error) {
	m := new(madeGroups)
	return m, errors.Join(m.open(path, "groups", keys), m.off.open(path+".channels", "channels", keys))
}

// A sealedMap lies in one file: nonce (12), then JSON under AES-256-GCM, by the user's spool key.
type sealedMap[V any] struct {
	path, purpose string
	keys          *spool

	mu sync.Mutex
	by map[string]V
}

func (m *sealedMap[V]) open(path, purpose string, keys *spool) error {
	m.path, m.purpose, m.keys, m.by = path, purpose, keys, map[string]V{}
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("atak: read %s: %w", purpose, err)
	}
	if plain, earlier := keys.Unseal(purpose, b); json.Unmarshal(plain, &m.by) == nil && earlier { // earlier keys are not kept for ever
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

// edit changes what is noted; on return that is durable.
func (m *sealedMap[V]) edit(do func(by map[string]V)) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	by := maps.Clone(m.by)
	do(by)
	err := m.write(by)
	if err == nil {
		m.by = by
	}
	return err
}

// uidOf returns the uid of a group at the device that has made it.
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
