package bundle

import "crypto/sha256"

// MaxSerial is the number of the last position of a series. It bounds the hashes that
// one header costs a relay.
const MaxSerial = 128

const serialLabel = "outrider/v1/serial\x00"

// A Serial places a live position in a series whose purge keys form a hash chain. It
// releases the keys of all earlier positions, and only the author can make the next.
type Serial struct {
	Number uint8    // from 1; 0 in a header that has no serial
	Key    PurgeKey // of the position before
}

// Back returns the serial of an earlier position of the series.
func (s Serial) Back(number uint8) Serial {
	for ; s.Number > number; s.Number-- {
		sum := sha256.Sum256(append([]byte(serialLabel), s.Key[:]...))
		s.Key = PurgeKey(sum[:])
	}
	return s
}

// serialHead begins a CBOR string of 17 bytes.
const serialHead = 0x40 + 17

func (s Serial) encode() []byte {
	if s.Number == 0 {
		return nil
	}
	return append([]byte{serialHead, s.Number}, s.Key[:]...)
}

// parseSerial takes any other value for none: earlier releases carry such a bundle.
func parseSerial(b []byte) Serial {
	if len(b) != 18 || b[0] != serialHead || b[1] == 0 || b[1] > MaxSerial {
		return Serial{}
	}
	return Serial{b[1], PurgeKey(b[2:])}
}
