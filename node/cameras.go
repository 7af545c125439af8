package node

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"outrider/mesh/identity"
	"outrider/node/cameras"
	"outrider/node/chat"
	"outrider/node/config"
	"outrider/node/internal/rtsp"
)

func (n *member) newCameras() *cameras.Cameras {
	var rtspPort uint16
	if addr, on := n.cfg.RTSPAddr(); on {
		rtspPort = addr.Port()
	}
	return cameras.New(n.cfg.Calls.Cameras, cameras.Deps{
		Forwarder: n.calls.Forwarder(), Path: n.home.Place(cameras.FileName), Shelf: n.home.Shelf(), RTSPPort: rtspPort,
		May: func(user identity.UserID) (tcpOnly bool, err error) {
			if _, unlocked := n.chat.Session(user); !unlocked || n.people.Revoked(user) {
				return false, chat.ErrLocked
			}
			return mayWatch(n, user)
		},
	})
}

// mayWatch applies a user's role and policy.
func mayWatch(n *member, user identity.UserID) (tcpOnly bool, err error) {
	p := n.rules.Policy(user)
	if u, _ := n.people.User(user); u.Guest {
		return false, cameras.ErrGuest
	}
	if group := cmp.Or(p.NoVideo, p.NoAudio); group != "" {
		return false, &chat.PolicyError{Group: group, Switch: "video"}
	}
	return p.TCPOnly != "", nil
}

// camerasOf names the cameras that a user's TAK clients may watch.
func camerasOf(n *member) func(identity.UserID) ([]string, error) {
	return func(user identity.UserID) (names []string, err error) {
		if _, err := mayWatch(n, user); err != nil {
			return nil, nil
		}
		list, err := n.cameras.List()
		for _, c := range list.Cameras {
			names = append(names, c.Name)
		}
		return names, err
	}
}

// serveRTSP runs until ctx ends. A failure of video must not stop the node, so it is retried.
func serveRTSP(ctx context.Context, n *member) error {
	addr, on := n.cfg.RTSPAddr()
	if !on || n.cameras == nil {
		return nil
	}
	cfg := rtsp.Config{
		Addr: addr.String(), Forwarder: n.calls.Forwarder(), MaxRate: int64(n.cfg.Calls.RTSPKbps) * 1000, Log: n.log,
		Admit: func(l rtsp.Login) bool {
			if l.Publish {
				return n.cameras.Admit(l.Camera, l.Password, cameras.Send) == nil
			}
			return n.cameras.Admit(l.Camera, l.Password, cameras.Watch) == nil || n.bridge.Current().AdmitsViewer(l.Camera, l.User, l.Password)
		},
		Thin: func(to netip.Addr) bool { return n.near.Path(to).Thin },
	}
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		if err := rtsp.Serve(ctx, cfg); err != nil {
			n.log.Error("the RTSP server has failed; retrying", "err", config.PortHint(err))
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil
		}
	}
}
