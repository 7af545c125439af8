package compare

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/fxamacker/cbor/v2"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/room"
)

// TestRoomRefusalsAgree: of operations that no draft would give, both take the
// same and refuse the rest with the same class.
func TestRoomRefusalsAgree(t *testing.T) {
	enc, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		t.Fatal(err)
	}
	b, c := user(1), user(2)
	bodies := []map[int]any{
		{}, {2: b[:]}, {2: b[:], 3: 1}, {2: b[:], 3: 2}, {2: b[:], 3: 3}, {2: b[:], 3: 4}, {2: append(b[:], c[:]...), 3: 3},
		{2: append(c[:], b[:]...)}, {2: b[:], 4: "x"}, {4: "x"}, {4: ""}, {4: "a\nb"}, {5: "a\nb"}, {6: 1}, {6: 1 << 32}, {4: "x", 9: true}, {20: 1},
		{10: true}, {10: "x"}, {2: b[:], 10: true},
	}
	for _, group := range []bool{false, true} {
		p := &play{t: t, Rand: rand.New(rand.NewPCG(0, 0))}
		op, err := room.Create(room.Edit{Title: new("first")}, group)
		if err != nil {
			t.Fatal(err)
		}
		create := p.sign(devices[0], op)
		ours, theirs := p.productLog(), p.strangerLog()
		if err := errors.Join(ours.Add(create.Raw), theirs.Add(create.Raw)); err != nil {
			t.Fatal(err)
		}
		for _, by := range []struct {
			device
			grant bool
		}{{devices[0], true}, {devices[0], false}, {devices[2*users], true}, {devices[2*users], false}} {
			for kind := envelope.OpAdd; kind <= envelope.OpLeave; kind++ {
				for _, keys := range bodies {
					body := maps.Clone(keys)
					if by.grant {
						body[1] = create.Hash[:]
					}
					op := envelope.Op{Kind: kind, Conversation: room.Of(create), Parents: [][32]byte{create.Hash}}
					if op.Body, err = enc.Marshal(body); err != nil {
						t.Fatal(err)
					}
					raw := p.sign(by.device, op).Raw
					got, _, _ := strings.Cut(fmt.Sprint(theirs.Add(raw)), ":")
					if want := class(ours.Add(raw)); got != want {
						t.Errorf("group %t, %s, grant %t, kind %d, %v: product %s, stranger %s", group, by.name, by.grant, kind, keys, want, got)
					}
				}
			}
		}
	}
}

func class(err error) string {
	for name, c := range map[string]error{"malformed": envelope.ErrMalformed, "forged": envelope.ErrForged, "unsupported": envelope.ErrUnsupported} {
		if errors.Is(err, c) {
			return name
		}
	}
	return fmt.Sprint(err)
}
