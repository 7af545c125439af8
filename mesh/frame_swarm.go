package mesh

import (
	"outrider/mesh/blob"
	"outrider/mesh/steer"
	"outrider/mesh/swarm"
)

// The frames that only a peer with featureSwarm is sent.
const (
	typeBlobElse = 0x1a
	typeBlobStop = 0x1b
	typeBlobRule = 0x1c
)

type (
	// blobElseFrame answers a BLOBWANT with those who were given the group.
	blobElseFrame struct {
		Pull   uint64
		Takers []swarm.Name
	}
	// blobStopFrame takes a BLOBWANT back.
	blobStopFrame struct{ Pull uint64 }
	// blobRuleFrame says how the sender steers a blob.
	blobRuleFrame struct {
		Root blob.Root
		said
	}
	said struct {
		Way  steer.Way
		Held bool // no leaves cross this link for now
	}
)

func (blobElseFrame) kind() byte { return typeBlobElse }
func (blobStopFrame) kind() byte { return typeBlobStop }
func (blobRuleFrame) kind() byte { return typeBlobRule }

func appendSwarmFrame(dst []byte, f Frame) []byte {
	switch f := f.(type) {
	case blobElseFrame:
		dst = append(appendNum(dst, f.Pull), byte(len(f.Takers)))
		for _, name := range f.Takers {
			dst = append(dst, name[:]...)
		}
	case blobStopFrame:
		dst = appendNum(dst, f.Pull)
	case blobRuleFrame:
		dst = append(append(dst, f.Root[:]...), byte(f.Way), bitIf(f.Held, 1))
	default:
		return appendRouteFrame(dst, f)
	}
	return dst
}

func parseSwarmFrame(kind byte, r *reader) Frame {
	switch kind {
	case typeBlobElse:
		f := blobElseFrame{Pull: r.num(1 << 62)}
		for range r.num(swarm.MaxNamed) {
			var name swarm.Name
			copy(name[:], r.bytes(len(name)))
			f.Takers = append(f.Takers, name)
		}
		return f
	case typeBlobStop:
		return blobStopFrame{r.num(1 << 62)}
	case typeBlobRule:
		return blobRuleFrame{r.root(), said{steer.Way(r.num(uint64(steer.OnlyByStick))), flags(r, 1) == 1}}
	}
	return parseRouteFrame(kind, r)
}
