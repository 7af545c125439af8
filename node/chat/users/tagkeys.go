package users

import (
	"context"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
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

// isRepairNote reports whether a bundle is a repair note for a user. The caller holds s.mu.
func (s *Service) isRepairNote(user identity.UserID, ev chat.Arrived) bool {
	return ev.Kind == bundle.KindMessage && slices.ContainsFunc(s.cfg.Roster.Devices(user), func(d chat.Device) bool {
		return slices.ContainsFunc(s.cfg.TagKeys, func(k [32]byte) bool { return repair.Tag(k, d.ID) == ev.Tag })
	})
}
