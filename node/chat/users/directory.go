package users

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
)

// listed returns the people whom a user may list. A member sees everybody. A guest or a
// revoked user sees those they may write to, and those they already have a chat with.
func (vw *views) listed() []chat.User {
	all := epochs.Directory(vw.Cfg, vw.User)
	self, _ := vw.Cfg.Roster.User(vw.User)
	revoked := vw.Cfg.Roster.Revoked(vw.User)
	if !self.Guest && !revoked {
		return all
	}
	met := map[identity.Conversation]bool{identity.With(vw.User): true}
	for _, c := range vw.hist.Convs {
		met[c.To()] = true
	}
	return slices.DeleteFunc(slices.Clone(all), func(u chat.User) bool {
		return !met[identity.With(u.ID)] && (revoked || self.Ended || chat.Apart(vw.Cfg.Policies, vw.Cfg.Roster, vw.User, u.ID) != "")
	})
}
