package history

import "outrider/node/chat/internal/chat"

// KindRead + order (8 B): message id; a row of reads that waits for the archive's logbook.
const KindRead = 'l'

// A Place is that of a message in its epoch.
type Place struct {
	Ref  chat.Ref `cbor:"1,keyasint"`
	Slot uint16   `cbor:"2,keyasint"`
}
