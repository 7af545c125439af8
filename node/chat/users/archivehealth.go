package users

import (
	"context"
	"slices"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
)

// An archiver is a program that empties an archive user's queue and writes the messages to disk.
type archiver struct {
	folder string    // the directory that it writes to
	seen   time.Time // when it last called
}

// archivers records the archiver of each archive user. It is safe for concurrent use.
type archivers struct {
	mu sync.Mutex
	by map[identity.UserID]archiver
}

func (a *archivers) set(user identity.UserID, to archiver) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.by[user] = to
}

func (a *archivers) of(user identity.UserID) archiver {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.by[user]
}

// ArchiveHealth returns the status of each archive user that the policy names.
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
		h.Absence = epochs.ArchiveAbsence(&s.cfg, r.User)
		if h.Absence.Absent {
			h.Keys = !h.Absence.Refuses
		}
		s.mu.Lock()
		h.Waiting = len(s.waiting[r.User])
		s.mu.Unlock()
		a := s.archivers.of(r.User)
		h.Folder, h.Seen = a.folder, a.seen
		if u, ok := s.Session(r.User); ok {
			if st, err := u.ArchiveState(context.Background()); err == nil {
				h.Waiting = st.Waiting
				h.Oldest = st.Oldest
				h.Head = st.Head
				h.Records = st.Head.N
			}
		}
		out = append(out, h)
	}
	return out
}

// ArchiveWarnings returns the codes of the node's warnings about an absent archive.
func (s *Service) ArchiveWarnings() (codes []string) {
	if s.cfg.Archive == nil {
		return nil
	}
	for _, r := range s.cfg.Archive.Readers() {
		switch a := epochs.ArchiveAbsence(&s.cfg, r.User); {
		case a.Refuses:
			codes = append(codes, "archive_refuses")
		case !a.Stops.IsZero():
			codes = append(codes, "archive_stops")
		}
	}
	return codes
}
