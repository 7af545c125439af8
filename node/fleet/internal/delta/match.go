package delta

// The matcher's thresholds were tuned on Outrider's own binaries.
const (
	lookahead = 128 // bytes over which two shifts are compared
	longMatch = 256 // equal bytes in a row that confirm a shift
	minGain   = 24  // equal bytes that a new shift must add, to pay for its step
	reward    = 2   // the score of an equal byte; a different one scores -1
)

// A span is a part of a block that one step produces. The bytes from start to copyEnd are
// copied from the base, at start+shift. Those from copyEnd to end are inserted.
type span struct{ start, copyEnd, end, shift int }

// A matcher divides the target's blocks into spans. It keeps a shift for as long as the index
// offers no clearly better one.
type matcher struct {
	base  *index
	shift int // position in the base minus position in the block
	spans []span
}

// match returns the spans of the next block. They are valid until the next call.
func (m *matcher) match(block []byte) []span {
	m.spans = m.spans[:0]
	start, certain := 0, 0 // the current span copies at least up to certain
	for i := 0; i+keySize <= len(block); {
		if i+longMatch <= len(block) && m.base.has(block[i:i+longMatch], i+m.shift) {
			i += longMatch
			certain = i
			continue
		}
		if m.base.has(block[i:i+keySize], i+m.shift) {
			i += keySize
			continue
		}
		shift, better := m.betterShift(block, i)
		if !better {
			i++
			continue
		}
		s := m.divide(block, start, certain, i, shift)
		if s.end > s.start {
			m.spans = append(m.spans, s)
		}
		start, certain, m.shift = s.end, s.end, shift
		i += keySize
	}
	m.spans = append(m.spans, m.divide(block, start, certain, len(block), m.base.size))
	m.shift += len(block)
	return m.spans
}

func (m *matcher) betterShift(block []byte, i int) (shift int, better bool) {
	ahead := block[i:min(i+lookahead, len(block))]
	if i%tableStep == 0 && len(ahead) == lookahead && m.base.equalBytes(ahead, i+m.shift) < lookahead*3/4 {
		if at, found := m.base.findTable(ahead, i+m.shift); found {
			return at - i, at-i != m.shift
		}
	}
	at, found := m.base.find(ahead)
	if !found {
		return 0, false
	}
	needed := m.base.equalBytes(ahead, i+m.shift) + minGain
	return at - i, needed <= len(ahead) && m.base.equalBytes(ahead, at) >= needed
}

// divide returns the span that begins at start, given that the shift next applies at limit.
// It extends the current copy forwards and the next copy backwards, for the best total score.
func (m *matcher) divide(block []byte, start, certain, limit, next int) span {
	best := span{start, certain, certain, m.shift}
	copyEnd := certain
	var forward, bestForward, forgone, bestTotal int
	for i := certain; i < limit; i++ {
		forward += m.score(block[i], i+m.shift)
		if forward > bestForward {
			bestForward, copyEnd = forward, i+1
		}
		forgone += m.score(block[i], i+next)
		if bestForward-forgone >= bestTotal {
			bestTotal, best.copyEnd, best.end = bestForward-forgone, copyEnd, i+1
		}
	}
	return best
}

// score rates copying a byte from a position of the base. It is negative outside the base, so
// that no copy extends there.
func (m *matcher) score(c byte, at int) int {
	if part := m.base.from(at); len(part) > 0 && part[0] == c {
		return reward
	}
	return -1
}
