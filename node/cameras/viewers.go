package cameras

import (
	"cmp"

	"outrider/mesh/identity"
	"outrider/node/chat"
)

// Viewers decides which users may watch cameras.
type Viewers struct {
	Roster   chat.Roster
	Policies chat.Policies
	Unlocked func(identity.UserID) bool
}

// May is [Deps.May].
func (v Viewers) May(user identity.UserID) (tcpOnly bool, err error) {
	if !v.Unlocked(user) || v.Roster.Revoked(user) {
		return false, chat.ErrLocked
	}
	return v.mayWatch(user)
}

// mayWatch applies a user's role and policy.
func (v Viewers) mayWatch(user identity.UserID) (tcpOnly bool, err error) {
	p := v.Policies.Policy(user)
	if u, _ := v.Roster.User(user); u.Guest {
		return false, ErrGuest
	}
	if group := cmp.Or(p.NoVideo, p.NoAudio); group != "" {
		return false, &chat.PolicyError{Group: group, Switch: "video"}
	}
	return p.TCPOnly != "", nil
}

// Names lists the cameras that a user's TAK clients may watch.
func (v Viewers) Names(all *Cameras, user identity.UserID) (names []string, err error) {
	if _, err := v.mayWatch(user); err != nil {
		return nil, nil
	}
	list, err := all.List()
	for _, c := range list.Cameras {
		names = append(names, c.Name)
	}
	return names, err
}
