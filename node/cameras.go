package node

import (
	"cmp"

	"outrider/mesh/identity"
	"outrider/node/cameras"
	"outrider/node/chat"
)

func (n *member) newCameras() *cameras.Cameras {
	return cameras.New(n.cfg.Calls.Cameras, cameras.Deps{
		Forwarder: n.calls.Forwarder(), Path: n.home.Place(cameras.FileName), Shelf: n.home.Shelf(),
		May: func(user identity.UserID) (tcpOnly bool, err error) {
			if _, unlocked := n.chat.Session(user); !unlocked || n.people.Revoked(user) {
				return false, chat.ErrLocked
			}
			p := n.rules.Policy(user)
			if u, _ := n.people.User(user); u.Guest {
				return false, cameras.ErrGuest
			}
			if group := cmp.Or(p.NoVideo, p.NoAudio); group != "" {
				return false, &chat.PolicyError{Group: group, Switch: "video"}
			}
			return p.TCPOnly != "", nil
		},
	})
}
