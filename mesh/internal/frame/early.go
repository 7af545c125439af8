package frame

import "outrider/mesh/blob"

// The frames that only a peer with FeatureEarly is sent.
const (
	TypeEarlyWant = 0x1f
	TypeEarlyEnd  = 0x20
	TypeEarly     = 0x48
)

type (
	// Early is a whole leaf of a blob whose root is not known yet.
	Early struct {
		Num  uint64
		Leaf int
		Body []byte
	}
	// EarlyWant permits the leaves below Limit.
	EarlyWant struct {
		Num   uint64
		Limit int
	}
	// EarlyEnd names the blob, and proves the last whole group that was sent. Without a proof
	// it cancels the transfer.
	EarlyEnd struct {
		Num   uint64
		Blob  blob.Descriptor
		Proof []byte
	}
)

func (Early) kind() byte     { return TypeEarly }
func (EarlyWant) kind() byte { return TypeEarlyWant }
func (EarlyEnd) kind() byte  { return TypeEarlyEnd }

func appendEarlyFrame(dst []byte, f Frame) []byte {
	switch f := f.(type) {
	case Early:
		return append(AppendNum(AppendNum(dst, f.Num), uint64(f.Leaf)), f.Body...)
	case EarlyWant:
		return AppendNum(AppendNum(dst, f.Num), uint64(f.Limit))
	case EarlyEnd:
		dst = append(AppendNum(dst, f.Num), f.Blob.Root[:]...)
		return appendPart(AppendNum(dst, f.Blob.Length), f.Proof)
	}
	return appendRouteFrame(dst, f)
}

func parseEarlyFrame(kind byte, r *reader) Frame {
	switch kind {
	case TypeEarly:
		return Early{r.num(1 << 62), int(r.num(1 << 30)), r.rest()}
	case TypeEarlyWant:
		return EarlyWant{r.num(1 << 62), int(r.num(1 << 30))}
	case TypeEarlyEnd:
		return EarlyEnd{r.num(1 << 62), blob.Descriptor{Root: r.root(), Length: r.num(blob.MaxLength)}, r.part(blob.MaxProof)}
	}
	return parseRouteFrame(kind, r)
}
