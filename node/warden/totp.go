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

// The TOTP parameters (RFC 6238) that every authenticator app uses: HMAC-SHA-1, 6 digits, 30 s.
const (
	digits  = 6
	modulus = 1_000_000
	period  = 30
	// resyncSteps is how many time steps (400 days) are searched for two consecutive codes. A
	// guessed pair matches somewhere in that range about once in a million tries. That is a
	// third of the chance of guessing a single code, which is accepted at three steps.
	resyncSteps = 400 * 24 * 3600 / period
)

func stepOf(t time.Time) int64 { return t.Unix() / period }

// codesOf returns a function that computes the code of a time step (RFC 4226, section 5.3).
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

// find searches for one code, or two consecutive ones, that begin at a time step from firstStep
// to lastStep. It returns the step of the last code.
func find(secret []byte, codes []uint32, firstStep, lastStep int64) (last int64, ok bool) {
	code := codesOf(secret)
	fips140.WithoutEnforcement(func() {
		for step := firstStep; step <= lastStep && !ok; step++ {
			last = step + int64(len(codes)) - 1
			ok = code(step) == codes[0] && (len(codes) == 1 || code(last) == codes[1])
		}
	})
	return last, ok
}

// backupCodeSize is the length of a backup code: 80 bits in base32.
const backupCodeSize = 16

// A typedCode is the admin's input: one or two TOTP codes, or one backup code.
type typedCode struct {
	codes []uint32 // the TOTP codes
	paper string   // the backup code
}

// parseTypedCode parses text, ignoring spaces, hyphens, commas and case. The result is empty if
// text is neither kind of code.
func parseTypedCode(text string) (g typedCode) {
	text = strings.ToUpper(strings.Join(strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\r\n-,", r) }), ""))
	switch len(text) {
	case backupCodeSize:
		g.paper = strings.NewReplacer("0", "O", "1", "I", "8", "B").Replace(text) // base32 has no such digits
	case digits, 2 * digits:
		for ; text != ""; text = text[digits:] {
			n, err := strconv.ParseUint(text[:digits], 10, 32)
			if err != nil {
				return typedCode{}
			}
			g.codes = append(g.codes, uint32(n))
		}
	}
	return g
}
