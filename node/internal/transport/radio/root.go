package radio

import (
	"bytes"
	"net/netip"
	"slices"
	"time"
)

const (
	rootPartSize = 960
	maxRootParts = 9 // a root record has at most 8 KiB
)

// A rootFetch collects the root record for a node that is enrolling. Parts are
// broadcast, so that nodes which enrol together share them.
type rootFetch struct {
	parts  [][]byte
	next   time.Time
	cursor int // all missing parts are requested before one is repeated: it may only be queued
	silent int // requests since the last part
}

// SetRoot names the root record that is served to enrolling nodes. Until then the
// record is requested on every broadcast channel.
func (r *Radios) SetRoot(raw []byte) { r.shared.root.Store(&raw) }

// Roots delivers root records that neighbours sent. The caller verifies them.
func (r *Radios) Roots() <-chan []byte { return r.shared.roots }

// missing returns the first part from an index on that has not arrived, or -1.
func (f *rootFetch) missing(from int) int {
	for i := from; i < maxRootParts; i++ {
		if f.parts == nil || i < len(f.parts) && f.parts[i] == nil {
			return i
		}
	}
	return -1
}

func (s *station) askRoot(now time.Time) {
	f := &s.fetch
	if s.channel == nil || s.shared.root.Load() != nil || now.Before(f.next) {
		return
	}
	p := s.peers.ask(now, func(p *peer) bool { return s.remote(p) && p.Flags&flagRoot != 0 })
	if p == nil { // one of them may have got it since
		p = s.peers.ask(now, s.remote)
	}
	if p == nil {
		return
	}
	if f.missing(f.cursor) < 0 {
		f.cursor = 0
	}
	i, pause := f.missing(f.cursor), (300*time.Millisecond+2*s.airtime(rootPartSize))<<min(f.silent/3, 5)
	f.cursor = i + 1
	if f.missing(f.cursor) < 0 {
		pause *= 2
	}
	f.next = now.Add(jitter(pause))
	f.silent++
	s.send(kindRootRequest, 0, p.key, []byte{byte(i)}, netip.AddrPortFrom(p.addr, Port))
}

func (s *station) sendRoot(p *peer, body []byte, now time.Time) {
	root := s.shared.root.Load()
	if root == nil || len(body) == 0 {
		return
	}
	parts := slices.Collect(slices.Chunk(*root, rootPartSize))
	i := body[0]
	if int(i) >= len(parts) {
		return
	}
	all, air := s.addresses(s.methods), s.airtime(len(parts[i]))
	if s.routed() { // each copy would cost airtime
		all, air = []netip.AddrPort{netip.AddrPortFrom(p.addr, Port)}, airtime(len(parts[i]), s.paths.rate)
	}
	if !s.maySpend(air, now) {
		return
	}
	for _, to := range all {
		s.send(kindRoot, 0, p.key, encode(rootPart{i, uint8(len(parts))}, parts[i]), to)
	}
}

func (s *station) hearRoot(body []byte, now time.Time) {
	var part rootPart
	data, ok := decode(body, &part)
	if !ok || s.shared.root.Load() != nil || part.Index >= part.Count || part.Count > maxRootParts || len(data) == 0 {
		return
	}
	s.company = now
	f := &s.fetch
	if len(f.parts) != int(part.Count) {
		f.parts = make([][]byte, part.Count)
	}
	if f.parts[part.Index] != nil {
		return
	}
	// Of those who enrol together the lowest asks first.
	rank := s.peers.count(func(p *peer) bool { return p.Flags&flagRoot == 0 && p.Node < s.cfg.Self && now.Sub(p.heard) < recently })
	f.parts[part.Index], f.silent = data, 0
	if f.missing(f.cursor) >= 0 {
		f.next = now.Add(time.Duration(2*rank) * s.airtime(rootPartSize))
	}
	if f.missing(0) >= 0 {
		return
	}
	select {
	case s.shared.roots <- bytes.Join(f.parts, nil):
	default:
	}
	f.parts, f.next = nil, now.Add(checkPause) // again only if it was not the right one
}
