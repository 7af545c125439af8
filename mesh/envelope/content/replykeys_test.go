package content

import (
	"errors"
	"testing"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
)

// The first release reads reply keys as a receipt for nothing.
func TestReplyKeysAreAReceipt(t *testing.T) {
	public := make([]byte, prekey.Size)
	keys := ReplyKeys{{To: identity.DeviceID{1}, Number: 1<<31 | 7, Public: public}, {To: identity.DeviceID{2}, Number: 1 << 31, Public: public[1:]}}
	body, err := keys.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if r, err := ParseReceipt(body); err != nil || len(r.Chains) != 0 {
		t.Errorf("%+v, %v", r, err)
	}
	if got, err := ParseReplyKeys(body); err != nil || len(got) != 1 || got[0].Number != 1<<31|7 || got[0].To != keys[0].To {
		t.Errorf("%d keys read, %v: the second is of another suite", len(got), err)
	}
	plain, err := Receipt{}.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ParseReplyKeys(plain); err != nil || got != nil {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := make(ReplyKeys, MaxReplyKeys+1).Encode(); !errors.Is(err, format.ErrTooLarge) {
		t.Errorf("one too many: %v", err)
	}
}

func FuzzReplyKeys(f *testing.F) {
	body, err := ReplyKeys{{Number: 1 << 31, Public: make([]byte, prekey.Size)}}.Encode()
	if err != nil {
		f.Fatal(err)
	}
	f.Add(body)
	f.Fuzz(func(t *testing.T, body []byte) {
		keys, err := ParseReplyKeys(body)
		if err != nil {
			return
		}
		again, err := keys.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if back, err := ParseReplyKeys(again); err != nil || len(back) != len(keys) {
			t.Fatalf("%d keys, %v, want %d", len(back), err, len(keys))
		}
	})
}
