package mesh

import (
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
	"outrider/mesh/reconcile"
)

// FuzzMachine lets a hostile neighbour say whatever it likes, in any order.
// The machine must not panic, must answer in bounded measure, and must give
// every payload back.
func FuzzMachine(f *testing.F) {
	published, err := os.ReadFile("testdata/vectors/frames.json")
	if err != nil {
		f.Fatal(err)
	}
	var vectors struct{ Good []struct{ Wire string } }
	if err := json.Unmarshal(published, &vectors); err != nil {
		f.Fatal(err)
	}
	var seed []byte
	for _, v := range vectors.Good {
		wire, err := hex.DecodeString(v.Wire)
		if err != nil {
			f.Fatal(err)
		}
		seed = append(frame.AppendNum(seed, uint64(len(wire))), wire...)
	}
	f.Add(seed)
	f.Add(seed[:len(seed)/2])
	f.Add(append(append(slices.Clone(seed), 2, 0xff, 0), seed...))
	f.Fuzz(func(t *testing.T, script []byte) {
		m := NewMachine(Config{Self: identity.NodeID{9}, Generation: 1, Rand: rand.NewPCG(1, 1)})
		held := map[Token]bool{}
		var next Token
		var do func(in Input)
		now := Time(0)
		do = func(in Input) {
			now += Time(time.Millisecond)
			outputs := slices.Clone(m.Step(now, in))
			if len(outputs) > 4096 {
				t.Fatal("unbounded")
			}
			for _, out := range outputs {
				switch o := out.(type) {
				case Free:
					if !held[o.Token] {
						t.Fatal("token given back twice")
					}
					delete(held, o.Token)
				case Join:
					delete(held, o.From)
				case JudgeControl:
					do(Judged{Token: o.Token, Verdict: Judgement{Code: VerdictCode(o.Token % 4), Key: [16]byte{byte(o.Token % 3)}, Number: uint64(o.Token)}})
				case Commit:
					for _, op := range o.Ops {
						if p, ok := op.(PutBundle); ok {
							delete(held, p.Token)
						}
					}
					var err error
					if o.Commit%5 == 0 {
						err = ErrStoreFull
					}
					do(Committed{[]CommitResult{{o.Commit, err}}})
				case WriteLeaf:
					delete(held, o.Token)
					do(BlobsWritten{[]BlobResult{{Root: o.Root, Leaf: o.Leaf}}})
				case WriteProof:
					delete(held, o.Token)
				case OpenBlob:
					do(BlobOpened{Blob: o.Blob, Have: blob.NewBitmap(o.Blob.Geometry().Leaves())})
				}
			}
		}
		do(Started{})
		do(PeerUp{Link: 1, Peer: identity.NodeID{1}, Info: cla.Info{Class: cla.WiFi}})
		do(Received{Link: 1, Frame: frame.State{
			Min: 1, Max: 1, Generation: 1, Epoch: [8]byte{1}, Root: [16]byte{1}, Features: 1<<64 - 1, Mark: step.GenerationOf(1, reconcile.Salt{}).Mark,
		}})
		for range 200 {
			size, n := binary.Uvarint(script)
			if n <= 0 || size == 0 || size > uint64(min(2048, len(script)-n)) {
				break
			}
			raw := script[n:][:size:size]
			script = script[n:][size:]
			if raw[0] == 0xff { // no frame has that type: here the secret changes
				do(GenerationChanged{Salt: reconcile.Salt{byte(len(raw))}, Generation: uint64(len(raw))})
			}
			parsed, err := ParseFrame(raw)
			if err != nil {
				do(Malformed{Link: 1, Type: raw[0]})
				continue
			}
			in := Received{Link: 1, Frame: parsed}
			if len(Body(parsed)) > 0 {
				next++
				held[next] = true
				in.Token = next
			}
			do(in)
			if m.idx.Slots() > 1000 {
				t.Fatal("unbounded")
			}
		}
		now += Time(time.Hour)
		do(Wake{})
		do(PeerDown{Link: 1})
		st := m.Status(now)
		if want := st.Partials + st.LeafParts + st.Put + st.Judging; len(held) != want {
			t.Fatalf("%d payloads kept, %d needed", len(held), want)
		}
	})
}
