package rtc

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtp"
	"github.com/pion/stun/v4"
	"github.com/pion/webrtc/v4"

	"outrider/media"
)

// Timeouts and limits of a connection.
const (
	negotiateTime = 5 * time.Second
	handshakeTime = 20 * time.Second
	flightTime    = 250 * time.Millisecond  // first DTLS retransmission interval
	movedAfter    = 1500 * time.Millisecond // silence on the current path after which a check on another path is followed
	quietAfter    = 4 * time.Second         // silence after which no more video is sent
	lostAfter     = 10 * time.Second        // silence after which the connection fails
	replayWindow  = 1024                    // packets
)

// A connection wraps a participant's pion PeerConnection.
type connection struct {
	p               *participant
	listeners       map[netip.Addr]*listener // the listeners offered to the client as candidates
	cert            webrtc.Certificate
	udp             bool
	ufrag, password string
	pc              *webrtc.PeerConnection
	left            chan struct{} // closed when the client has closed the connection
	readers         sync.WaitGroup

	mu     sync.Mutex
	paths  map[string]ice.Candidate // remote candidates that have sent a check, by pathName
	chosen string                   // key in paths of the selected candidate
}

// newConnection prepares a connection. The caller holds Server.opening.
func newConnection(p *participant, so *sockets, o media.Offer) *connection {
	c := &connection{
		p: p, listeners: map[netip.Addr]*listener{}, cert: so.cert, udp: !o.TCPOnly, ufrag: rand.Text()[:16], password: rand.Text(),
		left: make(chan struct{}), paths: map[string]ice.Candidate{},
	}
	for a, d := range so.listeners {
		if d.serves(o) {
			c.listeners[a] = d
		}
	}
	return c
}

// settings configures pion as an ICE-lite agent that uses only the node's shared ports.
func (c *connection) settings() webrtc.SettingEngine {
	var e webrtc.SettingEngine
	e.LoggerFactory = loggers{c.p.room.s.log}
	e.SetLite(true)
	e.SetICECredentials(c.ufrag, c.password)
	e.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	e.SetICETimeouts(quietAfter, lostAfter-quietAfter, 2*time.Second)
	e.SetICEBindingRequestHandler(c.shouldSwitchPath)
	e.SetReceiveMTU(maxPacket)
	e.SetIncludeLoopbackCandidate(true) // chosen by the filter
	e.DisableActiveTCP(true)
	e.SetDTLSRetransmissionInterval(flightTime)
	e.SetDTLSInsecureSkipHelloVerify(true) // ICE has proven the address
	e.SetSRTPReplayProtectionWindow(replayWindow)
	e.SetICETCPMux(tcpMux(c.listeners))
	e.SetIPFilter(func(ip net.IP) bool {
		a, ok := netip.AddrFromSlice(ip)
		return ok && c.listeners[a.Unmap()] != nil
	})
	types := []webrtc.NetworkType{webrtc.NetworkTypeTCP4, webrtc.NetworkTypeTCP6}
	if c.udp {
		var muxes []ice.UDPMux
		for _, d := range c.listeners {
			muxes = append(muxes, d.udp)
		}
		e.SetICEUDPMux(ice.NewMultiUDPMuxDefault(muxes...))
		types = append(types, webrtc.NetworkTypeUDP4, webrtc.NetworkTypeUDP6)
	}
	e.SetNetworkTypes(types)
	return e
}

func pathName(protocol, address string, port int) string {
	return fmt.Sprint(protocol, address, " ", port)
}

// shouldSwitchPath is called for each authenticated ICE check, and reports whether to switch to
// that check's path. This is needed because a client whose router has changed its address does not
// know, and so nominates no new path.
func (c *connection) shouldSwitchPath(_ *stun.Message, _, remote ice.Candidate, _ *ice.CandidatePair) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := pathName(remote.NetworkType().NetworkShort(), remote.Address(), remote.Port())
	c.paths[name] = remote
	inUse := c.paths[c.chosen]
	return inUse != nil && name != c.chosen && time.Since(inUse.LastReceived()) > movedAfter
}

// pathSelected records the candidate pair that pion has selected, and its TCP stream if it has one.
func (c *connection) pathSelected(pair *webrtc.ICECandidatePair) {
	c.mu.Lock()
	c.chosen = pathName(pair.Remote.Protocol.String(), pair.Remote.Address, int(pair.Remote.Port))
	c.mu.Unlock()
	var over *stream
	local, _ := netip.ParseAddr(pair.Local.Address)
	remote, _ := netip.ParseAddr(pair.Remote.Address)
	if d := c.listeners[local]; d != nil && pair.Local.Protocol == webrtc.ICEProtocolTCP {
		over = d.streams.from(netip.AddrPortFrom(remote, pair.Remote.Port))
	}
	c.p.room.mu.Lock()
	defer c.p.room.unlock()
	c.p.stream = over
}

// shutUDP stops answering the client's checks over UDP, so that the client switches to TCP.
func (c *connection) shutUDP() {
	for _, d := range c.listeners {
		d.udp.RemoveConnByUfrag(c.ufrag)
	}
}

func (f format) capability() webrtc.RTPCodecCapability {
	c := webrtc.RTPCodecCapability{MimeType: [...]string{opus: webrtc.MimeTypeOpus, vp8: webrtc.MimeTypeVP8, h264: webrtc.MimeTypeH264}[f.codec], ClockRate: 90000, SDPFmtpLine: f.parameters}
	if f.codec == opus {
		c.ClockRate, c.Channels = 48000, 2
	}
	return c
}

func (s *section) kind() webrtc.RTPCodecType {
	if s.video {
		return webrtc.RTPCodecTypeVideo
	}
	return webrtc.RTPCodecTypeAudio
}

// engine returns a MediaEngine with the agreed formats and the header extensions that the node
// reads.
func (c *connection) engine() (*webrtc.MediaEngine, error) {
	p, m := c.p, &webrtc.MediaEngine{}
	for _, s := range p.offer.sections {
		f := s.format
		codecs := []webrtc.RTPCodecParameters{{RTPCodecCapability: f.capability(), PayloadType: webrtc.PayloadType(f.typ)}}
		for _, fb := range f.feedback {
			if kind, parameter, _ := strings.Cut(fb, " "); fb == "transport-cc" && p.ext[extTransport] != 0 || fb != "transport-cc" && s.video {
				codecs[0].RTCPFeedback = append(codecs[0].RTCPFeedback, webrtc.RTCPFeedback{Type: kind, Parameter: parameter})
			}
		}
		if s.sends && f.repair != 0 {
			codecs = append(codecs, webrtc.RTPCodecParameters{
				RTPCodecCapability: webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeRTX, ClockRate: 90000, SDPFmtpLine: fmt.Sprint("apt=", f.typ)}, PayloadType: webrtc.PayloadType(f.repair),
			})
		}
		for _, codec := range codecs {
			if err := m.RegisterCodec(codec, s.kind()); err != nil {
				return nil, err
			}
		}
		for e, id := range s.ext {
			if s.sends && id != 0 && p.ext[e] == id {
				if err := m.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: extensionURIs[e]}, s.kind(), webrtc.RTPTransceiverDirectionRecvonly); err != nil {
					return nil, err
				}
			}
		}
	}
	return m, nil
}

// negotiate answers the offer. It does not return pion's errors about the offer, because they quote
// parts of it.
func (c *connection) negotiate(ctx context.Context, text string) (string, error) {
	m, err := c.engine()
	if err != nil {
		return "", errOffer("its formats do not fit each other")
	}
	var interceptors interceptor.Registry
	if c.p.ext[extTransport] != 0 { // feedback for the client's own bandwidth estimation
		feedback, err := twcc.NewSenderInterceptor(twcc.WithLoggerFactory(loggers{c.p.room.s.log}))
		if err != nil {
			return "", fmt.Errorf("rtc: make a connection: %v", err)
		}
		interceptors.Add(feedback)
	}
	api := webrtc.NewAPI(webrtc.WithMediaEngine(m), webrtc.WithSettingEngine(c.settings()), webrtc.WithInterceptorRegistry(&interceptors))
	c.pc, err = api.NewPeerConnection(webrtc.Configuration{Certificates: []webrtc.Certificate{c.cert}})
	if err == nil {
		err = c.prepare()
	}
	if err != nil {
		return "", fmt.Errorf("rtc: make a connection: %v", err)
	}
	if c.pc.SetRemoteDescription(webrtc.SessionDescription{Type: webrtc.SDPTypeOffer, SDP: text}) != nil || len(c.pc.GetTransceivers()) != len(c.p.offer.sections) {
		return "", errOffer("it was not understood")
	}
	answer, err := c.pc.CreateAnswer(nil)
	gathered := webrtc.GatheringCompletePromise(c.pc)
	if err != nil || c.pc.SetLocalDescription(answer) != nil {
		return "", errOffer("it has no usable codec or key")
	}
	select {
	case <-gathered:
		return c.pc.LocalDescription().SDP, nil
	case <-ctx.Done():
		return "", fmt.Errorf("rtc: gather candidates: %w", ctx.Err())
	}
}

// prepare creates the transceivers and callbacks. It runs before pion reads the offer, so that each
// section is matched with its own transceiver.
func (c *connection) prepare() error {
	p, slots := c.p, c.p.slots
	for i := range p.offer.sections {
		s := &p.offer.sections[i]
		if s.sends {
			if _, err := c.pc.AddTransceiverFromKind(s.kind(), webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly}); err != nil {
				return err
			}
			continue
		}
		// Each slot (outgoing stream) has its own stream ID. Otherwise a browser would delay
		// one person's audio to synchronise it with another's video.
		out, err := webrtc.NewTrackLocalStaticRTP(s.format.capability(), "track"+s.mid, "slot"+s.mid)
		if err != nil {
			return err
		}
		t, err := c.pc.AddTransceiverFromTrack(out, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
		if err != nil {
			return err
		}
		sender := t.Sender()
		ssrc := uint32(sender.GetParameters().Encodings[0].SSRC)
		p.room.mu.Lock()
		slots[0].out, slots[0].ssrc = out, ssrc
		p.room.unlock()
		slots = slots[1:]
		c.readers.Go(func() { c.readRTCP(ssrc, sender.Read) })
	}
	c.pc.SCTP().Transport().ICETransport().OnSelectedCandidatePairChange(c.pathSelected)
	c.pc.OnTrack(c.readTrack)
	closed := sync.OnceFunc(func() { close(c.left) })
	c.pc.OnConnectionStateChange(func(webrtc.PeerConnectionState) {
		switch c.pc.ConnectionState() { // callbacks may arrive out of order, so read the current state
		case webrtc.PeerConnectionStateConnected:
			p.connected()
		case webrtc.PeerConnectionStateDisconnected:
			p.fellSilent()
		case webrtc.PeerConnectionStateFailed:
			p.stop()
		case webrtc.PeerConnectionStateClosed:
			closed()
		}
	})
	return nil
}

// readTrack passes the packets of one of the client's streams to the room, until the connection
// ends.
func (c *connection) readTrack(remote *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
	p := c.p
	t := p.trackOf(receiver.RTPTransceiver().Mid(), remote.RID())
	p.room.mu.Lock()
	if t == nil || p.removed {
		p.room.unlock()
		return
	}
	c.readers.Add(2) // safe: connection.close waits only after p.removed is set
	p.room.unlock()
	defer c.readers.Done()
	go func() {
		defer c.readers.Done()
		c.readRTCP(uint32(remote.SSRC()), func(b []byte) (int, interceptor.Attributes, error) {
			if remote.RID() != "" {
				return receiver.ReadSimulcast(b, remote.RID())
			}
			return receiver.Read(b)
		})
	}()
	var in rtp.Packet
	for buf := make([]byte, maxPacket); ; {
		n, about, err := remote.Read(buf)
		if err != nil && n == 0 {
			return
		}
		p.room.mu.Lock()
		if in.Unmarshal(buf[:n]) != nil {
			p.room.dropped++
		} else if p.usable() {
			p.takeRTP(t, &in, about.Get(webrtc.AttributeRtxSsrc) != nil, time.Now())
		}
		p.room.unlock()
	}
}

// readRTCP processes the client's RTCP packets for one stream, until the connection ends.
func (c *connection) readRTCP(ssrc uint32, read func([]byte) (int, interceptor.Attributes, error)) {
	for buf := make([]byte, maxPacket); ; {
		n, _, err := read(buf)
		if err != nil {
			return
		}
		c.p.room.mu.Lock()
		if c.p.usable() {
			c.p.takeRTCP(ssrc, slices.Clip(buf[:n]), time.Now())
		}
		c.p.room.unlock()
	}
}

// close closes the connection and waits for its goroutines.
func (c *connection) close() {
	if c.pc != nil {
		_ = c.pc.GracefulClose() // nothing can be done about an error here
	}
	c.readers.Wait()
}
