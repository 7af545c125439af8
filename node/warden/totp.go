package warden

import (
	"crypto/fips140"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/binary"
	"strconv"
	"strings"
	"time"
)

// Codes are those of RFC 6238 as every app makes them: HMAC-SHA-1, 6 digits, 30 s.
const (
	digits  = 6
	modulus = 1_000_000
	period  = 30
	// reach is how many steps are searched for two codes in a row, 400 days. A guess
	// hits with about one in a million, a third of the chance of a single code.
	reach = 400 * 24 * 3600 / period
)

func stepOf(t time.Time) int64 { return t.Unix() / period }

// codesOf returns the function that gives the code of a step (RFC 4226, 5.3).
func codesOf(secret []byte) func(step int64) uint32 {
	var code func(int64) uint32
	fips140.WithoutEnforcement(func() { // NIST allows SHA-1 in an HMAC; Go's strict mode does not
		mac := hmac.New(sha1.New, secret)
		in, sum := make([]byte, 8), make([]byte, 0, sha1.Size)
		code = func(step int64) uint32 {
			binary.BigEndian.PutUint64(in, uint64(step))
			mac.Reset()
			mac.Write(in)
			sum = mac.Sum(sum[:0])
			return binary.BigEndian.Uint32(sum[sum[len(sum)-1]&15:]) & 0x7fffffff % modulus
		}
	})
	return code
}

// find returns the step of the last of the codes, which stand in a row that begins
// between two steps.
func find(secret []byte, codes []uint32, from, to int64) (last int64, ok bool) {
	code := codesOf(secret)
	fips140.WithoutEnforcement(func() {
		for step := from; step <= to && !ok; step++ {
			last = step + int64(len(codes)) - 1
			ok = code(step) == codes[0] && (len(codes) == 1 || code(last) == codes[1])
		}
	})
	return last, ok
}

// paperSize is the length of a code on paper: 80 bits in base32.
const paperSize = 16

// A given is what somebody typed: one or two codes of the app, or one from the paper.
type given struct {
	codes []uint32
	paper string
}

// parseGiven reads it whatever the spaces, hyphens and capitals. What is neither is empty.
func parseGiven(text string) (g given) {
	text = strings.ToUpper(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\r\n-,", r) }), ""))
	switch len(text) {
	case paperSize:
		g.paper = strings.NewReplacer("0", "O", "1", "I", "8", "B").Replace(text) // base32 has no such digits
	case digits, 2 * digits:
		for ; text != ""; text = text[digits:] {
			n, err := strconv.ParseUint(text[:digits], 10, 32)
			if err != nil {
				return given{}
			}
			g.codes = append(g.codes, uint32(n))
		}
	}
	return g
}
