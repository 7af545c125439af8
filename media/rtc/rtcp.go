package rtc

import (
	"slices"
	"time"

	"github.com/pion/rtcp"
)

// mostLoss bounds what one receiver can make a sender spend on redundancy, of 256.
const mostLoss = 64

// reception is what the node reports of a client's track: RFC 3550, section 6.4.
type reception struct {
	ssrc                       uint32
	base, top                  int64 // sequence numbers, extended
	received                   int64
	expectedThen, receivedThen int64  // at the last report
	report                     uint32 // the middle of the time in the sender's last
	reportAt                   time.Time

	farLoss  uint8 // the worst of other nodes' receivers, of 256
	farUntil time.Time
}

func (c *reception) count(ssrc uint32, seq uint16) {
	if c.ssrc != ssrc {
		*c = reception{ssrc: ssrc, base: int64(seq), top: int64(seq)}
	}
	c.top += max(0, int64(int16(seq-uint16(c.top))))
	c.received++
}

// worstLoss is that of the receiver who loses most of a track, of 256.
func (t *track) worstLoss(now time.Time) (loss uint8) {
	if now.Before(t.farUntil) {
		loss = t.farLoss
	}
	for _, sl := range t.takers {
		loss = max(loss, sl.loss)
	}
	return min(loss, mostLoss)
}

func (t *track) receptionReport(now time.Time) rtcp.ReceptionReport {
	expected := t.top - t.base + 1
	out := rtcp.ReceptionReport{SSRC: t.ssrc, TotalLost: uint32(min(max(expected-t.received, 0), 1<<23-1)), LastSequenceNumber: uint32(t.top), LastSenderReport: t.report}
	if due, came := expected-t.expectedThen, t.received-t.receivedThen; came < due {
		out.FractionLost = uint8(min((due-came)*256/due, 255))
	}
	t.expectedThen, t.receivedThen = expected, t.received
	if t.kind == voice { // Opus sets its redundancy by this, and must cover the whole way
		out.FractionLost = max(out.FractionLost, t.worstLoss(now))
	}
	if t.report != 0 {
		out.Delay = uint32(now.Sub(t.reportAt).Seconds() * 65536)
	}
	return out
}

// ntp is a time as reports state it. It counts from the participant's
// beginning on, so that setting the clock changes no round trip.
func (p *participant) ntp(now time.Time) uint64 {
	const from1900 = 2208988800
	d := now.Sub(p.began)
	return uint64(p.began.Unix()+from1900+int64(d/time.Second))<<32 | uint64(d%time.Second)<<32/uint64(time.Second)
}

// report tells the client what has come of its tracks, and what was sent to it.
func (p *participant) report(now time.Time) {
	received := &rtcp.ReceiverReport{SSRC: p.ssrc}
	if p.sender != nil {
		for _, t := range p.sender.tracks {
			if t != nil && t.received > t.receivedThen {
				received.Reports = append(received.Reports, t.receptionReport(now))
			}
		}
	}
	all := []rtcp.Packet{received}
	for _, sl := range p.slots {
		if sl.joined != nil {
			all = append(all, &rtcp.SenderReport{SSRC: sl.ssrc, NTPTime: p.ntp(now), RTPTime: sl.lastTS + sl.since(now), PacketCount: sl.packets, OctetCount: sl.bytes})
		}
	}
	if len(all) > 1 && len(received.Reports) == 0 {
		all = all[1:]
	}
	p.sendRTCP(all...)
}

func (p *participant) askKey(t *track) {
	p.sendRTCP(&rtcp.PictureLossIndication{SenderSSRC: p.ssrc, MediaSSRC: t.ssrc})
}

func (p *participant) askAgain(t *track, seqs []uint16) {
	p.sendRTCP(&rtcp.TransportLayerNack{SenderSSRC: p.ssrc, MediaSSRC: t.ssrc, Nacks: rtcp.NackPairsFromSequenceNumbers(seqs)})
}

func (p *participant) sendRTCP(packets ...rtcp.Packet) {
	if p.usable() && p.conn != nil {
		p.room.gather()
		_ = p.conn.pc.WriteRTCP(packets) // it is repeated, or of no more use
	}
}

// takeRTCP reads a client's reports and requests about one stream. The library hands a
// compound packet to each stream that it names.
func (p *participant) takeRTCP(ssrc uint32, b []byte, now time.Time) {
	sl := p.slot(ssrc)
	packets, _ := rtcp.Unmarshal(b) // none if one is bad
	for _, packet := range packets {
		switch m := packet.(type) {
		case *rtcp.SenderReport:
			if t := p.trackWith(m.SSRC); t != nil && m.SSRC == ssrc {
				t.report, t.reportAt = uint32(m.NTPTime>>16), now
			}
			p.takeReports(sl, m.Reports, now)
		case *rtcp.ReceiverReport:
			p.takeReports(sl, m.Reports, now)
		case *rtcp.PictureLossIndication, *rtcp.FullIntraRequest:
			if sl != nil && sl.video && sl.from != nil && slices.Contains(m.DestinationSSRC(), ssrc) {
				sl.from.askKey(now)
			}
		case *rtcp.TransportLayerNack:
			if sl == nil || m.MediaSSRC != ssrc {
				continue
			}
			for _, pair := range m.Nacks {
				for seq := range pair.Range {
					sl.repeat(seq)
				}
			}
		}
	}
}

func (p *participant) trackWith(ssrc uint32) *track {
	if p.sender == nil {
		return nil
	}
	if i := slices.IndexFunc(p.sender.tracks[:], func(t *track) bool { return t != nil && t.ssrc == ssrc }); i >= 0 {
		return p.sender.tracks[i]
	}
	return nil
}

func (p *participant) takeReports(sl *slot, reports []rtcp.ReceptionReport, now time.Time) {
	for _, r := range reports {
		if sl == nil || r.SSRC != sl.ssrc {
			continue
		}
		sl.loss = r.FractionLost
		if trip := int32(uint32(p.ntp(now)>>16) - r.LastSenderReport - r.Delay); r.LastSenderReport != 0 && trip >= 0 {
			p.link.measured(time.Duration(trip)*time.Second>>16 + 1)
		}
	}
}

func (p *participant) slot(ssrc uint32) *slot {
	if i := slices.IndexFunc(p.slots, func(sl *slot) bool { return sl.ssrc == ssrc }); i >= 0 {
		return p.slots[i]
	}
	return nil
}
