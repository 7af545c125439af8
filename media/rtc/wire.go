package rtc

import (
	"encoding/binary"

	"outrider/media/cascade"
	"outrider/mesh/identity"
)

// This file encodes the messages that the SFUs of one call exchange over the bus. DESIGN.md has the
// formats.

// purpose distinguishes the SFUs' topic from other topics of the same call.
const purpose = "rtc/1"

// streamOf returns the class and stream number of a sender's track on the bus.
func streamOf(number uint32, k kind) (cascade.Class, uint32) {
	return [kinds]cascade.Class{cascade.Voice, cascade.VideoLow, cascade.VideoHigh, cascade.VideoLow}[k], number<<1 | uint32(boolInt(k == screen))
}

// ofStream is the reverse of streamOf.
func ofStream(class cascade.Class, n uint32) (number uint32, k kind, ok bool) {
	for k := range kinds {
		if c, m := streamOf(n>>1, k); c == class && m == n {
			return n >> 1, k, true
		}
	}
	return 0, 0, false
}

const packetHead = 7

func appendPacket(b []byte, p packet) []byte {
	b = append(b, byte(boolInt(p.marker))<<7|p.level)
	b = binary.BigEndian.AppendUint16(b, p.seq)
	return append(binary.BigEndian.AppendUint32(b, p.stamp), p.payload...)
}

func parsePacket(b []byte) (packet, bool) {
	if len(b) < packetHead || len(b) > cascade.MaxMedia {
		return packet{}, false
	}
	return packet{marker: b[0]>>7 == 1, level: b[0] & 0x7f, seq: binary.BigEndian.Uint16(b[1:]), stamp: binary.BigEndian.Uint32(b[3:]), payload: b[packetHead:]}, true
}

// The message types: the first byte of a control frame.
const (
	saysChanges  = 1 + iota // announcements of senders that are new, changed or gone
	saysAll                 // announcements of all the node's senders
	saysHello               // like saysAll, and requests the recipient's senders
	saysRequests            // requests for the recipient's tracks
)

// An announcement describes a sender to other nodes.
type announcement struct {
	number uint32
	user   identity.UserID   // zero if the sender has gone
	rates  [kinds - 1]uint16 // kb/s of its low and high layer and its screen; zero: not sent
}

const announcementSize = 4 + len(identity.UserID{}) + 2*int(kinds-1)

func appendAnnouncement(b []byte, a announcement) []byte {
	b = append(binary.BigEndian.AppendUint32(b, a.number), a.user[:]...)
	for _, r := range a.rates {
		b = binary.BigEndian.AppendUint16(b, r)
	}
	return b
}

func parseAnnouncements(b []byte) (out []announcement, ok bool) {
	for ; len(b) >= announcementSize; b = b[announcementSize:] {
		a := announcement{number: binary.BigEndian.Uint32(b), user: identity.UserID(b[4:])}
		for i := range a.rates {
			a.rates[i] = binary.BigEndian.Uint16(b[4+len(a.user)+2*i:])
		}
		out = append(out, a)
	}
	return out, len(b) == 0
}

// A request is one node's feedback on another node's track. Any request for a video track also
// makes its node keep publishing the track.
type request struct {
	number uint32
	kind   kind
	key    bool     // a key frame is needed
	loss   uint8    // worst loss among the node's receivers, in 256ths
	seqs   []uint16 // packets to retransmit
}

func appendRequest(b []byte, r request) []byte {
	b = append(binary.BigEndian.AppendUint32(b, r.number), byte(boolInt(r.key))<<7|byte(r.kind), r.loss, byte(len(r.seqs)))
	for _, seq := range r.seqs {
		b = binary.BigEndian.AppendUint16(b, seq)
	}
	return b
}

func parseRequests(b []byte) (out []request, ok bool) {
	const head = 7
	for len(b) > 0 {
		if len(b) < head || kind(b[4]&0x7f) >= kinds || b[6] > maxMissing || len(b) < head+2*int(b[6]) {
			return nil, false
		}
		r := request{number: binary.BigEndian.Uint32(b), kind: kind(b[4] & 0x7f), key: b[4]>>7 == 1, loss: b[5]}
		for i := range int(b[6]) {
			r.seqs = append(r.seqs, binary.BigEndian.Uint16(b[head+2*i:]))
		}
		out, b = append(out, r), b[head+2*len(r.seqs):]
	}
	return out, true
}
