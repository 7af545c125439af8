package config

import "net/netip"

const portRTSP = 8554

// RTSPAddr returns where cameras publish and play by RTSP, and whether that is on.
func (c Config) RTSPAddr() (netip.AddrPort, bool) {
	if c.Calls.RTSP == "" {
		return netip.AddrPortFrom(anyAddr, portRTSP), false
	}
	a, _ := parseAddr(c.Calls.RTSP, portRTSP)
	return a, c.Calls.Enabled && c.Calls.Cameras
}

func (c Config) rtspPorts() []Port {
	a, on := c.RTSPAddr()
	if !on {
		return nil
	}
	return []Port{{"rtsp", "tcp", a.Port(), a.Addr(), "calls.rtsp", true, "camera video by RTSP, not encrypted"}}
}
