package envelope

import (
	"errors"
	"testing"
)

// absentArchive returns an epoch of Alice and Bob whose archive user has only its description.
func absentArchive(t testing.TB) (alice, bob, archive *node, e EpochID) {
	w := newWorld(t)
	alice, bob, archive = w.node('a', 1), w.node('b', 1), w.node('k', 1)
	absent := Recipient{User: archive.self.User, Device: [16]byte{1}, Flags: MemberCompliance, Absent: true}
	e, wraps, err := alice.StartEpoch([]Recipient{bob.recipient(), absent}, EpochOptions{Header: headerFunc})
	if err != nil || len(wraps) != 1 {
		t.Fatalf("%d wraps and error %v, want only Bob's", len(wraps), err)
	}
	description, err := alice.Description(e)
	if err := errors.Join(err, archive.AddDescription(description)); err != nil {
		t.Fatal(err)
	}
	return alice, bob, archive, e
}

func (n *node) sendWithSpare(e EpochID, form Form, text string) (mail, SpareKey) {
	d, err := n.Draft(e)
	if err != nil {
		n.world.t.Fatal(err)
	}
	spare, h := d.SpareKey(), header(d.Tag(), d.PurgeKey())
	payload, _, err := d.SealAs(form, h, textInner(n.world, text))
	if err != nil {
		n.world.t.Fatal(err)
	}
	return mail{header: h, payload: payload}, spare
}

func TestSpareKeyOpensOneSignedMessage(t *testing.T) {
	for _, form := range []Form{FormStandard, FormCompact} {
		alice, bob, archive, e := absentArchive(t)
		first, spare := alice.sendWithSpare(e, form, "first")
		second, _ := alice.sendWithSpare(e, form, "second")
		archive.restart()
		m, err := archive.OpenSpare(spare, first.header, first.payload)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := readText(m); got != "first" || m.Device != alice.self.Device || m.Form != form {
			t.Errorf("opened %q from %v in form %d, want Alice's first in form %d", got, m.Device, m.Form, form)
		}
		if _, err := archive.OpenSpare(spare, second.header, second.payload); !errors.Is(err, ErrForged) {
			t.Errorf("the next message: error %v, want %v", err, ErrForged)
		}
		alice.Keyring.self.Key = bob.self.Key
		forged, spare := alice.sendWithSpare(e, form, "signed by Bob")
		if _, err := archive.OpenSpare(spare, forged.header, forged.payload); !errors.Is(err, ErrForged) {
			t.Errorf("another member's signature: error %v, want %v", err, ErrForged)
		}
	}
}

func FuzzSpare(f *testing.F) {
	alice, bob, archive, e := absentArchive(f)
	m, spare := alice.sendWithSpare(e, FormStandard, "x")
	description, _ := alice.Description(e)
	sealed, _ := SealToPrekey(archive.self.Network, *archive.recipient().Prekey, []byte("x"))
	for _, seed := range [][]byte{description, m.payload, sealed} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		_ = archive.AddDescription(data)
		_, _ = archive.OpenSpare(spare, m.header, data)
		_, _, _ = archive.OpenSpareReport(spare, m.header, data)
		if _, err := bob.OpenWithPrekey(data); !errors.Is(err, ErrNoPrekey) {
			t.Errorf("another device's prekey: error %v, want %v", err, ErrNoPrekey)
		}
	})
}
