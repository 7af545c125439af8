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

// A Track identifies one of the media tracks that a Member sends.
type Track int

// The tracks of a member.
const (
	Voice Track = iota
	Low         // the camera's low simulcast layer
	High        // the camera's high layer
	Screen
	tracks
)

// Audio levels for Member.Say, in dB below full scale.
const (
	Loud   = 25
	Silent = 127
)

// socketBuffer is the receive buffer that a Member requests, in bytes. The default holds a
// third of a second of video, and a busy machine can delay a reader for longer.
const socketBuffer = 4 << 20

// MemberOptions configure a client of a conference or camera stream. A slot is a receive-only
// track, which the node fills with another participant's media. The zero value sends audio and
// has three audio slots.
type MemberOptions struct {
	NoVoice    bool
	AudioSlots int // zero means three, negative none
	Layers     int // simulcast layers of its camera: 0, 1 or 2
	Screen     bool
	VideoSlots int
	H264       bool // in place of VP8
	TCPOnly    bool
	Repair     bool // send NACKs and receiver reports, and answer NACKs
	// Insist repeats the NACK for a lost packet until it arrives, instead of at most eight times.
	Insist bool
	// ReportEvery is the interval of receiver reports on each slot. Zero means 400 ms.
	ReportEvery time.Duration
	// Got is called for every received packet, from one goroutine for each slot. It may be nil.
	Got func(Packet)
}

// A Packet is an RTP packet that a Member has received.
type Packet struct {
	Video   bool
	Slot    int // index among the audio or the video slots
	Seq     uint16
	Stamp   uint32
	Payload []byte // without the VP8 descriptor; valid only until Got returns
}

// A Member is one client of a conference. It reaches servers on loopback only. It sends frames
// unchanged, so the caller must encrypt them.
type Member struct {
	o           MemberOptions
	pc          *webrtc.PeerConnection
	mux         ice.UDPMux
	ready       chan struct{}
	slots       []*webrtc.RTPReceiver // audio first
	out         [tracks]outgoing
	rtcpReaders sync.WaitGroup
}

// outgoing is the state of one track that a Member sends.
type outgoing struct {
	track        *webrtc.TrackLocalStaticRTP
	transceiver  *webrtc.RTPTransceiver
	extensionIDs map[string]uint8 // RTP header extension IDs, by URI
	seq          uint16
	frames       uint32
	keyRequests  atomic.Int64 // key frame requests received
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
		nackSender, err1 := nack.NewGeneratorInterceptor(nack.GeneratorInterval(50*time.Millisecond), nack.GeneratorMaxNacksPerPacket(uint16(8*boolInt(!o.Insist))))
		nackResponder, err2 := nack.NewResponderInterceptor()
		reports, err3 := report.NewReceiverInterceptor(report.ReceiverInterval(cmp.Or(o.ReportEvery, 400*time.Millisecond)))
		err = errors.Join(err, err1, err2, err3)
		helpers.Add(nackSender)
		helpers.Add(nackResponder)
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
	_ = udp.SetReadBuffer(socketBuffer) // the kernel may grant less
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
		out := &c.out[t]
		codec := video
		rid := ""
		if Track(t) == Voice {
			codec = audio
		} else if c.o.Layers > 1 {
			rid = [tracks]string{Low: "l", High: "h"}[t]
		}
		if out.track, err = webrtc.NewTrackLocalStaticRTP(codec, [tracks]string{"voice", "camera", "camera", "screen"}[t], "member", webrtc.WithRTPStreamID(rid)); err != nil {
			return err
		}
		if Track(t) == High {
			out.transceiver = c.out[Low].transceiver
			err = out.transceiver.Sender().AddEncoding(out.track)
		} else {
			out.transceiver, err = c.pc.AddTransceiverFromTrack(out.track, webrtc.RTPTransceiverInit{Direction: webrtc.RTPTransceiverDirectionSendonly})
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

// Offer returns the SDP offer to send to the node.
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
		out.extensionIDs = make(map[string]uint8)
		for _, e := range out.transceiver.Sender().GetParameters().HeaderExtensions {
			out.extensionIDs[e.URI] = uint8(e.ID)
		}
		if Track(t) != Voice {
			c.rtcpReaders.Go(out.readRequests)
		}
	}
	return nil
}

func (out *outgoing) readRequests() {
	for {
		packets, _, err := out.transceiver.Sender().ReadSimulcastRTCP(out.track.RID())
		if err != nil {
			return
		}
		for _, p := range packets {
			if _, ok := p.(*rtcp.PictureLossIndication); ok {
				out.keyRequests.Add(1)
			}
		}
	}
}

// KeysAsked counts the node's requests for a key frame of a track.
func (c *Member) KeysAsked(t Track) int64 { return c.out[t].keyRequests.Load() }

// Say sends one audio frame of 20 ms, labelled with the given audio level.
func (c *Member) Say(frame []byte, level uint8) error {
	out := &c.out[Voice]
	out.frames++
	return out.send(rtp.Header{Timestamp: out.frames * 960}, frame, map[string][]byte{sdp.AudioLevelURI: {level}})
}

// Show sends one VP8 frame of 40 ms, in packets of up to 1,100 bytes. In a key frame, the
// lowest bit of the first byte must be zero.
func (c *Member) Show(t Track, frame []byte) error {
	out := &c.out[t]
	out.frames++
	names := map[string][]byte{sdp.SDESMidURI: []byte(out.transceiver.Mid()), sdp.SDESRTPStreamIDURI: []byte(out.track.RID())}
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
		if id := out.extensionIDs[uri]; id != 0 && len(value) > 0 {
			if err := h.SetExtension(id, value); err != nil {
				return err
			}
		}
	}
	return out.track.WriteRTP(&rtp.Packet{Header: h, Payload: payload})
}

func (c *Member) receive(t *webrtc.TrackRemote, r *webrtc.RTPReceiver) {
	got := Packet{Slot: slices.Index(c.slots, r)}
	got.Video = got.Slot >= c.o.AudioSlots
	if got.Video {
		got.Slot -= c.o.AudioSlots
	}
	var reports sync.WaitGroup
	defer reports.Wait()
	if c.o.Repair {
		reports.Go(func() { // pion processes the node's RTCP reports only when they are read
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
		got.Seq = pkt.SequenceNumber
		got.Stamp = pkt.Timestamp
		got.Payload = pkt.Payload
		if got.Video && !c.o.H264 {
			got.Payload, _ = new(codecs.VP8Packet).Unmarshal(pkt.Payload)
		}
		c.o.Got(got)
	}
}

// AskKey requests a key frame on a video slot, as a decoder would.
func (c *Member) AskKey(slot int) error {
	return c.pc.WriteRTCP([]rtcp.Packet{&rtcp.PictureLossIndication{MediaSSRC: uint32(c.slots[c.o.AudioSlots+slot].Track().SSRC())}})
}

// Close ends the connection.
func (c *Member) Close() error {
	defer c.mux.Close()
	defer c.rtcpReaders.Wait()
	return c.pc.GracefulClose()
}
