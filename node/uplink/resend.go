package uplink

import (
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
)

// deleted reports whether b names a file that the agent takes for stored, but that the
// core has deleted with an earlier bundle. Only a new agent uploads it again.
func (f *coreFiles) deleted(b bundle.Bundle) bool {
	if b.Header.Kind != bundle.KindBlob {
		return false
	}
	d, err := blob.ParseDescriptor(b.Payload)
	if err != nil {
		return false
	}
	f.mu.Lock()
	file := f.byRoot[d.Root]
	stored := file != nil && (len(file.own) > 0 || file.wanted)
	f.mu.Unlock()
	if !stored {
		return false
	}
	holders, err := f.edge.Have(f.ctx, d)
	return err == nil && len(holders) == 0
}
