package delivery

import (
	"errors"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// CopyKey derives a key from that of a file's message, so it is erased with the message.
func (fs *Files) CopyKey(id chat.MessageID) ([32]byte, error) {
	if _, _, err := fs.readable(id); err != nil && !errors.Is(err, chat.ErrNotComplete) {
		return [32]byte{}, err
	}
	key, err := fs.hist.RowKey(history.RowContent, id)
	if err != nil {
		return [32]byte{}, err
	}
	return identity.Derive(key, identity.LabelKeystoreVault, []byte("copy")), nil
}
