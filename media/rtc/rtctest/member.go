package rtctest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/ice/v4"
	"github.com/pion/interceptor"
	"github.com/pion/interceptor/pkg/nack"
	"github.com/pion/interceptor/pkg/report"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/rtp/codecs"
	"github.com/pion/sdp/v3"
	"github.com/pion/webrtc/v4"
)

// A Track is one that a member sends.
type Track int

// The tracks of a member.
const (
	Voice Track = iota
	Low         // of the camera
	High
	Screen
	tracks
)

// Levels of a voice, in dB under the loudest.
const (
	Loud   = 25
	Silent = 127
)

// socketBuffer is what a member asks of the kernel. The default holds a third of a second
// of video, and a busy machine keeps a reader waiting longer.
const socketBuffer = 4 << 20

// MemberOptions describe a client of a conference or a feed. The zero value
// sends a voice and hears three.
type MemberOptions struct {
	NoVoice    bool
	AudioSlots int // zero means three, negative none
	Layers     int // of its camera: 0, 1 or 2
	Screen     bool
	VideoSlots int
	H264       bool // in place of VP8
	TCPOnly    bool
	Repair     bool // it asks for what is lost, repeats what is asked for, and reports
	// Insist has it ask for a lost packet until it comes, and not only eight times.
	Insist bool
	// ReportEvery is the time between its reports on each slot; zero means 400 ms.
	ReportEvery time.Duration
	// Got is told of every packet, by a goroutine for each slot; may be nil.
	Got func(Packet)
}

// A Packet is one that a member has received.
type Packet struct {
	Video   bool
	Slot    int
	Seq     uint16
	Stamp   uint32
	Payload []byte // without a descriptor of VP8; valid during the call only
}

// A Member is one client of a conference. It reaches servers on loopback only,
// and sends what it is given: sealing is the caller's.
type Member struct {
	o     MemberOptions
	pc    *webrtc.PeerConnection
	mux   ice.UDPMux
	ready chan struct{}
	slots []*webrtc.RTPReceiver // audio first
	out   [tracks]outgoing
	read  sync.WaitGroup
}

type outgoing struct {
	track   *webrtc.TrackLocalStaticRTP
	section *webrtc.RTPTransceiver
	ids     map[string]uint8 // of extensions
	seq     uint16
	frames  uint32
	asked   atomic.Int64
}

// NewMember makes a member that is not connected.
func NewMember(o MemberOptions) (*Member, error) {
	if o.AudioSlots == 0 {
		o.AudioSlots = 3
	}
	o.AudioSlots = max(o.AudioSlots, 0)
	audio := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48000, Channels: 2, SDPFmtpLine: "minptime=10;useinbandfec=1"}
	video := webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeVP8, ClockRate: 90000, RTCPFeedback: []webrtc.RTCPFeedback{{Type: "nack"}, {Type: "nack", Parameter: "pli"}}}
	if o.H264 {
		video.MimeType, video.SDPFmtpLine = webrtc.MimeTypeH264, "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=42e01f"
	}
	var m webrtc.MediaEngine
	var helpers interceptor.Registry
	err := errors.Join(
		m.RegisterCodec(webrtc.RTPCodecParameters{RTPCodecCapability: audio, PayloadType: 111}, webrtc.RTPCodecTypeAudio),
		m.RegisterCodec(webrtc.RTPCodecParameters{RTPCodecCapability: video, PayloadType: 96}, webrtc.RTPCodecTypeVideo),
		m.RegisterHeaderExtension(webrtc.RTPHeaderExtensionCapability{URI: sdp.AudioLevelURI}, webrtc.RTPCodecTypeAudio),
		webrtc.ConfigureSimulcastExtensionHeaders(&m))
	if o.Repair {
		asks, err1 := nack.NewGeneratorInterceptor(nack.GeneratorInterval(50*time.Millisecond), nack.GeneratorMaxNacksPerPacket(uint16(8*boolInt(!o.Insist))))
		repeats, err2 := nack.NewResponderInterceptor()
		reports, err3 := report.NewReceiverInterceptor(report.ReceiverInterval(cmp.Or(o.ReportEvery, 400*time.Millisecond)))
		err = errors.Join(err, err1, err2, err3)
		helpers.Add(asks)
		helpers.Add(repeats)
		helpers.Add(reports)
	}
	if err != nil {
		return nil, fmt.Errorf("rtctest: %w", err)
	}
	var e webrtc.SettingEngine
	e.SetICEMulticastDNSMode(ice.MulticastDNSModeDisabled)
	e.SetIncludeLoopbackCandidate(true)
	e.SetIPFilter(net.IP.IsLoopback)
	e.SetSRTPReplayProtectionWindow(1024) // as browsers have it
	e.SetNetworkTypes([]webrtc.NetworkType{webrtc.NetworkTypeUDP4, webrtc.NetworkTypeTCP4}[boolInt(o.TCPOnly):])
	udp, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, fmt.Errorf("rtctest: %w", err)
	}
	_ = udp.SetReadBuffer(socketBuffer) // the kernel gives what it may
	mux := ice.NewUDPMuxDefault(ice.UDPMuxParams{UDPConn: udp})
	if !o.TCPOnly {
		e.SetICEUDPMux(mux)
	}
	pc, err := webrtc.NewAPI(webrtc.WithMediaEngine(&m), webrtc.WithSettingEngine(e), webrtc.WithInterceptorRegistry(&helpers)).NewPeerConnection(webrtc.Configuration{})
	if err != nil {
		return nil, errors.Join(fmt.Errorf("rtctest: %w", err), mux.Close())
	}
	c := &Member{o: o, pc: pc, mux: mux, ready: make(chan struct{})}
	if err := c.prepare(audio, video); err != nil {
		return nil, errors.Join(fmt.Errorf("rtctest: %w", err), c.Close())
	}
	return c, nil
}

func boolInt(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (c *Member) prepare(audio, video webrtc.RTPCodecCapability) (err error) {
	for t, has := range [tracks]bool{!c.o.NoVoice, c.o.Layers > 0, c.o.Layers > 1, c.o.Screen} {
		if !has {
			continue
		}
		out, codec, rid := &c.out[t], video, ""
		if Track(t) == Voice {
			codec = audio
		} else if c.o.Layers > 1 {
			rid = [tracks]string{Low: "l", High: "h"}[t]
		}
		if out.track, err = webrtc.NewTrackLocalStaticRTP(codec, [tracks]string{"voice", "camera", "camera", "screen"}[t], "member", webrtc.WithRTPStreamID(rid)); err != nil {
			return err
		}
		if Track(t) == High {
			out.section = c.out[Low].section
			err = out.section.Sender().AddEncoding(out.track)
		} else {
			out.section, err = c.pc.AddTransceiverFromTrack(out.track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
		}
		if err != nil {
			return err
		}
	}
	for i := range c.o.AudioSlots + c.o.VideoSlots {
		kind := webrtc.RTPCodecTypeAudio
		if i >= c.o.AudioSlots {
			kind = webrtc.RTPCodecTypeVideo
		}
		t, err := c.pc.AddTransceiverFromKind(kind, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionRecvonly})
		if err != nil {
			return err
		}
		c.slots = append(c.slots, t.Receiver())
	}
	c.pc.OnTrack(c.receive)
	connected := sync.OnceFunc(func() { close(c.ready) })
	c.pc.OnConnectionStateChange(func(s webrtc.PeerConnectionState) {
		if s == webrtc.PeerConnectionStateConnected {
			connected()
		}
	})
	return nil
}

// Offer is the session description to be sent to the node.
func (c *Member) Offer() (string, error) { return (&Client{pc: c.pc}).Offer() }

// Accept takes the node's answer and waits until media can flow.
func (c *Member) Accept(ctx context.Context, answer string) error {
	if err := (&Client{pc: c.pc, ready: c.ready}).Accept(ctx, answer); err != nil {
		return err
	}
	for t := range c.out {
		out := &c.out[t]
		if out.track == nil {
			continue
		}
		out.ids = make(map[string]uint8)
		for _, e := range out.section.Sender().GetParameters().HeaderExtensions {
			out.ids[e.URI] = uint8(e.ID)
		}
		if Track(t) != Voice {
			c.read.Go(out.readRequests)
		}
	}
	return nil
}

func (out *outgoing) readRequests() {
	for {
		packets, _, err := out.section.Sender().ReadSimulcastRTCP(out.track.RID())
		if err != nil {
			return
		}
		for _, p := range packets {
			if _, ok := p.(*rtcp.PictureLossIndication); ok {
				out.asked.Add(1)
			}
		}
	}
}

// KeysAsked counts the node's requests for a key frame of a track.
func (c *Member) KeysAsked(t Track) int64 { return c.out[t].asked.Load() }

// Say sends one frame of 20 ms, and states its level.
func (c *Member) Say(frame []byte, level uint8) error {
	out := &c.out[Voice]
	out.frames++
	return out.send(rtp.Header{Timestamp: out.frames * 960}, frame, map[string][]byte{sdp.AudioLevelURI: {level}})
}

// Show sends one frame of VP8, of 40 ms, in packets of 1,100 bytes. The lowest
// bit of its first byte is zero in a key frame.
func (c *Member) Show(t Track, frame []byte) error {
	out := &c.out[t]
	out.frames++
	names := map[string][]byte{sdp.SDESMidURI: []byte(out.section.Mid()), sdp.SDESRTPStreamIDURI: []byte(out.track.RID())}
	for start := byte(0x10); len(frame) > 0; start = 0 {
		n := min(len(frame), 1100)
		payload := append([]byte{0x80 | start, 0x80, 0x80 | byte(out.frames>>8), byte(out.frames)}, frame[:n]...)
		frame = frame[n:]
		if err := out.send(rtp.Header{Timestamp: out.frames * 3600, Marker: len(frame) == 0}, payload, names); err != nil {
			return err
		}
	}
	return nil
}

func (out *outgoing) send(h rtp.Header, payload []byte, extensions map[string][]byte) error {
	out.seq++
	h.Version, h.SequenceNumber = 2, out.seq
	for uri, value := range extensions {
		if id := out.ids[uri]; id != 0 && len(value) > 0 {
			if err := h.SetExtension(id, value); err != nil {
				return err
			}
		}
	}
	return out.track.WriteRTP(&rtp.Packet{Header: h, Payload: payload})
}

func (c *Member) receive(t *webrtc.TrackRemote, r *webrtc.RTPReceiver) {
	got := Packet{Slot: slices.Index(c.slots, r)}
	if got.Video = got.Slot >= c.o.AudioSlots; got.Video {
		got.Slot -= c.o.AudioSlots
	}
	var reports sync.WaitGroup
	defer reports.Wait()
	if c.o.Repair {
		reports.Go(func() { // the node's reports reach the library only when they are read
			for buf := make([]byte, 1500); ; {
				if _, _, err := r.Read(buf); err != nil {
					return
				}
			}
		})
	}
	var pkt rtp.Packet
	for buf := make([]byte, 1500); ; {
		n, _, err := t.Read(buf)
		if err != nil {
			return
		}
		if pkt.Unmarshal(buf[:n]) != nil || c.o.Got == nil {
			continue
		}
		got.Seq, got.Stamp, got.Payload = pkt.SequenceNumber, pkt.Timestamp, pkt.Payload
		if got.Video && !c.o.H264 {
			got.Payload, _ = new(codecs.VP8Packet).Unmarshal(pkt.Payload)
		}
		c.o.Got(got)
	}
}

// AskKey asks for a key frame on a slot of video, as a decoder does.
func (c *Member) AskKey(slot int) error {
	return c.pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: uint32(c.slots[c.o.AudioSlots+slot].Track().SSRC())}})
}

// Close ends the connection.
func (c *Member) Close() error {
	defer c.mux.Close()
	defer c.read.Wait()
	return c.pc.GracefulClose()
}
