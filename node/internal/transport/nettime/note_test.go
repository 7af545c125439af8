package nettime

import (
	"errors"
	"reflect"
	"testing"

	"outrider/mesh/identity"
)

var sample = note{UnixMS: uint64(right.UnixMilli()), Source: sourceGPS, Origin: &origin{1}, AgeMin: 3, Asks: true, Echoes: []echo{{ID: noteID{2}, AgeS: 4}}}

func TestANoteProvesItsSigner(t *testing.T) {
	key, err := identity.NewPrivateKey()
	other, otherErr := identity.NewPrivateKey()
	if err := errors.Join(err, otherErr); err != nil {
		t.Fatal(err)
	}
	admin := other.Public()
	to := address{scopeUnit, identity.NetworkSecret{Generation: 1}}
	payload, err := to.seal(key, sample)
	if err != nil {
		t.Fatal(err)
	}
	signer, got, err := to.open(payload)
	if err != nil || signer != key.Public().NodeID() || !reflect.DeepEqual(got, sample) {
		t.Errorf("opened %+v from %v with error %v, want %+v from its signer", got, signer, err, sample)
	}
	tag := to.tag()
	plain, err := identity.Open(to.key(), payload, tag[:])
	if err != nil {
		t.Fatal(err)
	}
	copy(plain, admin[:])
	if _, _, err := to.open(identity.Seal(to.key(), plain, tag[:])); !errors.Is(err, identity.ErrSignature) {
		t.Errorf("a note in another's name gives error %v, want %v", err, identity.ErrSignature)
	}
}

func FuzzNote(f *testing.F) {
	body, err := identity.Marshal(sample)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(body)
	f.Fuzz(func(t *testing.T, body []byte) {
		n, err := parseNote(body)
		if err != nil {
			return
		}
		b := ballot{own: at(0, sourceStopped, 0), others: []reading{n.reading(identity.NodeID{1}, day)}, floor: right}
		v := b.decide()
		if off := v.lead.zero.Sub(right); v.confirmed || off < 0 || off > maxLead {
			t.Errorf("one member's note %+v moves the time by %v, confirmed %v; want 0 to %v, unconfirmed", n, off, v.confirmed, maxLead)
		}
	})
}
