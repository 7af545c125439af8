package content

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// talkVectors are what talk.json has: replies, remarks and marks, good and bad.
func talkVectors(t testing.TB) (all []contentVector) {
	good := func(name, kind string, v interface{ Encode() ([]byte, error) }) {
		raw, err := v.Encode()
		if err != nil {
			t.Fatal(name, err)
		}
		text, _ := json.Marshal(v)
		all = append(all, contentVector{name, kind, raw, "ok", string(text)})
	}
	type m = map[int]any
	bad := func(name, kind, class string, v m) {
		raw, err := identity.Marshal(v)
		if err != nil {
			t.Fatal(name, err)
		}
		all = append(all, contentVector{name, kind, raw, class, ""})
	}
	of := MessageName{identity.DeviceID{1}, 1_777_777_777_777}
	name, id := of.Bytes(), bytes.Repeat([]byte{2}, 16)
	bob, convoy := identity.With(identity.UserID{2}), identity.Conversation{Kind: "room", ID: [16]byte{3}}

	good("reply with mentions", "text", Text{Text: "@a @b yes", Reply: &of, Mentions: []identity.UserID{{4}, {5}}})
	good("text that asks again", "text", Text{Text: "move", Ask: true, Again: of.Sent})
	good("edit", "edit", Edit{of, 1, "at seven"})
	good("reaction", "reaction", Reaction{of, 1, "👩\u200d🚒"})
	good("reaction taken back", "reaction", Reaction{of, 1<<32 - 1, ""})
	good("acknowledgement", "ack", Ack{Of: of})
	good("pin", "mark", Mark{Kind: MarkPin, In: convoy, Turn: 1, Value: 1})
	good("block", "mark", Mark{Kind: MarkBlock, In: bob, Turn: 3, Value: 1, Kept: [][16]byte{convoy.ID}})
	good("star taken off", "mark", Mark{Kind: MarkStar, In: bob, Of: &of, Turn: 2})

	bad("reply to a short name", "text", "malformed", m{1: "x", 2: name[1:]})
	bad("half a mention", "text", "malformed", m{1: "x", 3: id[:8]})
	bad("65 mentions", "text", "malformed", m{1: "x", 3: bytes.Repeat(id, 65)})
	bad("again of 2^63", "text", "malformed", m{1: "x", 5: uint64(1 << 63)})
	bad("edit of nothing", "edit", "malformed", m{2: 1, 3: "x"})
	bad("edit without a text", "edit", "malformed", m{1: name, 2: 1})
	bad("edit of a message sent at 2^63", "edit", "malformed", m{1: append(bytes.Clone(id), 0x80, 0, 0, 0, 0, 0, 0, 0), 3: "x"})
	bad("edit with turn 2^32", "edit", "malformed", m{1: name, 2: uint64(1 << 32), 3: "x"})
	bad("edit with a key of a later version", "edit", "ok", m{1: name, 3: "x", 50: 1})
	bad("reaction of 41 bytes", "reaction", "malformed", m{1: name, 3: strings.Repeat("x", 41)})
	bad("reaction with a blank", "reaction", "malformed", m{1: name, 3: "a b"})
	bad("reaction that turns the direction of writing", "reaction", "malformed", m{1: name, 3: "\u202ex"})
	bad("acknowledgement with a text", "ack", "malformed", m{1: name, 3: "x"})
	bad("mark without a kind", "mark", "malformed", m{2: id})
	bad("mark of a later kind", "mark", "unsupported", m{1: 7, 2: id})
	bad("star of no message", "mark", "malformed", m{1: 5, 2: id})
	bad("pin of a message", "mark", "malformed", m{1: 2, 2: id, 4: name})
	bad("block of a room", "mark", "malformed", m{1: 3, 2: id, 3: "room"})
	bad("mark that spells the direct kind out", "mark", "malformed", m{1: 1, 2: id, 3: "dm"})
	bad("block that keeps half a room", "mark", "malformed", m{1: 3, 2: id, 7: id[:8]})
	return all
}

func TestTalkVectors(t *testing.T) {
	var vs []contentVector
	loadVectors(t, "talk.json", &vs, func() { vs = talkVectors(t) })
	if !reflect.DeepEqual(vs, talkVectors(t)) {
		t.Error("the bodies are not written as talk.json has them")
	}
	for _, c := range vs {
		got, err := decoders[c.Kind](c.Bytes)
		if !checkClass(t, c.Name, c.Class, err) || c.Value == "" {
			continue
		}
		if text, _ := json.Marshal(got); string(text) != c.Value {
			t.Errorf("%s: got %s, want %s", c.Name, text, c.Value)
		}
	}
}

// FuzzTalk: whatever one of these parsers reads is written and read back the same.
func FuzzTalk(f *testing.F) {
	for _, c := range talkVectors(f) {
		f.Add([]byte(c.Bytes))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		for _, kind := range []string{"text", "edit", "reaction", "ack", "mark"} {
			v, err := decoders[kind](raw)
			if errors.Is(err, format.ErrMalformed) || errors.Is(err, format.ErrUnsupported) {
				continue
			} else if err != nil {
				t.Fatal(kind, err)
			}
			again, err := v.(interface{ Encode() ([]byte, error) }).Encode()
			if err != nil {
				t.Fatalf("%s is read but not written: %v", kind, err)
			}
			if w, err := decoders[kind](again); err != nil || !reflect.DeepEqual(v, w) {
				t.Fatalf("%+v became %+v: %v", v, w, err)
			}
		}
	})
}
