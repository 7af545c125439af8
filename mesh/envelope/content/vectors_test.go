package content

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"outrider/mesh/blob"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

var update = flag.Bool("update", false, "rewrite ../testdata/vectors (sealed bytes change)")

// A bin is a byte string that JSON has in hexadecimal.
type bin []byte

func (b bin) MarshalText() ([]byte, error) { return []byte(hex.EncodeToString(b)), nil }

func (b *bin) UnmarshalText(t []byte) (err error) { *b, err = hex.DecodeString(string(t)); return err }

// checkClass compares an error with the failure class that a vector names.
func checkClass(t *testing.T, name, class string, err error) bool {
	t.Helper()
	want, known := map[string]error{
		"ok": nil, "malformed": format.ErrMalformed, "forged": format.ErrForged, "unsupported": format.ErrUnsupported,
	}[class]
	if !known {
		t.Fatalf("%s: unknown class %q", name, class)
	}
	if !errors.Is(err, want) || want == nil && err != nil {
		t.Errorf("%s: %v, want %s", name, err, class)
		return false
	}
	return err == nil
}

// loadVectors reads a file of the vectors of package envelope. With -update write
// changes them.
func loadVectors(t *testing.T, file string, v any, write func()) {
	t.Helper()
	file = "../testdata/vectors/" + file
	raw, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(raw, v)
	}
	if err == nil && *update {
		write()
		if raw, err = json.MarshalIndent(v, "", "  "); err == nil {
			err = os.WriteFile(file, append(raw, '\n'), 0o644)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

// content.json: bodies, good and bad, beside the kinds of package envelope.
type contentVectors struct {
	Contents []contentVector `json:"contents"`
	Padding  [][3]int        `json:"padding"`
}

type contentVector struct {
	Name  string `json:"name"`
	Kind  string `json:"kind"`
	Bytes bin    `json:"bytes"`
	Class string `json:"class"`
	// Value is what the bytes mean, for people: Go's notation of it.
	Value string `json:"value,omitempty"`
}

// sealed are the kinds that package envelope reads.
var sealed = []string{"inner", "operation", "roster"}

var decoders = map[string]func([]byte) (any, error){
	"text":       func(b []byte) (any, error) { return ParseText(b) },
	"file":       func(b []byte) (any, error) { return ParseFile(b) },
	"location":   func(b []byte) (any, error) { return ParseLocation(b) },
	"receipt":    func(b []byte) (any, error) { return ParseReceipt(b) },
	"recall":     func(b []byte) (any, error) { return ParseRecall(b) },
	"need-rekey": func(b []byte) (any, error) { return ParseNeedRekey(b) },
	"profile":    func(b []byte) (any, error) { return ParseProfile(b) },
	"call":       func(b []byte) (any, error) { return ParseCall(b) },
	"room":       func(b []byte) (any, error) { return ParseRoomNews(b) },
	"record":     func(b []byte) (any, error) { return ParseCallRecord(b) },
	"edit":       func(b []byte) (any, error) { return ParseEdit(b) },
	"reaction":   func(b []byte) (any, error) { return ParseReaction(b) },
	"ack":        func(b []byte) (any, error) { return ParseAck(b) },
	"mark":       func(b []byte) (any, error) { return ParseMark(b) },
}

func writeContent(t *testing.T, v *contentVectors) {
	v.Contents = slices.DeleteFunc(v.Contents, func(c contentVector) bool { return decoders[c.Kind] != nil })
	add := func(name, kind, class string, raw []byte, value any) {
		c := contentVector{name, kind, raw, class, ""}
		if value != nil {
			text, _ := json.Marshal(value)
			c.Value = string(text)
		}
		v.Contents = append(v.Contents, c)
	}
	all := contents(t)
	kinds := map[string]string{"empty text": "text", "packed file": "file", "location with a note": "location", "call invite": "call", "call invite with random bytes": "call", "call answer": "call", "call end": "call", "call record": "record", "room question": "room", "need-rekey of a restored device": "need-rekey"}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		body, err := all[name].value.Encode()
		if err != nil {
			t.Fatal(err)
		}
		kind := name
		if k, ok := kinds[name]; ok {
			kind = k
		}
		add(name, kind, "ok", body, all[name].value)
	}
	type m = map[int]any
	bad := func(name, kind, class string, value any) {
		raw, err := identity.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		add(name, kind, class, raw, nil)
	}
	bad("text with a key of a later version", "text", "ok", m{1: "hi", 50: 1})
	bad("text that is a number", "text", "malformed", m{1: 1})
	add("text with a key twice", "text", "malformed", []byte{0xa2, 1, 0x61, 'a', 1, 0x61, 'b'}, nil)
	add("text of indefinite length", "text", "malformed", []byte{0xbf, 1, 0x61, 'a', 0xff}, nil)
	add("text not UTF-8", "text", "malformed", []byte{0xa1, 1, 0x61, 0xff}, nil)
	add("text with trailing bytes", "text", "malformed", []byte{0xa1, 1, 0x61, 'a', 0}, nil)
	add("location one byte short", "location", "malformed", make([]byte, locationSize-1), nil)
	north, _ := Location{Kind: LocationStatic, Latitude: maxLatitude}.Encode()
	add("location beyond the pole", "location", "malformed", append(append(bytes.Clone(north[:2]), 0x35, 0xa4, 0xe9, 0x01), north[6:]...), nil)
	bad("range past 2^32", "receipt", "malformed", m{1: []any{[]any{make([]byte, 8), 0, []uint64{1 << 31, 1 << 31}}}})
	bad("file one byte over the ratio", "file", "malformed", m{1: "x", 3: 100*64 + 1, 4: bytes.Repeat([]byte{1}, 32), 5: 64 + identity.SealOverhead, 6: make([]byte, 32), 7: 60, 8: 1})
	bad("news without a room", "room", "malformed", m{5: true})
	bad("news with half a tip", "room", "malformed", m{1: make([]byte, 16), 4: make([]byte, 48)})
	bad("news with 17 tips", "room", "malformed", m{1: make([]byte, 16), 4: make([]byte, 17*32)})
	bad("file of 2^40 bytes", "file", "malformed", m{1: "x", 3: 5, 4: bytes.Repeat([]byte{1}, 32), 5: uint64(1 << 40), 6: make([]byte, 32)})
}

func TestContentVectors(t *testing.T) {
	var v contentVectors
	loadVectors(t, "content.json", &v, func() { writeContent(t, &v) })
	read := 0
	for _, c := range v.Contents {
		if slices.Contains(sealed, c.Kind) {
			continue
		}
		read++
		decode := decoders[c.Kind]
		if decode == nil {
			t.Fatalf("%s: unknown kind %s", c.Name, c.Kind)
		}
		got, err := decode(c.Bytes)
		if !checkClass(t, c.Name, c.Class, err) || c.Value == "" {
			continue
		}
		if text, _ := json.Marshal(got); string(text) != c.Value {
			t.Errorf("%s: got %s, want %s", c.Name, text, c.Value)
		}
		if raw, err := got.(interface{ Encode() ([]byte, error) }).Encode(); err != nil || !bytes.Equal(raw, c.Bytes) {
			t.Errorf("%s: encoded again as %x, %v", c.Name, raw, err)
		}
	}
	if read < 20 {
		t.Fatal("vectors missing")
	}
}

// A leafStore keeps leaves as store.Blobs would.
type leafStore [][]byte

func (s *leafStore) WriteLeaf(_ int, data []byte) error {
	*s = append(*s, bytes.Clone(data))
	return nil
}

func (s *leafStore) ReadLeaf(i int) ([]byte, error) { return (*s)[i], nil }

// file.json: leaves and what is in them.
type fileVector struct {
	Name   string `json:"name"`
	Leaves []bin  `json:"leaves"`
	Body   bin    `json:"body"` // of the message
	Class  string `json:"class"`
	Size   int    `json:"size"`
	SHA256 bin    `json:"sha256"` // of the file
}

func TestFileVectors(t *testing.T) {
	var vs []fileVector
	loadVectors(t, "file.json", &vs, func() { vs = writeFiles(t) })
	if len(vs) < 4 {
		t.Fatal("vectors missing")
	}
	for _, v := range vs {
		f, err := ParseFile(v.Body)
		if err != nil {
			checkClass(t, v.Name, v.Class, err)
			continue
		}
		l := &leafStore{}
		for _, leaf := range v.Leaves {
			*l = append(*l, leaf)
		}
		var out bytes.Buffer
		if !checkClass(t, v.Name, v.Class, fileseal.Decrypt(f.Seal, l, &out)) {
			continue
		}
		if sum := sha256.Sum256(out.Bytes()); out.Len() != v.Size || !bytes.Equal(sum[:], v.SHA256) {
			t.Errorf("%s: %d bytes, %x", v.Name, out.Len(), sum)
		}
	}
}

func writeFiles(t *testing.T) (vs []fileVector) {
	add := func(name, class string, raw []byte, change func(f *File, l *leafStore)) {
		l := &leafStore{}
		s, _, err := fileseal.Encrypt(bytes.NewReader(raw), l, format.PadBucket)
		if err != nil {
			t.Fatal(err)
		}
		f := File{Name: "sample.bin", Type: "application/octet-stream", Seal: s}
		if change != nil {
			change(&f, l)
		}
		body, err := f.Encode()
		if err != nil {
			t.Fatal(err)
		}
		sum := sha256.Sum256(raw)
		v := fileVector{Name: name, Body: body, Class: class, Size: len(raw), SHA256: sum[:]}
		for _, leaf := range *l {
			v.Leaves = append(v.Leaves, leaf)
		}
		vs = append(vs, v)
	}
	add("empty file", "ok", nil, nil)
	add("one byte", "ok", []byte{0x42}, nil)
	add("packed", "ok", words(20_000), nil)
	add("two leaves", "ok", noise(blob.LeafSize), nil)
	add("leaves swapped", "forged", noise(blob.LeafSize), func(_ *File, l *leafStore) { slices.Reverse(*l) })
	add("leaf with a flipped bit", "forged", noise(100), func(_ *File, l *leafStore) { (*l)[0][50] ^= 1 })
	add("another root", "forged", noise(100), func(f *File, _ *leafStore) { f.Seal.Blob.Root = blob.Root{1} })
	add("size one less than the stream unpacks to", "malformed", words(20_000), func(f *File, _ *leafStore) { f.Seal.Size-- })
	return vs
}

func noise(n int) []byte {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{byte(n)}).Read(b)
	return b
}

func words(n int) []byte {
	return []byte(strings.Repeat("the quick brown fox jumps over the lazy dog. ", n/45+1))[:n]
}
