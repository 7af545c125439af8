package envelope

import (
	"bytes"
	"errors"
	"testing"

	"outrider/mesh/envelope/prekey"
)

func TestRelease1ReplyKeyInAWrapServesOnce(t *testing.T) {
	w := newWorld(t)
	alice, bob := w.node('a', 1), w.node('b', 1)
	_, wraps, err := alice.StartEpoch([]Recipient{bob.recipient()}, EpochOptions{Header: headerFunc, ReplyKeys: true})
	if err != nil {
		t.Fatal(err)
	}
	info, err := bob.OpenEpoch(wraps[0].Tag, wraps[0].Header, wraps[0].Payload)
	if err = errors.Join(err, bob.Commit()); err != nil || info.Kind != OpDirect {
		t.Fatalf("kind %d: %v", info.Kind, err)
	}
	alice.restart()
	to := alice.recipient()
	to.Prekey = nil
	e, back, err := bob.StartEpoch([]Recipient{to}, EpochOptions{Header: headerFunc})
	if err != nil || back[0].Number&prekey.ReplyBit == 0 {
		t.Fatalf("no epoch under the reply key: %v", err)
	}
	_, err = alice.OpenEpoch(back[0].Tag, back[0].Header, back[0].Payload)
	if err = errors.Join(err, alice.Commit()); err != nil {
		t.Fatal(err)
	}
	alice.receive(bob.send(e, "under a reply key"))
	if _, _, err := bob.StartEpoch([]Recipient{to}, EpochOptions{Header: headerFunc}); !errors.Is(err, ErrPrekey) {
		t.Errorf("second use: %v", err)
	}
}

func TestRelease1Text(t *testing.T) {
	body, err := Text{"hi"}.Encode()
	if err != nil || !bytes.Equal(body, []byte{0xa1, 1, 0x62, 'h', 'i'}) {
		t.Fatalf("%x, %v", body, err)
	}
	if got, err := ParseText(body); err != nil || got != (Text{"hi"}) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := ParseText(body[:3]); !errors.Is(err, ErrMalformed) {
		t.Errorf("a truncated body: %v", err)
	}
}
