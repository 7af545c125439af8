package rules

import (
	"cmp"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/offline/policy"
)

// maxRulings bounds the cache of users' policies.
const maxRulings = 1024

// Policy returns the options in force for a user, in package chat's form. It is called for
// every message, so the result is cached.
func (r *Rules) Policy(user identity.UserID) chat.Policy {
	r.mu.Lock()
	defer r.mu.Unlock()
	p, known := r.rulings[user]
	if !known {
		if len(r.rulings) >= maxRulings {
			clear(r.rulings)
		}
		p = ruling(r.state, user)
		if p.NoGuests != "" && r.isGuest(user) { // a blocked guest cannot join group calls either
			p.NoAudio = cmp.Or(p.NoAudio, p.NoGuests)
		}
		r.rulings[user] = p
	}
	return p
}

func (r *Rules) isGuest(user identity.UserID) bool {
	if r.roster == nil {
		return false
	}
	u, _ := r.roster.User(user)
	return u.Roles&identity.RoleGuest != 0
}

func ruling(st policy.State, user identity.UserID) chat.Policy {
	p, set := st.Policy(user), st.Settings(user)
	by := func(name string) string { return set[name].Group }
	return chat.Policy{
		NoFiles: p.NoFiles, NoLocation: p.NoLocation, NoReadReceipts: p.NoReceipts, NoATAK: p.NoTAK, KeepDays: int(p.KeepDays), KeepTracks: p.KeepTracks,
		NoAudio: by("audio"), NoVideo: by("video"), TCPOnly: by("tcp-only"), NoOtherNetworks: by("other-networks"),
		NoGuests: by("guests"), NoMap: by("map"), NoTyping: by("typing"), NoLastSeen: by("last-seen"), Bot: by("bots"), BotsRead: p.BotsRead,
		MaxFile: p.MaxFile, MaxFileBy: by("max-file"), MaxLifetime: p.MaxLifetime, PreviewTypes: p.PreviewTypes, Tag: p.Tag,
		Compact: p.Compact == policy.On, NoCompact: p.Compact == policy.Off, TAKGateways: p.TAKGateways,
		Hardened: st.Hardened() || st.Lost,
	}
}

// PreviewHosts returns the hosts from which link previews may be fetched for a user.
func (r *Rules) PreviewHosts(user identity.UserID) string {
	if p := r.State().Policy(user); !p.NoLinks {
		return p.LinkPreviews
	}
	return ""
}
