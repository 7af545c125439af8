package rtc

import (
	"context"
	mrand "math/rand/v2"
	"time"

	"github.com/pion/rtp"

	"outrider/mesh/identity"
)

// A participant is one client's connection in one room.
type participant struct {
	room  *room
	conn  *connection // nil for the publisher of Server.Ingest
	user  identity.UserID
	offer *offer

	ext   [extensions]uint8 // IDs of the agreed header extensions
	ssrc  uint32            // SSRC of the node's RTCP reports
	began time.Time

	ended      context.Context
	stop       context.CancelFunc
	negotiated chan struct{} // closed when the offer has been answered, or refused

	// Under the room's lock:
	removed bool      // no longer in the room
	ready   bool      // the DTLS handshake is complete
	silent  bool      // nothing was received for quietAfter
	giveUp  time.Time // deadline for becoming ready
	rights  Rights
	wish    Wish     // preferences for received video
	stream  *stream  // the client's TCP connection; nil over UDP
	sender  *sender  // nil if the client only receives
	slots   []*slot  // the outgoing streams to the client
	link    link     // bandwidth estimate
	parcels []parcel // packets queued for the room's next batch
	thin    bool     // video is withheld because the link is slow

	endpoint *Endpoint // of a feed's publisher, or nil
}

func newParticipant(r *room, user identity.UserID, o *offer) *participant {
	now := time.Now()
	p := &participant{
		room: r, user: user, offer: o, ssrc: mrand.Uint32(), began: now, giveUp: now.Add(handshakeTime),
		negotiated: make(chan struct{}), rights: r.rights[user], link: newLink(r.use == feed),
	}
	p.ended, p.stop = context.WithCancel(context.Background())
	cameras := 0
	for i := range o.sections {
		s := &o.sections[i]
		if !s.video || cameras > 0 { // only a camera has layers
			s.rids = s.rids[:min(len(s.rids), 1)]
		}
		switch {
		case s.receives:
			p.slots = append(p.slots, &slot{to: p, video: s.video})
		case !s.video:
			p.addTrack(s, voice, "")
		case cameras > 0:
			p.addTrack(s, screen, "")
		case len(s.rids) == 2:
			p.addTrack(s, low, s.rids[0])
			p.addTrack(s, high, s.rids[1])
		default:
			p.addTrack(s, low, "")
		}
		cameras += boolInt(s.video && s.sends)
	}
	if cameras == 0 {
		p.ext[extTransport] = 0
	}
	if r.use != conference {
		p.ext[extLevel] = 0 // audio levels are not encrypted, so use them only where needed
	}
	return p
}

func (p *participant) becomeSender() {
	if p.sender == nil {
		p.sender = &sender{room: p.room, user: p.user, rights: p.rights, local: p, number: mrand.Uint32() >> 1}
	}
}

func (p *participant) addTrack(s *section, k kind, rid string) {
	p.becomeSender()
	t := p.sender.newTrack(k)
	t.section, t.rid = s, rid
	for e, id := range s.ext {
		if p.ext[e] == 0 {
			p.ext[e] = id
		}
	}
}

// run waits for the connection to end, and then cleans up.
func (p *participant) run() {
	<-p.negotiated
	left := false
	select {
	case <-p.ended.Done():
	case <-p.conn.left:
		left = true
	}
	p.stop()
	p.room.mu.Lock()
	p.removed = true
	left = left && p.ready // pion also closes a connection whose handshake fails
	p.room.unlock()
	p.conn.close()
	p.room.s.participantClosed(p, left)
}

// connected is called when media can flow, including after a silence.
func (p *participant) connected() {
	r := p.room
	r.mu.Lock()
	defer r.unlock()
	first := !p.ready
	p.ready = true
	p.silent = false
	r.stale = true
	if p.removed || !first {
		return
	}
	r.assignAudioSlots()
	if r.id.feed == "" {
		r.s.jobs.Go(func() { r.s.cfg.Connected(r.id.call, p.user) })
	}
}

func (p *participant) fellSilent() {
	p.room.mu.Lock()
	defer p.room.unlock()
	p.silent = true
}

// usable reports whether packets may be exchanged with the client.
func (p *participant) usable() bool {
	return p.ready && !p.removed && (p.stream != nil || !p.rights.TCPOnly)
}

// tick does the participant's periodic work. fullSecond is true once a second.
func (p *participant) tick(now time.Time, fullSecond bool) {
	if !p.ready {
		if now.After(p.giveUp) {
			p.stop()
		}
		return
	}
	if (p.room.ticks+int(p.ssrc>>8))%reportTicks == 0 { // not to all at once
		p.report(now)
	}
	if fullSecond {
		p.link.judge(now)
	}
}

// takeRTP processes a packet of one of the client's tracks. It may modify the payload. If repair is
// set, the packet is a retransmission.
func (p *participant) takeRTP(t *track, in *rtp.Packet, repair bool, now time.Time) {
	if in.PayloadType != t.section.format.typ || repair && len(in.Payload) == 0 {
		return
	}
	if !repair {
		t.count(in.SSRC, in.SequenceNumber)
	}
	pkt := packet{seq: in.SequenceNumber, stamp: in.Timestamp, marker: in.Marker, again: repair, payload: in.Payload, level: ordinary}
	if l := p.extension(in, extLevel); len(l) > 0 {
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

// trackOf finds a track by the names of its section and layer (RFC 8843, RFC 8852).
func (p *participant) trackOf(mid, rid string) *track {
	if p.sender == nil {
		return nil
	}
	for _, t := range p.sender.tracks {
		if t != nil && t.section.mid == mid && (t.rid == rid || t.rid == "" && len(t.section.rids) == 1 && t.section.rids[0] == rid) {
			return t
		}
	}
	return nil
}
