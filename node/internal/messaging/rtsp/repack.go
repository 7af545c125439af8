package rtsp

import (
	"errors"
	"slices"

	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph264"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph265"
	"github.com/bluenviron/gortsplib/v5/pkg/format/rtpvp8"
	"github.com/pion/rtp"
)

// maxPayload leaves room for SRTP on a path with an MTU of 1,280 bytes. Cameras fill an Ethernet
// frame, and over TCP some send more.
const maxPayload = 1180

// A repacker collects a frame, and returns it in packets of maxPayload. It drops a damaged one.
type repacker func(*rtp.Packet) []*rtp.Packet

// newRepacker returns nil for a format that is passed on as it comes. Otherwise it changes the format
// to describe the new packets.
func newRepacker(f format.Format) (repacker, error) {
	switch f := f.(type) {
	case *format.H264:
		dec, err := f.CreateDecoder()
		f.PacketizationMode = 1 // mode 0 forbids the fragments of a large unit
		enc := &rtph264.Encoder{PayloadType: f.PayloadTyp, PayloadMaxSize: maxPayload, PacketizationMode: f.PacketizationMode}
		sets := parameterSets{f.SPS, f.PPS}
		return chain(dec.Decode2, func(units [][]byte) ([]*rtp.Packet, error) { return enc.Encode(sets.complete(units)) }), errors.Join(err, enc.Init())
	case *format.H265:
		dec, err := f.CreateDecoder()
		enc := &rtph265.Encoder{PayloadType: f.PayloadTyp, PayloadMaxSize: maxPayload}
		return chain(dec.Decode2, enc.Encode), errors.Join(err, enc.Init())
	case *format.VP8:
		dec, err := f.CreateDecoder()
		enc := &rtpvp8.Encoder{PayloadType: f.PayloadTyp, PayloadMaxSize: maxPayload}
		decode := func(pkt *rtp.Packet) ([]byte, uint32, error) {
			frame, err := dec.Decode(pkt)
			return frame, pkt.Timestamp, err
		}
		return chain(decode, enc.Encode), errors.Join(err, enc.Init())
	}
	return nil, nil
}

// chain takes each frame's timestamp from the decoder. If a camera sets no marker bit, a frame is
// complete only with the first packet of the next.
func chain[T any](decode func(*rtp.Packet) ([]T, uint32, error), encode func([]T) ([]*rtp.Packet, error)) repacker {
	return func(pkt *rtp.Packet) []*rtp.Packet {
		frame, timestamp, err := decode(pkt)
		if err != nil || len(frame) == 0 {
			return nil
		}
		out, _ := encode(frame)
		for _, p := range out {
			p.Timestamp = timestamp
		}
		return out
	}
}

// parameterSets are the latest of an H.264 stream. RTSP cameras often state them only in their
// session description, which WebRTC viewers do not get.
type parameterSets struct{ sps, pps []byte }

// maxParameterSets bounds the bytes that are added to a key frame.
const maxParameterSets = 1024

// complete puts the sets before a key frame that lacks them.
func (p *parameterSets) complete(units [][]byte) [][]byte {
	const typeMask, idr, sps, pps, delimiter = 0x1f, 5, 7, 8, 9
	var key, has bool
	at := 0
	for i, u := range units {
		if len(u) == 0 {
			continue
		}
		switch u[0] & typeMask {
		case idr:
			key = true
		case sps:
			p.sps, has = slices.Clone(u), true
		case pps:
			p.pps = slices.Clone(u)
		case delimiter:
			at = i + 1
		}
	}
	if key && !has && len(p.sps) > 0 && len(p.pps) > 0 && len(p.sps)+len(p.pps) <= maxParameterSets {
		return slices.Insert(units, at, p.sps, p.pps)
	}
	return units
}
