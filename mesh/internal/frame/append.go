package frame

import (
	"encoding/binary"

	"outrider/mesh/reconcile"
)

// Append appends the encoding of a frame, without any payload. BUNDLE and BEGIN need a
// header from the store; see AppendTransfer.
func Append(dst []byte, f Frame) []byte {
	dst = append(dst, f.kind())
	switch f := f.(type) {
	case State:
		return appendState(dst, f)
	case Sync:
		dst = AppendNum(dst, f.Seq)
		dst = append(dst, f.Root[:]...)
		return AppendNum(dst, f.FreeKiB)
	case Generation:
		dst = binary.BigEndian.AppendUint32(AppendNum(dst, f.Generation), f.Mark)
		dst = append(AppendNum(dst, f.Seq), f.Root[:]...)
		return appendWords(AppendNum(dst, f.FreeKiB), f.Coming)
	case Tags:
		return appendTags(dst, f)
	case Scopes:
		for _, p := range f.Prints {
			dst = AppendNum(dst, p.Count)
			dst = binary.BigEndian.AppendUint64(dst, p.Sum)
		}
		return dst
	case Differ:
		return append(dst, f.Mask)
	case Ask:
		dst = AppendNum(append(dst, byte(f.Scope)), uint64(f.Start))
		return AppendNum(dst, uint64(f.Count))
	case Want:
		return appendWords(append(dst, byte(f.Scope), BitIf(f.Last, 1)), f.Shorts)
	case List:
		return append(dst, byte(f.Scope))
	case Pick:
		return append(AppendNum(dst, f.Num), f.Bits...)
	case Gone:
		return appendWords(dst, f.Shorts)
	case Ack:
		return appendAck(dst, f)
	case Abort:
		return AppendNum(dst, f.Num)
	case Partial:
		for _, p := range f.Items {
			dst = AppendNum(append(dst, p.ID[:]...), uint64(p.Have))
		}
		return dst
	case Query:
		return appendQuery(dst, f.Query, f.Tag, f.Hops)
	case Path:
		return appendQuery(dst, f.Query, f.Tag, f.Hops)
	case Symbols:
		dst = AppendNum(append(dst, byte(f.Scope)), uint64(f.Start))
		dst = AppendNum(dst, f.Total)
		return reconcile.AppendSymbols(dst, f.Start, f.Total, f.Symbols)
	case Offer:
		return appendOffer(dst, f)
	case Data:
		return AppendNum(AppendNum(dst, f.Num), uint64(f.Offset))
	}
	return appendBlobFrame(dst, f)
}

func appendBlobFrame(dst []byte, f Frame) []byte {
	switch f := f.(type) {
	case BlobAsk:
		for _, r := range f.Roots {
			dst = append(dst, r[:]...)
		}
		if f.Spare {
			dst = append(dst, 1)
		}
	case BlobHave:
		dst = append(dst, f.Root[:]...)
		dst = append(AppendNum(dst, f.Length), f.Stretch...)
	case BlobWant:
		dst = append(AppendNum(dst, f.Pull), f.Root[:]...)
		dst = AppendNum(AppendNum(dst, uint64(f.First)), uint64(f.Count))
		dst = append(AppendNum(dst, uint64(f.Offset)), BitIf(f.Proof, 1)|BitIf(f.Else, 2))
	case BlobEnd:
		dst = AppendNum(dst, f.Pull)
	case Proof:
		dst = AppendNum(AppendNum(dst, f.Pull), uint64(f.Group))
	case Leaf:
		dst = AppendNum(AppendNum(dst, f.Pull), uint64(f.Leaf))
		dst = AppendNum(dst, uint64(f.Offset))
	default:
		return appendSwarmFrame(dst, f)
	}
	return dst
}

// BitIf returns bit if on is true, and 0 otherwise.
func BitIf(on bool, bit byte) byte {
	if on {
		return bit
	}
	return 0
}

func appendState(dst []byte, f State) []byte {
	dst = append(dst, f.Min, f.Max)
	dst = appendPart(dst, f.Heads)
	dst = AppendNum(dst, f.Features)
	dst = AppendNum(dst, f.Generation)
	dst = AppendNum(append(dst, f.Epoch[:]...), f.Seq)
	dst = AppendNum(append(dst, f.KnownEpoch[:]...), f.KnownSeq)
	dst = AppendNum(dst, f.KnownSpray)
	dst = append(dst, f.Root[:]...)
	dst = AppendNum(AppendNum(dst, f.FreeKiB), f.AckEvery)
	if f.Features&FeatureGeneration != 0 {
		dst = binary.BigEndian.AppendUint32(dst, f.Mark)
	}
	if f.Features&FeatureRecall != 0 {
		dst = binary.BigEndian.AppendUint32(dst, f.KnownTags)
	}
	return dst
}

func appendTags(dst []byte, f Tags) []byte {
	dst = append(dst, BitIf(f.Replace, 1)|BitIf(f.All, 2)|BitIf(f.Archive, 4))
	for _, set := range [][]uint32{f.Add, f.Remove} {
		dst = AppendNum(dst, uint64(len(set)))
		dst = appendPart(dst, reconcile.AppendRice(nil, set))
	}
	return dst
}

// appendAck writes each run as the gap to the end of the run before it, its
// length, and its code.
func appendAck(dst []byte, f Ack) []byte {
	if f.At != 0 {
		dst = AppendNum(dst, f.At)
	}
	dst = AppendNum(dst, f.Got)
	next := uint64(0)
	for _, r := range f.Runs {
		dst = AppendNum(AppendNum(dst, r.First-next), r.Count)
		dst = append(dst, byte(r.Code))
		next = r.First + r.Count
	}
	return dst
}

func appendQuery(dst []byte, query uint64, tag [8]byte, hops uint8) []byte {
	dst = binary.BigEndian.AppendUint64(dst, query)
	return append(append(dst, tag[:]...), hops)
}

func appendOffer(dst []byte, f Offer) []byte {
	wide := len(f.IDs) > 0
	dst = AppendNum(dst, f.Num)
	dst = append(dst, BitIf(wide, 1)|BitIf(f.Last, 2)|BitIf(f.Spray, 4)|BitIf(f.List, 8), byte(f.Scope))
	dst = AppendNum(dst, f.Upto)
	if !wide {
		return appendWords(dst, f.Shorts)
	}
	for _, id := range f.IDs {
		dst = append(dst, id[:]...)
	}
	return dst
}

// AppendTransfer makes the part of BUNDLE (begin false) or BEGIN in front of
// the payload bytes. Both are hop part and header with their lengths, as in a
// stored bundle; BUNDLE goes on with the payload's length and the payload,
// BEGIN with payload hash, payload length and offset.
func AppendTransfer(dst []byte, begin bool, h Head, offset int) []byte {
	kind := byte(TypeBundle)
	if begin {
		kind = TypeBegin
	}
	dst = AppendNum(append(dst, kind), h.Num)
	dst = appendPart(dst, h.Hop.Append(nil))
	dst = appendPart(dst, h.Header.Raw())
	if begin {
		dst = append(dst, h.PayloadHash[:]...)
	}
	dst = AppendNum(dst, uint64(h.Size))
	if begin {
		dst = AppendNum(dst, uint64(offset))
	}
	return dst
}
