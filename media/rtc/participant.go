package rtc

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	mrand "math/rand/v2"
	"slices"
	"time"

	"github.com/pion/interceptor/pkg/twcc"
	"github.com/pion/rtp"
	"github.com/pion/srtp/v3"

	"outrider/mesh/identity"
)

// Limits of a connection.
const (
	lostAfter  = 10 * time.Second // without a sign of life
	quietAfter = 4 * time.Second  // without one, no more video is sent
	maxSources = 32               // SSRCs of one client: SRTP keeps a state for each
)

// A participant is one client's connection in one room.
type participant struct {
	room  *room
	so    *sockets
	user  identity.UserID
	offer *offer

	ufrag, password string // the node's, for ICE
	tcpOnly         bool
	ext             [extensions]uint8 // ids of those that are agreed
	ssrc            uint32            // of the node's reports
	began           time.Time

	ended   context.Context
	stop    context.CancelFunc
	reached chan struct{} // a path is there
	pipe    dtlsPipe

	// Under the room's lock:
	out        bool // it has no place any more
	rights     Rights
	wish       Wish
	path       *path // the one in use
	paths      []*path
	heard      time.Time
	open, seal *srtp.Context // nil until DTLS is through
	sender     *sender       // nil for who only listens
	sources    map[uint32]*track
	arrivals   *twcc.Recorder // for the client's own estimate of its link; nil if it sends no video
	slots      []*slot
	link       link
	thin       bool
}

func newParticipant(r *room, so *sockets, user identity.UserID, o *offer, tcpOnly bool) *participant {
	now := time.Now()
	p := &participant{
		room: r, so: so, user: user, offer: o, ufrag: rand.Text()[:16], password: rand.Text(), tcpOnly: tcpOnly, ssrc: mrand.Uint32(), began: now,
		reached: make(chan struct{}, 1), rights: r.rights[user], heard: now, sources: make(map[uint32]*track), link: newLink(r.use == feed),
	}
	p.ended, p.stop = context.WithCancel(context.Background())
	p.pipe = newPipe(p)
	cameras := 0
	for i := range o.sections {
		s := &o.sections[i]
		switch {
		case s.receives:
			p.slots = append(p.slots, &slot{to: p, video: s.video, typ: s.format.typ, ssrc: p.ssrc + 1 + uint32(i)})
		case !s.video:
			p.addTrack(s, voice, "")
		case cameras > 0:
			s.rids = s.rids[:min(len(s.rids), 1)]
			p.addTrack(s, screen, "")
		case len(s.rids) == 2:
			p.addTrack(s, low, s.rids[0])
			p.addTrack(s, high, s.rids[1])
		default:
			p.addTrack(s, low, "")
		}
		cameras += boolInt(s.video && s.sends)
	}
	if cameras > 0 && p.ext[extTransport] != 0 {
		p.arrivals = twcc.NewRecorder(p.ssrc)
	} else {
		p.ext[extTransport] = 0
	}
	if r.use != conference {
		p.ext[extLevel] = 0 // it travels outside every seal, so only where it is needed
	}
	so.mu.Lock()
	so.known[p.ufrag] = p
	so.mu.Unlock()
	return p
}

func (p *participant) addTrack(s *section, k kind, rid string) {
	if p.sender == nil {
		p.sender = &sender{room: p.room, user: p.user, rights: p.rights, local: p, number: mrand.Uint32() >> 1}
	}
	t := p.sender.newTrack(k)
	t.section, t.rid = s, rid
	for e, id := range s.ext {
		if p.ext[e] == 0 {
			p.ext[e] = id
		}
	}
}

// run lives as long as the connection.
func (p *participant) run() {
	r := p.room
	left := p.secure(p.ended, func(in, out *srtp.Context) {
		r.mu.Lock()
		p.open, p.seal, r.stale = in, out, true
		placed := !p.out
		r.reseat()
		r.unlock()
		if placed && r.id.feed == "" {
			r.s.jobs.Go(func() { r.s.cfg.Connected(r.id.call, p.user) })
		}
	})
	p.stop()
	_ = p.pipe.Close()
	r.mu.Lock()
	p.out = true
	for _, way := range p.paths {
		way.close()
	}
	r.unlock()
	p.so.mu.Lock()
	delete(p.so.known, p.ufrag)
	p.so.mu.Unlock()
	r.s.closed(p, left)
}

func (p *participant) tick(now time.Time, second bool) {
	if now.Sub(p.heard) > lostAfter {
		p.stop()
	}
	if p.seal == nil {
		return
	}
	if p.arrivals != nil {
		for _, f := range p.arrivals.BuildFeedbackPacket() {
			p.sendRTCP(f)
		}
	}
	if (p.room.ticks+int(p.ssrc>>8))%reportTicks == 0 { // not to all at once
		p.report(now)
	}
	if second {
		p.link.judge(now)
	}
}

// receive takes a packet that is no check. It may change b.
func (p *participant) receive(way *path, b []byte, came time.Time) {
	r := p.room
	r.mu.Lock()
	defer r.unlock()
	switch {
	case len(b) < 12 || !p.mayUse(way):
	case b[0] >= 20 && b[0] < 64: // RFC 7983
		if p.seal == nil {
			p.path = way
		}
		_, _ = p.pipe.Write(b, nil) // what finds no place is repeated
	case b[0]>>6 != 2 || p.open == nil:
	case b[1] >= 192 && b[1] < 224: // RFC 5761
		if ssrc := binary.BigEndian.Uint32(b[4:]); p.mayHave(ssrc) {
			if plain, err := p.open.DecryptRTCP(b[:0], b, nil); err == nil {
				p.takeRTCP(plain, came, p.proven(way, ssrc))
			}
		}
	default:
		if ssrc := binary.BigEndian.Uint32(b[8:]); p.mayHave(ssrc) {
			if plain, err := p.open.DecryptRTP(b[:0], b, &r.header); err == nil {
				p.takeRTP(plain, came, p.proven(way, ssrc))
			}
		}
	}
}

func (p *participant) mayHave(ssrc uint32) bool {
	_, known := p.sources[ssrc]
	return known || len(p.sources) < maxSources
}

// proven notes a packet that only the client can have made: the node answers
// by the path that it came on.
func (p *participant) proven(way *path, ssrc uint32) (now time.Time) {
	now = time.Now()
	p.path, p.heard, way.heard = way, now, now
	if _, known := p.sources[ssrc]; !known {
		p.sources[ssrc] = nil
	}
	return now
}

func (p *participant) takeRTP(b []byte, came, now time.Time) {
	in := rtp.Packet{Header: p.room.header} // for its space
	if p.sender == nil || in.Unmarshal(b) != nil {
		p.room.dropped++
		return
	}
	if n := p.extension(&in, extTransport); len(n) >= 2 {
		p.arrivals.Record(in.SSRC, binary.BigEndian.Uint16(n), came.Sub(p.began).Microseconds())
	}
	t := p.trackOf(&in)
	if t == nil {
		return
	}
	pkt := packet{seq: in.SequenceNumber, stamp: in.Timestamp, marker: in.Marker, payload: in.Payload, level: ordinary}
	switch f := t.section.format; {
	case in.PayloadType == f.typ:
		t.count(in.SSRC, in.SequenceNumber)
	case in.PayloadType == f.repair && len(in.Payload) > 2:
		pkt.seq, pkt.payload, pkt.again = binary.BigEndian.Uint16(in.Payload), in.Payload[2:], true
	default:
		return // padding, by which the client tries its link
	}
	if l := p.extension(&in, extLevel); len(l) > 0 {
		pkt.level = l[0] & 0x7f
	}
	if t.codec() == vp8 {
		pkt.payload = bareVP8(pkt.payload)
	}
	t.take(pkt, now)
}

func (p *participant) extension(in *rtp.Packet, e int) []byte {
	if p.ext[e] == 0 {
		return nil
	}
	return in.GetExtension(p.ext[e])
}

// trackOf finds a packet's track: by the SSRC in the offer, by the names in its
// extensions (RFC 8843, RFC 8852), or as the only one of its payload type.
func (p *participant) trackOf(in *rtp.Packet) *track {
	if t := p.sources[in.SSRC]; t != nil || in.SSRC == 0 {
		return t
	}
	mid, rid := string(p.extension(in, extMid)), string(p.extension(in, extRid))
	if rid == "" {
		rid = string(p.extension(in, extRepairedRid))
	}
	fit := slices.DeleteFunc(slices.Clone(p.sender.tracks[:]), func(t *track) bool {
		return t == nil || t.rid != "" && t.rid != rid || mid != "" && mid != t.section.mid ||
			in.PayloadType != t.section.format.typ && in.PayloadType != t.section.format.repair
	})
	if len(fit) > 1 {
		fit = slices.DeleteFunc(fit, func(t *track) bool { return in.SSRC != t.section.ssrc && in.SSRC != t.section.repair })
	}
	if len(fit) != 1 {
		return nil
	}
	p.sources[in.SSRC] = fit[0]
	return fit[0]
}
