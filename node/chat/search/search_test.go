package search

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"outrider/node/chat/internal/chat"
)

func TestWhatMatches(t *testing.T) {
	for _, c := range []struct {
		query, text string
		want        bool
	}{
		{"north BRIDGE", "The bridge, northern side", true},
		{"north south", "The bridge, northern side", false},
		{"8457048840", "8 at 84570 48840", true},
		{"84570 48840", "at 8457048840", true},
		{"32UPU845488", "32U PU 845 488", true},
		{"8457048840", "84570 or 48840, 84570 4884", false},
		{"12", "1 2", false},
		{"brucke", "BRÜCKE", true},
		{"Brücke", "Bru\u0308cke", true},
		{"strasse", "Straße", true},
		{"lodz tromso", "Łódź, Tromsø", true},
		{"istanbul", "İSTANBUL", true},
		{"οδος", "ΟΔΌΣ", true},
		{"київ м'ята", "КИЇВ, мʼята", true},
		{"محمد", "مُحَمَّـد", true},
		{"שלום", "שָׁלוֹם", true},
		{"橋", "北の橋は落ちた", true},
		{"abc ガス", "ＡＢＣ ｶﾞｽ", true},
		{"カス", "ガス", false},
		{"하", "한국", false},
		{"कल", "काल", false},
		{"👍", "ok 👍🏽", true},
		{"ford", "fo\u00adr\u200bd", true},
	} {
		if q, err := Parse(c.query); err != nil || q.Matches(c.text) != c.want {
			t.Errorf("%q in %q: want %v (%v)", c.query, c.text, c.want, err)
		}
	}
	for _, typed := range []string{"", " \t", "\u0301", "\xff", strings.Repeat("x", MaxQuery+1)} {
		if _, err := Parse(typed); err == nil {
			t.Errorf("%q is taken", typed)
		}
	}
}

func FuzzQuery(f *testing.F) {
	f.Add("Straße ﷺ İ")
	f.Fuzz(func(t *testing.T, typed string) {
		if q, err := Parse(typed); err == nil && !q.Matches(typed) {
			t.Errorf("%q does not find itself", typed)
		}
	})
}

func TestOrderIsThatOfClients(t *testing.T) {
	ix, conv := New(new(Budget)), chat.ConversationID{1}
	for i := range 200 {
		if i == 100 {
			ix.Sort()
		}
		e := Entry{Place: Place{Order: rand.Uint64N(9), ID: chat.MessageID{byte(i), 1}}}
		ix.Put(conv, e, "first")
		if ix.Put(conv, e, "second"); i%10 == 0 {
			ix.Drop(conv, e.Place)
		}
	}
	var keys []string
	for _, e := range ix.Of(conv) {
		keys = append(keys, string('0'+rune(e.Order))+e.ID.String())
	}
	if len(keys) != 180 || !slices.IsSorted(keys) || ix.budget.used.Load() != 180*int64(len("second")) {
		t.Errorf("%d bytes for %q", ix.budget.used.Load(), keys)
	}
}

func TestWordsAreBoundedAndOverwritten(t *testing.T) {
	budget, conv := new(Budget), chat.ConversationID{1}
	budget.take(MaxWords - 10)
	ix := New(budget)
	ix.Sort()
	for i, text := range []string{"kept", "too long for it", "gone"} {
		ix.Put(conv, Entry{Place: Place{Order: uint64(i + 1)}}, text)
	}
	l, q := ix.Of(conv), Query{[]byte("long")}
	if l[0].May(q) || !l[1].May(q) || l[1].words != nil {
		t.Errorf("%+v %+v", l[0], l[1])
	}
	kept, gone := l[0].words, l[2].words
	if ix.Drop(conv, l[2].Place); !bytes.Equal(gone, make([]byte, 4)) {
		t.Errorf("%q stays of what was dropped", gone)
	}
	if ix.Close(); !bytes.Equal(kept, make([]byte, 4)) || budget.used.Load() != MaxWords-10 {
		t.Errorf("%q stays after the lock, and %d bytes are counted", kept, budget.used.Load())
	}
}
