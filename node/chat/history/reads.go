package history

import "outrider/node/chat/internal/chat"

// KindRead, followed by an order number (8 B), is the store key that lists stored read receipts
// until the archiver has recorded them. The value is the message ID.
const KindRead = 'l'

// A Place locates a message within its epoch (the period of one key): by its reference, and by
// its sender's slot in the epoch's member list.
type Place struct {
	Ref  chat.Ref `cbor:"1,keyasint"`
	Slot uint16   `cbor:"2,keyasint"`
}
