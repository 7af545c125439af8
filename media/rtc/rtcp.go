package rtc

import (
	"slices"
	"time"

	"github.com/pion/rtcp"
)

// maxReportedLoss, in 256ths, limits how much redundancy one receiver can make a sender add.
const maxReportedLoss = 64

// reception holds the statistics for the receiver reports on a client's track: RFC 3550, section
// 6.4.
type reception struct {
	ssrc                       uint32
	base, top                  int64 // first and highest extended sequence numbers
	received                   int64
	expectedThen, receivedThen int64  // values at the last report
	report                     uint32 // middle 32 bits of the NTP time in the last sender report
	reportAt                   time.Time

	farLoss  uint8     // worst loss among other nodes' receivers, in 256ths
	farUntil time.Time // when farLoss expires
}

func (c *reception) count(ssrc uint32, seq uint16) {
	if c.ssrc != ssrc {
		*c = reception{ssrc: ssrc, base: int64(seq), top: int64(seq)}
	}
	c.top += max(0, int64(int16(seq-uint16(c.top))))
	c.received++
}

// worstLoss returns the highest loss among the track's receivers on any node, in 256ths.
func (t *track) worstLoss(now time.Time) (loss uint8) {
	if now.Before(t.farUntil) {
		loss = t.farLoss
	}
	for _, sl := range t.takers {
		loss = max(loss, sl.loss)
	}
	return min(loss, maxReportedLoss)
}

func (t *track) receptionReport(now time.Time) rtcp.ReceptionReport {
	expected := t.top - t.base + 1
	out := rtcp.ReceptionReport{SSRC: t.ssrc, TotalLost: uint32(min(max(expected-t.received, 0), 1<<23-1)), LastSequenceNumber: uint32(t.top), LastSenderReport: t.report}
	if due, came := expected-t.expectedThen, t.received-t.receivedThen; came < due {
		out.FractionLost = uint8(min((due-came)*256/due, 255))
	}
	t.expectedThen, t.receivedThen = expected, t.received
	if t.kind == voice { // Opus sets its redundancy from this, so it must cover the whole path
		out.FractionLost = max(out.FractionLost, t.worstLoss(now))
	}
	if t.report != 0 {
		out.Delay = uint32(now.Sub(t.reportAt).Seconds() * 65536)
	}
	return out
}

// ntp returns now as an NTP timestamp. It uses the monotonic time since the participant began, so
// that setting the clock does not distort round-trip times.
func (p *participant) ntp(now time.Time) uint64 {
	const from1900 = 2208988800
	d := now.Sub(p.began)
	return uint64(p.began.Unix()+from1900+int64(d/time.Second))<<32 | uint64(d%time.Second)<<32/uint64(time.Second)
}

// report sends the client receiver reports for the tracks that it sends, and sender reports for
// the slots, the streams that it receives.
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
		if sl.offsetsFor != nil {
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
		p.room.holdBatch()
		_ = p.conn.pc.WriteRTCP(packets) // RTCP is either repeated or soon obsolete
	}
}

// takeRTCP processes a client's reports and requests about one stream. Pion delivers a compound
// packet to every stream that it mentions, so parts about other streams are skipped.
func (p *participant) takeRTCP(ssrc uint32, b []byte, now time.Time) {
	sl := p.slot(ssrc)
	packets, _ := rtcp.Unmarshal(b) // returns no packets if one is malformed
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
