package store

import (
	"context"
	"crypto/sha256"
)

// maxRepairPayload is the size in bytes of the longest payload that is searched for a flipped
// bit. Each bit costs one hash.
const maxRepairPayload = 4 << 10

// mendPayload corrects a single flipped bit in a bundle's payload, stores the result, and
// reports whether it found such a bit. It does so only for bundles submitted on this node,
// because this node may hold their only copy. Other bundles are cheaper to fetch again from
// neighbours.
func (s *Store) mendPayload(r Record, payload []byte) bool {
	if !r.Meta.Own || len(payload) > maxRepairPayload {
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
