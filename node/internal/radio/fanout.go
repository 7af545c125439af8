package radio

import (
	"bytes"
	"context"
	"errors"
	"net/netip"
	"sync"
	"time"

	"outrider/mesh/egress"
	"outrider/node/internal/sleep"
)

const (
	routedHeaderSize = 2  // markRouted, and the part of a fan-out that follows this copy, in 256ths
	maxFanoutQueue   = 64 // datagrams
	// fanoutLead is how much airtime of copies is put into the radio at once, whose queue is short.
	fanoutLead = 600 * time.Millisecond
	// maxSpacing bounds the delay that the spacing of frames adds. It is below staleFrame.
	maxSpacing = 4 * time.Second
)

var errFanoutFull = errors.New("too many datagrams wait for their copies to be sent")

// A fanout is the Socket of a routed station. It turns a broadcast into one datagram for each member.
type fanout struct {
	socket Socket
	in     chan datagram // from the station that owns the socket; nil if this one does
	silent func() bool
	queue  chan []byte

	mu      sync.Mutex
	members []netip.Addr
	rate    uint64 // in bit/s, at which copies are released
}

func (f *fanout) set(members []netip.Addr, rate uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members, f.rate = members, rate
}

func (f *fanout) Send(b []byte, to netip.AddrPort) error {
	if to != group {
		return f.socket.Send(wrap(b, 0), to)
	}
	select {
	case f.queue <- bytes.Clone(b):
		return nil
	default:
		return errFanoutFull
	}
}

func wrap(b []byte, following uint8) []byte { return append([]byte{markRouted, following}, b...) }

// unwrap returns the frame or probe in a routed datagram.
func unwrap(b []byte) (inner []byte, following uint8, ok bool) {
	if len(b) <= routedHeaderSize || b[0] != markRouted {
		return nil, 0, false
	}
	return b[routedHeaderSize:], b[1], true
}

// run sends the copies until ctx ends.
func (f *fanout) run(ctx context.Context) {
	drained := time.Now() // when the radio has sent all copies so far
	for {
		var b []byte
		select {
		case b = <-f.queue:
		case <-ctx.Done():
			return
		}
		f.mu.Lock()
		members, rate := f.members, f.rate
		f.mu.Unlock()
		for i, ip := range members {
			if wait := time.Until(drained) - fanoutLead; wait > 0 && !sleep.For(ctx, wait) {
				return
			}
			if f.silent() || !egress.Allowed(ip) {
				continue
			}
			following := uint8(256 * (len(members) - 1 - i) / len(members))
			if f.socket.Send(wrap(b, following), netip.AddrPortFrom(ip, Port)) == nil {
				drained = later(drained, time.Now()).Add(airtime(len(b), rate))
			}
		}
	}
}

// pass hands over a datagram that the owner of the socket has read.
func (f *fanout) pass(d datagram) {
	select {
	case f.in <- d:
	default:
	}
}

// Recv returns datagrams as they arrive, with their routed header.
func (f *fanout) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	if f.in == nil {
		return f.socket.Recv(ctx)
	}
	select {
	case d := <-f.in:
		return d.data, d.from, d.at, nil
	case <-ctx.Done():
		return nil, netip.AddrPort{}, time.Time{}, ctx.Err()
	}
}

func (f *fanout) Close() error {
	if f.in == nil {
		return f.socket.Close()
	}
	return nil
}

// A spacer makes copies arrive as frames on one shared channel would. The broadcast link takes
// the gap before a frame for its airtime, and that has to be the airtime of all its copies. But a
// node hears only its own copy, and those of different senders interleave.
type spacer struct {
	from       netip.Addr
	ended, due time.Time // of the last frame: when its last copy was sent, and when it was delivered
}

// next returns when to deliver a frame. air is the present estimate for all its copies. The gap
// between two frames of one sender is real, and so can correct that estimate.
func (s *spacer) next(d datagram, air time.Duration) time.Time {
	ended := d.at.Add(air * time.Duration(d.following) / 256)
	gap := air * 7 / 8
	if d.from.Addr() == s.from {
		gap = min(max(ended.Sub(s.ended), 0), air)
	}
	due := later(ended, s.due.Add(gap))
	if latest := d.at.Add(maxSpacing); due.After(latest) {
		due = latest
	}
	*s = spacer{d.from.Addr(), ended, due}
	return due
}
