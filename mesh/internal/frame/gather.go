package frame

import "outrider/mesh/reconcile"

// Frames that need FeatureGather at both ends.
const (
	TypeLevel   = 0x16
	TypeSums    = 0x17
	TypeSeveral = 0x18

	MaxSeveral = 64 // frames in one SEVERAL
)

type (
	// Level tells a new root by its first bytes.
	Level struct {
		Seq  uint64
		Root [8]byte
	}
	// Sums holds power sums of all scopes' short ids, the first being
	// number From; without any it asks for them from there on.
	Sums struct {
		From int
		Sums []uint64
	}
	// Several is many small frames sent as one. Drivers take it apart.
	Several struct{ Frames [][]byte }
)

func (Level) kind() byte   { return TypeLevel }
func (Sums) kind() byte    { return TypeSums }
func (Several) kind() byte { return TypeSeveral }

func parseGather(kind byte, r *reader) Frame {
	switch kind {
	case TypeLevel:
		f := Level{Seq: r.num(1 << 62)}
		copy(f.Root[:], r.bytes(8))
		return f
	case TypeSums:
		f := Sums{From: int(r.num(reconcile.MaxSums))}
		f.Sums = r.words(reconcile.MaxSums - f.From)
		return f
	case TypeSeveral:
		return parseSeveral(r)
	}
	return nil
}

func parseSeveral(r *reader) Frame {
	var f Several
	for len(r.data) > 0 && !r.bad {
		frame := r.part(len(r.data))
		if len(frame) == 0 || frame[0] == TypeSeveral || len(f.Frames) == MaxSeveral {
			r.bad = true
		}
		f.Frames = append(f.Frames, frame)
	}
	r.bad = r.bad || len(f.Frames) == 0
	return f
}

func appendGather(dst []byte, f Frame) []byte {
	switch f := f.(type) {
	case Level:
		dst = append(AppendNum(dst, f.Seq), f.Root[:]...)
	case Sums:
		dst = appendWords(AppendNum(dst, uint64(f.From)), f.Sums)
	case Several:
		for _, frame := range f.Frames {
			dst = appendPart(dst, frame)
		}
	}
	return dst
}
