package repair

import (
	"bytes"
	"errors"
	"reflect"
	"slices"
	"testing"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func noteOf(sent ...int64) (n Note) {
	for i, s := range sent {
		n.Add(Chain{Epoch: envelope.EpochID{1}, Slot: 1}, Entry{Sent: s, Index: uint32(i)})
	}
	return n
}

func keyIs(key identity.PrivateKey) envelope.LookupFunc {
	return func(identity.DeviceID) (envelope.Device, bool) { return envelope.Device{Key: key.Public()}, true }
}

func TestOnlyItsTwoDevicesReadOrWriteANote(t *testing.T) {
	author, reader, other := must(identity.NewPrivateKey()), must(identity.NewPrivateKey()), must(identity.NewPrivateKey())
	header := []byte("header")
	want := Received{Note: noteOf(1798761600000), Device: author.Public().DeviceID(), Purge: bundle.PurgeKey{7}}
	payload := must(Seal(author, reader.Public(), header, want.Purge, want.Note))
	if got, err := Open(reader, keyIs(author), header, payload); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("Open = %+v, %v; want %+v", got, err, want)
	}
	if len(payload) > 140 || bytes.Contains(payload, want.Device[:]) {
		t.Errorf("payload = %x, want at most 140 B that do not name the sender", payload)
	}
	refused := func(what string, own identity.PrivateKey, lookup envelope.LookupFunc, header, payload []byte, want error) {
		t.Helper()
		if _, err := Open(own, lookup, header, payload); !errors.Is(err, want) {
			t.Errorf("%s: error = %v, want %v", what, err, want)
		}
	}
	nobody := func(identity.DeviceID) (envelope.Device, bool) { return envelope.Device{}, false }
	refused("another reader", other, keyIs(author), header, payload, envelope.ErrForged)
	refused("another sender's name", reader, keyIs(other), header, payload, envelope.ErrForged)
	refused("another header", reader, keyIs(author), []byte("replay"), payload, envelope.ErrForged)
	refused("a revoked sender", reader, nobody, header, payload, envelope.ErrUnknownSender)
	for i := range payload {
		changed := slices.Clone(payload)
		changed[i] ^= 1
		refused("a changed bit", reader, keyIs(author), header, changed, envelope.ErrForged)
	}
}

func TestBoundsOfANote(t *testing.T) {
	var many []int64
	for sent := range int64(MaxEntries + 1) {
		many = append(many, sent+1)
	}
	if _, err := parse(must(identity.Marshal(noteOf(many[1:]...)))); err != nil {
		t.Errorf("a full note: %v, want no error", err)
	}
	for name, n := range map[string]Note{
		"empty": {}, "too long": noteOf(many...), "named twice": noteOf(5, 5), "negative": noteOf(-1),
		"outside its page": {Before: 5, Chains: noteOf(5).Chains},
	} {
		if _, err := parse(must(identity.Marshal(n))); !errors.Is(err, envelope.ErrMalformed) {
			t.Errorf("%s: error = %v, want %v", name, err, envelope.ErrMalformed)
		}
	}
}

func FuzzNote(f *testing.F) {
	f.Add(must(identity.Marshal(noteOf(1, 2))))
	f.Add(must(identity.Marshal(Note{Answer: true, Restore: 1 << 18, Before: 9, More: true, Chains: noteOf(3).Chains})))
	f.Fuzz(func(t *testing.T, b []byte) {
		n, err := parse(b)
		if err != nil {
			return
		}
		encoded := must(identity.Marshal(n))
		again, err := parse(encoded)
		if err != nil || !bytes.Equal(must(identity.Marshal(again)), encoded) {
			t.Errorf("after encoding: %+v, %v; want %+v", again, err, n)
		}
	})
}
