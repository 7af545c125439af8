// Package squeeze compresses JSON so that the compressed length does not leak the
// content of users' texts.
//
// A response can hold an attacker's text next to a victim's. Ordinary gzip output gets shorter
// when the two match, and TLS does not hide lengths, so an attacker on the same Wi-Fi could
// guess a text letter by letter (BREACH). In [JSON], only field names, punctuation and the
// values of a few fields take part in back-references. All other bytes are written as literals
// in the fixed Huffman code of RFC 1951, section 3.2.6. The encoder is written here because no
// library lets its caller choose which bytes may be matched.
package squeeze

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"strings"
)

// Accepted reports whether the value of an Accept-Encoding header allows gzip.
func Accepted(header string) bool {
	for coding := range strings.SplitSeq(strings.ReplaceAll(header, " ", ""), ",") {
		if name, weight, weighted := strings.Cut(coding, ";q="); name == "gzip" {
			return !weighted || strings.Trim(weight, "0.") != ""
		}
	}
	return false
}

// matchableFields are the fields whose values the node generates: ids, times and enumerations.
var matchableFields = map[string]bool{
	"id": true, "conversation": true, "in": true, "kind": true, "type": true, "precedence": true, "state": true, "reason_code": true,
	"sent": true, "received": true, "expires": true, "place": true,
}

// matchableRuns returns, for each offset in doc, how many bytes from there on may be part of a
// back-reference, up to maxMatch.
func matchableRuns(doc []byte) []uint16 {
	out := make([]uint16, len(doc)+1)
	field := ""
	for i := 0; i < len(doc); {
		end, matchable := i+1, doc[i] < '0' || doc[i] > '9' // digits are secret: they may be coordinates
		if doc[i] == '"' {
			for ; end < len(doc) && doc[end] != '"'; end++ {
				if doc[end] == '\\' {
					end++
				}
			}
			end = min(end+1, len(doc))
			if end < len(doc) && doc[end] == ':' {
				field = string(doc[i+1 : end-1])
			} else {
				matchable = i > 0 && doc[i-1] == ':' && matchableFields[field]
			}
		}
		for ; i < end; i++ {
			if matchable {
				out[i] = 1
			}
		}
	}
	for i := len(doc) - 1; i >= 0; i-- {
		if out[i] > 0 {
			out[i] = min(out[i+1]+1, maxMatch)
		}
	}
	return out
}

const (
	minMatch = 4
	maxMatch = 257 // 258 has a code of its own
	window   = 32 << 10
	tries    = 24 // earlier offsets that are tried for each match
)

// JSON returns doc in gzip format. doc must be compact JSON in which no field name comes from a user.
func JSON(doc []byte) []byte {
	w := bitWriter{out: []byte{0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff}}
	w.bits(0b011, 3) // the last block, with the fixed code
	matchable := matchableRuns(doc)
	var newest [1 << 13]int32          // for each hash, the latest offset that has it, plus 1
	earlier := make([]int32, len(doc)) // for each offset, the previous one with the same hash, plus 1
	for i, done := 0, 0; i < len(doc); i++ {
		if matchable[i] >= minMatch {
			h := binary.LittleEndian.Uint32(doc[i:]) * 0x9e3779b1 >> 19
			earlier[i], newest[h] = newest[h], int32(i+1)
		}
		if i < done {
			continue
		}
		length, distance := 0, 0
		for at, n := int(earlier[i])-1, 0; at >= 0 && i-at <= window && n < tries; at, n = int(earlier[at])-1, n+1 {
			same, most := 0, int(min(matchable[i], matchable[at]))
			for same < most && doc[at+same] == doc[i+same] {
				same++
			}
			if same > length {
				length, distance = same, i-at
			}
		}
		if length < minMatch {
			w.symbol(uint(doc[i]))
			continue
		}
		w.match(uint(length), uint(distance))
		done = i + length
	}
	w.symbol(256)
	w.bits(0, -w.n&7)
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(w.out, crc32.ChecksumIEEE(doc)), uint32(len(doc)))
}

// A bitWriter writes a DEFLATE stream, least significant bit first.
type bitWriter struct {
	out    []byte
	acc, n uint // the bits not yet in out, and their number
}

func (w *bitWriter) bits(v, n uint) {
	w.acc |= v << w.n
	w.n += n
	for w.n >= 8 {
		w.out = append(w.out, byte(w.acc))
		w.acc >>= 8
		w.n -= 8
	}
}

// code writes an n-bit Huffman code, most significant bit first.
func (w *bitWriter) code(v, n uint) { w.bits(uint(bits.Reverse16(uint16(v))>>(16-n)), n) }

// symbol writes a literal or length symbol in the fixed Huffman code.
func (w *bitWriter) symbol(s uint) {
	switch {
	case s < 144:
		w.code(0x30+s, 8)
	case s < 256:
		w.code(0x190+s-144, 9)
	case s < 280:
		w.code(s-256, 7)
	default:
		w.code(0xc0+s-280, 8)
	}
}

// match writes a back-reference by the tables of RFC 1951, section 3.2.5.
func (w *bitWriter) match(length, distance uint) {
	l, d := length-3, distance-1
	extra := uint(max(bits.Len(l)-3, 0))
	w.symbol(257 + 4*extra + l>>extra)
	w.bits(l&(1<<extra-1), extra)
	extra = uint(max(bits.Len(d)-2, 0))
	w.code(2*extra+d>>extra, 5)
	w.bits(d&(1<<extra-1), extra)
}
