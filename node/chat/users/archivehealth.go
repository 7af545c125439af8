package users

import (
	"context"
	"slices"
	"time"

	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
)

// An archiver is a program that drains a reader's queue.
type archiver struct {
	folder string
	seen   time.Time
}

// Archiving notes that a program drains this user's queue into a folder, for
// whoever asks the node how the archive stands.
func (s *Session) Archiving(folder string) {
	s.svc.mu.Lock()
	defer s.svc.mu.Unlock()
	s.svc.archivers[s.User] = archiver{folder, s.Cfg.Clock.Now()}
}

// ArchiveHealth lists the readers that the configuration names.
func (s *Service) ArchiveHealth() (out []chat.ArchiveHealth) {
	if s.cfg.Archive == nil {
		return nil
	}
	hosted, err := s.cfg.Accounts.Users()
	if err != nil {
		s.cfg.Log.Warn("chat: list hosted users", "err", err)
	}
	for _, r := range s.cfg.Archive.Readers() {
		h := chat.ArchiveHealth{Reader: chat.Person{ID: r.User, Name: epochs.NameOf(s.cfg.Roster, r.User)}, Here: slices.Contains(hosted, r.User)}
		h.Keys = h.Here || slices.ContainsFunc(s.cfg.Roster.Devices(r.User), func(d chat.Device) bool { return len(d.Prekeys) > 0 })
		s.mu.Lock()
		h.Waiting = len(s.waiting[r.User])
		h.Folder, h.Seen = s.archivers[r.User].folder, s.archivers[r.User].seen
		s.mu.Unlock()
		if u, ok := s.Session(r.User); ok {
			if st, err := u.ArchiveState(context.Background()); err == nil {
				h.Waiting, h.Oldest, h.Head, h.Records = st.Waiting, st.Oldest, st.Head, st.Head.N
			}
		}
		out = append(out, h)
	}
	return out
}
