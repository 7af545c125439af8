package audit

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"

	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/node/internal/base/sealedlog"
	"outrider/node/internal/base/space"
	"outrider/node/warden"
)

const (
	fileName = "admin/shared"
	// maxOfNode bounds the memory that one admin's log takes, and maxSeries its streams.
	maxOfNode = 16 << 20
	maxSeries = 32
	// segmentText keeps a packed segment small enough to flood.
	segmentText = 4000
)

var errFull = errors.New("audit: one admin's log has reached its limit")

// A line is one record of the file, which is in the format of package sealedlog.
type line struct {
	Segment []byte `cbor:"1,keyasint"`
	Epoch   uint64 `cbor:"2,keyasint,omitempty"` // only of a segment made here
}

type entryKey struct {
	origin  identity.NodeID
	end, at int64
}

// A store holds the segments of all admins' nodes, this one's too.
type store struct {
	home    *home.Home
	budget  space.Budget
	streams map[uint64]map[uint32][]byte
	entries map[entryKey]warden.Entry
	used    map[identity.NodeID]int
	series  map[identity.NodeID]int

	// epoch changes when segments may have been forgotten: by a restore, or by damage.
	// The node then starts a new series, so that no index is used twice.
	epoch  uint64
	next   segment
	cursor int64             // of the own log
	shared map[[32]byte]bool // own policies
}

func openStore(h *home.Home, budget space.Budget) (*store, error) {
	s := &store{
		home: h, budget: budget, streams: map[uint64]map[uint32][]byte{}, entries: map[entryKey]warden.Entry{}, used: map[identity.NodeID]int{},
		series: map[identity.NodeID]int{}, shared: map[[32]byte]bool{}, epoch: uint64(h.Restored().UnixNano())<<16 + 1, next: segment{Series: rand.Uint64()},
	}
	raw, err := os.ReadFile(h.Place(fileName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var lines []line
	for text := range bytes.FieldsSeq(raw) {
		var l line
		plain, err := sealedlog.Open(text, s.key(), identity.LabelAuditFile)
		if err != nil || identity.UnmarshalOpen(plain, &l) != nil {
			s.epoch++
			continue
		}
		lines = append(lines, l)
	}
	for _, l := range lines {
		if _, err := s.add(l, func(identity.NodeID) error { return nil }); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func (s *store) key() [32]byte { return identity.Derive(s.home.Key().Seed(), identity.LabelAuditFile) }

func (s *store) write(l line) error {
	plain, err := identity.Marshal(l)
	if err = cmp.Or(err, s.budget.Ask(int64(2*len(plain)))); err != nil {
		return err
	}
	return sealedlog.Append(s.home.Place(fileName), s.key(), identity.LabelAuditFile, plain)
}

// add takes a segment that is genuine and new, if commit succeeds, and returns its policies.
func (s *store) add(l line, commit func(origin identity.NodeID) error) ([][]byte, error) {
	var seg segment
	origin, err := verify(l.Segment, identity.DomainAuditSegment, &seg)
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(origin[:], seg.Series))
	id := binary.BigEndian.Uint64(sum[:])
	if err != nil || s.streams[id][seg.Index] != nil {
		return nil, err
	}
	if s.used[origin] > maxOfNode || s.streams[id] == nil && (s.series[origin] == maxSeries || len(s.streams) == maxStreams) {
		return nil, errFull
	}
	c, err := unpack(seg.Packed)
	if err == nil {
		err = commit(origin)
	}
	if err != nil {
		return nil, err
	}
	if s.streams[id] == nil {
		s.streams[id] = map[uint32][]byte{}
		s.series[origin]++
	}
	s.streams[id][seg.Index] = l.Segment
	s.used[origin] += len(l.Segment)
	for _, e := range c.Entries {
		s.entries[entryKey{origin, e.End, e.At.Unix()}] = e.Entry
		s.used[origin] += e.size()
	}
	if l.Epoch == s.epoch {
		s.next = segment{Series: seg.Series, Index: seg.Index + 1}
		for _, e := range c.Entries {
			s.cursor = e.End
		}
		for _, p := range c.Policies {
			s.shared[sha256.Sum256(p)] = true
		}
	}
	return c.Policies, nil
}

// size is about what an entry takes in memory.
func (e entry) size() int {
	n := 200 + len(e.Via) + len(e.From) + len(e.Act) + len(e.Refused)
	for _, list := range [][]string{e.About, e.Changes} {
		for _, text := range list {
			n += 16 + len(text)
		}
	}
	return n
}

// unshared returns the own entries that are in no segment yet.
func (s *store) unshared() (out []entry, damaged int, err error) {
	damaged, err = warden.Of(s.home).Since(s.cursor, func(e warden.Entry, end int64) { out = append(out, entry{e, end}) })
	return out, damaged, err
}

// extend makes segments of own entries, and of the policies that are in none yet.
func (s *store) extend(entries []entry, policies [][]byte) (made [][]byte, err error) {
	var parts []*content
	size := 0
	part := func(n int) *content {
		size += n
		if parts == nil || size > segmentText {
			parts = append(parts, new(content))
			size = n
		}
		return parts[len(parts)-1]
	}
	for _, p := range policies {
		if !s.shared[sha256.Sum256(p)] {
			c := part(len(p) * 4 / 3)
			c.Policies = append(c.Policies, p)
		}
	}
	for _, e := range entries {
		c := part(e.size())
		c.Entries = append(c.Entries, e)
	}
	for _, c := range parts {
		l := line{Epoch: s.epoch}
		if l.Segment, err = sign(s.home.Key(), identity.DomainAuditSegment, segment{s.next.Series, s.next.Index, c.pack()}); err == nil {
			_, err = s.add(l, func(identity.NodeID) error { return s.write(l) })
		}
		if err != nil {
			return made, err
		}
		made = append(made, l.Segment)
	}
	return made, nil
}

func (s *store) have() vector {
	v := vector{}
	for id, segments := range s.streams {
		n := uint32(0)
		for segments[n] != nil {
			n++
		}
		v[id] = n
	}
	return v
}
