package rtc

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pion/stun/v4"
)

// maxPaths is how many ways to one client are kept. The longest silent goes.
const maxPaths = 16

// A path is one way to a client, on which it has shown its password.
type path struct {
	to     *participant
	door   *door
	addr   netip.AddrPort
	stream *stream // nil over UDP

	heard time.Time // under the room's lock
}

// isSTUN tells checks from DTLS and SRTP: RFC 7983.
func isSTUN(b []byte) bool { return len(b) > 0 && b[0] < 4 }

// A check is a client's question whether a path works: all that an ICE-lite
// end takes part in (RFC 8445, section 7.3).
type check struct {
	to        *participant
	id        [stun.TransactionIDSize]byte
	nominated bool
}

// check reads a packet. What lacks a participant's password gets no answer.
func (so *sockets) check(b []byte) (check, bool) {
	m := stun.Message{Raw: b}
	var user stun.Username
	if m.Decode() != nil || m.Type != stun.BindingRequest || user.GetFrom(&m) != nil {
		return check{}, false
	}
	ours, _, _ := strings.Cut(string(user), ":")
	so.mu.Lock()
	p := so.known[ours]
	so.mu.Unlock()
	if p == nil || stun.NewShortTermIntegrity(p.password).Check(&m) != nil {
		return check{}, false
	}
	return check{p, m.TransactionID, m.Contains(stun.AttrUseCandidate)}, true
}

// answer confirms a path and makes it one of the participant's, if it may be.
func (c check) answer(way *path) bool {
	p := c.to
	reply, err := stun.Build(stun.BindingSuccess, stun.NewTransactionIDSetter(c.id),
		&stun.XORMappedAddress{IP: way.addr.Addr().Unmap().AsSlice(), Port: int(way.addr.Port())}, stun.NewShortTermIntegrity(p.password), stun.Fingerprint)
	if err != nil {
		return false
	}
	p.room.mu.Lock()
	defer p.room.unlock()
	if !p.mayUse(way) {
		return false
	}
	p.heard = time.Now()
	way.heard = p.heard
	if !slices.Contains(p.paths, way) {
		p.addPath(way)
	}
	if c.nominated || p.path == nil {
		p.path = way
	}
	p.room.sendRaw(way, reply.Raw)
	select {
	case p.reached <- struct{}{}:
	default:
	}
	return true
}

// mayUse tells whether packets may go by a path.
func (p *participant) mayUse(way *path) bool {
	return way != nil && !p.out && (way.stream != nil || !p.tcpOnly && !p.rights.TCPOnly)
}

func (p *participant) addPath(way *path) {
	if len(p.paths) == maxPaths {
		oldest := slices.MinFunc(p.paths, func(a, b *path) int { return a.heard.Compare(b.heard) })
		p.paths = slices.DeleteFunc(p.paths, func(o *path) bool { return o == oldest })
		oldest.close()
		if p.path == oldest {
			p.path = nil
		}
	}
	p.paths = append(p.paths, way)
	if way.stream == nil {
		p.so.mu.Lock()
		way.door.paths[way.addr] = way
		p.so.mu.Unlock()
	}
}

// close forgets a path.
func (way *path) close() {
	if way.stream != nil {
		time.AfterFunc(farewellTime, func() { _ = way.stream.conn.Close() })
		return
	}
	so := way.door.so
	so.mu.Lock()
	defer so.mu.Unlock()
	if way.door.paths[way.addr] == way {
		delete(way.door.paths, way.addr)
	}
}

// takeUDP takes a packet of the door's UDP port. It may change b.
func (d *door) takeUDP(b []byte, from netip.AddrPort, came time.Time) {
	d.so.mu.Lock()
	way := d.paths[from]
	d.so.mu.Unlock()
	if !isSTUN(b) {
		if way != nil {
			way.to.receive(way, b, came)
		}
	} else if c, ok := d.so.check(b); ok {
		if way == nil || way.to != c.to {
			way = &path{to: c.to, door: d, addr: from}
		}
		c.answer(way)
	}
}
