package users

import (
	"context"
	"slices"
)

// SetTagKeys replaces the keys from which routing tags are derived: one per generation of the
// network secret, newest first. Open sessions watch the resulting tags at once, and others when
// they are opened.
func (s *Service) SetTagKeys(ctx context.Context, keys [][32]byte) {
	s.mu.Lock()
	s.cfg.TagKeys = slices.Clone(keys)
	s.mu.Unlock()
	for _, u := range s.unlocked() {
		u.setTagKeys(ctx, keys)
	}
}

// tagKeys returns what SetTagKeys or the configuration set last.
func (s *Service) tagKeys() [][32]byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.cfg.TagKeys)
}
