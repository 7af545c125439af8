package history

import "outrider/node/chat/internal/chat"

// KindRead + order (8 B) lists a row of read receipts that waits for the archive's logbook. The
// value is the message ID.
const KindRead = 'l'

// A Place locates a message within its epoch.
type Place struct {
	Ref  chat.Ref `cbor:"1,keyasint"`
	Slot uint16   `cbor:"2,keyasint"`
}
