package frameauth

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"maps"
	"slices"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// The state is a version byte, then for each node its latest session: claim, counter (4),
// length of the chain (2), chain. A CRC-32 ends it.
const (
	stateVersion = 1
	stateHead    = claimSize + 4 + 2
	checkSize    = 4
	maxSaved     = 128
)

func (t sessions) marshal() []byte {
	state, saved := []byte{stateVersion}, map[identity.NodeID]bool{}
	for _, s := range slices.SortedFunc(maps.Values(t), func(a, b *session) int { return cmp.Compare(b.heard, a.heard) }) {
		if s.admitted && !saved[s.node] && len(saved) < maxSaved {
			saved[s.node] = true
			state = binary.BigEndian.AppendUint32(append(state, s.claim[:]...), s.replays.Highest())
			state = append(binary.BigEndian.AppendUint16(state, uint16(len(s.hello))), s.hello...)
		}
	}
	return withCheck(state)
}

// restore ignores a damaged state. No session counts before it is judged.
func (t sessions) restore(state []byte) {
	if len(state) < 1+checkSize || state[0] != stateVersion || !slices.Equal(state, withCheck(state[:len(state)-checkSize])) {
		return
	}
	for b := state[1 : len(state)-checkSize]; len(b) >= stateHead && len(t) < maxSaved; {
		end := stateHead + int(binary.BigEndian.Uint16(b[claimSize+4:]))
		if end > len(b) {
			return
		}
		s := &session{id: sessionOf(b[:claimSize]).short(), node: identity.NodeID(b), claim: [claimSize]byte(b), hello: b[stateHead:end]}
		s.replays = cla.ReplayWindowAfter(binary.BigEndian.Uint32(b[claimSize:]))
		t[s.id.name()], b = s, b[end:]
	}
}

// withCheck appends a checksum: a damaged counter would shut a neighbour out.
func withCheck(b []byte) []byte {
	return binary.BigEndian.AppendUint32(slices.Clip(b), crc32.ChecksumIEEE(b))
}
