package envelope

import (
	"encoding/hex"
	"errors"
	"slices"
	"testing"

	"outrider/mesh/identity"
)

// joint.json is as large.json. After its steps the reader opens the joint messages, and judges each signer.

type jointVectors struct {
	openVectors
	Joint []jointVector `json:"joint"`
}

type jointVector struct {
	Name    string         `json:"name"`
	Tag     bin            `json:"tag"`
	Header  bin            `json:"header"`
	Payload bin            `json:"payload"`
	Class   string         `json:"class"`
	Signers []signerVector `json:"signers,omitempty"`
}

type signerVector struct {
	Slot  uint16 `json:"slot"`
	Says  bin    `json:"says"`
	Class string `json:"class"`
}

func TestJointVectors(t *testing.T) {
	var v jointVectors
	loadVectors(t, "joint.json", &v, func() { v = writeJoint(t) })
	if len(v.Joint) < 8 {
		t.Fatal("vectors missing")
	}
	n := v.playLarge(t)
	before := n.disk.state()
	for _, m := range v.Joint {
		_, err := n.Open(identity.Tag(m.Tag), m.Header, m.Payload)
		j, opens := errors.AsType[*Joint](err)
		if opens {
			err = nil
		}
		if !checkClass(t, m.Name, m.Class, err) {
			continue
		}
		if len(j.Signatures) != len(m.Signers) {
			t.Fatalf("%s: %d signers", m.Name, len(j.Signatures))
		}
		for i, s := range m.Signers {
			if o, err := j.Said(i, s.Says); checkClass(t, m.Name, s.Class, err) && o.Slot != s.Slot {
				t.Errorf("%s: slot %d, want %d", m.Name, o.Slot, s.Slot)
			}
		}
	}
	if n.disk.state() != before {
		t.Error("a joint message has changed the keyring")
	}
}

func writeJoint(t *testing.T) (v jointVectors) {
	c := newCompany(t, 9)
	w := newLargeWriter(t, c)
	e := w.cold(c)
	later := c.change(c.all[1], TransportParent, 0).ID
	v.openVectors = w.openVectors
	// The example of LARGE.md.
	const epoch, removal = "480100000000000000", "480909090909090909"
	body, _ := hex.DecodeString("a20182" + "85000300" + epoch + "43070300" + "85020100" + epoch + "43070400" + "02818201" + removal)
	first, _ := hex.DecodeString("a20181" + "8306" + epoch + "43070301" + "02" + removal)
	second, _ := hex.DecodeString("a10182" + "8304" + epoch + "43070400" + "8306" + epoch + "43070300")
	signer := func(n *node, in EpochID, kind Type) *Signer {
		s, err := n.Signer(in, kind)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	a, b := signer(c.all[0], e, 21), signer(c.all[1], e, 21)
	add := func(name, class string, other Signature, believed string) *jointVector {
		m := jointVector{Name: name, Tag: slices.Clone(a.Tag[:]), Header: header(a.Tag, PurgeKey{1}), Class: class}
		var err error
		if m.Payload, err = a.Seal(m.Header, body, []Signature{a.Sign(first), other}); err != nil {
			t.Fatal(err)
		}
		if class == "ok" {
			m.Signers = []signerVector{{a.Sign(first).slot(), first, "ok"}, {other.slot(), second, believed}}
		}
		v.Joint = append(v.Joint, m)
		return &v.Joint[len(v.Joint)-1]
	}
	good := b.Sign(second)
	inItsName, outside := a.Sign(second), good
	copy(inItsName[:2], good[:])
	outside[1] = 9
	add("two signers", "ok", good, "ok")
	add("the second has signed something else", "ok", b.Sign(first), "forged")
	add("the first signs for the second", "ok", inItsName, "forged")
	add("the second has signed in another epoch", "ok", signer(c.all[1], later, 21).Sign(second), "forged")
	add("the second has signed another type", "ok", signer(c.all[1], e, 22).Sign(second), "forged")
	add("the second is not known", "ok", signer(c.all[5], e, 21).Sign(second), "unknown-sender")
	add("a slot twice", "malformed", a.Sign(second), "")
	add("a slot outside the roster", "malformed", outside, "")
	m := add("a flipped bit", "forged", good, "")
	m.Payload = flip(m.Payload, 40)
	add("another header", "forged", good, "").Header = header(a.Tag, PurgeKey{2})
	return v
}

func FuzzJoint(f *testing.F) {
	c := newCompany(f, 4)
	e := c.change(c.all[0], 0, 0).ID
	s, _ := c.all[0].Signer(e, 21)
	sig := s.Sign([]byte("said"))
	fields, _ := identity.Marshal(jointFields{21, []byte("said"), sig[:]})
	f.Add(fields)
	f.Fuzz(func(t *testing.T, fields []byte) {
		j, err := c.all[1].epochs.byID[e].parseJoint(fields)
		if err != nil {
			return
		}
		j.lookup = c.all[1].self.Lookup
		for i := range j.Signatures {
			if o, err := j.Said(i, j.Body); err == nil && (o.Device != c.all[0].self.Device || string(j.Body) != "said" || j.Type != 21) {
				t.Fatal("words that nobody signed")
			}
		}
	})
}
