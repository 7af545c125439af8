package store

import (
	"context"
	"crypto/sha256"
)

// mendMax is the longest payload in which a flipped bit is looked for: each bit
// costs one hash.
const mendMax = 4 << 10

// mendPayload puts a single flipped bit right in the payload of a bundle that
// was submitted here, of which this may be the only copy. All others come again
// from neighbours, for less.
func (s *Store) mendPayload(r Record, payload []byte) bool {
	if !r.Meta.Own || len(payload) > mendMax {
		return false
	}
	for at := range payload {
		was := payload[at]
		for bit := range 8 {
			payload[at] = was ^ 1<<bit
			if sha256.Sum256(payload) != r.PayloadHash {
				continue
			}
			s.o.Log.Warn("store: a flipped bit in a payload was repaired", "bundle", r.ID)
			if err := s.Commit(context.Background(), movePayload{r.ID, r.place, payload}); err != nil {
				s.o.Log.Warn("store: cannot write a payload that was repaired", "bundle", r.ID, "err", err)
			}
			return true
		}
		payload[at] = was
	}
	return false
}
