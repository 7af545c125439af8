package linking

import (
	"bytes"
	"context"
	"crypto/sha256"
	"testing"

	"filippo.io/edwards25519"
)

func TestAProofReplacesThePassword(t *testing.T) {
	inRowWith(t, lan, "right", func(_ *testing.T, r row) {
		r.redeem("wrong", errPassword)
		r.redeem("right", nil)
		r.redeem("right", errCode)
	})
	inRowWith(t, lan, "right", func(_ *testing.T, r row) {
		for range maxGuesses {
			r.redeem("wrong", errPassword)
		}
		r.redeem("right", errCode)
	})
}

// A phisher accepts every attempt, and keeps what it was sent.
type phisher struct {
	testSource
	got chan []byte
}

func (p *phisher) grant(_ context.Context, password []byte, _ message) (*grant, error) {
	p.got <- bytes.Clone(password)
	return &grant{}, nil
}

func TestAnotherPersonsCodeGetsNoPassword(t *testing.T) {
	for guess, want := range map[string]error{"a guess": errPassword, "": errWouldSend} {
		inRowWith(t, lan, "right", func(t *testing.T, r row) {
			p := &phisher{got: make(chan []byte, 1)}
			o := must(newOffer(r.relay, p, []byte(guess)))
			go o.run(t.Context())
			r.code = o.code
			r.redeem("right", want)
			if len(p.got) > 0 && string(<-p.got) == "right" {
				t.Error("the node that made the code got the password, want at most a proof")
			}
		})
	}
}

// The masks come from hashing their names repeatedly, so nobody knows their logarithms.
func TestMasksAreThoseOfTheRFC(t *testing.T) {
	for name, mask := range map[string]*edwards25519.Point{"M": maskOfNew, "N": maskOfOld} {
		sum := sha256.Sum256([]byte("edwards25519 point generation seed (" + name + ")"))
		for i := 0; !bytes.Equal(sum[:], mask.Bytes()); i++ {
			if i == 100 {
				t.Fatalf("%s = %x, want an iterated hash of its seed", name, mask.Bytes())
			}
			sum = sha256.Sum256(sum[:])
		}
	}
}

func FuzzShares(f *testing.F) {
	own := newSpake(false, "code", []byte("right"), [32]byte{1})
	f.Add(own.share)
	f.Add(edwards25519.NewIdentityPoint().Bytes())
	f.Fuzz(func(t *testing.T, share []byte) {
		ofNew, ofOld, ok := own.proofs(share, [32]byte{})
		inOtherSession, _, _ := own.proofs(share, [32]byte{1})
		if ok && (ofNew == ofOld || ofNew == inOtherSession) {
			t.Errorf("got the proof %x twice, want one for each direction and session", ofNew)
		}
	})
}
