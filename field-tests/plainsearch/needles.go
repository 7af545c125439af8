package plainsearch

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// A Needle is a piece of plaintext to search for, which must not occur.
type Needle struct {
	Name  string // label for reports, which never show the bytes
	Bytes []byte
}

// Text returns a needle for a text, such as a message, a file name or a user's name.
func Text(name, text string) Needle { return Needle{name, []byte(text)} }

// Block returns a needle for binary data, such as part of a file.
func Block(name string, b []byte) Needle { return Needle{name, b} }

// Coordinates returns needles for the forms in which a position might be stored: each number as
// text with five or more decimals and as an IEEE double, and both as adjacent integers of 1e-7
// degrees. Binary forms come in both byte orders.
func Coordinates(name string, lat, lon float64) []Needle {
	var out []Needle
	add := func(form string, b []byte) { out = append(out, Needle{name + " " + form, b}) }
	for _, v := range []struct {
		what string
		deg  float64
	}{{"latitude", lat}, {"longitude", lon}} {
		// The first five decimals (about a metre) are also a prefix of every longer form.
		text := strconv.FormatFloat(v.deg, 'f', 9, 64)
		add(v.what+" text", []byte(text[:len(text)-4]))
		bits := math.Float64bits(v.deg)
		add(v.what+" double", binary.BigEndian.AppendUint64(nil, bits))
		add(v.what+" double, little endian", binary.LittleEndian.AppendUint64(nil, bits))
	}
	a, o := int32(math.Round(lat*1e7)), int32(math.Round(lon*1e7))
	add("integers", binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(nil, uint32(a)), uint32(o)))
	add("integers, little endian", binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(nil, uint32(a)), uint32(o)))
	return out
}

const (
	// needleMin is the length of the shortest needle, in bytes. Shorter ones would sometimes
	// occur in random data.
	needleMin = 5
	// A needle of at least 2*windowLen bytes is cut into windows of windowLen bytes, so that
	// parts of it are found too: any part of 2*windowLen-1 bytes contains a whole window. Of a
	// very long needle, windowMax evenly spaced windows are used.
	windowLen = 16
	windowMax = 64
)

// A form is one encoding of a needle, or of a window of it.
type form struct {
	needle int    // index in Searcher.needles
	how    string // "hex", "base64" ...
	bytes  []byte
}

// forms returns all encodings of the needle's windows.
func (n Needle) forms(index int) ([]form, error) {
	if len(n.Bytes) < needleMin {
		return nil, fmt.Errorf("plainsearch: needle %q has %d bytes, fewer than %d", n.Name, len(n.Bytes), needleMin)
	}
	var out []form
	for _, w := range windows(n.Bytes) {
		out = append(out, form{index, "raw", w})
		lower := hex.EncodeToString(w)
		out = append(out, form{index, "hex", []byte(lower)}, form{index, "hex", []byte(fmt.Sprintf("%X", w))})
		out = append(out, base64Forms(index, w)...)
	}
	// UTF-16 encodes characters, not bytes, so the whole text is encoded before it is cut.
	if utf8.Valid(n.Bytes) {
		units := utf16.Encode([]rune(string(n.Bytes)))
		var le, be []byte
		for _, u := range units {
			le = binary.LittleEndian.AppendUint16(le, u)
			be = binary.BigEndian.AppendUint16(be, u)
		}
		for _, w := range windows(le) {
			out = append(out, form{index, "UTF-16LE", w})
		}
		for _, w := range windows(be) {
			out = append(out, form{index, "UTF-16BE", w})
		}
	}
	return out, nil
}

// windows cuts a needle as described at windowLen.
func windows(b []byte) [][]byte {
	if len(b) < 2*windowLen {
		return [][]byte{b}
	}
	n := len(b) / windowLen
	take := min(n, windowMax)
	out := make([][]byte, 0, take)
	for i := range take {
		at := i * n / take * windowLen
		out = append(out, b[at:at+windowLen])
	}
	return out
}

// base64Forms encodes w in base64 (RFC 4648) at each of its three possible alignments, in both
// alphabets. Characters that depend on the surrounding bytes are left out.
func base64Forms(index int, w []byte) []form {
	var out []form
	for shift := range 3 {
		padded := append(make([]byte, shift), w...)
		for _, enc := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
			s := enc.EncodeToString(padded)
			from := (shift*8 + 5) / 6      // first character made of w alone
			to := (shift + len(w)) * 8 / 6 // first one that is not
			out = append(out, form{index, "base64", []byte(s[from:to])})
		}
	}
	return out
}
