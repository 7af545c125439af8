package rtsp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"
	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/pion/rtp"

	"outrider/field-tests/freeports"
	"outrider/field-tests/wait"
	"outrider/media"
	"outrider/media/rtc"
	"outrider/media/rtc/rtctest"
)

// A fixture is a server with its forwarder. Its camera "gate" has the passwords "send" and "watch".
type fixture struct {
	*testing.T
	Config
	thin atomic.Bool
	edit func(*base.Request) // changes a publisher's requests
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{T: t}
	ports, err := freeports.Find("127.0.0.1", 1)
	f.must(err)
	f.Config = Config{
		Addr: fmt.Sprint("127.0.0.1:", ports[0]), Forwarder: rtc.New(rtc.Config{Listen: netip.MustParseAddrPort("127.0.0.1:0")}), MaxRate: 1 << 40, Log: slog.New(slog.DiscardHandler),
		Admit: func(l Login) bool {
			return l.Camera == "gate" && l.Password == map[bool]string{true: "send", false: "watch"}[l.Publish]
		},
		Thin: func(netip.Addr) bool { return f.thin.Load() },
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	wg.Go(func() { _ = f.Forwarder.Run(t.Context()) })
	wg.Go(func() {
		if err := Serve(t.Context(), f.Config); err != nil {
			t.Error(err)
		}
	})
	wait.Until(t, "the servers", func() bool {
		_, _, running := f.Forwarder.Play(t.Context(), "gate", media.Offer{})
		c, err := net.Dial("tcp", f.Addr)
		return err == nil && c.Close() == nil && errors.Is(running, media.ErrInvalid)
	})
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) refused(err error, status string) {
	f.Helper()
	if err == nil || !strings.Contains(err.Error(), "status code: "+status) {
		f.Errorf("got %v, want status %s", err, status)
	}
}

// publish returns a function that sends a payload on each track.
func (f *fixture) publish(login string, video format.Format, others ...format.Format) (func([]byte) error, error) {
	desc := &description.Session{Medias: []*description.Media{{Type: description.MediaTypeVideo, Formats: []format.Format{video}}}}
	for _, o := range others {
		desc.Medias = append(desc.Medias, &description.Media{Type: description.MediaTypeAudio, Formats: []format.Format{o}})
	}
	c := &gortsplib.Client{Protocol: new(gortsplib.ProtocolTCP), OnRequest: f.edit}
	if err := c.StartRecording("rtsp://"+login+f.Addr+"/gate", desc); err != nil {
		return nil, err
	}
	f.Cleanup(c.Close)
	var seq uint16
	return func(payload []byte) (err error) {
		seq++
		for _, m := range desc.Medias {
			header := rtp.Header{Version: 2, PayloadType: m.Formats[0].PayloadType(), SequenceNumber: seq, Timestamp: uint32(seq) * 3000, Marker: true}
			err = errors.Join(err, c.WritePacketRTP(m, &rtp.Packet{Header: header, Payload: payload}))
		}
		return err
	}, nil
}

type player struct {
	codecs sync.Map // of which a packet has come
	closed atomic.Bool
	desc   *description.Session
}

func (p *player) has(codecs ...string) bool {
	return !slices.ContainsFunc(codecs, func(c string) bool { _, ok := p.codecs.Load(c); return !ok })
}

func (f *fixture) play(login string) (*player, error) {
	u, err := base.ParseURL("rtsp://" + login + f.Addr + "/gate?tcp") // as ATAK writes it
	f.must(err)
	p, c := &player{}, &gortsplib.Client{Scheme: u.Scheme, Host: u.Host, Protocol: new(gortsplib.ProtocolTCP), ReadTimeout: time.Hour}
	f.must(c.Start())
	f.Cleanup(c.Close)
	go func() { p.closed.Store(c.Wait() != nil) }()
	desc, _, err := c.Describe(u)
	if err != nil {
		return nil, err
	}
	p.desc = desc
	f.must(c.SetupAll(desc.BaseURL, desc.Medias))
	c.OnPacketRTPAny(func(_ *description.Media, f format.Format, _ *rtp.Packet) {
		p.codecs.Store(strings.ToUpper(codecName(f)), true)
	})
	_, err = c.Play(nil)
	return p, err
}

func (f *fixture) webRTC(connect func(context.Context, string, media.Offer) (rtc.Session, media.Answer, error), o rtctest.MemberOptions) *rtctest.Member {
	m, err := rtctest.NewMember(o)
	f.must(err)
	f.Cleanup(func() { _ = m.Close() })
	offer, err := m.Offer()
	f.must(err)
	_, answer, err := connect(f.Context(), "gate", media.Offer{SDP: offer, Loopback: true})
	f.must(err)
	f.must(m.Accept(f.Context(), answer.SDP))
	return m
}

var (
	testSPS  = []byte{0x67, 0x42, 0xc0, 0x0a, 0xda, 0x79} // baseline, 16 by 16 pixels
	keyFrame = append([]byte{0x65}, bytes.Repeat([]byte{7}, 1400)...)
)

func h264() *format.H264 {
	return &format.H264{PayloadTyp: 96, PacketizationMode: 1, SPS: testSPS, PPS: []byte{0x68, 0xce}}
}

func TestEachRightNeedsItsPassword(t *testing.T) {
	f := newFixture(t)
	for _, login := range []string{"", "x:wrong@", "x:watch@"} {
		_, err := f.publish(login, h264())
		f.refused(err, "401")
	}
	_, err := f.play("x:watch@")
	f.refused(err, "404")
	_, err = f.publish("x:send@", h264())
	f.must(err)
	for _, login := range []string{"", "x:wrong@", "x:send@"} {
		_, err := f.play(login)
		f.refused(err, "401")
	}
	c, err := net.Dial("tcp", f.Addr)
	f.must(err)
	defer c.Close()
	fmt.Fprintf(c, "SETUP rtsp://%s/gate/trackID=0 RTSP/1.0\r\nCSeq: 1\r\nTransport: RTP/AVP/TCP;unicast;interleaved=0-1\r\n\r\n", f.Addr)
	if answer, _ := io.ReadAll(io.LimitReader(c, 12)); string(answer) != "RTSP/1.0 401" {
		t.Errorf("SETUP without DESCRIBE: %q", answer)
	}
}

func TestRTSPCameraReachesBothKindsOfViewer(t *testing.T) {
	f := newFixture(t)
	var sets, sound atomic.Bool
	send, err := f.publish("x:send@", h264(), &format.Opus{PayloadTyp: 97, ChannelCount: 2}, &format.KLV{PayloadTyp: 98})
	f.must(err)
	p, err := f.play("x:watch@")
	f.must(err)
	f.webRTC(f.Forwarder.Play, rtctest.MemberOptions{NoVoice: true, AudioSlots: 1, VideoSlots: 1, H264: true, Got: func(p rtctest.Packet) {
		sets.CompareAndSwap(false, bytes.Contains(p.Payload, testSPS))
		sound.CompareAndSwap(false, !p.Video)
	}})
	wait.Until(t, "all tracks", func() bool {
		f.must(send(keyFrame))
		return p.has("H264", "OPUS", "SMPTE336M") && sets.Load() && sound.Load()
	})
	if feed := f.Forwarder.Feeds()[0]; feed.Viewers != 2 || feed.Video != "H264" || !feed.Audio {
		t.Errorf("%+v", feed)
	}
}

func TestViewersAreToldThatUnitsComeInFragments(t *testing.T) {
	f := newFixture(t)
	f.edit = func(r *base.Request) { // the library's client does not publish in mode 0
		r.Body = bytes.Replace(r.Body, []byte("packetization-mode=1"), []byte("packetization-mode=0"), 1)
	}
	send, err := f.publish("x:send@", h264())
	f.must(err)
	p, err := f.play("x:watch@")
	f.must(err)
	if mode := p.desc.Medias[0].Formats[0].(*format.H264).PacketizationMode; mode != 1 {
		t.Errorf("packetization mode = %d, want 1", mode)
	}
	wait.Until(t, "the video", func() bool {
		f.must(send(keyFrame))
		return p.has("H264")
	})
}

func TestAFrameKeepsItsTimestamp(t *testing.T) {
	for _, c := range []struct {
		codec   format.Format
		payload []byte
		marker  bool
	}{
		{h264(), keyFrame, true},
		{h264(), keyFrame, false},
		{&format.H265{}, []byte{0x26, 1, 7}, true},
		{&format.H265{}, []byte{0x26, 1, 7}, false},
		{&format.VP8{}, []byte{0x10, 0, 7}, true},
	} {
		repack, err := newRepacker(c.codec)
		if err != nil {
			t.Fatal(err)
		}
		var got []uint32
		for i, timestamp := range []uint32{3000, 9000, 6000} {
			header := rtp.Header{SequenceNumber: uint16(i), Timestamp: timestamp, Marker: c.marker}
			for _, out := range repack(&rtp.Packet{Header: header, Payload: c.payload}) {
				got = append(got, out.Timestamp)
			}
		}
		want := []uint32{3000, 9000, 6000}
		if !c.marker {
			want = want[:2]
		}
		if got = slices.Compact(got); !slices.Equal(got, want) {
			t.Errorf("%s, marker %t: timestamps = %v, want %v", codecName(c.codec), c.marker, got, want)
		}
	}
}

func TestPublishersOfBothKindsReplaceEachOther(t *testing.T) {
	f := newFixture(t)
	camera := f.webRTC(f.Forwarder.Publish, rtctest.MemberOptions{AudioSlots: -1, Layers: 1})
	wait.Until(t, "the feed", func() bool { return len(f.Forwarder.Feeds()) == 1 })
	p, err := f.play("x:watch@")
	f.must(err)
	wait.Until(t, "the WHIP camera's tracks", func() bool {
		f.must(errors.Join(camera.Show(rtctest.Low, make([]byte, 3000)), camera.Say([]byte("sound"), 30)))
		return p.has("VP8", "OPUS")
	})

	send, err := f.publish("x:send@", &format.H265{PayloadTyp: 96})
	f.must(err)
	wait.Until(t, "the old stream to end", p.closed.Load)
	p, err = f.play("x:watch@")
	f.must(err)
	wait.Until(t, "H.265", func() bool { f.must(send([]byte{0x26, 1, 7})); return p.has("H265") })
	if feed := f.Forwarder.Feeds()[0]; feed.Video != "H265" {
		t.Errorf("%+v", feed)
	}

	f.webRTC(f.Forwarder.Publish, rtctest.MemberOptions{AudioSlots: -1, Layers: 1})
	wait.Until(t, "the RTSP camera to be replaced", func() bool { return send([]byte{0x26, 1, 7}) != nil && p.closed.Load() })
}

func TestVideoYieldsWhenTheInterfaceIsSlow(t *testing.T) {
	f := newFixture(t)
	send, err := f.publish("x:send@", h264())
	f.must(err)
	p, err := f.play("x:watch@")
	f.must(err)
	f.thin.Store(true)
	wait.Until(t, "the streams to be closed", func() bool { return send(keyFrame) != nil && p.closed.Load() && len(f.Forwarder.Feeds()) == 0 })

	_, err = f.publish("x:send@", h264())
	f.refused(err, "453")
	f.webRTC(f.Forwarder.Publish, rtctest.MemberOptions{AudioSlots: -1, Layers: 1})
	wait.Until(t, "the feed", func() bool { return len(f.Forwarder.Feeds()) == 1 })
	_, err = f.play("x:watch@")
	f.refused(err, "453")
}

func TestBudgetLeavesRoomForMessages(t *testing.T) {
	const lan, radio = "10.0.0.", "10.0.2."
	cfg := Config{MaxRate: 7e6, Thin: func(a netip.Addr) bool { return strings.HasPrefix(a.String(), radio) }}
	r := &relay{}
	for i := range 20 { // 2 Mb/s
		r.meter.count(250_000 - packetOverhead)
		r.meter.sample(time.Unix(int64(i), 0))
	}
	var clients []*client
	for i, c := range []struct {
		local, remote string
		fits          bool
	}{
		{radio, radio, false}, {lan, radio, false}, {radio, "192.0.2.", false},
		{lan, lan, true}, {lan, lan, true}, {lan, lan, true}, {lan, lan, false},
	} {
		clients = append(clients, &client{relay: r, local: netip.MustParseAddr(c.local + "1"), remote: netip.MustParseAddr(c.remote + "7")})
		if slices.Contains(cfg.excess(clients), clients[i]) == c.fits {
			t.Errorf("client %d: want %+v", i, c)
		}
	}
}

func TestViewersThatFillALinkAreShedNewestFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var clients []*client
		for i := range byte(4) {
			near, far := net.Pipe()
			c := &client{conn: newConn(near), remote: netip.AddrFrom4([4]byte{10, 0, 0, i})}
			defer c.conn.Close()
			clients = append(clients, c)
			go func() { _, _ = c.conn.Write(keyFrame) }()
			if i == 3 { // the only one with a free link
				go func() { _, _ = io.Copy(io.Discard, far) }()
			}
		}
		g := congestion{paused: map[netip.Addr]time.Time{}}
		for i, want := range [][]*client{nil, nil, clients[1:3], nil} {
			time.Sleep(reviewPeriod) // virtual time, in which the writes stall
			if got := g.shed(clients, time.Now()); !slices.Equal(got, want) {
				t.Errorf("review %d sheds %v, want %v", i, got, want)
			}
		}
		if g.refuses(clients[0]) || !g.refuses(clients[1]) {
			t.Errorf("paused: %v", g.paused)
		}
		if g.shed(nil, time.Now().Add(shedPause)); g.refuses(clients[1]) {
			t.Error("the pause does not end")
		}
	})
}

func TestConnectionWithoutAStreamIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			streaming bool
			sent      int
			want      error
		}{{false, 1, io.ErrClosedPipe}, {false, setupBytes + 1, errRefused}, {true, setupBytes + 1, nil}} {
			near, far := net.Pipe()
			conn := newConn(near)
			if c.streaming {
				conn.streaming(true)
			}
			go func() { _, _ = far.Write(make([]byte, c.sent)) }()
			time.AfterFunc(time.Hour, func() { far.Close() })
			if _, err := io.ReadAll(conn); !errors.Is(err, c.want) {
				t.Errorf("%+v: %v", c, err)
			}
		}
	})
}

func FuzzRepack(f *testing.F) {
	f.Add(keyFrame, []byte{0x18, 0, 1, 0x67, 0, 1, 0x68})
	f.Add([]byte{0x7c, 0x85, 1}, []byte{0x7c, 0x45, 2})
	f.Add([]byte{0x10, 0, 0}, []byte{0x60, 1, 0, 1, 2})
	f.Fuzz(func(t *testing.T, a, b []byte) {
		for _, codec := range []format.Format{h264(), &format.H265{}, &format.VP8{}} {
			repack, err := newRepacker(codec)
			if err != nil {
				t.Fatal(err)
			}
			for i, payload := range [][]byte{a, b, a} {
				for _, out := range repack(&rtp.Packet{Header: rtp.Header{SequenceNumber: uint16(i), Marker: i > 0}, Payload: payload}) {
					if len(out.Payload) > maxPayload {
						t.Fatalf("%s: a payload of %d bytes", codecName(codec), len(out.Payload))
					}
				}
			}
		}
	})
}
