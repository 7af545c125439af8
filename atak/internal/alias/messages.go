package alias

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"

	"outrider/atak/internal/cursor"
)

const messageTable = "message ids"

// PackID returns the compact form of a client's message id, or "" unless it is a UUID. The bridge's
// own ids are never UUIDs.
func PackID(id string) string {
	b, _ := hex.DecodeString(strings.ReplaceAll(id, "-", "")) // checked by unpacking
	for _, packed := range []string{string(b), string(b) + "\x01"} {
		if UnpackID(packed) == id {
			return packed
		}
	}
	return ""
}

// UnpackID is the inverse of PackID. It returns "" for invalid input.
func UnpackID(b string) string {
	switch {
	case len(b) == 16:
		return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
	case len(b) == 17 && b[16] == 1:
		return strings.ToUpper(UnpackID(b[:16]))
	}
	return ""
}

// MessageIDs gives each client's id to the first message that claims it. A client would
// overwrite that message with a second one of the same id.
type MessageIDs struct {
	Store *cursor.Store
	mu    sync.Mutex
}

// Claim returns the id under which clients see a message.
func (m *MessageIDs) Claim(message, packed string) (string, error) {
	id := UnpackID(packed)
	if id == "" {
		return message, nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if first := m.Store.Get(messageTable, id); first != "" && first != message {
		return message, nil
	}
	return id, m.Store.Set(messageTable, id, message)
}

// Message returns the bridge's id for the message that clients see under id.
func (m *MessageIDs) Message(id string) string { return cmp.Or(m.Store.Get(messageTable, id), id) }

// Prune forgets old claims.
func (m *MessageIDs) Prune() { m.Store.Prune(messageTable) }
