package rtc

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/pion/rtcp"
	"github.com/pion/rtp"
	"github.com/pion/sdp/v3"
	"github.com/pion/stun/v4"

	"outrider/media"
	"outrider/media/cascade"
	"outrider/media/cascade/cascadetest"
	"outrider/mesh/identity"
)

func bindingRequest(t testing.TB, user, password string) []byte {
	m, err := stun.Build(stun.BindingRequest, stun.TransactionID, stun.NewUsername(user), stun.NewShortTermIntegrity(password), stun.Fingerprint)
	if err != nil {
		t.Fatal(err)
	}
	return m.Raw
}

// Parts of offers. They are written out because a client's differ from run to run, and the tries would with them.
const (
	session = "v=0\r\no=- 1 1 IN IP4 0.0.0.0\r\ns=-\r\nt=0 0\r\na=fingerprint:sha-256 00\r\na=ice-ufrag:abcd\r\na=group:BUNDLE 0 1 2 3 4\r\n"
	sound   = "m=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=rtpmap:111 opus/48000/2\r\na=fmtp:111 useinbandfec=1\r\na=extmap:1 " + sdp.AudioLevelURI + "\r\n"
	sight   = "m=video 9 UDP/TLS/RTP/SAVPF 96 97\r\na=rtpmap:96 VP8/90000\r\na=rtcp-fb:96 nack\r\na=rtpmap:97 rtx/90000\r\na=fmtp:97 apt=96\r\na=extmap:2 " + sdp.TransportCCURI + "\r\n"
	layers  = "a=rid:l send\r\na=rid:h send\r\n"
	sends   = "a=sendonly\r\n"
	gets    = "a=recvonly\r\n"
)

func offerOf(sections ...string) string {
	text := session
	for mid, s := range sections {
		text += fmt.Sprintf("%sa=mid:%d\r\n", s, mid)
	}
	return text
}

var fullOffer = offerOf(sound+sends, sight+sends+layers, sight+sends, sound+gets, sight+gets)

// seated puts a participant into a room that has no sockets.
func seated(r *room, id byte, o *offer) *participant {
	p := newParticipant(r, userOf(id), o)
	r.add(p)
	return p
}

// An offer is refused as the client's fault, or has a track or a slot for each of its sections.
func FuzzOffer(f *testing.F) {
	f.Add(fullOffer)
	f.Add(offerOf(sound+sends+layers, sound+gets))
	f.Add(offerOf(sight+sends, sight+sends+layers))
	f.Fuzz(func(t *testing.T, text string) {
		for _, shape := range []func(*offer) error{(*offer).forPair, (*offer).forConference, func(o *offer) error { return o.forFeed(true, func(format) int { return 1 }) }} {
			o, err := parseOffer(text)
			if err == nil {
				err = shape(o)
			}
			if err != nil {
				if !errors.Is(err, media.ErrInvalid) {
					t.Fatal(err)
				}
				continue
			}
			p := seated(newRoom(New(Config{}), roomID{}), 1, o)
			sending := 0
			for _, s := range o.sections {
				sending += boolInt(p.trackOf(s.mid, append(s.rids, "")[0]) != nil)
			}
			if sending+len(p.slots) != len(o.sections) {
				t.Fatalf("%d sections that send and %d slots of %d", sending, len(p.slots), len(o.sections))
			}
		}
	})
}

// No packet of a client or of another node, in any order, upsets a room.
func FuzzPackets(f *testing.F) {
	voice, _ := (&rtp.Packet{Header: rtp.Header{Version: 2, PayloadType: 111, SSRC: 5}, Payload: []byte{1}}).Marshal()
	nack, _ := (&rtcp.TransportLayerNack{MediaSSRC: 1, Nacks: []rtcp.NackPair{{PacketID: 1}}}).Marshal()
	f.Add(voice, nack, appendAnnouncement([]byte{saysHello}, announcement{1, userOf(9), [3]uint16{1, 2, 3}}), appendPacket(nil, packet{payload: []byte{0x10, 0}}))
	f.Add([]byte{24, 0, 1, 7}, []byte{0, 2, 1, 1}, appendRequest([]byte{saysRequests}, request{1, low, true, 3, []uint16{4}}), []byte{})
	bus := cascadetest.New(f).Node("a")
	f.Fuzz(func(t *testing.T, a, b, c, d []byte) {
		o, err := parseOffer(fullOffer)
		if err != nil || o.forConference() != nil {
			t.Fatal(err)
		}
		r, now, far := newRoom(New(Config{Bus: bus}), roomID{}), time.Now(), identity.NodeID{9}
		r.mu.Lock()
		defer r.unlock()
		r.use = conference
		p := seated(r, 1, o)
		p.sender.number = 1
		r.span = newSpan(r)
		if err := r.span.join(); err != nil {
			t.Fatal(err)
		}
		defer r.empty()
		r.span.listed = []identity.NodeID{far}
		r.span.reach([]cascade.Way{{Node: far, Rate: 1e6}})
		for _, data := range [][]byte{a, b, c, d, a} {
			for _, tr := range p.sender.tracks {
				if in := new(rtp.Packet); in.Unmarshal(bytes.Clone(data)) == nil {
					p.takeRTP(tr, in, len(data)%5 == 0, now)
				}
			}
			p.takeRTCP(0, data, now)
			for class := range cascade.VideoHigh + 1 {
				r.span.take(cascade.Frame{Origin: far, Class: class, Stream: 2, Data: data}, now)
			}
			r.tick(now)
			beginsKey(h264, data)
			if bare := bareVP8(bytes.Clone(data)); bare != nil && !bytes.HasSuffix(data, bare[1:]) {
				t.Fatalf("%x became %x", data, bare)
			}
		}
	})
}

// SRTP would give its key stream away if a slot sealed two payloads under one
// number, whatever numbers its tracks come with.
func FuzzSlotUsesNoNumberTwice(f *testing.F) {
	f.Add([]byte{0, 0, 1, 0, 0, 1, 0, 0, 0, 1, 0, 9, 1, 0, 3, 0, 0, 2, 0, 0x80, 0, 0, 0, 1})
	f.Fuzz(func(t *testing.T, steps []byte) {
		var sl slot
		var tracks [2]track
		tracks[1].kind = low
		now, used := time.Now(), map[uint16]bool{}
		for steps = steps[:min(len(steps), 300)]; len(steps) >= 3; steps = steps[3:] { // too few for the numbers to wrap
			tr := &tracks[steps[0]&1]
			if index, fresh := tr.note(packet{seq: uint16(steps[1])<<8 | uint16(steps[2])}, false, now); fresh {
				if seq, _, ok := sl.renumber(tr, index, 0, now); ok && used[seq] {
					t.Fatalf("%d twice", seq)
				} else if ok {
					used[seq] = true
				}
			}
		}
	})
}
