package squeeze

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"fmt"
	"io"
	"strings"
	"testing"
)

func page() []byte {
	doc, alice, bob, conv := []byte(`{"messages":[`), rand.Text(), rand.Text(), rand.Text()
	for i := range 200 {
		doc = fmt.Appendf(doc, `{"id":%q,"conversation":%q,"in":"dm:%s","from":{"id":%q,"name":"Alice"},"to":{"id":%q,"name":"Bob"},"outgoing":true,"type":"text",`+
			`"text":"The bridge at the ford is out, %d","precedence":"routine","sent":"2026-03-04T05:06:07.%03dZ","expires":"2026-04-03T05:06:07.000Z","state":"delivered",`+
			`"delivered":{"n":1,"m":1},"unread":false,"place":"%016x"},`, rand.Text(), conv, bob, alice, bob, i, i, i)
	}
	return append(doc, "{}]}"...)
}

func FuzzJSON(f *testing.F) {
	for _, doc := range []string{"", `"\`, `{"id":"ü\"` + strings.Repeat("ab", 40_000), string(page()), strings.Repeat(",", 999)} {
		f.Add([]byte(doc))
	}
	f.Fuzz(func(t *testing.T, doc []byte) {
		r, err := gzip.NewReader(bytes.NewReader(JSON(doc)))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, doc) {
			t.Errorf("%d bytes of %d: %v", len(got), len(doc), err)
		}
	})
}

func TestAPageShrinksToAThird(t *testing.T) {
	doc := page()
	n := len(JSON(doc))
	if t.Logf("%d of %d bytes", n, len(doc)); n > len(doc)/3 {
		t.Fail()
	}
}

func TestARightGuessIsNoShorter(t *testing.T) {
	for _, form := range []string{
		`[{"text":"at %s"},{"text":"at %s"}]`,
		`[{"file":{"name":"%s"}},{"from":{"id":"a","name":"%s"}}]`,
		`[{"text":"%s"},{"text":"\",\"id\":\"%s"}]`,
		`[{"id":"%s"},{"text":"\\","note":"%s"}]`,
		`[{"lat":48.%s},{"lat":48.%s}]`,
		`{"id":["%s","%s"]}`,
	} {
		const secret = "20817163"
		right, wrong := JSON(fmt.Appendf(nil, form, secret, secret)), JSON(fmt.Appendf(nil, form, secret, "95443059"))
		if len(right) != len(wrong) {
			t.Errorf("%s: %d bytes with the right guess, %d with a wrong one", form, len(right), len(wrong))
		}
	}
}

func TestAccepted(t *testing.T) {
	for header, want := range map[string]bool{"": false, "gzip": true, "br, gzip;q=0.5": true, "gzip; q=0.0": false, "x-gzip": false} {
		if Accepted(header) != want {
			t.Errorf("%q: want %v", header, want)
		}
	}
}
