// Package squeeze compresses JSON so that the compressed length does not leak the
// content of users' texts.
//
// An answer has an attacker's text beside a friend's. Ordinary gzip gets shorter when the two
// agree, and lengths show through TLS: an attacker on the same Wi-Fi could guess a text letter by
// letter (BREACH). Here only field names, punctuation and the values of some fields are ever
// repeated or referred to. All else goes byte by byte under the fixed code of RFC 1951,
// section 3.2.6. No library lets its caller say which bytes may be matched.
package squeeze

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"strings"
)

// Accepted tells whether the header Accept-Encoding asks for gzip.
func Accepted(header string) bool {
	for coding := range strings.SplitSeq(strings.ReplaceAll(header, " ", ""), ",") {
		if name, weight, weighted := strings.Cut(coding, ";q="); name == "gzip" {
			return !weighted || strings.Trim(weight, "0.") != ""
		}
	}
	return false
}

// plainFields have values that the node makes: ids, times, and words of a fixed list.
var plainFields = map[string]bool{
	"id": true, "conversation": true, "in": true, "kind": true, "type": true, "precedence": true, "state": true, "reason_code": true,
	"sent": true, "received": true, "expires": true, "place": true,
}

// reach says for each byte how many from it on may be matched.
func reach(doc []byte) []uint16 {
	out := make([]uint16, len(doc)+1)
	field := ""
	for i := 0; i < len(doc); {
		end, plain := i+1, doc[i] < '0' || doc[i] > '9' // numbers are positions too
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
				plain = i > 0 && doc[i-1] == ':' && plainFields[field]
			}
		}
		for ; i < end; i++ {
			if plain {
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
	tries    = 24 // earlier places that are compared
)

// JSON returns the gzip of compact JSON whose field names are all the node's own.
func JSON(doc []byte) []byte {
	w := writer{out: []byte{0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff}}
	w.bits(0b011, 3) // the last block, with the fixed code
	free := reach(doc)
	var newest [1 << 13]int32          // by hash, a place + 1
	earlier := make([]int32, len(doc)) // the one before with the same hash
	for i, done := 0, 0; i < len(doc); i++ {
		if free[i] >= minMatch {
			h := binary.LittleEndian.Uint32(doc[i:]) * 0x9e3779b1 >> 19
			earlier[i], newest[h] = newest[h], int32(i+1)
		}
		if i < done {
			continue
		}
		length, back := 0, 0
		for at, n := int(earlier[i])-1, 0; at >= 0 && i-at <= window && n < tries; at, n = int(earlier[at])-1, n+1 {
			same, most := 0, int(min(free[i], free[at]))
			for same < most && doc[at+same] == doc[i+same] {
				same++
			}
			if same > length {
				length, back = same, i-at
			}
		}
		if length < minMatch {
			w.symbol(uint(doc[i]))
			continue
		}
		w.match(uint(length), uint(back))
		done = i + length
	}
	w.symbol(256)
	w.bits(0, -w.n&7)
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(w.out, crc32.ChecksumIEEE(doc)), uint32(len(doc)))
}

type writer struct {
	out    []byte
	acc, n uint
}

func (w *writer) bits(v, n uint) {
	for w.acc, w.n = w.acc|v<<w.n, w.n+n; w.n >= 8; w.acc, w.n = w.acc>>8, w.n-8 {
		w.out = append(w.out, byte(w.acc))
	}
}

// code writes a Huffman code, which goes with its highest bit first.
func (w *writer) code(v, n uint) { w.bits(uint(bits.Reverse16(uint16(v))>>(16-n)), n) }

func (w *writer) symbol(s uint) {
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

// match writes a length and a distance by the tables of section 3.2.5.
func (w *writer) match(length, back uint) {
	l, d := length-3, back-1
	extra := uint(max(bits.Len(l)-3, 0))
	w.symbol(257 + 4*extra + l>>extra)
	w.bits(l&(1<<extra-1), extra)
	extra = uint(max(bits.Len(d)-2, 0))
	w.code(2*extra+d>>extra, 5)
	w.bits(d&(1<<extra-1), extra)
}
