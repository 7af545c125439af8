package routing

// A Lead rates a node as a carrier towards a recipient: the share of recent time for which the
// two were linked, from 0 (never) to 255 (always). It is one byte because it is sent over
// links.
type Lead uint8

// Linked is the lead of two nodes that are linked all the time.
const Linked Lead = 255

const (
	// leadHalf is the half-life of a lead, in seconds. It is long enough for mobile nodes to
	// come round again, and short enough to follow a unit that relocates.
	leadHalf = 6144
	// gain is the margin by which a carrier must be better to justify sending it a copy.
	gain Lead = 8
	// company is the lead from which two nodes count as travelling together, so that a copy on
	// both adds little.
	company Lead = 77
)

// Better reports whether l exceeds the other lead by enough to justify sending a copy to l's node.
func (l Lead) Better(other Lead) bool { return int(l) >= int(other)+int(gain) }

// Together tracks the Lead of two nodes, as an exponentially weighted moving average of whether
// they are linked.
type Together struct {
	share  uint32 // the average at the last change, in units of 2^-24
	at     uint32 // time of the last change, in seconds of node time
	linked bool
}

// Turn records that the link came up or went down.
func (t *Together) Turn(now uint32, linked bool) {
	t.share = t.shareAt(now)
	t.at = now
	t.linked = linked
}

// Lead returns the lead at the given time, in seconds of node time.
func (t Together) Lead(now uint32) Lead { return Lead(min(t.shareAt(now)>>16, 255)) }

// shareAt returns the moving average at the given time, in units of 2^-24.
func (t Together) shareAt(now uint32) uint32 {
	remaining := fade(max(now, t.at) - t.at)
	share := uint32(uint64(t.share) * uint64(remaining) >> 24)
	if t.linked {
		share += 1<<24 - remaining
	}
	return share
}

// halves[i] is 2^(-i/8), in units of 2^-24.
var halves = [...]uint32{16777216, 15384774, 14107901, 12937002, 11863283, 10878678, 9975792, 9147841, 8388608}

// fade returns 2^(-seconds/leadHalf) in units of 2^-24. It interpolates linearly between the
// entries of the table above.
func fade(seconds uint32) uint32 {
	whole, rest := seconds/leadHalf, seconds%leadHalf
	if whole > 24 {
		return 0
	}
	const step = leadHalf / 8
	i, part := rest/step, rest%step
	at := halves[i] - (halves[i]-halves[i+1])/step*part
	return at >> whole
}
