package plainsearch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/netip"

	"outrider/field-tests/pcap"
)

const (
	// earlyMax limits the bytes of out-of-order TCP segments that one stream
	// buffers. Beyond it, the missing data is skipped.
	earlyMax = 1 << 20
	// streamsMax limits the flows that are reassembled at once.
	streamsMax = 4096
)

// capture searches the payload of each flow in a pcap capture, so that it finds text that spans
// packets. A flow is one direction of a TCP connection, reassembled in order, or the
// concatenated datagrams from one UDP socket to another.
func (s *Searcher) capture(where string, r io.Reader) ([]Hit, error) {
	p, err := pcap.NewReader(r)
	if errors.Is(err, pcap.ErrMalformed) {
		return nil, nil // the caller has already searched the raw file
	}
	if err != nil {
		return nil, fmt.Errorf("plainsearch: %w", err)
	}
	c := &flowTable{s: s, sink: newSink(where), open: map[flow]*stream{}}
	for {
		pkt, err := p.Next()
		if errors.Is(err, io.EOF) || errors.Is(err, pcap.ErrMalformed) {
			break
		}
		if err != nil {
			return c.sink.hits, fmt.Errorf("plainsearch: %w", err)
		}
		c.packet(pkt.Data)
	}
	for _, st := range c.open {
		st.close()
	}
	return c.sink.hits, nil
}

// A flow identifies one direction of a TCP connection or UDP exchange.
type flow struct {
	src, dst netip.AddrPort
	tcp      bool
}

func (f flow) String() string {
	proto := "udp"
	if f.tcp {
		proto = "tcp"
	}
	return fmt.Sprintf("stream %s->%s/%s", f.src, f.dst, proto)
}

// A flowTable sorts the packets of one capture into their flows.
type flowTable struct {
	s    *Searcher
	sink *sink
	open map[flow]*stream
}

// packet adds the payload of one Ethernet frame to its flow. It ignores all but TCP and UDP
// over IP; the search of the raw file covers the rest.
func (c *flowTable) packet(b []byte) {
	src, dst, proto, rest, ok := ipPacket(b)
	if !ok {
		return
	}
	f := flow{tcp: proto == 6}
	var seq uint32
	syn := false
	switch {
	case proto == 6 && len(rest) >= 20: // RFC 9293, section 3.1
		head := int(rest[12]>>4) * 4
		if head < 20 || head > len(rest) {
			return
		}
		seq, syn = binary.BigEndian.Uint32(rest[4:]), rest[13]&2 != 0
		f.src, f.dst = ports(src, dst, rest)
		rest = rest[head:]
	case proto == 17 && len(rest) >= 8: // RFC 768
		f.src, f.dst = ports(src, dst, rest)
		rest = rest[8:min(len(rest), max(8, int(binary.BigEndian.Uint16(rest[4:]))))]
	default:
		return
	}
	st := c.open[f]
	if st == nil || syn {
		if st != nil {
			st.close()
		} else if len(c.open) >= streamsMax {
			c.closeOne()
		}
		st = &stream{sc: c.s.newScanner(c.sink, f.String(), 0), early: map[uint32][]byte{}}
		c.open[f] = st
	}
	if !f.tcp {
		st.sc.write(rest)
		return
	}
	if syn {
		seq++
	}
	st.segment(seq, rest)
}

func (c *flowTable) closeOne() {
	for f, st := range c.open {
		st.close()
		delete(c.open, f)
		return
	}
}

func ports(src, dst netip.Addr, b []byte) (netip.AddrPort, netip.AddrPort) {
	return netip.AddrPortFrom(src, binary.BigEndian.Uint16(b)), netip.AddrPortFrom(dst, binary.BigEndian.Uint16(b[2:]))
}

// ipPacket parses the IP packet in an Ethernet frame. rest is its payload.
func ipPacket(b []byte) (src, dst netip.Addr, proto byte, rest []byte, ok bool) {
	if len(b) < 14 {
		return
	}
	kind := binary.BigEndian.Uint16(b[12:])
	b = b[14:]
	switch {
	case kind == 0x0800 && len(b) >= 20: // RFC 791; fragments are left to the search of the file
		head, total := int(b[0]&15)*4, int(binary.BigEndian.Uint16(b[2:]))
		if head < 20 || total < head || total > len(b) || binary.BigEndian.Uint16(b[6:])&0x3fff != 0 {
			return
		}
		return netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:])), b[9], b[head:total], true
	case kind == 0x86dd && len(b) >= 40: // RFC 8200, without extension headers
		total := 40 + int(binary.BigEndian.Uint16(b[4:]))
		if total > len(b) {
			return
		}
		return netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:])), b[6], b[40:total], true
	}
	return
}

// A stream reassembles one direction of a TCP connection and passes it to a scanner.
type stream struct {
	sc      *scanner
	next    uint32            // sequence number expected
	known   bool              // next has been set
	early   map[uint32][]byte // out-of-order segments, by sequence number
	earlySz int
}

// segment adds a segment, in order or not. Sequence numbers wrap around.
func (st *stream) segment(seq uint32, data []byte) {
	if !st.known {
		st.next, st.known = seq, true
	}
	if ahead := int32(seq - st.next); ahead > 0 {
		if len(data) > 0 && len(st.early[seq]) < len(data) {
			st.earlySz += len(data) - len(st.early[seq])
			st.early[seq] = append([]byte(nil), data...)
		}
		if st.earlySz > earlyMax {
			st.skip()
		}
		return
	}
	st.take(seq, data)
	st.drain()
}

// take scans the new part of a segment that begins at or before next.
func (st *stream) take(seq uint32, data []byte) {
	if old := int(int32(st.next - seq)); old < len(data) {
		st.sc.write(data[old:])
		st.next += uint32(len(data) - old)
	}
}

// drain scans the buffered segments that are now in order.
func (st *stream) drain() {
	for again := true; again; {
		again = false
		for seq, data := range st.early {
			if int32(seq-st.next) <= 0 {
				st.earlySz -= len(data)
				delete(st.early, seq)
				st.take(seq, data)
				again = true
			}
		}
	}
}

// skip gives up on missing data and continues at the nearest buffered segment.
func (st *stream) skip() {
	best, found := uint32(0), false
	for seq := range st.early {
		if !found || int32(seq-best) < 0 {
			best, found = seq, true
		}
	}
	if found {
		st.next = best
		st.drain()
	}
}

func (st *stream) close() {
	for len(st.early) > 0 {
		st.skip()
	}
	st.sc.close()
}
