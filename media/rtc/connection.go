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

// Times of a connection.
const (
	negotiateTime = 5 * time.Second
	handshakeTime = 20 * time.Second
	flightTime    = 250 * time.Millisecond  // until a lost part of the handshake is first repeated
	movedAfter    = 1500 * time.Millisecond // without a packet by the path in use, a check by another is followed
	quietAfter    = 4 * time.Second         // without a sign of life, no more video is sent
	lostAfter     = 10 * time.Second
	replayWindow  = 1024 // packets
)

// A connection is the library's side of a participant.
type connection struct {
	p               *participant
	doors           map[netip.Addr]*door // that the client is told of
	cert            webrtc.Certificate
	udp             bool
	ufrag, password string
	pc              *webrtc.PeerConnection
	left            chan struct{} // the client has closed it
	readers         sync.WaitGroup

	mu     sync.Mutex
	paths  map[string]ice.Candidate // the client's ends of those that were checked
	chosen string
}

// newConnection is called under Server.opening.
func newConnection(p *participant, so *sockets, o media.Offer) *connection {
	c := &connection{
		p: p, doors: map[netip.Addr]*door{}, cert: so.cert, udp: !o.TCPOnly, ufrag: rand.Text()[:16], password: rand.Text(),
		left: make(chan struct{}), paths: map[string]ice.Candidate{},
	}
	for a, d := range so.doors {
		if d.serves(o) {
			c.doors[a] = d
		}
	}
	return c
}

// settings make the node an ICE-lite end on its own ports, which gathers nothing from elsewhere.
func (c *connection) settings() webrtc.SettingEngine {
	var e webrtc.SettingEngine
	e.LoggerFactory = loggers{c.p.room.s.log}
	e.SetLite(true)
	e.SetICECredentials(c.ufrag, c.password)
	e.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	e.SetICETimeouts(quietAfter, lostAfter-quietAfter, 2*time.Second)
	e.SetICEBindingRequestHandler(c.moved)
	e.SetReceiveMTU(maxPacket)
	e.SetIncludeLoopbackCandidate(true) // chosen by the filter
	e.DisableActiveTCP(true)
	e.SetDTLSRetransmissionInterval(flightTime)
	e.SetDTLSInsecureSkipHelloVerify(true) // ICE has proven the address
	e.SetSRTPReplayProtectionWindow(replayWindow)
	e.SetICETCPMux(tcpDoors(c.doors))
	e.SetIPFilter(func(ip net.IP) bool {
		a, ok := netip.AddrFromSlice(ip)
		return ok && c.doors[a.Unmap()] != nil
	})
	types := []webrtc.NetworkType{webrtc.NetworkTypeTCP4, webrtc.NetworkTypeTCP6}
	if c.udp {
		var muxes []ice.UDPMux
		for _, d := range c.doors {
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

// moved is asked at each check that has the password. A client behind a router that has
// changed its address does not know that, and nominates nothing.
func (c *connection) moved(_ *stun.Message, _, remote ice.Candidate, _ *ice.CandidatePair) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	name := pathName(remote.NetworkType().NetworkShort(), remote.Address(), remote.Port())
	c.paths[name] = remote
	inUse := c.paths[c.chosen]
	return inUse != nil && name != c.chosen && time.Since(inUse.LastReceived()) > movedAfter
}

// chose notes by which path the library sends.
func (c *connection) chose(pair *webrtc.ICECandidatePair) {
	c.mu.Lock()
	c.chosen = pathName(pair.Remote.Protocol.String(), pair.Remote.Address, int(pair.Remote.Port))
	c.mu.Unlock()
	var over *stream
	local, _ := netip.ParseAddr(pair.Local.Address)
	remote, _ := netip.ParseAddr(pair.Remote.Address)
	if d := c.doors[local]; d != nil && pair.Local.Protocol == webrtc.ICEProtocolTCP {
		over = d.streams.from(netip.AddrPortFrom(remote, pair.Remote.Port))
	}
	c.p.room.mu.Lock()
	defer c.p.room.unlock()
	c.p.stream = over
}

// shutUDP leaves the client's checks over UDP unanswered, so that it goes over to TCP.
func (c *connection) shutUDP() {
	for _, d := range c.doors {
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

// engine has the formats that were agreed, and the extensions that the node reads.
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

// negotiate answers the offer. The library's errors end here: they repeat parts of it.
func (c *connection) negotiate(ctx context.Context, text string) (string, error) {
	m, err := c.engine()
	if err != nil {
		return "", errOffer("its formats do not fit each other")
	}
	var interceptors interceptor.Registry
	if c.p.ext[extTransport] != 0 { // for the client's own estimate of its link
		feedback, err := twcc.NewSenderInterceptor(twcc.WithLoggerFactory(loggers{c.p.room.s.log}))
		if err != nil {
			return "", fmt.Errorf("rtc: make a connection: %v", err)
		}
		interceptors.Add(feedback)
	}
	api := webrtc.NewAPI(webrtc.WithMediaEngine(m), webrtc.WithSettingEngine(c.settings()), webrtc.WithInterceptorRegistry(&interceptors))
	if c.pc, err = api.NewPeerConnection(webrtc.Configuration{Certificates: []webrtc.Certificate{c.cert}}); err == nil {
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

// prepare makes the transceivers before the offer is read, so that each of its sections finds its own.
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
		// A stream of its own for each slot: a browser would hold one person's voice back for another's picture.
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
	c.pc.SCTP().Transport().ICETransport().OnSelectedCandidatePairChange(c.chose)
	c.pc.OnTrack(c.readTrack)
	closed := sync.OnceFunc(func() { close(c.left) })
	c.pc.OnConnectionStateChange(func(webrtc.PeerConnectionState) {
		switch c.pc.ConnectionState() { // these calls may overtake each other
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

// readTrack hands one of the client's streams to the room, until the connection ends.
func (c *connection) readTrack(remote *webrtc.TrackRemote, receiver *webrtc.RTPReceiver) {
	p := c.p
	t := p.trackOf(receiver.RTPTransceiver().Mid(), remote.RID())
	p.room.mu.Lock()
	if t == nil || p.out {
		p.room.unlock()
		return
	}
	c.readers.Add(2) // before close waits, which comes after p.out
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

// readRTCP takes what the client says of one stream.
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

// close returns when nothing of the connection runs.
func (c *connection) close() {
	if c.pc != nil {
		_ = c.pc.GracefulClose() // what fails on the way out changes nothing
	}
	c.readers.Wait()
}
