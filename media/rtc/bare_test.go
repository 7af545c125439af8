package rtc

import (
	"errors"
	"net"
	"sync/atomic"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/webrtc/v4"
)

// bare is the smallest forwarder on pion, to be measured beside the server: the first
// three who send are heard by all. It picks no speakers, reports nothing and has no policy.
type bare struct {
	api       *webrtc.API
	voices    [seats]*webrtc.TrackLocalStaticRTP
	taken     atomic.Int32
	clients   atomic.Uint64
	forwarded atomic.Uint64
}

func newBare() (*bare, error) {
	udp, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	var e webrtc.SettingEngine
	e.SetLite(true)
	e.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	e.SetIncludeLoopbackCandidate(true)
	e.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4})
	e.SetICEUDPMux(ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: udp}))
	f := &bare{api: webrtc.NewAPI(webrtc.WithSettingEngine(e), webrtc.WithInterceptorRegistry(&interceptor.Registry{}))}
	err = errors.Join(udp.SetReadBuffer(socketBuffer), udp.SetWriteBuffer(socketBuffer))
	for i := 0; i < seats && err == nil; i++ {
		name := string(rune('a' + i))
		f.voices[i], err = webrtc.NewTrackLocalStaticRTP(format{codec: opus}.capability(), name, name)
	}
	return f, err
}

func (f *bare) answer(offer string) (string, error) {
	pc, err := f.api.NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return "", err
	}
	_, err = pc.AddTransceiverFromKind(webrtc.RTPCodecTypeAudio, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
	for _, out := range f.voices {
		_, e := pc.AddTransceiverFromTrack(out, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
		err = errors.Join(err, e)
	}
	pc.OnTrack(f.forward)
	f.clients.Add(1)
	if err = errors.Join(err, pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: offer})); err != nil {
		return "", err
	}
	gathered := webrtc.GatheringCompletePromise(pc)
	answer, err := pc.CreateAnswer(nil)
	if err = errors.Join(err, pc.SetLocalDescription(answer)); err != nil {
		return "", err
	}
	<-gathered
	return pc.LocalDescription().SDP, nil
}

func (f *bare) forward(in *webrtc.TrackRemote, _ *webrtc.RTPReceiver) {
	buf, seat := make([]byte, maxPacket), seats
	for count := 1; ; count++ {
		n, _, err := in.Read(buf)
		if err != nil {
			return
		}
		if count == 2 { // who pauses has sent one packet
			seat = int(f.taken.Add(1) - 1)
		}
		if seat < seats {
			_, _ = f.voices[seat].Write(buf[:n]) // what is lost shows at the clients
			f.forwarded.Add(f.clients.Load())
		}
	}
}
