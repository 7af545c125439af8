package node

import (
	"context"
	"net/netip"

	"outrider/node/cameras"
	"outrider/node/internal/rtsp"
)

func (n *member) newCameras() *cameras.Cameras {
	var rtspPort uint16
	if addr, on := n.cfg.RTSPAddr(); on {
		rtspPort = addr.Port()
	}
	return cameras.New(n.cfg.Calls.Cameras, cameras.Deps{
		Forwarder: n.calls.Forwarder(), Path: n.home.Place(cameras.FileName), Shelf: n.home.Shelf(), RTSPPort: rtspPort, May: n.viewers().May,
	})
}

func (n *member) serveRTSP(ctx context.Context) error {
	addr, on := n.cfg.RTSPAddr()
	if !on || n.cameras == nil {
		return nil
	}
	return rtspRun(ctx, rtsp.Config{
		Addr: addr.String(), Forwarder: n.calls.Forwarder(), MaxRate: int64(n.cfg.Calls.RTSPKbps) * 1000, Log: n.log,
		Admit: func(l rtsp.Login) bool {
			if l.Publish {
				return n.cameras.Admit(l.Camera, l.Password, cameras.Send) == nil
			}
			return n.cameras.Admit(l.Camera, l.Password, cameras.Watch) == nil || n.bridge.Current().AdmitsViewer(l.Camera, l.User, l.Password)
		},
		Thin: func(to netip.Addr) bool { return n.near.Path(to).Thin },
	})
}
