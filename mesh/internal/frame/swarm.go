package frame

import (
	"outrider/mesh/blob"
	"outrider/mesh/steer"
	"outrider/mesh/swarm"
)

// The frames that only a peer with FeatureSwarm is sent.
const (
	TypeBlobElse = 0x1a
	TypeBlobStop = 0x1b
	TypeBlobRule = 0x1c
)

// TypeBlobFull is sent only to a peer with FeatureFull.
const TypeBlobFull = 0x24

type (
	// BlobFull says how much space the sender lacks to complete a file. Zero withdraws that.
	BlobFull struct {
		Root  blob.Root
		Bytes uint64
		Quota bool // a configured limit is reached
	}
	// BlobElse answers a BLOBWANT with those who were given the group.
	BlobElse struct {
		Pull   uint64
		Takers []swarm.Name
	}
	// BlobStop cancels a BLOBWANT.
	BlobStop struct{ Pull uint64 }
	// BlobRule carries the sender's transfer schedule for a file.
	BlobRule struct {
		Root blob.Root
		Schedule
	}
	Schedule struct {
		Way  steer.Way
		Held bool // no leaves cross this link for now
	}
)

func (BlobFull) kind() byte { return TypeBlobFull }
func (BlobElse) kind() byte { return TypeBlobElse }
func (BlobStop) kind() byte { return TypeBlobStop }
func (BlobRule) kind() byte { return TypeBlobRule }

func appendSwarmFrame(dst []byte, f Frame) []byte {
	switch f := f.(type) {
	case BlobElse:
		dst = append(AppendNum(dst, f.Pull), byte(len(f.Takers)))
		for _, name := range f.Takers {
			dst = append(dst, name[:]...)
		}
	case BlobStop:
		dst = AppendNum(dst, f.Pull)
	case BlobRule:
		dst = append(append(dst, f.Root[:]...), byte(f.Way), BitIf(f.Held, 1))
	case BlobFull:
		dst = append(AppendNum(append(dst, f.Root[:]...), f.Bytes), BitIf(f.Quota, 1))
	default:
		return appendEarlyFrame(dst, f)
	}
	return dst
}

func parseSwarmFrame(kind byte, r *reader) Frame {
	switch kind {
	case TypeBlobElse:
		f := BlobElse{Pull: r.num(1 << 62)}
		for range r.num(swarm.MaxNamed) {
			var name swarm.Name
			copy(name[:], r.bytes(len(name)))
			f.Takers = append(f.Takers, name)
		}
		return f
	case TypeBlobStop:
		return BlobStop{r.num(1 << 62)}
	case TypeBlobFull:
		return BlobFull{r.root(), r.num(1 << 62), flags(r, 1) == 1}
	case TypeBlobRule:
		return BlobRule{r.root(), Schedule{steer.Way(r.num(uint64(steer.OnlyByStick))), flags(r, 1) == 1}}
	}
	return parseEarlyFrame(kind, r)
}
