package rtc

import (
	"crypto/rand"
	"slices"
	"time"

	"github.com/pion/rtp"

	"outrider/mesh/identity"
)

// FeedFormat describes the tracks of a feed.
type FeedFormat struct {
	Video   string // the codec, or empty; WebRTC viewers get only "VP8" and "H264"
	Profile string // the profile-level-id of H.264, if known
	Opus    bool
}

// An Endpoint joins a feed to another protocol by plain RTP. It lasts as long as the feed's
// publisher, and a publisher has at most one.
type Endpoint struct {
	p      *participant // the publisher
	format FeedFormat

	// Under the room's lock:
	viewers, rate int
	read          func(video bool, pkt *rtp.Packet)
	order         [low + 1]reorder
}

// Ingest publishes a feed whose packets come from [Endpoint.Write]. It replaces the
// publisher as [Server.Publish] does.
func (s *Server) Ingest(name string, f FeedFormat) (e *Endpoint, err error) {
	if name == "" {
		return nil, ErrNoFeed
	}
	o := &offer{}
	if f.Opus {
		o.sections = append(o.sections, section{sends: true})
	}
	if c, ok := map[string]codec{"VP8": vp8, "H264": h264}[f.Video]; ok {
		o.sections = append(o.sections, section{sends: true, video: true, format: format{codec: c, parameters: "profile-level-id=" + f.Profile}})
	}
	var id identity.UserID
	_, _ = rand.Read(id[:]) // it does not fail
	err = errStopped
	s.change(roomID{feed: name}, true, func(r *room) {
		r.use = feed
		r.replacePublisher(o)
		p := newParticipant(r, id, o)
		p.becomeSender() // also with no track that WebRTC carries
		p.ready, p.endpoint = true, &Endpoint{p: p, format: f}
		r.add(p)
		e, err = p.endpoint, nil
	})
	return e, err
}

// Attach returns an endpoint for reading a feed that is published by WebRTC.
func (s *Server) Attach(name string) (e *Endpoint, err error) {
	err = ErrNoFeed
	s.change(roomID{feed: name}, false, func(r *room) {
		p := r.publisher()
		if r.use != feed || p == nil || p.conn == nil || !p.ready {
			return
		}
		p.endpoint = &Endpoint{p: p, format: FeedFormat{Video: p.offer.video().codec.videoName(), Opus: p.sender.tracks[voice] != nil}}
		e, err = p.endpoint, nil
	})
	return e, err
}

func (c codec) videoName() string { return [...]string{vp8: "VP8", h264: "H264"}[c] }

// Format returns the feed's format.
func (e *Endpoint) Format() FeedFormat { return e.format }

// Done is closed when the publisher has left, or was replaced or removed.
func (e *Endpoint) Done() <-chan struct{} { return e.p.ended.Done() }

// Close ends a feed of [Server.Ingest], and detaches from any other.
func (e *Endpoint) Close() {
	e.Read(nil)
	e.Report(0, 0)
	if r := e.p.room; e.p.conn == nil {
		r.s.leave(r.id, e.p.user)
	}
}

// Write forwards a packet to the WebRTC viewers. It may change the payload.
func (e *Endpoint) Write(video bool, pkt rtp.Packet) {
	e.p.room.mu.Lock()
	defer e.p.room.unlock()
	t := e.p.sender.tracks[voice]
	if video {
		t = e.p.sender.tracks[low]
	}
	if t != nil && !e.p.removed {
		pkt.PayloadType = t.section.format.typ
		e.p.takeRTP(t, &pkt, false, time.Now())
	}
}

// Read has f called with the feed's packets in order; of two video layers, with the lower.
// f must not block, keep the payload or call the server.
func (e *Endpoint) Read(f func(video bool, pkt *rtp.Packet)) {
	e.p.room.mu.Lock()
	defer e.p.room.unlock()
	e.read = f
}

// AskKey asks a WebRTC publisher for a key frame.
func (e *Endpoint) AskKey() {
	e.p.room.mu.Lock()
	defer e.p.room.unlock()
	if t := e.p.sender.tracks[low]; t != nil {
		t.keyWanted = true
	}
}

// Report gives [Server.Feeds] the number of viewers behind the endpoint, and the rate in bit/s.
func (e *Endpoint) Report(viewers, rate int) {
	e.p.room.mu.Lock()
	defer e.p.room.unlock()
	e.viewers, e.rate = viewers, rate
}

// reader returns the endpoint that reads a track, or nil.
func (t *track) reader() *Endpoint {
	if p := t.sender.local; p != nil && p.endpoint != nil && p.endpoint.read != nil && t.kind <= low {
		return p.endpoint
	}
	return nil
}

// reorder is an endpoint's position in a track. Players expect no reordering over TCP, so video
// waits in the track's history while a lost packet is being repaired.
type reorder struct {
	next    int64
	padding uint16 // empty packets that were left out, and must not look lost
}

// emitInOrder passes to the reader the packets that are now in order. It is called for each packet
// that is added to the track's history.
func (e *Endpoint) emitInOrder(t *track, index int64, pkt packet) {
	o := &e.order[t.kind]
	emit := func(k *kept) {
		e.read(t.kind != voice, &rtp.Packet{Header: rtp.Header{Version: 2, SequenceNumber: uint16(k.index) - o.padding, Timestamp: k.stamp, Marker: k.marker}, Payload: k.payload})
	}
	if t.kind == voice {
		if index == t.newest {
			emit(&kept{index: index, stamp: pkt.stamp, marker: pkt.marker, payload: pkt.payload})
		}
		return
	}
	if o.next < t.runStart {
		o.next = index
	}
	for ; o.next <= t.newest; o.next++ {
		switch k := t.find(o.next); {
		case k != nil && len(k.payload) > 0:
			emit(k)
		case k != nil:
			o.padding++
		case t.newest-o.next < videoHistory/2 && slices.ContainsFunc(t.missing, func(m missing) bool { return m.index == o.next }):
			return
		default:
			t.keyWanted = true // the endpoint's players cannot request one themselves
		}
	}
}
