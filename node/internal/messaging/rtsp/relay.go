package rtsp

import (
	"cmp"
	"encoding/hex"
	"strings"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/description"
	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/pion/rtp"

	"outrider/media/rtc"
)

// A relay joins one publisher's feed in the forwarder to the stream that RTSP viewers play.
type relay struct {
	feed   *rtc.Endpoint
	stream *gortsplib.ServerStream
	meter  meter
}

func newRelay(lib *gortsplib.Server, desc *description.Session) (*relay, error) {
	r := &relay{stream: &gortsplib.ServerStream{Server: lib, Desc: desc}, meter: meter{since: time.Now()}}
	return r, r.stream.Initialize()
}

// fromRTSP gives RTSP viewers all tracks of a publisher, and the forwarder those that WebRTC carries.
func fromRTSP(lib *gortsplib.Server, forwarder *rtc.Server, name string, session *gortsplib.ServerSession) (*relay, error) {
	desc := session.AnnouncedDescription()
	video, audio, described := mainTracks(desc)
	repack, err := newRepacker(video)
	if err != nil {
		return nil, err
	}
	r, err := newRelay(lib, desc)
	if err != nil {
		return nil, err
	}
	if r.feed, err = forwarder.Ingest(name, described); err != nil {
		return nil, err
	}
	session.OnPacketRTPAny(func(m *description.Media, f format.Format, pkt *rtp.Packet) {
		r.meter.count(len(pkt.Payload))
		packets := []*rtp.Packet{pkt}
		if f == video && repack != nil {
			packets = repack(pkt)
		}
		for _, p := range packets {
			_ = r.stream.WritePacketRTP(m, p) // fails if the packet exceeds an MTU, or the stream is closed
			if f == video || f == audio {
				r.feed.Write(f == video, *p)
			}
		}
	})
	return r, nil
}

// mainTracks picks the first video track and the first Opus track. Either may be nil.
func mainTracks(desc *description.Session) (video, audio format.Format, described rtc.FeedFormat) {
	for _, m := range desc.Medias {
		for _, f := range m.Formats {
			if opus, ok := f.(*format.Opus); ok && opus.ChannelCount <= 2 && audio == nil {
				audio, described.Opus = f, true
			} else if m.Type == description.MediaTypeVideo && video == nil {
				video, described.Video = f, codecName(f)
			}
		}
	}
	if f, ok := video.(*format.H264); ok && len(f.SPS) >= 4 {
		described.Profile = hex.EncodeToString(f.SPS[1:4])
	}
	return video, audio, described
}

// codecName is the encoding's name in SDP, such as H264.
func codecName(f format.Format) string {
	name, _, _ := strings.Cut(f.RTPMap(), "/")
	return cmp.Or(name, "unknown")
}

// fromWebRTC gives RTSP viewers a feed that is published by WHIP.
func fromWebRTC(lib *gortsplib.Server, forwarder *rtc.Server, name string) (*relay, error) {
	feed, err := forwarder.Attach(name)
	if err != nil {
		return nil, err
	}
	video := &description.Media{Type: description.MediaTypeVideo, Formats: []format.Format{&format.H264{PayloadTyp: 96, PacketizationMode: 1}}}
	audio := &description.Media{Type: description.MediaTypeAudio, Formats: []format.Format{&format.Opus{PayloadTyp: 97, ChannelCount: 2}}}
	if feed.Format().Video == "VP8" {
		video.Formats[0] = &format.VP8{PayloadTyp: 96}
	}
	desc := &description.Session{}
	if feed.Format().Video != "" {
		desc.Medias = append(desc.Medias, video)
	}
	if feed.Format().Opus {
		desc.Medias = append(desc.Medias, audio)
	}
	r, err := newRelay(lib, desc)
	if err != nil {
		return nil, err
	}
	r.feed = feed
	feed.Read(func(isVideo bool, pkt *rtp.Packet) {
		m := audio
		if isVideo {
			m = video
		}
		pkt.PayloadType = m.Formats[0].PayloadType()
		r.meter.count(len(pkt.Payload))
		_ = r.stream.WritePacketRTP(m, pkt) // fails once the stream is closed
	})
	return r, nil
}

func (r *relay) ended() bool {
	select {
	case <-r.feed.Done():
		return true
	default:
		return false
	}
}

// close may be called more than once.
func (r *relay) close() {
	r.feed.Close()
	r.stream.Close()
}
